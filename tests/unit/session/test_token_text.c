/* Tokens as text: never too long, signed, and refused when anything about them is wrong. */
#include "proxy/session/token.h"
#include "proxy/text/base64.h"
#include "tests/support/seeds.h"
#include "tests/support/test.h"
#include "tests/unit/xorshift.h"

#define KEY(number) ((struct quo_token_key){.hash = (number)})
#define CLUSTER UINT64_C(0x1122334455667788)
#define DIGITS "000102030405060708090a0b0c0d0e0fFF"

static uint64_t chance_state;

static uint64_t chance(void)
{
    return xorshift(&chance_state);
}

static struct quo_token_secret secret_of(const char *digits, uint64_t cluster)
{
    struct quo_token_secret secret;

    assert_int_equal(quo_token_secret(quo_slice_of(digits), cluster, &secret), QUO_OK);
    return secret;
}

static enum quo_status decode(const char *text, const struct quo_token_secret *secret)
{
    struct quo_token t;

    return quo_token_decode(quo_slice_of(text), secret, &t);
}

static struct quo_token some_token(unsigned touches)
{
    const uint64_t placement = chance() % 2 ? chance() : 0;
    struct quo_token t = {0};

    while (touches-- > 0)
        quo_token_add(&t, KEY(chance()), (struct quo_version){chance() >> 1, chance()},
                      chance() % 2, chance() % 8 ? placement : 0);
    return t;
}

static void check_equal(const struct quo_token *a, const struct quo_token *b)
{
    assert_int_equal(a->max_hlc, b->max_hlc);
    assert_int_equal(a->low_firm, b->low_firm);
    assert_int_equal(a->low_weak, b->low_weak);
    assert_int_equal(a->count, b->count);
    for (uint8_t i = 0; i < a->count; i++) {
        assert_int_equal(a->entries[i].key.hash, b->entries[i].key.hash);
        assert_true(quo_version_equal(a->entries[i].seen, b->entries[i].seen));
        assert_int_equal(a->entries[i].is_firm, b->entries[i].is_firm);
    }
}

static void check_homes_equal(const struct quo_token *a, const struct quo_token *b)
{
    assert_int_equal(a->placement, b->placement);
    if (a->placement == 0)
        return;
    assert_int_equal(a->low_away, b->low_away);
    assert_int_equal(a->is_away_weak, b->is_away_weak);
    for (uint8_t i = 0; i < a->count; i++)
        assert_int_equal(a->entries[i].is_home, b->entries[i].is_home);
}

TEST(a_prepared_secret_signs_like_any_other)
{
    struct quo_token_secret plain = secret_of(DIGITS, CLUSTER), prepared = plain;
    char expected[QUO_TOKEN_TEXT_MAX + 1], text[sizeof expected];

    assert_true(quo_token_secret_prepare(&prepared));
    for (unsigned touches = 0; touches < 20; touches++) {
        const struct quo_token token = some_token(touches);

        assert_int_equal(quo_token_encode(&token, &plain, expected), QUO_OK);
        assert_int_equal(quo_token_encode(&token, &prepared, text), QUO_OK);
        assert_string_equal(text, expected);
        assert_int_equal(decode(text, &prepared), QUO_OK);
        text[10] = text[10] == 'A' ? 'B' : 'A';
        assert_int_equal(decode(text, &prepared), QUO_INVALID);
    }
    quo_token_secret_release(&prepared);
}

TEST(a_token_comes_back_as_it_went)
{
    struct quo_token_secret secret = secret_of(DIGITS, CLUSTER);
    char text[QUO_TOKEN_TEXT_MAX + 1];

    for (unsigned touches = 0; touches < 300; touches++) {
        struct quo_token t = some_token(touches), back;

        quo_token_raise(&t, t.max_hlc + touches % 3);
        assert_int_equal(quo_token_encode(&t, &secret, text), QUO_OK);
        assert_true(strlen(text) <= QUO_TOKEN_TEXT_MAX);
        assert_int_equal(quo_token_decode(quo_slice_of(text), &secret, &back), QUO_OK);
        check_equal(&t, &back);
        check_homes_equal(&t, &back);
    }
}

/* Older releases take everything between the head and the signature for entries. */
static struct quo_token read_without_homes(const char *text)
{
    uint8_t raw[QUO_TOKEN_RAW_MAX];
    struct quo_token t = {0};
    size_t size;

