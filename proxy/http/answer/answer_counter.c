#include "proxy/change/counter.h"

#include <inttypes.h>
#include <stdio.h>

#include "proxy/http/answer/answer_parts.h"

static void add_value(const struct quo_answer_case *of, struct quo_answer *ret, int64_t value)
{
    const char *quote = of->operation->numbers_are_text ? "\"" : "";
    int len = snprintf(ret->document, sizeof ret->document, "{\"value\":%s%" PRId64 "%s}\n", quote,
                       value, quote);

    quo_answer_add(ret, "content-type", quo_slice_of("application/json"));
    ret->body = quo_slice(ret->document, (size_t)len);
}

void quo_answer_added(const struct quo_answer_case *of, struct quo_answer *ret)
{
    const struct quo_response *response = of->response;

    quo_answer_begin_data(ret, 200, of);
    quo_answer_add_replayed(ret, response);
    if (response->change.has_counter) {
        quo_answer_add_change(ret, response);
        add_value(of, ret, response->change.counter);
        return;
    }
    /* In kind crdt, what the others have added is not known here. And the key of a line may have
     * forgotten an atomic batch that is sent again. */
    ret->status = 204;
    ret->has_length = false;
}

/* The value of a key that is a counter. */
static void answer_found(const struct quo_answer_case *of, struct quo_answer *ret)
{
    const struct quo_record *record = &of->response->record;
    struct quo_problem problem;
    int64_t value;

    if (quo_counter_parse(record->value, &value)) {
        const char *etag = quo_answer_add_etag(ret, record->changed);
        quo_answer_add_ttl(ret, of->response);
        if (quo_answer_meets(of, etag, ret))
            add_value(of, ret, value);
        return;
    }
    ret->status = 409;
    quo_problem_set(&problem, QUO_PROBLEM_NOT_A_COUNTER, "The value of the key is no number.");
    quo_answer_add_document(ret, &problem, of->facts);
}

void quo_answer_counter(const struct quo_answer_case *of, struct quo_answer *ret)
{
    if (of->response->verdict != QUO_VERDICT_FOUND) {
        quo_answer_read(of, ret);
        return;
    }
    quo_answer_begin_data(ret, 200, of);
    answer_found(of, ret);
}

/* No version names what all replicas together have, so the number does. */
static struct quo_version tag_of_sum(const struct quo_operation *operation, int64_t value)
{
    return (struct quo_version){operation->numbers_are_text, (uint64_t)value};
}

bool quo_answer_sum_is_news(const struct quo_operation *operation,
                            const struct quo_response *response, const struct quo_slot_sum *sum)
{
    const bool is_there = response->verdict == QUO_VERDICT_FOUND;
    int64_t value = 0;

    return (is_there && !quo_slot_sum_value(sum, &value)) ||
           quo_answer_tag_is_news(operation, is_there, tag_of_sum(operation, value));
}

void quo_answer_sum(const struct quo_operation *operation, const struct quo_response *response,
                    const struct quo_slot_sum *sum, const struct quo_map *map,
                    const struct quo_answer_facts *facts, struct quo_answer *ret)
{
    const struct quo_answer_case of = {operation, response, map, facts};
    struct quo_problem problem;
    int64_t value;

    if (response->verdict != QUO_VERDICT_FOUND) {
        quo_answer_data(operation, response, map, facts, ret);
        return;
    }
    quo_answer_begin_data(ret, 200, &of);
    if (quo_slot_sum_value(sum, &value)) {
        const char *etag = quo_answer_add_etag(ret, tag_of_sum(operation, value));
        if (quo_answer_meets(&of, etag, ret))
            add_value(&of, ret, value);
        return;
    }
    ret->status = 409;
    quo_problem_set(&problem, QUO_PROBLEM_NOT_A_COUNTER,
                    "The sum of what the replicas have added does not fit into 64 bits. Add in the "
                    "other direction.");
    quo_answer_add_document(ret, &problem, facts);
}
