/* What a replica says of keys of which it has lost something, and what makes them whole. */
#include "storage-node/replica/heal.h"
#include "tests/support/test.h"

#define BELOW 100

static struct quo_version at(uint64_t hlc)
{
    return (struct quo_version){hlc, hlc != 0};
}

static struct quo_namespace namespace_of(enum quo_kind kind, uint8_t n, uint8_t ws)
{
    return (struct quo_namespace){.kind = kind, .n = n, .ws = ws};
}

TEST(what_is_newer_than_the_loss_is_known)
{
    const struct {
        uint64_t held, request;
        enum quo_replica_op op;
        bool knows;
    } cases[] = {
        {0, 0, QUO_OP_QUERY, false},    {50, 0, QUO_OP_QUERY, false},
        {100, 0, QUO_OP_QUERY, false},  {101, 0, QUO_OP_QUERY, true},
        {50, 101, QUO_OP_STORE, true},  {50, 101, QUO_OP_ACC, true},
        {50, 100, QUO_OP_STORE, false}, {50, 100, QUO_OP_ACC, false},
        {101, 60, QUO_OP_STORE, true},  {50, 101, QUO_OP_PREP, false},
        {101, 102, QUO_OP_PREP, true},  {50, 101, QUO_OP_SLOT, false},
        {50, 50, QUO_OP_DROP, false},   {50, 50, QUO_OP_HEAL, true},
    };

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        const struct quo_replica_view view = {.version = at(cases[i].held)};
        assert_int_equal(
            quo_replica_may_answer_damaged_key(&view, cases[i].op, at(cases[i].request), at(BELOW)),
            cases[i].knows);
    }
}

/* Whatever Ws replicas hold, this one among them, is on one of those that are asked. */
TEST(a_quorum_of_the_others_meets_every_write)
{
    for (uint8_t n = 2; n <= QUO_REPLICAS_MAX; n++) {
        for (uint8_t ws = (uint8_t)(n / 2 + 1); ws <= n; ws++) {
            const struct quo_namespace lww = namespace_of(QUO_KIND_LWW, n, ws);
            const struct quo_namespace cas = namespace_of(QUO_KIND_CAS, n, ws);
            uint8_t asked = quo_heal_quorum_size(&lww);
            assert_true(asked <= n - 1);
            assert_true(asked + (ws - 1) > n - 1);
            assert_int_equal(quo_heal_quorum_size(&cas), n - 1);
        }
    }
    const struct quo_namespace alone = namespace_of(QUO_KIND_LWW, 1, 1);
    assert_int_equal(quo_heal_quorum_size(&alone), UINT8_MAX);
}

TEST(the_newest_is_taken_where_that_is_safe)
{
    const struct {
        enum quo_kind kind;
        uint64_t held, newest;
        uint8_t holders;
        uint64_t sealed;
        enum quo_heal what;
    } cases[] = {
        {QUO_KIND_LWW, 0, 5, 1, 0, QUO_HEAL_TAKE},
        {QUO_KIND_LWW, 5, 5, 1, 0, QUO_HEAL_TAKE}, /* it may be in memory only */
        {QUO_KIND_LWW, 6, 5, 2, 0, QUO_HEAL_KEEP},
        {QUO_KIND_LWW, 6, 0, 0, 5, QUO_HEAL_KEEP},
        {QUO_KIND_LWW, 6, 0, 0, 6, QUO_HEAL_DROP},
        {QUO_KIND_CAS, 0, 5, 2, 0, QUO_HEAL_TAKE},
        {QUO_KIND_CAS, 0, 5, 1, 0, QUO_HEAL_SETTLE},
        {QUO_KIND_MIXED, 4, 5, 1, 0, QUO_HEAL_SETTLE},
        {QUO_KIND_CAS, 6, 5, 1, 0, QUO_HEAL_KEEP},
    };

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        const struct quo_namespace ns = namespace_of(cases[i].kind, 3, 2);
        const struct quo_heal_votes votes = {
            .held = at(cases[i].held),
            .newest = at(cases[i].newest),
            .holders = cases[i].holders,
            .sealed = at(cases[i].sealed),
        };
        assert_int_equal(quo_heal_choose_action(&ns, &votes), cases[i].what);
    }
}

