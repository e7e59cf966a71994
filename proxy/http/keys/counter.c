/* Parses what is special about counters. Pure, but that the JSON library allocates. */
#include <errno.h>
#include <stdlib.h>

#include "proxy/change/counter.h"
#include "proxy/coordinator/scan.h"
#include "proxy/http/common/read_json.h"
#include "proxy/http/keys/keys.h"

static bool is_level_allowed_for_crdt(enum quo_level level)
{
    return level == QUO_LEVEL_EVENTUAL || level == QUO_LEVEL_QUORUM || level == QUO_LEVEL_ALL;
}

static enum quo_status resolve_crdt_add_consistency(const struct quo_parsed *parsed,
                                                    struct quo_consistency *ret, char *why,
                                                    size_t why_size)
{
    struct quo_ask ask = parsed->ask;
    struct quo_consistency c;

    if (!ask.has_level && ask.w < 0 && ask.dw < 0) {
        ask.has_level = true;
        ask.level = is_level_allowed_for_crdt(parsed->ns->write_level) ? parsed->ns->write_level
                                                                       : QUO_LEVEL_QUORUM;
    }
    enum quo_status status = quo_consistency_resolve(parsed->ns, &ask, true, &c, why, why_size);
    if (status != QUO_OK)
        return status;
    /* Numbers that reach a quorum do not make an addition strong. */
    if (c.level == QUO_LEVEL_STRONG)
        c.level = QUO_LEVEL_QUORUM;
    c.strong = false;
    c.r = 0;
    *ret = c;
    return QUO_OK;
}

static bool resolve_crdt_consistency(struct quo_parsed *parsed, struct quo_problem *problem)
{
    const struct quo_ask *ask = &parsed->ask;
    char why[256];
    enum quo_status status;

    if (ask->has_level && !is_level_allowed_for_crdt(ask->level) && ask->level != QUO_LEVEL_SESSION)
        return QUO_FAIL(
            problem, QUO_PROBLEM_BAD_CONSISTENCY,
            "A counter of kind crdt is the sum of what each replica has added. It has "
            "no single state, which level %s needs: use eventual, session, quorum (%u of %u "
            "replicas to write, %u to read) or all, or a counter of kind cas or mixed.",
            quo_level_name(ask->level), parsed->ns->ws, parsed->ns->n, parsed->ns->rs);
    status = parsed->route == QUO_ROUTE_ADD
                 ? resolve_crdt_add_consistency(parsed, &parsed->consistency, why, sizeof why)
                 : quo_scan_resolve(parsed->ns, ask, &parsed->consistency, why, sizeof why);
    if (status != QUO_OK)
        quo_problem_set(problem, QUO_PROBLEM_BAD_CONSISTENCY, "%s", why);
    return status == QUO_OK;
}

static bool refuse_crdt_option(const struct quo_parsed *parsed, const char *what,
                               struct quo_problem *problem)
{
    return QUO_FAIL_FOR_KIND(
        problem, "Leave that out, or use", "cas",
        "The addition has %s, which needs consensus, but the replicas of namespace %s, "
        "of kind crdt, add without asking each other. Kinds cas and mixed allow it.",
        what, parsed->ns->name);
}

bool quo_counter_check_crdt_request(struct quo_parsed *ret, struct quo_problem *problem)
{
    if (ret->write.condition != QUO_CONDITION_NONE)
        return refuse_crdt_option(ret, "a condition", problem);
    if (ret->ask.ttl_ms != 0 || ret->ask.expires_ms != 0)
        return refuse_crdt_option(ret, "an expiry", problem);
    if (!quo_request_check_name_length(ret, problem))
        return false;
    ret->prefix_len = quo_collection_prefix(quo_slice(ret->key, ret->key_len), ret->prefix);
    return resolve_crdt_consistency(ret, problem);
}

bool quo_counter_check_crdt_body(const struct quo_parsed *parsed, struct quo_problem *problem)
{
    return !parsed->write.has_min && !parsed->write.has_max
               ? true
               : refuse_crdt_option(parsed, "bounds", problem);
}

#define WANTED "an object like {\"by\": 1, \"min\": 0, \"max\": 100} was expected"
#define NUMBER_MAX 20u /* The length of "-9223372036854775808". */

struct addition {
    struct quo_json_reader reader;
    struct quo_write write;
    bool has_by;
    const char *name; /* The member whose value comes next. */
    int64_t *member;
};

static bool read_member_name(struct addition *a, struct quo_slice name)
{
    const struct {
        const char *name;
        bool *has;
        int64_t *member;
    } members[] = {
        {"by", &a->has_by, &a->write.by},
        {"min", &a->write.has_min, &a->write.min},
        {"max", &a->write.has_max, &a->write.max},
    };

    for (size_t i = 0; i < QUO_COUNT(members); i++) {
        if (!quo_slice_equals_string(name, members[i].name))
            continue;
        if (*members[i].has)
            return QUO_JSON_FAIL(&a->reader, "the member %s is given twice", QUO_QUOTE(name));
        *members[i].has = true;
        a->name = members[i].name;
        a->member = members[i].member;
        return true;
    }
    return QUO_JSON_FAIL(&a->reader, "there is no member %s; there are by, min, max",
                         QUO_QUOTE(name));
}

static bool parse_int64(struct quo_slice text, int64_t *ret)
{
    char copy[NUMBER_MAX + 1] = "", *end;

    if (text.len > NUMBER_MAX)
        return false;
    memcpy(copy, text.data, text.len);
    errno = 0;
    *ret = strtoll(copy, &end, 10);
    return errno == 0 && *end == 0;
}

/* Numbers may be strings, because JavaScript cannot otherwise write one above 2^53. */
static bool on_json_token(struct quo_json_reader *reader, enum quo_json_part part,
                          struct quo_slice text)
{
    struct addition *a = QUO_CONTAINER_OF(reader, struct addition, reader);

    if (part == QUO_JSON_PART_NAME)
        return read_member_name(a, text);
    if (part != QUO_JSON_PART_NUMBER && part != QUO_JSON_PART_TEXT)
        return QUO_JSON_FAIL(reader, "%s", WANTED);
    return (part == QUO_JSON_PART_NUMBER ? parse_int64 : quo_counter_parse)(text, a->member) ||
           QUO_JSON_FAIL(reader, "%s is %s, and must be a whole number of 64 bits", a->name,
                         QUO_QUOTE(text));
}

bool quo_counter_body_parse(struct quo_slice body, struct quo_write *ret,
                            struct quo_problem *problem)
{
    struct addition a = {
        .reader = {.what = "body", .wanted = WANTED, .take = on_json_token, .problem = problem},
        .write = *ret};

    a.write.by = a.write.min = a.write.max = 0;
    a.write.has_min = a.write.has_max = false;
    if (!quo_json_body_read(body, &a.reader))
        return false;
    if (!a.has_by)
        return QUO_JSON_FAIL(&a.reader, "%s", "the member by is missing");
    if (a.write.has_min && a.write.has_max && a.write.min > a.write.max)
        return QUO_JSON_FAIL(&a.reader, "%s", "min is above max");
    *ret = a.write;
    return true;
}
