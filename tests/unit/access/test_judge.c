/* Who somebody is, and what he may do. */
#include "tests/unit/access/fixture.h"

static struct quo_access open_table;

static int setup(void **state)
{
    (void)state;
    open_table = closed;
    open_table.identity_count = IDENTITIES;
    open_table.anyone = &identities[ANYONE];
    return 0;
}

AROUND_ALL_TESTS(setup, NULL);

/* Expects `refusal`, or with NONE the identity `who`. */
static void expect(const struct quo_access *access, const struct quo_shown *shown,
                   enum quo_refusal refusal, int who)
{
    const struct quo_access_identity *found = NULL;

    assert_int_equal(quo_access_identify_client(access, shown, &found), refusal);
    assert_ptr_equal(found, refusal == QUO_REFUSAL_NONE ? &identities[who] : NULL);
}

TEST(tokens_are_found)
{
    for (size_t i = 0; i < QUO_COUNT(tokens); i++) {
        const struct quo_shown shown = {.sha256 = tokens[i].sha256};

        expect(&closed, &shown, QUO_REFUSAL_NONE, (int)(tokens[i].of - identities));
    }
}

TEST(an_unknown_token_is_never_anyone)
{
    static const uint8_t unknown[][QUO_SHA256_SIZE] = {{0}, {1, 0, 1}, {2}, {4}, {0xff}};

    for (size_t i = 0; i < QUO_COUNT(unknown); i++) {
        const struct quo_shown shown = {.sha256 = unknown[i],
                                        .certificate = "shop.test",
                                        .is_trusted = true,
                                        .has_name = has_name};

        expect(&closed, &shown, QUO_REFUSAL_TOKEN, 0);
        expect(&open_table, &shown, QUO_REFUSAL_TOKEN, 0);
    }
}

TEST(certificates_count_if_they_are_trusted)
{
    struct quo_shown shown = {.certificate = "ops.test", .is_trusted = true, .has_name = has_name};

    expect(&closed, &shown, QUO_REFUSAL_NONE, OPS);
    shown.sha256 = tokens[2].sha256;
    expect(&closed, &shown, QUO_REFUSAL_NONE, SHOP);
    shown.sha256 = NULL;
    shown.is_trusted = false;
    expect(&closed, &shown, QUO_REFUSAL_CERTIFICATE, 0);
    expect(&open_table, &shown, QUO_REFUSAL_CERTIFICATE, 0);
}

TEST(who_shows_nothing_that_is_known_is_anyone)
{
    const struct quo_shown nothing = {.sha256 = NULL};
    const struct quo_shown other = {.certificate = "x", .is_trusted = true, .has_name = has_name};

    expect(&open_table, &nothing, QUO_REFUSAL_NONE, ANYONE);
    expect(&open_table, &other, QUO_REFUSAL_NONE, ANYONE);
    expect(&closed, &nothing, QUO_REFUSAL_NOTHING_SHOWN, 0);
    expect(&closed, &other, QUO_REFUSAL_CERTIFICATE, 0);
}

TEST(rights_are_of_a_namespace_and_a_prefix)
{
    assert_true(may(SHOP, QUO_RIGHT_WRITE, "default", "shop/x"));
    assert_true(may(SHOP, QUO_RIGHT_WRITE, "default", "shop/"));
    assert_true(may(SHOP, QUO_RIGHT_WRITE, "default", NULL));
    assert_false(may(SHOP, QUO_RIGHT_WRITE, "default", "shop"));
    assert_false(may(SHOP, QUO_RIGHT_WRITE, "default", "Shop/x"));
    assert_false(may(SHOP, QUO_RIGHT_WRITE, "default", ""));
    assert_true(may(SHOP, QUO_RIGHT_WRITE, "bank", ""));
    assert_false(may(SHOP, QUO_RIGHT_WRITE, "bank2", "shop/x"));
    assert_false(may(SHOP, QUO_RIGHT_READ, "", NULL));
}