    assert_true(quo_base64url_decode(quo_slice_of(text), raw, &size));
    assert_int_equal(raw[0], 1);
    size -= QUO_TOKEN_HEAD + QUO_TOKEN_MAC;
    assert_int_equal(size % QUO_TOKEN_ENTRY, 0);
    for (size_t i = 0; i < size / QUO_TOKEN_ENTRY; i++) {
        const uint8_t *at = raw + QUO_TOKEN_HEAD + i * QUO_TOKEN_ENTRY;
        const struct quo_version seen = {quo_get_u64(at + 8), (uint64_t)quo_get_u16(at + 16) << 48};
        quo_token_add(&t, KEY(quo_get_u64(at)), seen, (raw[QUO_TOKEN_HEAD - 1] >> i & 1) != 0, 0);
    }
    quo_token_merge(&t, &(struct quo_token){.max_hlc = quo_get_u64(raw + 5),
                                            .low_firm = quo_get_u64(raw + 13),
                                            .low_weak = quo_get_u64(raw + 21)});
    return t;
}

TEST(an_older_release_drops_the_homes_and_demands_the_same)
{
    struct quo_token_secret secret = secret_of(DIGITS, CLUSTER);
    char text[QUO_TOKEN_TEXT_MAX + 1];

    for (unsigned touches = 0; touches < 300; touches++) {
        struct quo_token t = some_token(touches % 30);

        assert_int_equal(quo_token_encode(&t, &secret, text), QUO_OK);
        struct quo_token old = read_without_homes(text);
        /* Below the weak watermark the firm one has no effect. */
        t.low_firm = QUO_MAX(t.low_firm, t.low_weak);
        old.low_firm = QUO_MAX(old.low_firm, old.low_weak);
        check_equal(&t, &old);
    }
}

TEST(spaces_take_the_place_of_one_entry_and_an_older_release_skips_them)
{
    struct quo_token_secret secret = secret_of(DIGITS, CLUSTER);
    char text[QUO_TOKEN_TEXT_MAX + 1];

    for (unsigned touches = 1; touches < 300; touches++) {
        struct quo_token t = some_token(1 + touches % 30), back;

        for (uint8_t i = 0; i < t.count; i++)
            t.entries[i].key.space = (uint8_t)((i + 1) % 3);
        assert_int_equal(quo_token_encode(&t, &secret, text), QUO_OK);
        assert_int_equal(quo_token_decode(quo_slice_of(text), &secret, &back), QUO_OK);
        quo_token_make_room(&t, 1);
        check_equal(&t, &back);
        check_homes_equal(&t, &back);
        for (uint8_t i = 0; i < t.count; i++)
            assert_int_equal(t.entries[i].key.space, back.entries[i].key.space);
        struct quo_token old = read_without_homes(text);
        t.low_firm = QUO_MAX(t.low_firm, t.low_weak);
        old.low_firm = QUO_MAX(old.low_firm, old.low_weak);
        check_equal(&t, &old);
    }
}

TEST(a_million_keys_fit)
{
    struct quo_token_secret secret = secret_of("", CLUSTER);
    struct quo_token t = {0};
    char text[QUO_TOKEN_TEXT_MAX + 1];

    for (uint64_t i = 1; i <= 1000000; i++) {
        quo_token_add(&t, KEY(chance()), (struct quo_version){i << 16, chance()}, i % 3 == 0, 0);
        if (i % 1000 == 0) {
            assert_int_equal(quo_token_encode(&t, &secret, text), QUO_OK);
            assert_true(strlen(text) <= QUO_TOKEN_TEXT_MAX);
        }
    }
    assert_int_equal(t.count, QUO_TOKEN_ENTRIES_MAX);
    assert_true(QUO_MAX(t.low_firm, t.low_weak) == (UINT64_C(1000000) - QUO_TOKEN_ENTRIES_MAX)
                                                       << 16);
}

TEST(another_cluster_and_another_secret_are_refused)
{
    struct quo_token_secret ours = secret_of(DIGITS, CLUSTER), derived = secret_of("", CLUSTER),
                            theirs = secret_of(DIGITS, CLUSTER + 1);
    struct quo_token t = some_token(3);
    char text[QUO_TOKEN_TEXT_MAX + 1];

    assert_int_equal(quo_token_encode(&t, &ours, text), QUO_OK);
    assert_int_equal(decode(text, &ours), QUO_OK);
    assert_int_equal(decode(text, &theirs), QUO_WRONG_CLUSTER);
    assert_int_equal(decode(text, &derived), QUO_INVALID);
    assert_int_equal(quo_token_encode(&t, &derived, text), QUO_OK);
    assert_int_equal(decode(text, &ours), QUO_INVALID);
    /* Whoever derives it as we do has the same one. */
    struct quo_token_secret again = secret_of("", CLUSTER);
    assert_int_equal(decode(text, &again), QUO_OK);
    assert_true(derived.is_derived && !ours.is_derived);
    again = secret_of("", CLUSTER + 1);
    again.cluster = derived.cluster;
    assert_int_equal(decode(text, &again), QUO_INVALID);
}

