/* The lattice of tokens against a model that forgets nothing. */
#include "proxy/session/token.h"
#include "tests/support/seeds.h"
#include "tests/support/test.h"
#include "tests/unit/xorshift.h"

#define KEY(number) ((struct quo_token_key){.hash = (number)})
#define KEYS 40u
#define NODE(bits) ((uint64_t)(bits) << 48)

static uint64_t chance_state;

static uint64_t chance(uint64_t below)
{
    return xorshift(&chance_state) % below;
}

static bool find_seen(const struct quo_token *t, unsigned key, struct quo_version *ret)
{
    const struct quo_token_entry *entry = quo_token_find(t, KEY(key));

    *ret = entry != NULL ? entry->seen : QUO_VERSION_NONE;
    return entry != NULL;
}

/* What a session has met, whole. */
struct model {
    struct quo_version seen[KEYS];
    bool is_firm[KEYS];
    uint64_t max_hlc;
};

static void model_add(struct model *m, unsigned key, struct quo_version v, bool is_firm)
{
    int order = quo_version_compare(v, m->seen[key]);

    if (order > 0)
        m->is_firm[key] = is_firm;
    else if (order == 0)
        m->is_firm[key] |= is_firm;
    m->seen[key] = quo_version_max(m->seen[key], v);
    m->max_hlc = QUO_MAX(m->max_hlc, v.hlc);
}

static void model_merge(struct model *m, const struct model *other)
{
    for (unsigned key = 0; key < KEYS; key++)
        model_add(m, key, other->seen[key], other->is_firm[key]);
}

static void check_shape(const struct quo_token *t)
{
    uint64_t low = QUO_MAX(t->low_firm, t->low_weak);

    assert_true(t->count <= QUO_TOKEN_ENTRIES_MAX && t->max_hlc >= low);
    for (uint8_t i = 0; i < t->count; i++) {
        assert_true(t->entries[i].seen.hlc > low && t->entries[i].seen.hlc <= t->max_hlc);
        if (i > 0)
            assert_true(quo_version_compare(t->entries[i - 1].seen, t->entries[i].seen) >= 0);
        for (uint8_t j = 0; j < i; j++)
            assert_true(t->entries[i].key.hash != t->entries[j].key.hash);
    }
}

/* Everything the model has met is listed, or a watermark speaks for it. */
static void check_covers(const struct quo_token *t, const struct model *m)
{
    struct quo_version listed;

    check_shape(t);
    assert_int_equal(t->max_hlc, m->max_hlc);
    for (unsigned key = 0; key < KEYS; key++) {
        uint64_t low = m->is_firm[key] ? QUO_MAX(t->low_firm, t->low_weak) : t->low_weak;

        if (find_seen(t, key, &listed))
            assert_true(quo_version_equal(listed, m->seen[key]));
        else
            assert_true(m->seen[key].hlc <= low);
    }
}

static struct quo_version some_version(unsigned key)
{
    /* No two keys share a version, so that the model is exact to the last bit. */
    return (struct quo_version){1 + chance(300), NODE(1 + key * 100 + chance(3))};
}

static void touch(struct quo_token *t, struct model *m, bool may_be_firm)
{
    unsigned key = (unsigned)chance(KEYS);
    struct quo_version v = some_version(key);
    bool is_firm = may_be_firm && chance(2) == 0;

    quo_token_add(t, KEY(key), v, is_firm, 0);
    model_add(m, key, v, is_firm);
}

TEST(a_token_covers_all_that_was_met)
{
    for (int run = 0; run < 3000; run++) {
        struct quo_token t = {0};
        struct model m = {0};

        for (uint64_t i = chance(60); i > 0; i--) {
            touch(&t, &m, true);
            check_covers(&t, &m);
        }
    }
}

