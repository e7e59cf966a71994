#include "quorate/own_namespace.h"
#include "storage-node/replica/replica.h"
#include "tests/support/test.h"

TEST(test_mask)
{
    static const struct {
        enum quo_kind kind;
        enum quo_status query, store, prep, acc, slot;
    } table[] = {
        {QUO_KIND_LWW, QUO_OK, QUO_OK, QUO_BAD_KIND, QUO_BAD_KIND, QUO_BAD_KIND},
        {QUO_KIND_MIXED, QUO_OK, QUO_OK, QUO_OK, QUO_OK, QUO_BAD_KIND},
        {QUO_KIND_CRDT, QUO_OK, QUO_OK, QUO_BAD_KIND, QUO_BAD_KIND, QUO_OK},
        {QUO_KIND_CAS, QUO_OK, QUO_BAD_KIND, QUO_OK, QUO_OK, QUO_BAD_KIND},
    };
    for (size_t i = 0; i < QUO_COUNT(table); i++) {
        struct quo_namespace ns = {.id = 1, .kind = table[i].kind};
        uint8_t carried = (uint8_t)table[i].kind;
        assert_int_equal(quo_replica_kind(&ns, carried, QUO_OP_QUERY), table[i].query);
        assert_int_equal(quo_replica_kind(&ns, carried, QUO_OP_STORE), table[i].store);
        assert_int_equal(quo_replica_kind(&ns, carried, QUO_OP_PREP), table[i].prep);
        assert_int_equal(quo_replica_kind(&ns, carried, QUO_OP_ACC), table[i].acc);
        assert_int_equal(quo_replica_kind(&ns, carried, QUO_OP_SLOT), table[i].slot);
    }
}

TEST(test_requester_with_another_kind_is_stale)
{
    for (uint8_t ours = QUO_KIND_LWW; ours <= QUO_KIND_CRDT; ours++) {
        for (unsigned carried = 0; carried <= UINT8_MAX; carried++) {
            struct quo_namespace ns = {.id = 1, .kind = (enum quo_kind)ours};
            assert_int_equal(quo_replica_kind(&ns, (uint8_t)carried, QUO_OP_QUERY),
                             (carried & 0x27u) == ours ? QUO_OK : QUO_BAD_KIND);
            /* No write may choose the floors that judge it. */
            assert_int_equal(quo_replica_kind(&ns, (uint8_t)carried, QUO_OP_DROP),
                             (carried & 0x3fu) == ours ? QUO_OK : QUO_BAD_KIND);
        }
    }
}

TEST(test_unknown_namespace)
{
    assert_int_equal(quo_replica_kind(NULL, QUO_KIND_LWW, QUO_OP_QUERY), QUO_BAD_KIND);
    assert_int_equal(quo_replica_kind(NULL, QUO_KIND_LWW, QUO_OP_STORE), QUO_BAD_KIND);
}

TEST(test_unknown_kind_allows_nothing)
{
    struct quo_namespace ns = {.id = 1, .kind = (enum quo_kind)9};
    assert_int_equal(quo_replica_kind(&ns, 9, QUO_OP_QUERY), QUO_BAD_KIND);
}

TEST(test_which_kinds_can_hold_promises)
{
    assert_false(quo_replica_kind_promises(QUO_KIND_LWW));
    assert_true(quo_replica_kind_promises(QUO_KIND_CAS));
    assert_true(quo_replica_kind_promises(QUO_KIND_MIXED));
    assert_false(quo_replica_kind_promises(QUO_KIND_CRDT));
}
