/* [B19] Counts the bodies that have arrived and the answers that clients have not taken, so that
 * no namespace takes all of a proxy's memory (api/protocol/overload.md). */
#include "proxy/http/server/server_h2o.h"
#include "proxy/service/wait/waits.h"

/* A namespace must leave free this part of what its own bodies take. */
#define SPARED_DIVISOR 16u
/* A connection must leave free so many times the answers that it holds itself. */
#define UNREAD_FACTOR 8u

static void set_share(struct quo_http_memory *memory, struct quo_http_share *share, uint16_t flow,
                      uint64_t bytes)
{
    if (bytes == share->bytes)
        return;
    memory->held += bytes - share->bytes;
    memory->held_by[share->flow] -= share->bytes;
    memory->held_by[flow] += bytes;
    *share = (struct quo_http_share){.bytes = bytes, .flow = flow};
}

/* Bodies */

static uint16_t flow_of_target(const struct quo_http *http, struct quo_slice target)
{
    const struct quo_map *map = http->options.map;
    const struct quo_slice name = quo_route_find(target).captures[0];
    const struct quo_namespace *ns = name.len > 0 ? quo_map_namespace(map, name) : NULL;

    return ns != NULL ? (uint16_t)(ns - map->namespaces) : QUO_NAMESPACES_MAX;
}

bool quo_memory_admit_body(struct quo_http *http, struct quo_slice target, uint64_t more,
                           struct quo_problem *problem)
{
    const struct quo_http_memory *bodies = &http->options.shared->bodies;
    const uint64_t all = bodies->held + more;

    /* The first test spares most requests the search for their namespace. */
    if (all <= bodies->max / 2 ||
        all + (bodies->held_by[flow_of_target(http, target)] + more) / SPARED_DIVISOR <=
            bodies->max)
        return true;
    quo_count(&http->stats.refused_bodies, 1);
    quo_problem_no_memory_for_body(problem, bodies->max);
    return false;
}

void quo_memory_hold_body(struct quo_http *http, struct quo_http_share *share,
                          struct quo_slice target, uint64_t bytes)
{
    set_share(&http->options.shared->bodies, share,
              share->bytes > 0 ? share->flow : flow_of_target(http, target), bytes);
}

void quo_memory_release_body(struct quo_http *http, struct quo_http_share *share)
{
    set_share(&http->options.shared->bodies, share, share->flow, 0);
}

/* Answers */

void quo_memory_hold_answer(struct quo_http_exchange *exchange, uint16_t flow, uint64_t bytes)
{
    struct quo_connection *connection = exchange->connection;

    if (bytes <= QUO_HTTP_BODY_SMALL)
        bytes = 0;
    else if (connection->secure != NULL && connection->http1 != NULL)
        bytes *= 2; /* The library encrypts the whole answer at once, into a copy. */
    connection->answers_held += bytes - exchange->unread.bytes;
    set_share(&exchange->http->options.shared->answers, &exchange->unread, flow, bytes);
}

/* A namespace's own answers count twice, so it always leaves room for others. Connections that
 * have left much unread are the first to get no more, and smaller answers are the last. A wait
 * gets a little more than a plain read, or new downloads would take all room that becomes free. */
static bool has_room_for_answer(void *context, size_t bytes)
{
    const struct quo_http_exchange *exchange = context;
    const struct quo_http_memory *answers = &exchange->http->options.shared->answers;

    if (bytes <= QUO_HTTP_BODY_SMALL || exchange->operation.method == QUO_METHOD_HEAD)
        return true;
    const uint32_t eighths = 8u + 2u * (bytes <= QUO_COST_SMALL_MAX) + exchange->takes_its_time;
    const uint64_t spared =
        QUO_MIN(UNREAD_FACTOR * exchange->connection->answers_held, answers->max / 4);
    return (answers->held + answers->held_by[exchange->admission.item.flow]) / 2 + spared <
           answers->max * eighths / 8;
}

/* A write has taken effect, a wait has asked for room before, and what is no data request has no
 * namespace. So none of these is refused. */
bool quo_memory_admit_answer(struct quo_http_exchange *exchange, size_t bytes,
                             struct quo_problem *problem)
{
    const bool is_read = exchange->operation.method == QUO_METHOD_GET || exchange->only_reads;

    if (!is_read || exchange->admission.state != QUO_ADMISSION_RUNNING ||
        has_room_for_answer(exchange, bytes))
        return true;
    exchange->admission.unsent_bytes = bytes;
    quo_admission_set_overload_problem(exchange->http, exchange->admission.item.flow,
                                       "their clients have left too many answers unread", problem);
    problem->advice = "Retry after a pause, and read answers as they come. Operators: raise "
                      "answers_max, or lower write_timeout.";
    return false;
}

void quo_memory_limit_waits(struct quo_http *http)
{
    quo_waits_limit_answers(http->options.service, has_room_for_answer);
}