TEST(every_damage_is_noticed)
{
    struct quo_token_secret secret = secret_of("", CLUSTER);
    struct quo_token t = some_token(20);
    char text[QUO_TOKEN_TEXT_MAX + 2];

    assert_int_equal(quo_token_encode(&t, &secret, text), QUO_OK);
    const size_t len = strlen(text);
    for (size_t i = 0; i < len; i++) {
        char was = text[i];

        for (const char *other = "AZaz09-_=+/ \t"; *other != '\0'; other++) {
            text[i] = *other;
            if (*other != was)
                assert_true(decode(text, &secret) != QUO_OK);
        }
        text[i] = '\0';
        assert_true(decode(text, &secret) != QUO_OK);
        text[i] = was;
    }
    text[len] = 'A';
    text[len + 1] = '\0';
    assert_int_equal(decode(text, &secret), QUO_INVALID);
}

TEST(no_time_may_be_above_the_one_that_clients_read)
{
    const struct quo_token_secret secret = secret_of("", CLUSTER);
    char text[QUO_TOKEN_TEXT_MAX + 1];

    for (uint64_t hlc = 7; hlc <= 8; hlc++) {
        const struct quo_token tokens[] = {
            {.max_hlc = 7, .low_firm = hlc},
            {.max_hlc = 7, .low_weak = hlc},
            {.max_hlc = 7, .count = 1, .entries = {{.key = KEY(1), .seen.hlc = hlc}}},
        };

        for (size_t i = 0; i < sizeof tokens / sizeof *tokens; i++) {
            assert_int_equal(quo_token_encode(&tokens[i], &secret, text), QUO_OK);
            assert_int_equal(decode(text, &secret), hlc == 7 ? QUO_OK : QUO_INVALID);
        }
    }
}

TEST(any_bytes_are_refused)
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    struct quo_token_secret secret = secret_of("", CLUSTER);
    struct quo_token t;
    uint8_t bytes[QUO_TOKEN_TEXT_MAX + 40];

    for (int run = 0; run < 100000; run++) {
        size_t len = chance() % sizeof bytes;

        for (size_t i = 0; i < len; i++)
            bytes[i] = run % 2 ? (uint8_t)chance() : (uint8_t)letters[chance() % 64];
        if (len > 1)
            bytes[0] = 'A', bytes[1] = 'Q'; /* format 1 */
        assert_true(quo_token_decode(quo_slice(bytes, len), &secret, &t) != QUO_OK);
    }
    assert_int_equal(decode("", &secret), QUO_INVALID);
}

TEST(secrets_are_checked)
{
    struct quo_token_secret secret = {.size = 99};
    char digits[QUO_TOKEN_SECRET_DIGITS_MAX + 3];
    static const char *const bad[] = {"0", "0001020304050607", "000102030405060708090a0b0c0d0e0",
                                      "000102030405060708090a0b0c0d0e0g",
                                      "000102030405060708090a0b0c0d0e0f0"};

    for (size_t i = 0; i < QUO_COUNT(bad); i++)
        assert_int_equal(quo_token_secret(quo_slice_of(bad[i]), CLUSTER, &secret), QUO_INVALID);
    memset(digits, 'a', sizeof digits);
    assert_int_equal(
        quo_token_secret(quo_slice(digits, QUO_TOKEN_SECRET_DIGITS_MAX + 2), CLUSTER, &secret),
        QUO_INVALID);
    assert_int_equal(secret.size, 99);
    assert_int_equal(
        quo_token_secret(quo_slice(digits, QUO_TOKEN_SECRET_DIGITS_MAX), CLUSTER, &secret), QUO_OK);
    assert_int_equal(secret.size, QUO_TOKEN_SECRET_DIGITS_MAX / 2);
    assert_int_equal(quo_token_secret(quo_slice(digits, 32), CLUSTER, &secret), QUO_OK);
    assert_int_equal(quo_token_secret(quo_slice(digits, 33), CLUSTER, &secret), QUO_INVALID);
    digits[0] = 'g';
    assert_int_equal(quo_token_secret(quo_slice(digits, 32), CLUSTER, &secret), QUO_INVALID);
}

int main(void)
{
    uint64_t seed;
    int failed = 0;
    for (struct seeds seeds = seeds_draw(1); seeds_next(&seeds, &seed);) {
        chance_state = seed * UINT64_C(0x9e3779b97f4a7c15) | 1;
        failed += tests_run();
    }
    return failed;
}
