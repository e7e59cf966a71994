#include "storage-node/catch_up/boots.h"

struct quo_boot quo_boots_last(const struct quo_boots *boots)
{
    return boots->count == 0 ? QUO_BOOT_NONE : boots->at[boots->count - 1];
}

static bool seen_boot_includes(struct quo_boot seen, struct quo_boot boot)
{
    bool all = seen.random == QUO_BOOT_ALL_UP_TO(0).random;
    return boot.number <= seen.number && (all || boot.random == seen.random);
}

bool quo_boots_has_seen(const struct quo_boots *boots, struct quo_boot boot)
{
    for (uint32_t i = boots->count; i-- > 0;)
        if (seen_boot_includes(boots->at[i], boot))
            return true;
    return quo_boot_is_none(boot);
}

struct quo_boot quo_boots_increment_number(struct quo_boots *boots, struct quo_boot boot)
{
    struct quo_boot *own = NULL;
    for (uint32_t i = 0; i < boots->count; i++) {
        if (boots->at[i].random != boot.random)
            continue;
        own = &boots->at[i];
        boot.number = QUO_MAX(boot.number, own->number);
    }
    boot.number++;
    if (own != NULL)
        *own = boot;
    return boot;
}

void quo_boots_add(struct quo_boots *boots, struct quo_boot boot)
{
    if (boots->count == QUO_BOOTS_MAX) {
        boots->count--;
        memmove(boots->at, boots->at + 1, boots->count * sizeof boots->at[0]);
    }
    boots->at[boots->count++] = boot;
}

void quo_boots_mark_seen_up_to(struct quo_boots *boots, uint64_t number)
{
    const struct quo_boots before = *boots;
    boots->count = 0;
    quo_boots_add(boots, QUO_BOOT_ALL_UP_TO(number));
    for (uint32_t i = 0; i < before.count; i++)
        if (before.at[i].number > number)
            quo_boots_add(boots, before.at[i]);
}

size_t quo_boots_encode(const struct quo_boots *boots, uint8_t out[QUO_BOOTS_MAX * QUO_BOOT_SIZE])
{
    for (uint32_t i = 0; i < boots->count; i++) {
        quo_put_u64(out + QUO_BOOT_SIZE * i, boots->at[i].number);
        quo_put_u64(out + QUO_BOOT_SIZE * i + 8, boots->at[i].random);
    }
    return boots->count * QUO_BOOT_SIZE;
}

enum quo_status quo_boots_decode(struct quo_slice bytes, struct quo_boots *ret)
{
    if (bytes.len % QUO_BOOT_SIZE != 0 || bytes.len > QUO_BOOTS_MAX * QUO_BOOT_SIZE)
        return QUO_MALFORMED;
    ret->count = (uint32_t)(bytes.len / QUO_BOOT_SIZE);
    for (uint32_t i = 0; i < ret->count; i++)
        ret->at[i] = (struct quo_boot){
            .number = quo_get_u64(bytes.data + QUO_BOOT_SIZE * i),
            .random = quo_get_u64(bytes.data + QUO_BOOT_SIZE * i + 8),
        };
    return QUO_OK;
}

const char *quo_data_loss_reason_text(enum quo_loss loss)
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

/* The mark is created before a store's first boot, and names each boot soon after its start. So
 * after a crash it may be behind the store, but it is never ahead. */
enum quo_loss quo_boots_detect_data_loss(const struct quo_mark *mark,
                                         const struct quo_boots *stored, bool has_epochs)
{
    if (mark->is_there && !quo_boots_has_seen(stored, mark->boot))
        return has_epochs ? QUO_LOSS_REPLACED : QUO_LOSS_EMPTIED;
    bool has_served = has_epochs || stored->count > 0;
    if (mark->is_there && mark->is_copy && has_served)
        return QUO_LOSS_COPIED;
    if (!mark->is_there && stored->count > 0)
        return QUO_LOSS_COPIED;
    return QUO_LOSS_NONE;
}

/* Returns the replica's bit, or 0 if it is not in the entry. */
static uint8_t replica_bit(const struct quo_entry *entry, uint64_t replica)
{
    for (uint8_t i = 0; i < entry->n; i++)
        if (entry->replicas[i] == replica)
            return (uint8_t)(1u << i);
    return 0;
}

static uint8_t caught_up_replicas_mask(const struct quo_return *at, const struct quo_entry *entry)
{
    return at->epoch == entry->epoch ? at->caught : 0;
}

void quo_return_mark_caught_up_with(struct quo_return *at, const struct quo_entry *entry,
                                    uint64_t replica)
{
    *at = (struct quo_return){
        .epoch = entry->epoch,
        .caught = (uint8_t)(caught_up_replicas_mask(at, entry) | replica_bit(entry, replica)),
    };
}

bool quo_return_must_catch_up_with(const struct quo_return *at, const struct quo_entry *entry,
                                   uint64_t replica)
{
    return (replica_bit(entry, replica) & ~caught_up_replicas_mask(at, entry)) != 0;
}

bool quo_return_has_caught_up_with_all(const struct quo_return *at, const struct quo_entry *entry,
                                       uint64_t self)
{
    const uint8_t own = replica_bit(entry, self), all = (uint8_t)((1u << entry->n) - 1u);
    return entry->state == QUO_ENTRY_NORMAL && own != 0 &&
           (caught_up_replicas_mask(at, entry) | own) == all;
}