TEST(healing_writes_what_is_not_older)
{
    struct quo_replica_view view = {.version = at(50), .blind = true, .record_size = 9};
    struct quo_replica_incoming incoming = {.version = at(60), .record_size = 10, .promises = true};
    struct quo_replica_verdict verdict =
        quo_replica_judge_heal_write(&view, &incoming, false, at(BELOW));

    assert_int_equal(verdict.status, QUO_OK);
    assert_true(verdict.write);
    assert_int_equal(verdict.promise, QUO_PROMISE_PUT);
    assert_true(quo_version_equal(verdict.reply.promised, at(BELOW)));
    assert_true(quo_version_equal(verdict.reply.version, at(60)));
    assert_false(verdict.reply.blind);

    /* Something newer came meanwhile, under a promise of its own. */
    view.version = at(70);
    view.promised = at(BELOW + 1);
    verdict = quo_replica_judge_heal_write(&view, &incoming, false, at(BELOW));
    assert_int_equal(verdict.status, QUO_SUPERSEDED);
    assert_false(verdict.write || verdict.drop);
    assert_int_equal(verdict.promise, QUO_PROMISE_LEAVE);

    /* What was deleted everywhere goes, and nothing else in its place. */
    incoming = (struct quo_replica_incoming){.version = at(70)};
    verdict = quo_replica_judge_heal_write(&view, &incoming, false, at(BELOW));
    assert_true(verdict.drop);
    assert_true(quo_version_is_none(verdict.reply.version));
    incoming.version = at(69);
    verdict = quo_replica_judge_heal_write(&view, &incoming, false, at(BELOW));
    assert_false(verdict.drop);
    assert_int_equal(verdict.status, QUO_SUPERSEDED);
}

TEST(a_collected_delete_is_taken_only_over_an_older_record)
{
    const struct quo_replica_view absent = {0}, older = {.version = at(50), .record_size = 9};
    const struct quo_replica_incoming tombstone = {
        .version = at(60), .record_size = 10, .promises = true, .gone = true};
    const struct quo_replica_verdict verdict =
        quo_replica_judge_heal_write(&absent, &tombstone, false, at(BELOW));

    assert_false(verdict.write || verdict.drop);
    assert_int_equal(verdict.promise, QUO_PROMISE_PUT);
    assert_true(quo_replica_judge_heal_write(&older, &tombstone, false, at(BELOW)).write);
}

TEST(each_condition_of_healing_counts_by_itself)
{
    enum { NONE, WRITE, DROP, REFUSE };
    static const struct {
        uint64_t held, promised, incoming;
        uint32_t size;
        bool has_promises;
        int what;
        bool raises_promise;
    } cases[] = {
        {50, 0, 60, 0, false, REFUSE, false}, /* A drop is of exactly the record that is held. */
        {0, 0, 0, 0, false, NONE, false},        {50, 0, 50, 0, false, DROP, false},
        {50, 0, 40, 9, false, REFUSE, false},    {50, 0, 40, 9, true, REFUSE, true},
        {50, 130, 60, 9, true, WRITE, false}, /* This promise was given while the key was lost. */
        {110, 130, 120, 9, true, REFUSE, false}, {110, 130, 120, 9, false, WRITE, false},
        {110, 130, 130, 9, true, WRITE, false},
    };

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        const int what = cases[i].what;
        const struct quo_replica_view view = {
            .version = at(cases[i].held), .promised = at(cases[i].promised), .record_size = 5};
        const struct quo_replica_incoming incoming = {.version = at(cases[i].incoming),
                                                      .record_size = cases[i].size,
                                                      .promises = cases[i].has_promises};
        const struct quo_replica_verdict verdict =
            quo_replica_judge_heal_write(&view, &incoming, true, at(BELOW));
        assert_int_equal(verdict.status, what == REFUSE ? QUO_SUPERSEDED : QUO_OK);
        assert_int_equal(verdict.write, what == WRITE);
        assert_int_equal(verdict.drop, what == DROP);
        assert_int_equal(verdict.reply.blind, what == WRITE);
        assert_int_equal(verdict.reply.record_size, what == REFUSE ? 5 : cases[i].size);
        assert_int_equal(verdict.reply.promise_kept, cases[i].raises_promise);
    }
}
