/* Collects what each replica has of one key, and writes that as an answer. */
#include <inttypes.h>
#include <stdio.h>

#include "proxy/change/intent.h"
#include "proxy/coordinator/query.h"
#include "proxy/http/common/write_json.h"
#include "proxy/http/keys/replicas.h"
#include "proxy/text/digits.h"

enum replica_state {
    STATE_NEWEST,
    STATE_UNCERTAIN,
    STATE_DELETED,
    STATE_EXPIRED,
    STATE_ABSENT,
    STATE_OLDER,
    STATE_REFUSED,
    STATE_SILENT,
    STATE_COUNT,
};

/* Each state's name in the document, and its words in the summary for several replicas and for one.
 */
static const struct {
    const char *name, *many, *one;
} states[STATE_COUNT] = {
    [STATE_NEWEST] = {"newest", "have the newest value", "has the newest value"},
    [STATE_UNCERTAIN] = {"uncertain", "have a value", "has a value"},
    [STATE_DELETED] = {"deleted", "have the delete", "has the delete"},
    [STATE_EXPIRED] = {"expired", "have the value, which has expired",
                       "has the value, which has expired"},
    [STATE_ABSENT] = {"absent", "have nothing", "has nothing"},
    [STATE_OLDER] = {"older", "have something older", "has something older"},
    [STATE_REFUSED] = {"refused", "refused to say", "refused to say"},
    [STATE_SILENT] = {"silent", "did not answer", "did not answer"},
};

/* Collecting the replies */

/* The batches of a convoy are resolved at the held key, one by one [X13]. */
static void save_batch_holding_key(struct quo_key_replicas *replicas,
                                   const struct quo_record *record)
{
    struct quo_key_holder *holder = &replicas->holder;
    struct quo_intent_line line = {.member = 0};
    struct quo_intent intent;

    if (!quo_intent_decode(record, &intent))
        return;
    holder->batches = intent.count;
    if (intent.count > 0) {
        quo_intent_line_decode(&intent, 0, &line);
        intent.opid = line.write.opid;
        intent.ns = replicas->ns;
        intent.key = replicas->key;
    }
    holder->is_addition = line.write.type == QUO_CHANGE_ADD;
    holder->by = line.write.by;
    holder->of = record->version;
    holder->id = (struct quo_operation_id){.opid = intent.opid, .since = intent.next.version.hlc};
    holder->ns = intent.ns;
    holder->key_len = intent.key.len;
    memcpy(holder->key, intent.key.data, intent.key.len);
}

static void save_record_details(struct quo_key_replicas *replicas, const struct quo_record *record)
{
    if (quo_version_compare(record->version, replicas->holder.of) > 0)
        save_batch_holding_key(replicas, record);
    for (uint8_t i = 0; i < replicas->count; i++) {
        struct quo_key_replica *one = &replicas->of[i];
        if (!quo_version_equal(one->version, record->version))
            continue;
        one->is_known = true;
        one->flags = record->flags;
        one->changed = record->changed;
        one->size = record->value.len;
        one->expires_ms = quo_record_expires_ms(record);
    }
}

/* Replies arrive in any order, so this copies the details from a replica with the same version. */
static void copy_details_of_same_version(struct quo_key_replicas *replicas, uint8_t i)
{
    for (uint8_t k = 0; k < replicas->count; k++) {
        const struct quo_key_replica *other = &replicas->of[k];
        if (k == i || !other->is_known ||
            !quo_version_equal(other->version, replicas->of[i].version))
            continue;
        replicas->of[i].is_known = true;
        replicas->of[i].flags = other->flags;
        replicas->of[i].changed = other->changed;
        replicas->of[i].size = other->size;
        replicas->of[i].expires_ms = other->expires_ms;
    }
}

void quo_key_replicas_store_answer(struct quo_key_replicas *replicas, uint8_t i,
                                   struct quo_slice body, uint64_t took_us,
                                   struct quo_slice *ret_entry)
{
    struct quo_key_replica *one = &replicas->of[i];
    struct quo_msg_reply reply;
    struct quo_record record;

    *ret_entry = quo_slice(NULL, 0);
    if (!one->is_heard)
        one->took_us = took_us;
    if (body.len == 0 || quo_msg_reply_decode(body, &reply) != QUO_OK ||
        !quo_status_on_wire(reply.status))
        return;
    const enum quo_status status = quo_query_judge(&reply);
    if (status == QUO_WRONG_EPOCH)
        *ret_entry = reply.entry;
    /* A later refusal does not cancel what the replica has reported before. */
    if (status != QUO_OK && one->is_heard)
        return;
    one->is_heard = true;
    one->refusal = status;
    if (status != QUO_OK)
        return;
    one->is_known = false;
    one->version = reply.version;
    one->on_disk = (reply.flags & QUO_REPLY_DURABLE) != 0;
    if ((reply.flags & QUO_REPLY_VALUE) != 0 && quo_record_decode(reply.record, &record) == QUO_OK)
        save_record_details(replicas, &record);
    else
        copy_details_of_same_version(replicas, i);
}

