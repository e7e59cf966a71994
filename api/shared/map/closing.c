#include "quorate/closing.h"

#include "quorate/collection.h"
#include "quorate/testpoints.h"

static bool is_hexadecimal(const char *text)
{
    while ((*text >= '0' && *text <= '9') || (*text >= 'a' && *text <= 'f'))
        text++;
    return *text == '\0';
}

const char *quo_closing_find_fault(const struct quo_closing *closing)
{
    static const char *const commands[] = {"",
                                           QUO_CLOSING_MIRROR,
                                           "restore",
                                           "restore --merge",
                                           "restore --only-missing",
                                           "restore --replace"};

    if (strlen(closing->prefix) % 2 != 0 || !is_hexadecimal(closing->prefix))
        return "prefix must be pairs of lower-case hexadecimal digits";
    for (size_t i = 0; i < QUO_COUNT(commands); i++) {
        if (strcmp(closing->command, commands[i]) == 0)
            return NULL;
    }
    return "command must be mirror, or restore alone or with --merge, --only-missing or --replace";
}

static unsigned value_of_digit(char digit)
{
    return (unsigned)(digit <= '9' ? digit - '0' : digit - 'a' + 10);
}

static uint8_t value_of_pair(const char *digits)
{
    return (uint8_t)(value_of_digit(digits[0]) << 4 | value_of_digit(digits[1]));
}

struct quo_slice quo_closing_get_prefix(const struct quo_closing *closing,
                                        uint8_t out[QUO_CLOSING_PREFIX_MAX])
{
    size_t len = 0;

    for (const char *at = closing->prefix; *at != '\0'; at += 2)
        out[len++] = value_of_pair(at);
    return quo_slice(out, len);
}

bool quo_closing_covers(const struct quo_closing *closing, struct quo_slice key, bool is_prefix)
{
    const char *at = closing->prefix;

    for (size_t i = 0; i < key.len && *at != '\0'; i++, at += 2) {
        if (key.data[i] != value_of_pair(at))
            return false;
    }
    return is_prefix || *at == '\0';
}

struct quo_closed quo_closings_look_up(const struct quo_closings *closings, uint32_t ns,
                                       struct quo_slice key)
{
    struct quo_closed ret = {0};

    /* A note only repeats what a ring had, and its key does not show whose it is. */
    if (closings->count == 0 || quo_collection_of(ns) == QUO_COLLECTION_NOTES)
        return ret;
    if (quo_collection_of(ns) != QUO_COLLECTION_NONE)
        key = quo_collection_name(key);
    for (uint32_t i = 0; i < closings->count; i++) {
        const struct quo_closing *closing = &closings->list[i];

        if (closing->ns != quo_collection_base(ns))
            continue;
        ret.is_marked = true;
        if (!quo_closing_covers(closing, key, false))
            continue;
        ret.epoch = QUO_MAX(ret.epoch, closing->epoch);
        ret.id = quo_closing_is_closed(closing) ? closing->id : ret.id;
        ret.is_being_restored |= quo_closing_is_closed(closing) && !quo_closing_is_mirror(closing);
        ret.restored_ms = QUO_MAX(ret.restored_ms, closing->restored_ms);
    }
    ret.restored_ms = ret.id != 0 ? 0 : ret.restored_ms;
    return ret;
}

bool quo_closed_may_have_undone(uint64_t restored_ms, uint64_t hlc)
{
    return hlc >> 16 < restored_ms && !QUO_MUTANT(UNDONE_IS_REPLAYED);
}

uint32_t quo_closings_find_epoch_of_prefix(const struct quo_closings *closings, uint32_t ns,
                                           struct quo_slice prefix)
{
    uint32_t epoch = 0;

    for (const struct quo_closing *at = closings->list; at < closings->list + closings->count;
         at++) {
        if (at->ns == quo_collection_base(ns) && quo_closing_is_closed(at) &&
            quo_closing_covers(at, prefix, true))
            epoch = QUO_MAX(epoch, at->epoch);
    }
    return epoch;
}

const struct quo_closing *quo_closings_find_closed(const struct quo_closings *closings, uint32_t ns)
{
    const struct quo_closing *ret = NULL;

    for (const struct quo_closing *at = closings->list; at < closings->list + closings->count;
         at++) {
        if (at->ns == ns && quo_closing_is_closed(at) &&
            (ret == NULL || strlen(at->prefix) < strlen(ret->prefix)))
            ret = at;
    }
    return ret;
}

uint32_t quo_closings_find_epoch(const struct quo_closings *closings)
{
    uint32_t epoch = 0;

    for (uint32_t i = 0; i < closings->count; i++)
        epoch = QUO_MAX(epoch, closings->list[i].epoch);
    return epoch;
}

bool quo_closings_equal(const struct quo_closings *a, const struct quo_closings *b)
{
    return a->count == b->count && memcmp(a->list, b->list, a->count * sizeof *a->list) == 0;
}

void quo_closings_copy(struct quo_closings *to, const struct quo_closings *from)
{
    to->count = from->count;
    memcpy(to->list, from->list, from->count * sizeof *from->list);
}

struct quo_slice quo_mark_append(struct quo_slice entry, uint32_t mark, uint8_t *out)
{
    if (mark == 0)
        return entry;
    quo_put_u32(out + entry.len, mark);
    return quo_slice(out, entry.len + QUO_MARK_SIZE);
}

/* An entry has 7 bytes, 8 for each replica, and perhaps 10 for a growth. So its length is never 3
 * or 5 modulo 8, as it is with a mark. */
uint32_t quo_mark_take(struct quo_slice *entry)
{
    if (entry->len < QUO_MARK_SIZE || (entry->len % 8 != 3 && entry->len % 8 != 5))
        return 0;
    entry->len -= QUO_MARK_SIZE;
    return quo_get_u32(entry->data + entry->len);
}
