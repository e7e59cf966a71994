#include "proxy/change/intent.h"

#include "proxy/change/part.h"

enum {
    AT_OPID = 0,
    AT_ATTEMPT = AT_OPID + 16,
    AT_DIGEST = AT_ATTEMPT + 16,
    AT_NS = AT_DIGEST + 8,
    AT_KEY_LEN = AT_NS + 4,
    AT_KEY = AT_KEY_LEN + 2,
};

#define RESULT_SIZE 8u

size_t quo_intent_size(const struct quo_intent *intent)
{
    return AT_KEY + intent->key.len + RESULT_SIZE + quo_record_size(&intent->next);
}

void quo_intent_encode(const struct quo_intent *intent, uint8_t *out)
{
    QUO_REQUIRE(intent->key.len > 0 && intent->key.len <= QUO_KEY_MAX);
    memcpy(out + AT_OPID, intent->opid.bytes, sizeof intent->opid.bytes);
    memcpy(out + AT_ATTEMPT, intent->attempt.bytes, sizeof intent->attempt.bytes);
    quo_put_u64(out + AT_DIGEST, intent->digest);
    quo_put_u32(out + AT_NS, intent->ns);
    quo_put_u16(out + AT_KEY_LEN, (uint16_t)intent->key.len);
    memcpy(out + AT_KEY, intent->key.data, intent->key.len);
    out += AT_KEY + intent->key.len;
    quo_put_u64(out, (uint64_t)intent->result);
    quo_record_encode(&intent->next, out + RESULT_SIZE);
}

bool quo_intent_of(const struct quo_record *record, struct quo_intent *ret)
{
    const struct quo_slice bytes = record->intent;
    struct quo_intent intent;

    if ((record->flags & QUO_RECORD_INTENT) == 0 || bytes.len < AT_KEY)
        return false;
    const size_t key_len = quo_get_u16(bytes.data + AT_KEY_LEN);
    const size_t at_next = AT_KEY + key_len + RESULT_SIZE;
    if (key_len == 0 || key_len > QUO_KEY_MAX || bytes.len < at_next ||
        quo_record_decode(quo_slice(bytes.data + at_next, bytes.len - at_next), &intent.next) !=
            QUO_OK ||
        (quo_intent_is_check(&intent) && intent.next.flags != QUO_RECORD_TOMBSTONE))
        return false;
    memcpy(intent.opid.bytes, bytes.data + AT_OPID, sizeof intent.opid.bytes);
    memcpy(intent.attempt.bytes, bytes.data + AT_ATTEMPT, sizeof intent.attempt.bytes);
    intent.digest = quo_get_u64(bytes.data + AT_DIGEST);
    intent.ns = quo_get_u32(bytes.data + AT_NS);
    intent.key = quo_slice(bytes.data + AT_KEY, key_len);
    intent.result = (int64_t)quo_get_u64(bytes.data + AT_KEY + key_len);
    *ret = intent;
    return true;
}

bool quo_intent_find(const struct quo_record *record, const struct quo_opid *opid,
                     struct quo_intent *ret)
{
    struct quo_intent intent;

    if (!quo_intent_of(record, &intent) || !quo_opid_equal(&intent.opid, opid))
        return false;
    *ret = intent;
    return true;
}

/* An operator who states the outcome does not know the request's digest. */
bool quo_intent_counts(const struct quo_intent *intent, const struct quo_ring_entry *decision)
{
    return decision->code == QUO_CHANGE_DONE &&
           (decision->digest == 0 || decision->digest == intent->digest) &&
           quo_part_counts(intent->next.version, decision->at);
}
