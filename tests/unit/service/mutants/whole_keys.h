/* A few keys, of which each is one record that changes as a whole: by the real changes, one after
 * the other. Some changes are lost on the way, some answers too, and some records are chosen late.
 */
#ifndef QUO_TESTS_WHOLE_KEYS_H
#define QUO_TESTS_WHOLE_KEYS_H

#include "proxy/change/change.h"
#include "proxy/service/service.h"
#include "tests/support/test.h"
#include "tests/unit/xorshift.h"

enum { KEYS = 5, STRAYS = 16, RETENTION_S = 1, RECORD_MAX = 32768 };

struct key {
    size_t len; /* 0: there is no record */
    struct quo_version version;
    uint8_t bytes[RECORD_MAX];
    int64_t others; /* additions of single keys */
};

/* A record that was accepted by too few, and may be chosen yet if nothing else was. */
struct stray {
    unsigned key;
    struct quo_version base, version;
    size_t len;
    uint8_t bytes[RECORD_MAX];
};

static struct {
    uint64_t chance, now_ms;
    struct quo_changer *changer;
    struct key keys[KEYS];
    struct stray strays[STRAYS];
    unsigned stray_count;
} store;

static inline unsigned pick_below(unsigned n)
{
    return (unsigned)((xorshift(&store.chance) * 0x2545f4914f6cdd1d) >> 33) % n;
}

static inline bool has_chance(unsigned n)
{
    return pick_below(100) < n;
}

static inline struct quo_slice name_of(unsigned key)
{
    static const char names[] = "abcde";
    return quo_slice(&names[key], 1);
}

static inline bool read_key(unsigned key, struct quo_record *ret)
{
    if (store.keys[key].len == 0)
        return false;
    assert_int_equal(quo_record_decode(quo_slice(store.keys[key].bytes, store.keys[key].len), ret),
                     QUO_OK);
    return true;
}

static inline int64_t balance_of(unsigned key)
{
    struct quo_record record;
    int64_t value = 0;

    if (read_key(key, &record))
        for (size_t i = 0; i < record.value.len; i++)
            value = value * 10 + record.value.data[i] - '0';
    return value;
}

static inline bool is_held(unsigned key)
{
    struct quo_record record;
    return read_key(key, &record) && (record.flags & QUO_RECORD_INTENT) != 0;
}

static inline void write_record(unsigned key, const uint8_t *bytes, size_t len,
                                struct quo_version version)
{
    memcpy(store.keys[key].bytes, bytes, len);
    store.keys[key].len = len;
    store.keys[key].version = version;
}

/* Of the answers, those that are needed. */
static inline struct quo_response response_of(const struct quo_write *write,
                                              const struct quo_change_result *result,
                                              const struct quo_record *record)
{
    return (struct quo_response){
        .verdict = result->code == QUO_CHANGE_DONE ? QUO_VERDICT_WRITTEN : QUO_VERDICT_DECLINED,
        .outcome = result->code == QUO_CHANGE_DONE ? QUO_APPLIED : QUO_NOT_APPLIED,
        .record = *record,
        .is_consensus = true,
        .opid = write->opid,
        .change = *result,
    };
}

enum fate { HAPPENS, LOST, LATE, NEVER };

static inline enum fate draw_fate(void)
{
    const unsigned z = pick_below(100);
    return z < 88 ? HAPPENS : z < 93 ? LOST : z < 97 ? LATE : NEVER;
}

static inline void accept_record(unsigned key, const struct quo_record *made, enum fate fate)
{
    static uint8_t bytes[RECORD_MAX];
    const size_t len = quo_record_size(made);

    assert_true(len <= RECORD_MAX);
    quo_record_encode(made, bytes);
    if (fate != LATE) {
        write_record(key, bytes, len, made->version);
    } else if (store.stray_count < STRAYS) {
        struct stray *stray = &store.strays[store.stray_count++];
        stray->key = key;
        stray->base = store.keys[key].version;
        stray->version = made->version;
        stray->len = len;
        memcpy(stray->bytes, bytes, len);
    }
}

/* One consensus write. Returns false if it has to wait. Its response is of no use after the next
 * call. */
static inline bool change_key(unsigned key, const struct quo_write *write, uint64_t above,
                              int64_t skew_ms, enum fate fate, struct quo_response *ret)
{
    const bool is_there = store.keys[key].len > 0;
    struct quo_change_result result;
    struct quo_record base, made;
    const uint64_t now = (uint64_t)((int64_t)store.now_ms + skew_ms) << 16;
    struct quo_change_context context = {
        .ballot = {QUO_MAX(QUO_MAX(now, above + 1), store.keys[key].version.hlc + 1),
                   1 + pick_below(9)},
        .now_ms = store.now_ms,
        .retention_s = RETENTION_S,
        .value_max = QUO_VALUE_MAX,
        .notes = {.is_chosen = true},
    };

    *ret = (struct quo_response){.verdict = QUO_VERDICT_TIMEOUT, .outcome = QUO_NOT_APPLIED};
    if (fate == NEVER)
        return true;
    context.first = context.ballot;
    if (is_there)
        assert_true(read_key(key, &base));
    enum quo_decision decision =
        quo_change_apply(store.changer, write, is_there ? &base : NULL, &context, &made, &result);
    if (decision == QUO_DECISION_RECALL) {
        context.notes.recall = QUO_RECALL_NOTHING;
        decision = quo_change_apply(store.changer, write, is_there ? &base : NULL, &context, &made,
                                    &result);
    }
    if (decision == QUO_DECISION_HELD)
        return false;
    if (decision == QUO_DECISION_UNPROVABLE) {
        ret->outcome = QUO_UNKNOWN;
        return true;
    }
    if (decision == QUO_DECISION_WRITE)
        accept_record(key, &made, fate);
    if (fate == HAPPENS)
        *ret = response_of(write, &result, &made);
    else if (decision == QUO_DECISION_WRITE)
        ret->outcome = QUO_UNKNOWN;
    return true;
}

static inline void deliver_stray(void)
{
    if (store.stray_count == 0)
        return;
    const unsigned i = pick_below(store.stray_count);
    const struct stray *stray = &store.strays[i];

    if (quo_version_equal(store.keys[stray->key].version, stray->base))
        write_record(stray->key, stray->bytes, stray->len, stray->version);
    store.strays[i] = store.strays[--store.stray_count];
}

#endif
