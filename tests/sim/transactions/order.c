/* One order across keys: of all that is strong, and of snapshots. */
#include "proxy/service/atomic/atomic.h"
#include "tests/sim/sim.h"

#define DEEDS_MAX (SIM_TRANSFERS_MAX + SIM_VIEWS_MAX * SIM_ACCOUNTS_MAX)

/* ---- strong operations on accounts ---- */

/* A transfer, an audit or the read of one account. */
struct deed {
    const char *what;
    uint32_t id;
    uint64_t call, ret;
    bool is_read;
    bool has[SIM_ACCOUNTS_MAX];
    struct quo_version tags[SIM_ACCOUNTS_MAX]; /* that it made, or saw */
    enum { UNSEEN, ON_THE_WAY, IN_ORDER } state;
};

static bool comes_before(const struct deed *a, const struct deed *b)
{
    for (uint32_t i = 0; i < SIM_ACCOUNTS_MAX; i++) {
        const int order = a->has[i] && b->has[i] ? quo_version_compare(a->tags[i], b->tags[i]) : 1;
        if (order < 0 || (order == 0 && !a->is_read && b->is_read))
            return true;
    }
    return a->ret < b->call;
}

/* NOLINTNEXTLINE(misc-no-recursion): no deeper than there are deeds */
static void seek_circle(struct sim *sim, struct deed *deeds, uint32_t count, struct deed *from)
{
    from->state = ON_THE_WAY;
    for (struct deed *to = deeds; to < deeds + count; to++) {
        if (to->state == IN_ORDER || !comes_before(from, to))
            continue;
        if (to->state == ON_THE_WAY)
            sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                        "%s %u comes both before and after %s %u", from->what, from->id, to->what,
                        to->id);
        else
            seek_circle(sim, deeds, count, to);
    }
    from->state = IN_ORDER;
}

static void add_sight(struct sim *sim, struct deed *deed, uint32_t account, struct quo_version tag,
                      int64_t value)
{
    deed->is_read = deed->has[account] = true;
    deed->tags[account] = tag;
    if (sim_account_sum(sim, account, tag) != value)
        sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                    "%s %u shows a balance that does not go with its ETag", deed->what, deed->id);
}

static uint32_t gather_deeds(struct sim *sim, struct deed *deeds)
{
    uint32_t count = 0;

    for (const struct sim_transfer *op = sim->transfers; op < sim->transfers + sim->transfer_count;
         op++) {
        const bool is_audit = op->deed == SIM_AUDIT && op->ending == QUO_ATOMIC_WRITTEN;
        if (!is_audit && !op->is_done)
            continue;
        struct deed *deed = &deeds[count++];
        *deed = (struct deed){.what = "operation", .id = op->id, .call = op->call, .ret = op->ret};
        for (uint32_t i = 0; is_audit && i < sim->swarm.accounts; i++)
            add_sight(sim, deed, i, op->statement.tags[i], op->shown[i]);
        for (uint32_t k = 0; !is_audit && k < op->count; k++) {
            deed->has[op->accounts[k]] = true;
            deed->tags[op->accounts[k]] = op->statement.tags[k];
        }
    }
    for (const struct sim_view *view = sim->views; view < sim->views + sim->view_count; view++) {
        for (uint32_t i = 0; i < sim->swarm.accounts && !view->is_snapshot; i++) {
            const struct sim_look *look = &view->looks[i];
            if (look->ret == 0)
                continue;
            deeds[count] = (struct deed){
                .what = "a read of view", .id = view->id, .call = look->call, .ret = look->ret};
            add_sight(sim, &deeds[count++], i, look->changed, look->value);
        }
    }
    return count;
}

/* ---- snapshots ---- */

static void accuse_snapshot(struct sim *sim, const struct sim_view *view, const char *what,
                            uint64_t id)
{
    sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX, "the snapshot of view %u %s %llu", view->id,
                what, (unsigned long long)id);
}

/* Whether some answer says that the ETag has taken effect. */
static bool is_confirmed(const struct sim *sim, struct quo_version tag)
{
    for (const struct sim_transfer *op = sim->transfers; op < sim->transfers + sim->transfer_count;
         op++)
        for (uint32_t k = 0; k < SIM_ACCOUNTS_MAX; k++)
            if ((op->is_done || op->ending == QUO_ATOMIC_WRITTEN) &&
                quo_version_equal(op->statement.tags[k], tag))
                return true;
    return false;
}

/* Whether this is a transfer that began before the snapshot was taken, and was never refused. */
static bool may_be_shown(const struct sim_view *view, const struct sim_transfer *op)
{
    return op->deed == SIM_TRANSFER && op->of == op->id && op->call < view->ret &&
           (op->is_done || !op->is_decided || view->lacks_write_quorum);
}

/* Beyond the transfers up to the ETag an account may show one more, which was under way. */
static bool is_explained(const struct sim *sim, const struct sim_view *view, uint32_t account,
                         struct quo_version upto)
{
    const int64_t more = view->looks[account].value - sim_account_sum(sim, account, upto);

    for (const struct sim_transfer *op = sim->transfers; op < sim->transfers + sim->transfer_count;
         op++) {
        for (uint32_t k = 0; k < op->count && may_be_shown(view, op); k++) {
            const bool is_in = op->is_done && quo_version_compare(op->statement.tags[k], upto) <= 0;
            if (op->accounts[k] == account && !is_in && sim_transfer_by(op, k) == more)
                return true;
        }
    }
    return more == 0;
}

/* Whether the account shows several transfers that were decided together.
 * No answer has its ETag, and beyond the transfers that were completed it has some of those
 * that were not. A convoy can do that to any of its keys. */
