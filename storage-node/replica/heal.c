#include "storage-node/replica/heal.h"

#include "quorate/testpoints.h"

bool quo_replica_may_answer_damaged_key(const struct quo_replica_view *view, enum quo_replica_op op,
                                        struct quo_version version, struct quo_version below)
{
    bool writes = op == QUO_OP_STORE || op == QUO_OP_ACC;

    return op == QUO_OP_HEAL || QUO_MUTANT(LOST_IS_ABSENT) ||
           quo_version_compare(view->version, below) > 0 ||
           (writes && quo_version_compare(version, below) > 0);
}

/* A completed write is on Ws replicas, so on at least Ws - 1 of the others, and any N - Ws + 1
 * others include one of those. But no other replica knows what this one promised, so in kinds with
 * promises all others must show what came of it. */
uint8_t quo_heal_quorum_size(const struct quo_namespace *ns)
{
    uint8_t others = (uint8_t)(ns->n - 1);

    if (others == 0 || ns->ws < 2)
        return UINT8_MAX;
    if (QUO_MUTANT(HEALED_BY_ONE))
        return 1;
    return quo_replica_kind_promises(ns->kind) ? others : (uint8_t)(ns->n - ns->ws + 1);
}

/* In kinds with promises, a record on less than a write quorum may not have been chosen, and
 * another proposal may be under way. One more copy could complete the record against a promise that
 * this replica has lost, so a proposer must settle the key. The exception is Rs = N: then the
 * record's holder gave that promise too, so the other proposer has built on the record; and no
 * proposer could settle the key without this replica. */
enum quo_heal quo_heal_choose_action(const struct quo_namespace *ns,
                                     const struct quo_heal_votes *votes)
{
    int newer = quo_version_compare(votes->newest, votes->held);
    bool chosen = votes->holders >= QUO_MIN(ns->ws, ns->n - 1) || ns->rs == ns->n;

    if (quo_version_is_none(votes->newest) && quo_version_compare(votes->held, votes->sealed) <= 0)
        return QUO_HEAL_DROP;
    if (newer < 0)
        return QUO_HEAL_KEEP;
    return quo_replica_kind_promises(ns->kind) && !chosen ? QUO_HEAL_SETTLE : QUO_HEAL_TAKE;
}

struct quo_replica_verdict quo_replica_judge_heal_write(const struct quo_replica_view *view,
                                                        const struct quo_replica_incoming *incoming,
                                                        bool blind, struct quo_version below)
{
    struct quo_replica_verdict verdict = {.status = QUO_OK, .reply = *view};
    int against_held = quo_version_compare(incoming->version, view->version);
    /* If a newer record has made the key whole meanwhile, its promises bind as usual. */
    bool is_promised = incoming->promises && quo_version_compare(view->version, below) > 0 &&
                       quo_version_compare(incoming->version, view->promised) < 0;
    /* The other replica has yet to drop this delete. Here it may have been dropped already. */
    bool is_collected =
        incoming->gone && quo_version_is_none(view->version) && !QUO_MUTANT(HEAL_COPIES_COLLECTED);

    if (incoming->promises && quo_version_compare(view->promised, below) < 0) {
        verdict.promise = QUO_PROMISE_PUT;
        verdict.reply.promised = below;
        verdict.reply.promise_kept = true;
    }
    if (against_held < 0 || is_promised || is_collected ||
        (incoming->record_size == 0 && against_held != 0)) {
        verdict.status = QUO_SUPERSEDED;
        return verdict;
    }
    verdict.write = incoming->record_size > 0;
    verdict.drop = !verdict.write && !quo_version_is_none(view->version);
    verdict.reply.version = verdict.write ? incoming->version : QUO_VERSION_NONE;
    verdict.reply.blind = verdict.write && blind;
    verdict.reply.record_size = incoming->record_size;
    return verdict;
}