static bool has_record(const struct quo_key_replica *one)
{
    return one->is_heard && one->refusal == QUO_OK && !quo_version_is_none(one->version);
}

int quo_key_replicas_next_to_fetch(const struct quo_key_replicas *replicas)
{
    for (uint8_t i = 0; i < replicas->count; i++) {
        const struct quo_key_replica *one = &replicas->of[i];
        if (has_record(one) && !one->is_known && !one->was_asked_in_full)
            return i;
    }
    return -1;
}

/* Interpreting the replies */

/* Returns whether there is no record, or only a consensus record that never had a value. */
static bool never_had_value(const struct quo_key_replica *one)
{
    return !has_record(one) || (one->is_known && quo_version_is_none(one->changed));
}

/* Returns the replica with the newest record, or NULL if none has one. */
static const struct quo_key_replica *find_newest_replica(const struct quo_key_replicas *replicas)
{
    const struct quo_key_replica *newest = NULL;

    for (uint8_t i = 0; i < replicas->count; i++) {
        const struct quo_key_replica *one = &replicas->of[i];
        if (has_record(one) &&
            (newest == NULL || quo_version_compare(one->version, newest->version) > 0))
            newest = one;
    }
    return newest;
}

/* A consensus write that changed nothing makes a newer record of the same value. */
static bool is_same_value(const struct quo_key_replica *a, const struct quo_key_replica *b)
{
    return quo_version_equal(a->version, b->version) ||
           (a->is_known && b->is_known && quo_version_equal(a->changed, b->changed));
}

static enum replica_state classify_replica(const struct quo_key_replica *one,
                                           const struct quo_key_replica *newest, uint64_t now_ms)
{
    if (!one->is_heard)
        return STATE_SILENT;
    if (one->refusal != QUO_OK)
        return STATE_REFUSED;
    if (never_had_value(one))
        return STATE_ABSENT;
    if (!is_same_value(one, newest))
        return STATE_OLDER;
    if (one->is_known && (one->flags & QUO_RECORD_TOMBSTONE) != 0)
        return STATE_DELETED;
    if (one->is_known && QUO_MAX(now_ms, quo_version_ms(one->version)) >= one->expires_ms)
        return STATE_EXPIRED;
    return STATE_NEWEST;
}

struct findings {
    enum replica_state of[QUO_MEMBERS_MAX];
    uint8_t counts[STATE_COUNT];
    enum replica_state best; /* The state of the newest record. */
    bool hears_few; /* Those that are silent or refuse could have taken a newer write by themselves.
                     */
    uint8_t agree;  /* The replicas that would answer a read as the newest does. */
};

static struct findings classify_replicas(const struct quo_key_replicas *replicas, uint64_t now_ms)
{
    const struct quo_key_replica *newest = find_newest_replica(replicas);
    struct findings ret = {.best = STATE_ABSENT};

    if (newest != NULL)
        ret.best = classify_replica(newest, newest, now_ms);
    for (uint8_t i = 0; i < replicas->count; i++) {
        ret.of[i] = classify_replica(&replicas->of[i], newest, now_ms);
        ret.counts[ret.of[i]]++;
    }
    ret.hears_few = 2 * (ret.counts[STATE_SILENT] + ret.counts[STATE_REFUSED]) > replicas->count;
    if (ret.hears_few && ret.best == STATE_NEWEST) {
        for (uint8_t i = 0; i < replicas->count; i++)
            ret.of[i] = ret.of[i] == STATE_NEWEST ? STATE_UNCERTAIN : ret.of[i];
        ret.best = STATE_UNCERTAIN;
        ret.counts[STATE_UNCERTAIN] = ret.counts[STATE_NEWEST];
        ret.counts[STATE_NEWEST] = 0;
    }
    ret.agree = ret.counts[ret.best];
    if (ret.best == STATE_DELETED || ret.best == STATE_EXPIRED)
        ret.agree += ret.counts[STATE_ABSENT];
    return ret;
}

/* The document */

static const char *node_name(const struct quo_key_replica *one, const struct quo_map *map,
                             char out[QUO_HEX_TEXT + 1])
{
    if (one->node >= 0 && (uint32_t)one->node < map->node_count)
        return map->nodes[one->node].name;
    quo_put_hex(out, one->replica);
    out[QUO_HEX_TEXT] = 0;
    return out;
}

/* Appends a clause such as "; node-2 and node-3 have something older". */
static void describe_replicas_in_state(struct quo_text *sentence,
                                       const struct quo_key_replicas *replicas,
                                       const struct findings *found, enum replica_state state,
                                       const struct quo_map *map)
{
    const uint8_t count = found->counts[state];
    uint8_t said = 0;
    char hex[QUO_HEX_TEXT + 1];

    if (count == 0 || state == found->best)
        return;
    for (uint8_t i = 0; i < replicas->count; i++) {
        if (found->of[i] != state)
            continue;
        const char *before = said == 0 ? "; " : said + 1 == count ? " and " : ", ";
        quo_text_add(sentence, "%s%s", before, node_name(&replicas->of[i], map, hex));
        said++;
    }
    quo_text_add(sentence, " %s", count == 1 ? states[state].one : states[state].many);
}

