#include "storage-node/lives/lives.h"

struct quo_life quo_lives_last(const struct quo_lives *lives)
{
    return lives->count == 0 ? QUO_LIFE_NONE : lives->at[lives->count - 1];
}

static bool covers(struct quo_life seen, struct quo_life life)
{
    bool all = seen.random == QUO_LIFE_ALL_UP_TO(0).random;
    return life.number <= seen.number && (all || life.random == seen.random);
}

bool quo_lives_has(const struct quo_lives *lives, struct quo_life life)
{
    for (uint32_t i = lives->count; i-- > 0;)
        if (covers(lives->at[i], life))
            return true;
    return quo_life_is_none(life);
}

struct quo_life quo_lives_renew(struct quo_lives *lives, struct quo_life life)
{
    struct quo_life *own = NULL;
    for (uint32_t i = 0; i < lives->count; i++) {
        if (lives->at[i].random != life.random)
            continue;
        own = &lives->at[i];
        life.number = QUO_MAX(life.number, own->number);
    }
    life.number++;
    if (own != NULL)
        *own = life;
    return life;
}

void quo_lives_add(struct quo_lives *lives, struct quo_life life)
{
    if (lives->count == QUO_LIVES_MAX) {
        lives->count--;
        memmove(lives->at, lives->at + 1, lives->count * sizeof lives->at[0]);
    }
    lives->at[lives->count++] = life;
}

void quo_lives_settle(struct quo_lives *lives, uint64_t number)
{
    const struct quo_lives before = *lives;
    lives->count = 0;
    quo_lives_add(lives, QUO_LIFE_ALL_UP_TO(number));
    for (uint32_t i = 0; i < before.count; i++)
        if (before.at[i].number > number)
            quo_lives_add(lives, before.at[i]);
}

size_t quo_lives_encode(const struct quo_lives *lives, uint8_t out[QUO_LIVES_MAX * QUO_LIFE_SIZE])
{
    for (uint32_t i = 0; i < lives->count; i++) {
        quo_put_u64(out + QUO_LIFE_SIZE * i, lives->at[i].number);
        quo_put_u64(out + QUO_LIFE_SIZE * i + 8, lives->at[i].random);
    }
    return lives->count * QUO_LIFE_SIZE;
}

enum quo_status quo_lives_decode(struct quo_slice bytes, struct quo_lives *ret)
{
    if (bytes.len % QUO_LIFE_SIZE != 0 || bytes.len > QUO_LIVES_MAX * QUO_LIFE_SIZE)
        return QUO_MALFORMED;
    ret->count = (uint32_t)(bytes.len / QUO_LIFE_SIZE);
    for (uint32_t i = 0; i < ret->count; i++)
        ret->at[i] = (struct quo_life){
            .number = quo_get_u64(bytes.data + QUO_LIFE_SIZE * i),
            .random = quo_get_u64(bytes.data + QUO_LIFE_SIZE * i + 8),
        };
    return QUO_OK;
}

const char *quo_loss_text(enum quo_loss loss)
{
    switch (loss) {
    case QUO_LOSS_NONE:
        return "nothing is missing";
    case QUO_LOSS_EMPTIED:
        return "the store is empty, and was not";
    case QUO_LOSS_COPIED:
        return "the data directory is a copy";
    case QUO_LOSS_REPLACED:
        return "the store is older than the data directory";
    case QUO_LOSS_REMEMBERED:
        return "another node remembers a later state of this one";
    case QUO_LOSS_MAP:
        return "the cluster map has new replicas";
    case QUO_LOSS_CLOCK:
        return "the clock was ahead when the node crashed";
    case QUO_LOSS_COUNT:
        break;
    }
    QUO_UNREACHABLE();
}

/* The mark is created before a store's first life, and names each life soon after its start. So
 * after a crash it may be behind the store, but it is never ahead. */
enum quo_loss quo_lives_judge(const struct quo_mark *mark, const struct quo_lives *stored,
                              bool has_epochs)
{
    if (mark->is_there && !quo_lives_has(stored, mark->life))
        return has_epochs ? QUO_LOSS_REPLACED : QUO_LOSS_EMPTIED;
    bool has_served = has_epochs || stored->count > 0;
    if (mark->is_there && mark->is_copy && has_served)
        return QUO_LOSS_COPIED;
    if (!mark->is_there && stored->count > 0)
        return QUO_LOSS_COPIED;
    return QUO_LOSS_NONE;
}

/* Returns the replica's bit, or 0 if it is not in the entry. */
static uint8_t bit_of(const struct quo_entry *entry, uint64_t replica)
{
    for (uint8_t i = 0; i < entry->n; i++)
        if (entry->replicas[i] == replica)
            return (uint8_t)(1u << i);
    return 0;
}

static uint8_t caught_under(const struct quo_return *at, const struct quo_entry *entry)
{
    return at->epoch == entry->epoch ? at->caught : 0;
}

void quo_return_note(struct quo_return *at, const struct quo_entry *entry, uint64_t replica)
{
    *at = (struct quo_return){
        .epoch = entry->epoch,
        .caught = (uint8_t)(caught_under(at, entry) | bit_of(entry, replica)),
    };
}

bool quo_return_needs(const struct quo_return *at, const struct quo_entry *entry, uint64_t replica)
{
    return (bit_of(entry, replica) & ~caught_under(at, entry)) != 0;
}

bool quo_return_is_over(const struct quo_return *at, const struct quo_entry *entry, uint64_t self)
{
    const uint8_t own = bit_of(entry, self), all = (uint8_t)((1u << entry->n) - 1u);
    return entry->state == QUO_ENTRY_NORMAL && own != 0 && (caught_under(at, entry) | own) == all;
}
