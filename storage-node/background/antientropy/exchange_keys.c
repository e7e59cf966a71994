/* Goes through the keys of the leaves that differ, and decides which side has the newer record. */
#include "storage-node/background/internal.h"

static bool may_compare_keys(struct quo_copy *copy)
{
    return copy->sides[0].keys != NULL &&
           quo_exchanges_still_fit(copy->server, copy->server->background->exchanges->keys_of);
}

/* Judges a record that the peer lacks: either the peer has not received it yet, or all other
 * replicas have dropped it. In the second case a tombstone stays until it is collected. */
static enum quo_mend choose_mend_if_peer_lacks(const struct quo_copy *copy, struct quo_slice key,
                                               const struct quo_listed *ours)
{
    if (!quo_returning_is_covered_by_peer_gc_seal(copy->server, key, copy->sides[0].replica,
                                                  ours->version))
        return QUO_MEND_PUSH;
    return (ours->flags & QUO_RECORD_TOMBSTONE) != 0 ? QUO_MEND_NOTHING : QUO_MEND_DROP;
}

static void queue_mend_if_key_differs(struct quo_copy *copy, struct quo_slice key,
                                      const struct quo_range_entry *entry)
{
    struct quo_comparison *of = copy->server->background->exchanges->keys_of;
    struct quo_listed ours, theirs;
    const bool is_here =
        entry != NULL && quo_listed_parse(copy->server, entry, copy->replicas, copy->leaves, &ours);
    const bool is_there = quo_copy_peer_has_key(&copy->sides[0], key, &theirs);
    enum quo_mend mend = is_there ? QUO_MEND_PULL : QUO_MEND_NOTHING;
    if (is_here)
        mend = is_there ? quo_exchange_mend(ours.version, theirs.version)
                        : choose_mend_if_peer_lacks(copy, key, &ours);
    if (mend == QUO_MEND_NOTHING)
        return;
    if (quo_copy_queue_key(copy, key, mend, of->peer, QUO_VERSION_NONE)) {
        quo_count(&copy->server->stats.differences, 1);
        return;
    }
    of->failed++;
    of->missing += mend == QUO_MEND_PULL;
}

static void start_next_page_or_finish(struct quo_copy *copy)
{
    uint8_t end[QUO_STORAGE_KEY_MAX + 1];
    if (quo_slice_equal(quo_copy_page_hi(copy),
                        quo_slice(end, quo_partition_end_key(copy->partition, end))))
        quo_exchanges_listed(copy->server, copy->server->background->exchanges->keys_of);
    else
        quo_copy_begin_page(copy, quo_copy_page_hi(copy), quo_slice(NULL, 0));
}

static void abort_comparison(struct quo_copy *copy)
{
    quo_exchanges_give_up(copy->server, copy->server->background->exchanges->keys_of);
}

static const struct quo_copy_rules rules = {
    .part = QUO_MESH_EXCHANGES,
    .may_judge = may_compare_keys,
    .judge = queue_mend_if_key_differs,
    .start_key = quo_mend_start,
    .end_page = start_next_page_or_finish,
    .give_up = abort_comparison,
};

void quo_keys_start_comparing(struct quo_server *server, struct quo_comparison *comparison)
{
    struct quo_exchanges *x = server->background->exchanges;
    uint8_t lo[2];
    x->keys_of = comparison;
    x->keys.rules = &rules;
    x->keys.partition = comparison->partition;
    x->keys.entry = comparison->entry;
    x->keys.replicas = comparison->replicas;
    x->keys.leaves = comparison->machine.leaves;
    quo_copy_add_peer(&x->keys, x->peers[comparison->peer].replica);
    quo_put_u16(lo, (uint16_t)comparison->partition);
    quo_copy_begin_page(&x->keys, quo_slice(lo, sizeof lo), quo_slice(NULL, 0));
}

void quo_keys_stop_comparing(struct quo_server *server)
{
    quo_copy_stop(&server->background->exchanges->keys);
    server->background->exchanges->keys_of = NULL;
}
