#include "proxy/http/answer/namespaces.h"
#include "proxy/http/openapi.h"
#include "proxy/http/page.h"
#include "proxy/http/readiness.h"
#include "proxy/http/server_h2o.h"

#define PAGE_MAX 8192u
#define PLAIN "text/plain; charset=utf-8"

static void answer_text(const struct quo_answer_facts *facts, int status, const char *type,
                        const struct quo_text *text, struct quo_answer *ret)
{
    quo_answer_page(status, type, quo_slice(text->data, text->size), facts, ret);
}

static void answer_index(bool wants_page, const struct quo_answer_facts *facts,
                         struct quo_text *text, struct quo_answer *ret)
{
    char page[PAGE_MAX], policy[QUO_PAGE_POLICY_MAX];

    if (wants_page && quo_page_policy(policy)) {
        quo_answer_index(quo_page(), policy, facts, ret);
        return;
    }
    quo_text_append(text, page, quo_routes_page(page, sizeof page));
    quo_answer_index(quo_slice(text->data, text->size), NULL, facts, ret);
}

/* Somebody was told "ready", perhaps one who will be told when it is not so any more. */
static void note_watcher(struct quo_http *http)
{
    struct quo_http_shared *shared = http->options.shared;
    const uint64_t now_us = quo_mono_us(http->env);
    const uint64_t before_us = atomic_exchange(&shared->ready_us, now_us);

    if (before_us != 0 && now_us - before_us < QUO_HTTP_WATCH_US)
        atomic_store(&shared->watched_us, now_us);
}

/* A proxy that has just started reaches one node after the other. */
static bool is_connecting(struct quo_http *http)
{
    struct quo_http_shared *shared = http->options.shared;

    if (quo_http_lacking(http->options.sources) == 0)
        atomic_store(&shared->complete, true);
    return !atomic_load(&shared->complete) &&
           quo_mono_us(http->env) - http->began_us < QUO_HTTP_CONNECT_US;
}

static void answer_ready(struct quo_http *http, bool needs_quorum,
                         const struct quo_answer_facts *facts, struct quo_text *text,
                         struct quo_answer *ret)
{
    bool ready = false;

    quo_http_look(http);
    if (atomic_load(&http->options.shared->stopping))
        quo_text_add(text, "not ready: stopping\n");
    else if (quo_http_lacking(http->options.sources) == 0 && !quo_http_knows_map(http) &&
             quo_mono_us(http->env) - http->began_us < QUO_HTTP_CONNECT_US)
        quo_text_add(text, "not ready: asking the nodes for their cluster map\n");
    else
        ready = quo_http_readiness(http->options.sources, http->options.map,
                                   needs_quorum || is_connecting(http), http->access == NULL,
                                   http->env, text);
    if (ready)
        note_watcher(http);
    answer_text(facts, ready ? 200 : 503, PLAIN, text, ret);
}

static void answer_problem_page(struct quo_slice slug, const struct quo_answer_facts *facts,
                                struct quo_text *text, struct quo_answer *ret)
{
    enum quo_problem_type type = quo_problem_by_slug(slug);
    char page[PAGE_MAX], quoted[QUO_PROBLEM_QUOTE_MAX];
    struct quo_problem problem;

    if (type == QUO_PROBLEM_NONE) {
        quo_problem_set(&problem, QUO_PROBLEM_NOT_FOUND, "There is no problem %s.",
                        quo_problem_quote(slug, quoted));
        quo_answer_problem(&problem, 0, facts, ret);
        return;
    }
    quo_text_append(text, page, quo_problem_page(type, page, sizeof page));
    answer_text(facts, 200, PLAIN, text, ret);
}

static const char relation_page[] =
    "operation\n\n"
    "The write that was answered with this link. GET tells what became of it: applied, "
    "not-applied,\n"
    "in-flight (it has not taken effect and may yet) or unknown (nothing can be told any more).\n"
    "POST to the same path with :resolve behind it has it decided: it took effect, or it never "
    "will.\n";

static void answer_relation(struct quo_slice name, const struct quo_answer_facts *facts,
                            struct quo_answer *ret)
{
    char quoted[QUO_PROBLEM_QUOTE_MAX];
    struct quo_problem problem;

    if (quo_slice_equal(name, quo_slice_of("operation"))) {
        quo_answer_page(200, PLAIN, quo_slice_of(relation_page), facts, ret);
        return;
    }
    quo_problem_set(&problem, QUO_PROBLEM_NOT_FOUND, "There is no relation %s.",
                    quo_problem_quote(name, quoted));
    quo_answer_problem(&problem, 0, facts, ret);
}

static void add_state(struct quo_cluster_state *state, struct quo_text *text)
{
    static const char name[] = "quo_cluster_state_unavailable_seconds";
    struct quo_state_trouble trouble;

    if (state->service == NULL)
        return;
    state->ops->describe_trouble(state, &trouble);
    quo_metric_head(text, name, "gauge",
                    "For how long etcd has not served this proxy, or has taken no changes of the "
                    "cluster, which wait for it; 0: it does both.");
    quo_metric_value(text, name, "", (trouble.us + 999999) / 1000000);
}

void quo_pages_answer(struct quo_http *http, const struct quo_wish *wish,
                      const struct quo_answer_facts *facts, struct quo_text *text)
{
    struct quo_answer *ret = &http->answer;
    struct quo_problem problem;
    struct quo_slice map_text;

    switch (wish->route) {
    case QUO_ROUTE_INDEX:
        answer_index(wish->wants_page, facts, text, ret);
        break;
    case QUO_ROUTE_NAMESPACES:
        quo_namespaces_render(http->options.map, http->who, text);
        answer_text(facts, 200, "application/json", text, ret);
        break;
    case QUO_ROUTE_MAP:
        map_text = (*http->options.snapshot)->text;
        quo_text_append(text, (const char *)map_text.data, map_text.len);
        answer_text(facts, 200, "application/json", text, ret);
        break;
    case QUO_ROUTE_OPENAPI:
        quo_answer_page(200, "application/yaml", quo_openapi(), facts, ret);
        break;
    case QUO_ROUTE_LIVE:
        quo_answer_page(200, PLAIN, quo_slice_of("alive\n"), facts, ret);
        break;
    case QUO_ROUTE_READY:
        answer_ready(http, wish->needs_quorum, facts, text, ret);
        break;
    case QUO_ROUTE_METRICS:
        quo_http_exposition(http->options.sources, http->options.map, http->env, text);
        quo_node_gauges_exposition(&http->options.shared->gauges, http->options.map, text);
        add_state(http->options.updates->state, text);
        if (http->access != NULL)
            quo_http_access_exposition(http->options.sources, http->access, text);
        answer_text(facts, 200, "text/plain; version=0.0.4; charset=utf-8", text, ret);
        break;
    case QUO_ROUTE_PROBLEM:
        answer_problem_page(wish->slug, facts, text, ret);
        break;
    case QUO_ROUTE_RELATION:
        answer_relation(wish->slug, facts, ret);
        break;
    default: /* no page */
        QUO_UNREACHABLE();
    }
    if (text->failed) {
        quo_problem_set(&problem, QUO_PROBLEM_INTERNAL, "Out of memory.");
        quo_answer_problem(&problem, 0, facts, ret);
    }
}