static void write_summary_sentence(struct quo_text *sentence,
                                   const struct quo_key_replicas *replicas,
                                   const struct findings *found, const struct quo_map *map)
{
    const uint8_t like_best = found->counts[found->best];

    if (like_best == replicas->count)
        quo_text_add(sentence, "All %u replicas %s", replicas->count, states[found->best].many);
    else
        quo_text_add(sentence, "%u of %u replicas %s", like_best, replicas->count,
                     like_best == 1 ? states[found->best].one : states[found->best].many);
    for (int state = 0; state < STATE_COUNT; state++)
        describe_replicas_in_state(sentence, replicas, found, (enum replica_state)state, map);
    quo_text_add(sentence, ".");
    /* Most people look here because a read has surprised them. */
    const unsigned others = found->counts[STATE_OLDER] +
                            (found->best == STATE_NEWEST ? found->counts[STATE_ABSENT] : 0u);
    if (others > 0)
        quo_text_add(sentence, " A read at level eventual may show that.");
    if (found->hears_few)
        quo_text_add(sentence, " Most replicas were not heard, and may have something newer.");
}

/* Writes the details of the value, if they are known. */
static void put_value_metadata(struct quo_json_writer *w, const struct quo_key_replica *one)
{
    if (!one->is_known)
        return;
    quo_json_etag(w, "etag", one->changed);
    quo_json_timestamp(w, "changed", quo_version_ms(one->changed));
    if ((one->flags & QUO_RECORD_TOMBSTONE) != 0)
        return;
    quo_json_number(w, "size", one->size);
    quo_json_timestamp(w, "expires", one->expires_ms);
}

static void put_replica(struct quo_json_writer *w, const struct quo_map *map,
                        const struct quo_key_replica *one, enum replica_state state)
{
    char text[QUO_HEX_TEXT + 1], ms[32];

    quo_json_open_object(w, NULL);
    quo_json_string(w, "node", node_name(one, map, text));
    quo_json_string(w, "state", states[state].name);
    if (state == STATE_REFUSED)
        quo_json_string(w, "reason", quo_status_text(one->refusal));
    if (one->is_heard && one->refusal == QUO_OK && !never_had_value(one)) {
        put_value_metadata(w, one);
        quo_json_bool(w, "disk", one->on_disk);
    }
    const int len = snprintf(ms, sizeof ms, "%" PRIu64 ".%" PRIu64, one->took_us / 1000,
                             one->took_us % 1000 / 100);
    quo_json_raw(w, "ms", quo_slice(ms, (size_t)len));
    quo_json_close(w);
}

/* An intent is shown only if it is in the newest record. */
static void put_batch_holding_key(struct quo_json_writer *w,
                                  const struct quo_key_replicas *replicas,
                                  const struct quo_map *map)
{
    const struct quo_key_holder *holder = &replicas->holder;
    const struct quo_key_replica *newest = find_newest_replica(replicas);
    const struct quo_namespace *ns = quo_map_namespace_by_id(map, holder->ns);
    char path[QUO_OPERATION_PATH_MAX];

    if (newest == NULL || ns == NULL || !quo_version_equal(newest->version, holder->of))
        return;
    const size_t len =
        quo_operation_path(ns->name, quo_slice(holder->key, holder->key_len), &holder->id, path);
    quo_json_open_object(w, "held");
    quo_json_timestamp(w, "since", holder->id.since >> 16);
    quo_json_utf8_string(w, "operation", quo_slice(path, len));
    if (holder->batches > 0)
        quo_json_number(w, "batches", holder->batches);
    if (holder->is_addition)
        quo_json_int64(w, "by", holder->by);
    quo_json_close(w);
}

void quo_key_replicas_render(const struct quo_key_replicas *replicas, const struct quo_map *map,
                             uint64_t now_ms, struct quo_text *text)
{
    const struct findings found = classify_replicas(replicas, now_ms);
    struct quo_json_writer writer, *w = &writer;
    struct quo_text summary = {0};

    write_summary_sentence(&summary, replicas, &found, map);
    quo_json_begin(w, text);
    quo_json_number(w, "n", replicas->count);
    quo_json_number(w, "agree", found.agree);
    quo_json_string(w, "summary", summary.data);
    text->failed |= summary.failed;
    quo_text_free(&summary);
    put_batch_holding_key(w, replicas, map);
    quo_json_open_list(w, "replicas");
    for (uint8_t i = 0; i < replicas->count; i++)
        put_replica(w, map, &replicas->of[i], found.of[i]);
    quo_json_close(w);
    quo_json_finish_document(w, "\n");
}