static bool shows_open_transfers(const struct sim *sim, const struct sim_view *view,
                                 uint32_t account, uint64_t moment)
{
    enum { ZERO = 4096 };
    bool is_sum[2 * ZERO] = {[ZERO] = true}, before[2 * ZERO];
    int64_t more = view->looks[account].value;
    uint32_t decisions = 0;

    if (is_confirmed(sim, view->looks[account].changed))
        return false;
    for (const struct sim_transfer *op = sim->transfers; op < sim->transfers + sim->transfer_count;
         op++) {
        int64_t by = 0;
        for (uint32_t k = 0; k < op->count && op->deed == SIM_TRANSFER; k++)
            by += op->accounts[k] == account ? sim_transfer_by(op, k) : 0;
        if (op->is_decided && op->ret < moment) {
            more -= op->is_done ? by : 0;
        } else if (by != 0 && may_be_shown(view, op)) {
            decisions++;
            memcpy(before, is_sum, sizeof before);
            for (int64_t sum = QUO_MAX(by, 0); sum < 2 * ZERO + QUO_MIN(by, 0); sum++)
                is_sum[sum] |= before[sum - by];
        }
    }
    return decisions > 1 && more > -ZERO && more < ZERO && is_sum[ZERO + more];
}

/* Returns when the last of the transfers that it has for certain was called. */
static uint64_t judge_account(struct sim *sim, const struct sim_view *view, uint32_t account,
                              uint64_t moment)
{
    const struct quo_version upto = view->looks[account].changed;
    const int64_t more = view->looks[account].value - sim_account_sum(sim, account, upto);
    const struct sim_transfer *missed = NULL;
    uint32_t lacking = 0;
    uint64_t last = 0;

    for (const struct sim_transfer *op = sim->transfers; op < sim->transfers + sim->transfer_count;
         op++) {
        for (uint32_t k = 0; k < op->count && op->is_done; k++) {
            if (op->accounts[k] != account)
                continue;
            if (quo_version_compare(op->statement.tags[k], upto) <= 0)
                last = QUO_MAX(last, op->call);
            else if (op->ret < moment && (sim_transfer_by(op, k) != more || lacking++ > 0))
                missed = op;
        }
    }
    if (missed == NULL && last <= view->ret && is_explained(sim, view, account, upto))
        return last;
    /* Most ETags that no answer has are those of intents [I5], so this is the last resort. */
    if (shows_open_transfers(sim, view, account, moment))
        return 0;
    if (missed != NULL)
        accuse_snapshot(sim, view, "lacks transfer", missed->id);
    else
        accuse_snapshot(sim, view, "shows what was refused or not yet begun, in account", account);
    return 0;
}

/* The same of another key. Of a delete that was collected nothing is left to compare. */
static uint64_t judge_key(struct sim *sim, const struct sim_view *view, uint32_t key,
                          uint64_t moment)
{
    const struct sim_look *look = &view->looks[key];
    const uint64_t last = look->value > 0 ? sim->ops[look->value - 1].seen.call : 0;

    if (last > view->ret)
        accuse_snapshot(sim, view, "shows what was not yet begun, operation",
                        (uint64_t)look->value);
    if (look->value > 0 && !view->lacks_write_quorum &&
        !quo_history_may_change(&sim->ops[look->value - 1].seen))
        accuse_snapshot(sim, view, "shows what was refused, operation", (uint64_t)look->value);
    for (uint32_t i = 0; i < sim->op_count && (look->value > 0 || sim->swarm.grace_ms == 0); i++) {
        const struct quo_history_op *op = &sim->ops[i].seen;
        if (sim_op_is_first(&sim->ops[i]) && op->key == key && op->level == QUO_LEVEL_STRONG &&
            op->outcome == QUO_HISTORY_OK && op->ret < moment &&
            quo_version_compare(op->version, look->version) > 0)
            accuse_snapshot(sim, view, "lacks what is known from operation", op->id);
    }
    return last;
}

/* Its moment is after its own call, and after that of each write which it shows. */
static void judge_snapshots(struct sim *sim,
                            uint64_t (*judge)(struct sim *sim, const struct sim_view *view,
                                              uint32_t item, uint64_t moment))
{
    for (const struct sim_view *view = sim->views; view < sim->views + sim->view_count; view++) {
        uint64_t moment = view->call;
        for (uint32_t i = 0; i < 2 * sim_view_width(sim) && view->is_snapshot; i++) {
            const uint32_t item = i % sim_view_width(sim);
            const uint64_t last = view->looks[item].ret != 0 ? judge(sim, view, item, moment) : 0;
            moment = QUO_MAX(moment, last);
        }
    }
}

void sim_order_judge_accounts(struct sim *sim)
{
    static struct deed deeds[DEEDS_MAX];
    const uint32_t count = gather_deeds(sim, deeds);

    for (uint32_t i = 0; i < count; i++)
        if (deeds[i].state == UNSEEN)
            seek_circle(sim, deeds, count, &deeds[i]);
    judge_snapshots(sim, judge_account);
}

void sim_order_judge_views(struct sim *sim)
{
    if (sim->swarm.accounts == 0)
        judge_snapshots(sim, judge_key);
    for (const struct sim_view *view = sim->views; view < sim->views + sim->view_count; view++) {
        int64_t total = 0;
        bool is_whole = view->is_snapshot;
        for (uint32_t i = 0; i < sim->swarm.accounts; i++) {
            is_whole &= view->looks[i].ret != 0;
            total += view->looks[i].value;
        }
        if (is_whole && total != 0)
            accuse_snapshot(sim, view, "has accounts that are off by",
                            (uint64_t)(total < 0 ? -total : total));
    }
}
