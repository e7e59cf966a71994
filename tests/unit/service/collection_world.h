/* Timelines and sets, through two proxies that do not know of each other. Frames are delivered in
 * an order that is drawn, late, or never.
 */
#ifndef QUORATE_TESTS_SERVICE_COLLECTION_WORLD_H
#define QUORATE_TESTS_SERVICE_COLLECTION_WORLD_H

#include "proxy/collections/set.h"
#include "proxy/collections/timeline.h"
#include "tests/unit/service/world.h"

#define CW_PROXIES 2

/* Delivers all frames, in order, but those that `held` picks. */
static inline void cw_run_but(struct world *w, bool (*held)(const struct world_frame *frame))
{
    for (int i = 0; i < w->count;) {
        if (held(&w->frames[i]))
            i++;
        else
            world_deliver(w, i);
    }
}

/* Everything that any replica holds is on all of them, as if they had compared each with each. */
static inline void cw_converge(struct world *w)
{
    for (int from = 0; from < WORLD_REPLICAS; from++) {
        for (int to = 0; to < WORLD_REPLICAS; to++) {
            if (to != from)
                replica_copy_all(&w->replicas[from], &w->replicas[to]);
        }
    }
}

static inline void cw_init(struct world *w, uint64_t seed)
{
    world_init(w, 0, 1);
    w->random = seed * 7919 + 1;
    w->map.partition_count = 1;
    w->map.namespace_count = 0;
    small_map_add_kind(&w->map, 3, QUO_KIND_CRDT, 1000)->read_level = QUO_LEVEL_QUORUM;
    for (int i = 0; i < CW_PROXIES; i++)
        world_start(w, i, 0);
}

/* What a request at this level comes down to. */
static inline struct quo_consistency cw_want(struct world *w, enum quo_level level, bool is_write)
{
    const struct quo_ask ask = {.has_level = true, .level = level, .r = -1, .w = -1, .dw = -1};
    struct quo_consistency want;

    if (is_write)
        assert_int_equal(quo_consistency_resolve(&w->map.namespaces[0], &ask, true, &want, NULL, 0),
                         QUO_OK);
    else
        assert_int_equal(quo_scan_resolve(&w->map.namespaces[0], &ask, &want, NULL, 0), QUO_OK);
    return want;
}

/* Answers, as a test keeps them. */

struct cw_appended {
    int calls;
    enum quo_verdict verdict;
    enum quo_effectuality outcome;
    struct quo_receipt receipt;
    enum quo_change_code code;
    struct quo_entry_id id;
    bool is_replayed;
    struct quo_job *job;
};

static inline void cw_on_appended(void *context, const struct quo_append_answer *answer)
{
    struct cw_appended *a = context;

    a->calls++;
    a->verdict = answer->response->verdict;
    a->outcome = answer->response->outcome;
    a->receipt = answer->response->receipt;
    a->code = answer->response->change.code;
    a->id = answer->id;
    a->is_replayed = answer->is_replayed;
    a->job = NULL;
}

/* `key` 0: none. */
static inline void cw_append(struct world *w, int proxy, const char *value, unsigned key,
                             enum quo_level level, struct cw_appended *ret)
{
    char text[16];
    struct quo_append_request request = {
        .ns = &w->map.namespaces[0],
        .name = quo_slice_of("t"),
        .consistency = cw_want(w, level, true),
        .value = quo_slice_of(value),
        .has_opid = key != 0,
        .digest = key != 0 ? (uint64_t)value[0] : 0,
    };

    if (key != 0) {
        snprintf(text, sizeof text, "%u", key);
        request.opid = quo_opid_of_key(quo_slice_of(text));
    }
    memset(ret, 0, sizeof *ret);
    assert_int_equal(
        quo_service_append(w->services[proxy].service, &request, cw_on_appended, ret, &ret->job),
        QUO_OK);
    quo_service_run_queued(w->services[proxy].service);
}

#define CW_ENTRIES 512

struct cw_page {
    int calls;
    enum quo_verdict verdict;
    struct quo_receipt receipt;
    uint32_t count;
    struct {
        struct quo_entry_id id;
        char value[24];
    } entries[CW_ENTRIES];
    struct quo_version before, sealed;
    struct quo_job *job;
};

