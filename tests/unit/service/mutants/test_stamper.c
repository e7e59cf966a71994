/* Plays proxies, reports and tokens at random, with clocks that jump. Whatever a session has seen
 * must be firm, or on one of its token's holders. */
#include "proxy/session/stamper.h"
#include "quorate/testpoints.h"
#include "tests/support/seeds.h"
#include "tests/support/test.h"

#define PROXIES 9u
#define SESSIONS 3u
#define VERSIONS 64u

static struct world {
    uint64_t rng, firm, seen[SESSIONS], now[PROXIES];
    uint32_t proxies, count, layout[PROXIES];
    struct quo_stamper stampers[PROXIES];
    struct quo_token tokens[SESSIONS];
    struct {
        uint32_t proxy, loop;
        struct quo_unconfirmed open;
    } versions[VERSIONS];
} w;

static uint32_t draw_below(uint32_t limit)
{
    w.rng = w.rng * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(w.rng >> 33) % limit;
}

static void show_version(uint32_t proxy, uint32_t loop, uint32_t session,
                         struct quo_holders holders)
{
    const struct quo_stamp stamp =
        quo_stamper_stamp(&w.stampers[proxy], loop, holders, w.now[proxy]);
    const struct quo_token before = w.tokens[session];

    w.versions[w.count].proxy = proxy;
    w.versions[w.count].loop = loop;
    w.versions[w.count].open = (struct quo_unconfirmed){stamp.at, holders};
    w.seen[session] |= UINT64_C(1) << w.count++;
    quo_token_add(&w.tokens[session], (struct quo_token_key){w.count, 1},
                  (struct quo_version){w.count + 1, 0}, false, draw_below(3));
    quo_token_depend(&w.tokens[session], &before, holders, stamp);
}

static void confirm_versions(uint32_t proxy, uint32_t loop, uint32_t percent)
{
    w.stampers[proxy].loops[loop].oldest = 0;
    for (uint32_t i = 0; i < w.count; i++) {
        w.firm |= (uint64_t)(draw_below(100) < percent) << i;
        if ((w.firm >> i & 1) == 0 && w.versions[i].proxy == proxy && w.versions[i].loop == loop)
            quo_unconfirmed_add(&w.stampers[proxy].loops[loop], w.versions[i].open);
    }
}

static void send_token(uint32_t proxy, struct quo_token *token)
{
    const struct quo_token_secret secret = {.size = 16};
    char text[QUO_TOKEN_TEXT_MAX + 1];

    quo_token_stamp(token, w.now[proxy] * QUO_STAMP_MS);
    assert_int_equal(quo_token_encode(token, &secret, text), QUO_OK);
    assert_int_equal(quo_token_decode(quo_slice_of(text), &secret, token), QUO_OK);
    quo_stamper_relieve(&w.stampers[proxy], token, w.layout[proxy], 0, w.now[proxy]);
}

static void take_step(void)
{
    const uint32_t proxy = draw_below(w.proxies), session = draw_below(SESSIONS),
                   other = draw_below(SESSIONS), draw = draw_below(100);
    uint8_t bytes[QUO_CONFIRMED_MAX * QUO_CONFIRMED_SIZE];

    if (draw < 10) {
        const uint32_t layout = draw_below(9) > 0 ? w.layout[proxy] : 0;
        show_version(proxy, draw % 2, session, (struct quo_holders){layout, 1u << draw_below(3)});
    } else if (draw < 25) {
        confirm_versions(proxy, draw_below(2), 30);
    } else if (draw < 45) {
        quo_stamper_report(&w.stampers[proxy], (struct quo_holders){w.layout[proxy], draw_below(8)},
                           w.now[proxy]);
    } else if (draw < 65) {
        quo_confirmed_add_encoded(&w.stampers[draw_below(w.proxies)].table,
                                  quo_confirmed_encode(&w.stampers[proxy].table, 0, bytes));
    } else if (draw < 70) {
        quo_token_merge(&w.tokens[session], &w.tokens[other]);
        w.seen[session] |= w.seen[other];
    } else if (draw < 80) {
        w.now[proxy] = draw_below(9) > 0 ? w.now[proxy] + draw_below(20)
                                         : w.now[proxy] + draw_below(200000) - 100000;
    } else if (draw < 82) {
        w.layout[proxy] = 1 + draw_below(2);
    } else {
        send_token(proxy, &w.tokens[session]);
    }
}

static bool is_covered(uint32_t session, uint32_t version)
{
    const struct quo_holders has = w.tokens[session].holders,
                             needs = w.versions[version].open.holders;

    return ((w.seen[session] & ~w.firm) >> version & 1) == 0 ||
           (quo_token_is_weak(&w.tokens[session]) &&
            (has.layout == 0 || (has.layout == needs.layout && (needs.nodes & ~has.nodes) == 0)));
}

