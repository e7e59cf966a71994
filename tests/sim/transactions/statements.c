/* What the answers to a transfer may say: each the same, member by member, and all together what
 * has happened to the accounts. */
#include "proxy/service/atomic/atomic.h"
#include "tests/sim/sim.h"

static void accuse_transfer(struct sim *sim, const struct sim_transfer *op, const char *what)
{
    sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "operation %u, of transfer %u: %s", op->id,
                op->of, what);
}

/* As with a single write (again.c), the last proposer then cannot tell whose entry it finds. A
 * batch is also taken back from a proxy that is silent. */
static bool changed_proposers(const struct sim *sim, const struct sim_transfer *op)
{
    const struct sim_transfer *first = &sim->transfers[op->of];
    const bool has_waited = sim->now - op->sent_us >= QUO_STALLED_MS * SIM_MS * 9 / 10;

    return first->forwarded_at >= op->call && (sim->forward_failed_at >= op->call || has_waited);
}

static void judge_repetition(struct sim *sim, const struct sim_transfer *op,
                             const struct quo_change_result *change)
{
    if (change->replayed && sim->transfers[op->of].tries == 1 &&
        !sim->transfers[op->of].is_resolved)
        accuse_transfer(sim, op, "it was sent once, and is called a repetition");
    if (!change->replayed && op->was_decided && !changed_proposers(sim, op))
        accuse_transfer(sim, op, "it was decided before, and is not called a repetition");
}

static struct sim_statement read_statement(struct sim *sim, const struct sim_transfer *op,
                                           const struct quo_atomic_answer *answer)
{
    const bool is_refused = answer->ending == QUO_ATOMIC_REFUSED;
    struct sim_statement ret = {
        .told_at = sim_stamp(sim), .is_told = true, .line = is_refused ? answer->line : 0};

    for (uint8_t i = 0; i < answer->count; i++) {
        const struct quo_response *response = answer->responses[i];
        if (is_refused && i != answer->line)
            continue;
        judge_repetition(sim, op, &response->change);
        if (response->change.code == QUO_CHANGE_FENCED && !sim->transfers[op->of].is_resolved)
            accuse_transfer(sim, op, "it is fenced, though nobody has resolved it");
        if (!response->change.has_counter && response->change.code != QUO_CHANGE_FENCED)
            accuse_transfer(sim, op, "a line has no sum");
        ret.code = (uint8_t)response->change.code;
        ret.sums[i] = response->change.counter;
        ret.tags[i] = is_refused ? QUO_VERSION_NONE : response->change.changed;
        ret.since[i] = response->since;
    }
    return ret;
}

void sim_statement_judge(struct sim *sim, const struct sim_transfer *op,
                         const struct quo_atomic_answer *answer)
{
    struct sim_statement *first = &sim->transfers[op->of].statement;
    const struct sim_statement now = read_statement(sim, op, answer);

    if (!first->is_told)
        *first = now;
    if (first->code != now.code || first->line != now.line)
        accuse_transfer(sim, op, "it is refused for another reason than before");
    for (uint8_t i = 0; i < answer->count; i++) {
        if (first->sums[i] != now.sums[i])
            accuse_transfer(sim, op, "a line has another sum than before");
        if (!quo_version_equal(first->tags[i], now.tags[i]))
            accuse_transfer(sim, op, "a line has another ETag than before");
        if (first->since[i] != now.since[i])
            accuse_transfer(sim, op, "a line has another operation id than before");
    }
}

int64_t sim_account_sum(const struct sim *sim, uint32_t account, struct quo_version tag)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < sim->transfer_count; i++) {
        const struct sim_transfer *op = &sim->transfers[i];
        for (uint32_t k = 0; k < op->count && op->is_done; k++)
            if (op->accounts[k] == account && quo_version_compare(op->statement.tags[k], tag) <= 0)
                sum += sim_transfer_by(op, k);
    }
    return sum;
}

void sim_statements_add_up(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->transfer_count; i++) {
        const struct sim_transfer *op = &sim->transfers[i];
        for (uint32_t k = 0; k < op->count && op->is_done; k++)
            if (sim_account_sum(sim, op->accounts[k], op->statement.tags[k]) !=
                op->statement.sums[k])
                accuse_transfer(sim, op, "a sum does not follow from the transfers before it");
    }
}