/* However long they are, and wherever they differ. */
TEST(every_letter_of_a_right_counts)
{
    const char text[] = "abcdefghijklmnopqrstuvwxyz";

    for (size_t len = 1; len < sizeof text; len++) {
        const struct quo_slice right = {(const uint8_t *)text, len};
        const struct quo_grant grant = {.right = QUO_RIGHT_READ, .ns = right, .prefix = right};
        const struct quo_access_identity who = {.name = "x", .grants = &grant, .grant_count = 1};

        assert_true(quo_identity_may_access(&who, QUO_RIGHT_READ, right, true, right));
        for (size_t i = 0; i < len; i++) {
            char changed[sizeof text];
            const struct quo_slice other = {(const uint8_t *)changed, len};

            memcpy(changed, text, sizeof text);
            changed[i] ^= 1;
            assert_false(quo_identity_may_access(&who, QUO_RIGHT_READ, other, true, right));
            assert_false(quo_identity_may_access(&who, QUO_RIGHT_READ, right, true, other));
        }
    }
}

TEST(who_writes_reads_and_not_the_other_way)
{
    assert_true(may(SHOP, QUO_RIGHT_READ, "default", "shop/x"));
    assert_true(may(SHOP, QUO_RIGHT_READ, "social", "x"));
    assert_false(may(SHOP, QUO_RIGHT_WRITE, "social", "x"));
    assert_true(may(OPS, QUO_RIGHT_READ, "whatever", "x"));
    assert_false(may(OPS, QUO_RIGHT_WRITE, "whatever", "x"));
    assert_false(may(ANYONE, QUO_RIGHT_READ, "default", "x"));
    assert_true(quo_identity_has_right(&identities[OPS], QUO_RIGHT_OPERATE));
    assert_false(quo_identity_has_right(&identities[SHOP], QUO_RIGHT_WATCH));
}

TEST(rights_are_described)
{
    static const struct quo_grant odd = GRANT(READ, "default", "\x01\\\xe4");
    const struct quo_access_identity identity = {.name = "odd", .grants = &odd, .grant_count = 1};
    char text[80];

    assert_string_equal(quo_identity_describe_rights(&identities[SHOP], text, sizeof text),
                        "write default/shop/, bank/; read social/");
    assert_string_equal(quo_identity_describe_rights(&identities[OPS], text, sizeof text),
                        "read *; watch; operate");
    assert_string_equal(quo_identity_describe_rights(&identities[ANYONE], text, sizeof text),
                        "nothing");
    assert_string_equal(quo_identity_describe_rights(&identity, text, sizeof text),
                        "read default/\\x01\\x5c\\xe4");
    assert_string_equal(quo_identity_describe_rights(&identities[SHOP], text, 16),
                        "write defaul...");
}

TEST(a_rate_is_kept)
{
    _Atomic uint64_t due_ns = 0;
    uint32_t taken = 0;

    /* As many as it is a second may come at once; then one in each of its steps. */
    for (int i = 0; i < 1000; i++)
        taken += quo_rate_try_consume(&due_ns, 100, 1, 5000000);
    assert_int_equal(taken, 100);
    assert_false(quo_rate_try_consume(&due_ns, 100, 1, 5009999));
    assert_true(quo_rate_try_consume(&due_ns, 100, 1, 5010000));
    assert_false(quo_rate_try_consume(&due_ns, 100, 1, 5010000));
    for (uint64_t us = 6000000, i = 0; i < 100000; i++, us += 100)
        taken += quo_rate_try_consume(&due_ns, 100, 1, us);
    assert_in_range(taken, 1190, 1200);
    atomic_store(&due_ns, 0);
    assert_true(quo_rate_try_consume(&due_ns, 1, 1, 1) &&
                !quo_rate_try_consume(&due_ns, 1, 1, 1000000));
    assert_true(quo_rate_try_consume(&due_ns, QUO_ACCESS_RATE_MAX, 1, 3000000));
}

TEST(a_value_larger_than_the_rate_is_paid_off_afterwards)
{
    _Atomic uint64_t due_ns = 0;

    assert_true(quo_rate_try_consume(&due_ns, 1000, 600, 1000000));
    assert_false(quo_rate_try_consume(&due_ns, 1000, 600, 1000000));
    assert_false(quo_rate_try_consume(&due_ns, 1000, 5000, 1500000));
    assert_true(quo_rate_try_consume(&due_ns, 1000, 5000, 2000000));
    assert_false(quo_rate_try_consume(&due_ns, 1000, 1, 6000000));
    assert_true(quo_rate_try_consume(&due_ns, 1000, 1000, 7000000));
}

TEST(refusals_have_names)
{
    assert_string_equal(quo_refusal_name(QUO_REFUSAL_NOTHING_SHOWN), "nothing-shown");
    assert_string_equal(quo_refusal_name(QUO_REFUSAL_RATE), "rate");
}