static inline void cw_on_page(void *context, const struct quo_page_answer *answer)
{
    struct cw_page *p = context;
    struct quo_record record;

    p->calls++;
    p->verdict = answer->verdict;
    p->receipt = answer->receipt;
    p->before = answer->before;
    p->sealed = answer->sealed;
    p->count = answer->count;
    assert_true(answer->count <= CW_ENTRIES);
    for (uint32_t i = 0; i < answer->count; i++) {
        p->entries[i].id = answer->entries[i].id;
        assert_int_equal(quo_record_decode(answer->entries[i].record, &record), QUO_OK);
        assert_true(record.value.len < sizeof p->entries[i].value);
        memset(p->entries[i].value, 0, sizeof p->entries[i].value);
        memcpy(p->entries[i].value, record.value.data, record.value.len);
    }
    p->job = NULL;
}

static inline void cw_page(struct world *w, int proxy, struct quo_version before, uint32_t limit,
                           enum quo_level level, struct cw_page *ret)
{
    const struct quo_page_request request = {
        .ns = &w->map.namespaces[0],
        .name = quo_slice_of("t"),
        .before = before,
        .limit = limit,
        .consistency = cw_want(w, level, false),
    };

    ret->calls = 0;
    ret->job = NULL;
    assert_int_equal(
        quo_service_page(w->services[proxy].service, &request, cw_on_page, ret, &ret->job), QUO_OK);
    quo_service_run_queued(w->services[proxy].service);
}

struct cw_changed {
    int calls;
    enum quo_verdict verdict;
    enum quo_effectuality outcome;
    struct quo_receipt receipt;
    uint32_t count;
    struct quo_job *job;
};

static inline void cw_on_changed(void *context, const struct quo_set_changed *answer)
{
    struct cw_changed *c = context;

    c->calls++;
    c->verdict = answer->response->verdict;
    c->outcome = answer->response->outcome;
    c->receipt = answer->response->receipt;
    c->count = answer->count;
    c->job = NULL;
}

/* `elements` are letters, each one an element. */
static inline void cw_change(struct world *w, int proxy, bool is_remove, const char *elements,
                             enum quo_level level, struct cw_changed *ret)
{
    uint8_t bytes[3 * 64];
    const uint32_t count = (uint32_t)strlen(elements);
    struct quo_set_change_request request = {
        .is_remove = is_remove,
        .ns = &w->map.namespaces[0],
        .name = quo_slice_of("s"),
        .elements = quo_slice(bytes, 3 * count),
        .count = count,
        .consistency = cw_want(w, level, true),
    };

    for (uint32_t i = 0; i < count; i++) {
        quo_put_u16(bytes + 3 * i, 1);
        bytes[3 * i + 2] = (uint8_t)elements[i];
    }
    memset(ret, 0, sizeof *ret);
    assert_int_equal(
        quo_service_set_change(w->services[proxy].service, &request, cw_on_changed, ret, &ret->job),
        QUO_OK);
    quo_service_run_queued(w->services[proxy].service);
}

struct cw_list {
    int calls;
    enum quo_verdict verdict;
    struct quo_receipt receipt;
    uint32_t count;
    char elements[64];
    uint8_t after[QUO_ELEMENT_TAIL_MAX];
    size_t after_len;
    struct quo_job *job;
};

static inline void cw_on_list(void *context, const struct quo_set_list *answer)
{
    struct cw_list *l = context;

    l->calls++;
    l->verdict = answer->verdict;
    l->receipt = answer->receipt;
    l->count = answer->count;
    memset(l->elements, 0, sizeof l->elements);
    for (uint32_t i = 0; i < answer->count; i++)
        l->elements[i] = (char)answer->elements.data[3 * i + 2];
    l->after_len = answer->after.len;
    if (l->after_len > 0)
        memcpy(l->after, answer->after.data, l->after_len);
    l->job = NULL;
}

/* `element` 0: all of them, after what `ret` holds. */
static inline void cw_list(struct world *w, int proxy, char element, uint32_t limit,
                           enum quo_level level, struct cw_list *ret)
{
    const struct quo_set_list_request request = {
        .ns = &w->map.namespaces[0],
        .name = quo_slice_of("s"),
        .element = quo_slice(&element, element != 0),
        .after = quo_slice(ret->after, ret->after_len),
        .limit = limit,
        .consistency = cw_want(w, level, false),
    };

    ret->calls = 0;
    ret->job = NULL;
    assert_int_equal(
        quo_service_set_list(w->services[proxy].service, &request, cw_on_list, ret, &ret->job),
        QUO_OK);
    quo_service_run_queued(w->services[proxy].service);
}

#endif
