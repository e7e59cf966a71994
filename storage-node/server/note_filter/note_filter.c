#include "storage-node/server/note_filter/note_filter.h"

#include <stdlib.h>

#include "quorate/collection.h"
#include "storage-node/server/internal.h"

/* All bits of a note are in one word, so that asking costs a single cache miss. A full filter takes
 * about one new note in fifty for an old one. */
#define NOTES_PER_WORD 6u
#define BITS_PER_NOTE 5u
#define WORDS_LEAST 4u
#define RETRY_AFTER_NOTES 256u

static struct quo_note_filter *filter_of(const struct quo_server *server, struct quo_slice key)
{
    if (key.len < QUO_STORAGE_KEY_PREFIX ||
        quo_collection_of(quo_get_u32(key.data + 2)) != QUO_COLLECTION_NOTES ||
        quo_get_u16(key.data) >= server->partition_count)
        return NULL;
    return &server->partitions[quo_get_u16(key.data)].notes;
}

/* Returns the note's word, and sets *ret_bits to its bits there. */
static uint64_t *find_bits(const struct quo_server *server, const struct quo_note_filter *filter,
                           struct quo_slice key, uint64_t *ret_bits)
{
    const uint64_t hash = quo_overlay_hash(&server->overlay, key);

    *ret_bits = 0;
    for (uint32_t i = 0; i < BITS_PER_NOTE; i++)
        *ret_bits |= UINT64_C(1) << (hash >> 6 * i) % 64;
    return &filter->words[(hash >> 32) * filter->word_count >> 32];
}

void quo_note_filter_add(struct quo_server *server, struct quo_slice key)
{
    struct quo_note_filter *filter = filter_of(server, key);
    uint64_t bits;

    if (filter == NULL)
        return;
    filter->notes++;
    if (filter->room > 0)
        filter->room--;
    else
        filter->is_due = server->note_filters.is_any_due = true;
    if (filter->words != NULL && !(QUO_MUTANT(NOTE_FILTER_MISSES_WRITE) && filter->is_complete)) {
        uint64_t *word = find_bits(server, filter, key, &bits);
        *word |= bits;
    }
}

void quo_note_filter_count_drop(struct quo_server *server, struct quo_slice key)
{
    struct quo_note_filter *filter = filter_of(server, key);

    if (filter == NULL || filter->notes == 0)
        return;
    /* The memory of a partition that has moved away, or gone quiet, is needed by others. */
    if (--filter->notes < filter->word_count && filter->word_count > WORDS_LEAST &&
        filter->is_complete)
        filter->is_due = server->note_filters.is_any_due = true;
}

bool quo_note_filter_lacks(const struct quo_server *server, struct quo_slice key)
{
    const struct quo_note_filter *filter = filter_of(server, key);
    uint64_t bits;

    if (filter == NULL || filter->words == NULL ||
        (!filter->is_complete && !QUO_MUTANT(NOTE_FILTER_TRUSTED_EARLY)))
        return false;
    const uint64_t *word = find_bits(server, filter, key, &bits);
    return (*word & bits) != bits;
}

void quo_note_filter_discard(struct quo_server *server, uint32_t partition)
{
    struct quo_note_filter *filter = &server->partitions[partition].notes;

    server->note_filters.bytes_left += filter->word_count * sizeof *filter->words;
    free(filter->words);
    /* A scan that keeps failing must not cost more than the lookups that it is to save. */
    *filter = (struct quo_note_filter){.notes = filter->notes,
                                       .room = RETRY_AFTER_NOTES + filter->notes / 4};
}

bool quo_note_filter_reset(struct quo_server *server, uint32_t partition)
{
    struct quo_note_filter *filter = &server->partitions[partition].notes;
    const uint64_t count = QUO_MAX(2 * filter->notes / NOTES_PER_WORD, (uint64_t)WORDS_LEAST);

    quo_note_filter_discard(server, partition);
    if (count > UINT32_MAX || count * sizeof(uint64_t) > server->note_filters.bytes_left)
        return false;
    uint64_t *words = calloc(count, sizeof *words);
    if (words == NULL)
        return false;
    *filter = (struct quo_note_filter){
        .words = words, .word_count = (uint32_t)count, .room = count * NOTES_PER_WORD};
    server->note_filters.bytes_left -= count * sizeof *words;
    return true;
}