static void begin_world(uint64_t seed)
{
    w = (struct world){.rng = seed, .proxies = 1 + (uint32_t)(seed % PROXIES)};
    for (uint32_t i = 0; i < PROXIES; i++) {
        w.stampers[i].next.proxy = QUO_STAMP_PROXY_MAX ^ UINT64_C(1)
                                                             << (QUO_STAMP_BITS - 1 - 4 * i);
        w.now[i] = UINT64_C(180000000000);
        w.layout[i] = 1;
    }
}

static bool covers_all_versions(uint64_t seed)
{
    for (begin_world(seed); w.count < VERSIONS; take_step())
        for (uint32_t i = 0; i < SESSIONS * w.count; i++)
            if (!is_covered(i % SESSIONS, i / SESSIONS))
                return false;
    return true;
}

TEST(tokens_name_the_holders_that_they_need)
{
    uint64_t seed;

    for (struct seeds seeds = seeds_draw(300); seeds_next(&seeds, &seed);)
        assert_true(covers_all_versions(seed));
}

TEST(each_rule_of_the_proof_is_necessary)
{
    static const enum quo_mutant mutants[] = {
        QUO_MUTANT_REPORT_OF_ONE_LOOP, QUO_MUTANT_REPORTED_STAMP_REUSED,
        QUO_MUTANT_OPEN_HOLDER_SPARED, QUO_MUTANT_SPARED_NODE_HOLDS, QUO_MUTANT_LAST_STAMP_ONLY};

    for (size_t i = 0; i < QUO_COUNT(mutants); i++) {
        quo_mutant_planted = mutants[i];
        for (uint64_t seed = 0; covers_all_versions(seed); seed++)
            assert_true(seed < 2000);
    }
    quo_mutant_planted = QUO_MUTANT_NONE;
}

static uint64_t holders_of_busy_session(void)
{
    begin_world(0);
    show_version(0, 0, 0, (struct quo_holders){1, 1});
    confirm_versions(0, 0, 100);
    show_version(0, 0, 0, (struct quo_holders){1, 2});
    quo_stamper_report(&w.stampers[0], (struct quo_holders){1, 1}, w.now[0]++);
    show_version(0, 0, 0, (struct quo_holders){1, 4});
    send_token(0, &w.tokens[0]);
    return w.tokens[0].holders.nodes;
}

TEST(a_session_that_always_has_something_unconfirmed_loses_a_holder_that_is_down)
{
    assert_int_equal(holders_of_busy_session(), 6);
    quo_mutant_planted = QUO_MUTANT_NO_NODE_SPARED;
    assert_int_equal(holders_of_busy_session(), 7);
    quo_mutant_planted = QUO_MUTANT_NONE;
}

/* Returns whether the reports of so many proxies make a token firm that all of them have stamped.
 */
static bool is_firm_by_reports(uint32_t proxies)
{
    begin_world(0);
    for (uint32_t i = 0; i < proxies; i++)
        show_version(i, 0, 0, (struct quo_holders){1, 1});
    for (uint32_t i = 0; i < proxies; i++) {
        confirm_versions(i, 0, 100);
        quo_stamper_report(&w.stampers[i], (struct quo_holders){1, 0}, w.now[i]);
        send_token(i, &w.tokens[0]);
    }
    return !quo_token_is_weak(&w.tokens[0]);
}

TEST(beyond_five_proxies_a_token_waits_until_all_replicas_are_equal)
{
    assert_true(is_firm_by_reports(5));
    assert_false(is_firm_by_reports(6));
    quo_stamper_relieve(&w.stampers[0], &w.tokens[0], 1, w.now[0] - 1, w.now[0]);
    assert_true(quo_token_is_weak(&w.tokens[0]));
    quo_stamper_relieve(&w.stampers[0], &w.tokens[0], 1, w.now[0], w.now[0]);
    assert_false(quo_token_is_weak(&w.tokens[0]));
}

TEST(a_full_table_forgets_its_oldest_report_and_passes_on_only_news)
{
    static struct quo_confirmed_table table;
    uint8_t bytes[QUO_CONFIRMED_MAX * QUO_CONFIRMED_SIZE];

    for (uint64_t i = 1; i <= QUO_CONFIRMED_MAX + 1; i++)
        quo_confirmed_add(&table, (struct quo_confirmed){.made = {i, i}, .firm_upto = i});
    const uint64_t revision = table.revision;
    quo_confirmed_add(&table, (struct quo_confirmed){.made = {1, 1}, .firm_upto = 1});
    quo_confirmed_add(&table, (struct quo_confirmed){.made = {9, 8}, .firm_upto = 8});
    assert_int_equal(quo_confirmed_find(&table, 1).firm_upto, 0);
    assert_int_equal(quo_confirmed_find(&table, 9).firm_upto, 9);
    assert_int_equal(quo_confirmed_encode(&table, revision, bytes).len, 0);
    assert_int_equal(quo_confirmed_encode(&table, revision - 1, bytes).len, QUO_CONFIRMED_SIZE);
    assert_int_equal(quo_confirmed_encode(&table, 0, bytes).len, sizeof bytes);
}
