#include "api/shared/base/derived_keys.h"
#include "storage-node/background/internal.h"

/* A start reads all of META that sorts before these bytes, and should not read the index. */
#define PREFIX QUO_EXPIRY_PREFIX
#define PREFIX_LEN (sizeof PREFIX - 1)
#define TIME_AT (PREFIX_LEN + 2)
#define DAY_MS UINT64_C(86400000)
#define AGES_AHEAD 8u /* An entry lies ahead by at most so many days, or ages of its record. */

static_assert(TIME_AT + 16 == QUO_EXPIRY_KEY_LEN, "a key ends with a time and a number");

uint64_t quo_expiry_entry_ms(uint64_t gone_ms, uint64_t written_ms, uint64_t now_ms)
{
    now_ms = QUO_MAX(now_ms, written_ms);
    return QUO_MIN(gone_ms, now_ms + AGES_AHEAD * QUO_MAX(now_ms - written_ms, DAY_MS));
}

bool quo_expiry_page_next(struct quo_slice page, size_t *at, struct quo_expiry_entry *ret)
{
    if (page.len - *at < QUO_EXPIRY_ENTRY_HEAD)
        return false;
    const uint8_t *head = page.data + *at;
    const size_t len = quo_get_u16(head + 8);
    if (len < QUO_STORAGE_KEY_PREFIX || len > QUO_STORAGE_KEY_MAX ||
        len > page.len - *at - QUO_EXPIRY_ENTRY_HEAD)
        return false;
    ret->gone_ms = quo_get_u64(head);
    ret->key = quo_slice(head + QUO_EXPIRY_ENTRY_HEAD, len);
    *at += QUO_EXPIRY_ENTRY_HEAD + len;
    return true;
}

/* Entries are merged, or a lock that is taken and released all day would collect ever more. */
bool quo_expiry_page_add(struct quo_expiry_page *page, struct quo_expiry_entry entry)
{
    struct quo_expiry_entry old;
    for (size_t at = 0, start = 0;
         quo_expiry_page_next(quo_slice(page->bytes, page->len), &at, &old); start = at) {
        if (quo_slice_equal(old.key, entry.key)) {
            quo_put_u64(page->bytes + start, QUO_MIN(old.gone_ms, entry.gone_ms));
            return true;
        }
    }
    if (page->len + QUO_EXPIRY_ENTRY_HEAD + entry.key.len > sizeof page->bytes)
        return false;
    uint8_t *head = page->bytes + page->len;
    quo_put_u64(head, entry.gone_ms);
    quo_put_u16(head + 8, (uint16_t)entry.key.len);
    memcpy(head + QUO_EXPIRY_ENTRY_HEAD, entry.key.data, entry.key.len);
    page->len += QUO_EXPIRY_ENTRY_HEAD + entry.key.len;
    return true;
}

uint64_t quo_expiry_page_first_ms(const struct quo_expiry_page *page)
{
    struct quo_expiry_entry entry;
    uint64_t first_ms = UINT64_MAX;
    for (size_t at = 0; quo_expiry_page_next(quo_slice(page->bytes, page->len), &at, &entry);)
        first_ms = QUO_MIN(first_ms, entry.gone_ms);
    return first_ms;
}

void quo_expiry_page_store(struct quo_expiry_page *page, struct quo_group *group)
{
    uint8_t bytes[QUO_EXPIRY_KEY_LEN];
    const uint64_t first_ms = quo_expiry_page_first_ms(page);
    if (first_ms != UINT64_MAX) {
        const struct quo_slice key =
            quo_expiry_index_key(quo_get_u16(page->bytes + QUO_EXPIRY_ENTRY_HEAD),
                                 first_ms | (page->is_postponed ? QUO_EXPIRY_POSTPONED : 0), bytes);
        quo_put_u64(bytes + TIME_AT + 8, quo_random(group->server->env));
        quo_group_put(group, QUO_FAMILY_META, key, quo_slice(page->bytes, page->len));
        page->sequence = group->sequence;
    }
    page->len = 0;
}

void quo_expiry_page_store_and_blank(struct quo_expiry_page *page, struct quo_group *group)
{
    const struct quo_slice bytes = quo_slice(page->bytes, page->len);
    struct quo_expiry_entry entry;
    quo_expiry_page_store(page, group);
    page->len = bytes.len;
    for (size_t at = 0, start = 0; quo_expiry_page_next(bytes, &at, &entry); start = at)
        quo_put_u64(page->bytes + start, UINT64_MAX);
}

struct quo_slice quo_expiry_index_key(uint32_t partition, uint64_t first_ms,
                                      uint8_t out[QUO_EXPIRY_KEY_LEN])
{
    memcpy(out, PREFIX, PREFIX_LEN);
    quo_put_u16(out + PREFIX_LEN, (uint16_t)partition);
    quo_put_u64(out + TIME_AT, first_ms);
    quo_put_u64(out + TIME_AT + 8, 0);
    return quo_slice(out, QUO_EXPIRY_KEY_LEN);
}

uint64_t quo_expiry_index_key_ms(struct quo_slice key)
{
    return key.len == QUO_EXPIRY_KEY_LEN ? quo_get_u64(key.data + TIME_AT) & ~QUO_EXPIRY_POSTPONED
                                         : 0;
}