TEST(what_fits_is_listed)
{
    struct quo_token t = {0};
    struct quo_version v;

    for (unsigned key = 0; key < QUO_TOKEN_ENTRIES_MAX; key++)
        quo_token_add(&t, KEY(key), (struct quo_version){10 + key, NODE(1)}, true, 0);
    assert_int_equal(t.count, QUO_TOKEN_ENTRIES_MAX);
    assert_int_equal(t.low_firm + t.low_weak, 0);
    quo_token_add(&t, KEY(99), (struct quo_version){50, NODE(1)}, false, 0);
    assert_false(find_seen(&t, 0, &v));
    assert_true(find_seen(&t, 99, &v) && v.hlc == 50);
    assert_int_equal(t.low_firm, 10);
    assert_int_equal(t.low_weak, 0);
    /* Older than what was evicted: it could be of the key that was. */
    quo_token_add(&t, KEY(0), (struct quo_version){9, NODE(1)}, false, 0);
    assert_false(find_seen(&t, 0, &v));
    assert_int_equal(t.low_weak, 9);
    quo_token_add(&t, KEY(0), QUO_VERSION_NONE, false, 0);
    quo_token_raise(&t, 70);
    assert_int_equal(t.max_hlc, 70);
    assert_int_equal(t.count, QUO_TOKEN_ENTRIES_MAX);
}

TEST(a_version_that_is_known_twice_is_as_firm_as_it_can_be)
{
    struct quo_token t = {0};
    const struct quo_version v = {10, NODE(1)}, newer = {10, NODE(2)};

    quo_token_add(&t, KEY(1), v, true, 0);
    quo_token_add(&t, KEY(1), v, false, 0);
    assert_true(t.count == 1 && t.entries[0].is_firm);
    quo_token_add(&t, KEY(1), newer, false, 0);
    assert_true(t.count == 1 && !t.entries[0].is_firm);
    quo_token_add(&t, KEY(1), v, true, 0);
    assert_true(!t.entries[0].is_firm && quo_version_equal(t.entries[0].seen, newer));
}

/* Only the bits that have room are kept, so the version itself is not below what is asked for. */
TEST(the_version_that_was_met_is_new_enough)
{
    struct quo_token t = {0};
    const struct quo_version v = {77, UINT64_C(0x123456789abcdef0)};
    struct quo_version least;

    quo_token_add(&t, KEY(5), v, false, 0);
    assert_true(find_seen(&t, 5, &least));
    assert_true(quo_version_compare(v, least) >= 0);
    assert_true(quo_version_compare((struct quo_version){77, NODE(0x1233)}, least) < 0);
    assert_true(quo_version_compare((struct quo_version){76, UINT64_MAX}, least) < 0);
}

static struct quo_token some_token(struct model *m, bool may_be_firm)
{
    struct quo_token t = {0};

    memset(m, 0, sizeof *m);
    for (uint64_t i = chance(30); i > 0; i--)
        touch(&t, m, may_be_firm);
    return t;
}

static struct quo_token merged(struct quo_token a, const struct quo_token *b)
{
    quo_token_merge(&a, b);
    return a;
}

/* But for which watermark says what. */
static void check_alike(const struct quo_token *a, const struct quo_token *b)
{
    assert_int_equal(a->max_hlc, b->max_hlc);
    assert_int_equal(QUO_MAX(a->low_firm, a->low_weak), QUO_MAX(b->low_firm, b->low_weak));
    assert_int_equal(a->count, b->count);
    for (uint8_t i = 0; i < a->count; i++) {
        assert_int_equal(a->entries[i].key.hash, b->entries[i].key.hash);
        assert_true(quo_version_equal(a->entries[i].seen, b->entries[i].seen));
        assert_int_equal(a->entries[i].is_firm, b->entries[i].is_firm);
    }
}

static void check_equal(const struct quo_token *a, const struct quo_token *b)
{
    check_alike(a, b);
    assert_int_equal(a->low_firm, b->low_firm);
    assert_int_equal(a->low_weak, b->low_weak);
}

/* The version that was met last wins, whoever saw it: only which watermark speaks for what was
 * evicted can depend on the order, and never says too little. */
TEST(merging_is_a_join)
{
    for (int run = 0; run < 5000; run++) {
        bool may_be_firm = run % 2 != 0;
        struct model ma, mb, mc;
        struct quo_token a = some_token(&ma, may_be_firm), b = some_token(&mb, may_be_firm),
                         c = some_token(&mc, may_be_firm);
        struct quo_token ab = merged(a, &b), ba = merged(b, &a), bc = merged(b, &c);
        struct quo_token left = merged(ab, &c), right = merged(a, &bc);
        struct quo_token twice = merged(ab, &b);

        check_equal(&ab, &ba);
        check_alike(&ab, &twice);
        struct quo_token self = a;
        quo_token_merge(&self, &self);
        check_equal(&a, &self);
        check_alike(&left, &right);
        if (!may_be_firm) {
            check_equal(&ab, &twice);
            check_equal(&left, &right);
        }
        model_merge(&ma, &mb);
        check_covers(&ab, &ma);
        model_merge(&ma, &mc);
        check_covers(&left, &ma);
        check_covers(&right, &ma);
    }
}

/* What a read must show never becomes less. */
TEST(a_token_only_asks_for_more)
{
    struct quo_token t = {0};
    struct model m = {0};

    for (int i = 0; i < 20000; i++) {
        struct quo_token before = t;

        touch(&t, &m, true);
        assert_true(t.max_hlc >= before.max_hlc);
        assert_true(t.low_firm >= before.low_firm && t.low_weak >= before.low_weak);
        for (unsigned key = 0; key < KEYS; key++) {
            struct quo_version was = QUO_VERSION_NONE, is = QUO_VERSION_NONE;

            if (find_seen(&before, key, &was) && find_seen(&t, key, &is))
                assert_true(quo_version_compare(is, was) >= 0);
            else if (!quo_version_is_none(was))
                assert_true(was.hlc <= QUO_MAX(t.low_firm, t.low_weak));
        }
        if (i % 500 == 0) {
            t = (struct quo_token){0};
            m = (struct model){0};
        }
    }
}

#define PLACEMENTS 3u

/* For each placement, the newest version of each key that its home has confirmed. */
static struct quo_version at_home[PLACEMENTS][KEYS];

static struct quo_token token_with_homes(struct model *m)
{
    const uint64_t usual = 1 + chance(PLACEMENTS - 1);
    struct quo_token t = {0};

    memset(m, 0, sizeof *m);
    for (uint64_t i = chance(40); i > 0; i--) {
        const uint64_t placement = chance(10) == 0 ? chance(PLACEMENTS) : usual;
        const unsigned key = (unsigned)chance(KEYS);
        const struct quo_version v = some_version(key);
        const bool is_firm = chance(2) == 0;

        quo_token_add(&t, KEY(key), v, is_firm, placement);
        model_add(m, key, v, is_firm);
        at_home[placement][key] = quo_version_max(at_home[placement][key], v);
    }
    return t;
}

static void check_away(const struct quo_token *t, const struct model *m)
{
    struct quo_version listed;

    check_covers(t, m);
    for (unsigned key = 0; key < KEYS && t->placement != 0; key++) {
        if (find_seen(t, key, &listed) ||
            quo_version_compare(at_home[t->placement][key], m->seen[key]) >= 0)
            continue;
        assert_true(m->seen[key].hlc <= t->low_away);
        assert_true(m->is_firm[key] || t->is_away_weak);
    }
}

TEST(a_token_covers_what_the_homes_may_lack)
{
    for (int run = 0; run < 3000; run++) {
        struct model ma, mb;

        memset(at_home, 0, sizeof at_home);
        const struct quo_token a = token_with_homes(&ma), b = token_with_homes(&mb);
        const struct quo_token ab = merged(a, &b), ba = merged(b, &a);
        check_away(&a, &ma);
        model_merge(&ma, &mb);
        check_away(&ab, &ma);
        check_equal(&ab, &ba);
        assert_int_equal(ab.placement, ba.placement);
        assert_int_equal(ab.low_away, ba.low_away);
    }
}

TEST(keys_are_told_apart)
{
    const struct quo_token_key one = quo_token_key(1, quo_slice_of("100")),
                               twin = quo_token_key(2, quo_slice_of("101"));
    struct quo_token t = {0};

    assert_int_equal(one.hash, twin.hash);
    quo_token_add(&t, one, (struct quo_version){20, NODE(1)}, true, 0);
    assert_null(quo_token_find(&t, twin));
    assert_null(quo_token_find(&t, quo_token_key(1, quo_slice_of("101"))));
    quo_token_add(&t, twin, (struct quo_version){10, NODE(1)}, true, 0);
    assert_int_equal(quo_token_find(&t, one)->seen.hlc, 20);
    assert_int_equal(quo_token_find(&t, twin)->seen.hlc, 10);
    /* An older release does not say which of the two it has seen. */
    quo_token_add(&t, KEY(one.hash), (struct quo_version){15, NODE(1)}, true, 0);
    assert_int_equal(quo_token_find(&t, one)->seen.hlc, 20);
    assert_int_equal(quo_token_find(&t, twin)->seen.hlc, 15);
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
