/* Checks that tests play their kept seeds first, and report a seed that fails. */
#include "tests/support/test.h"

#define SEEDS_KEPT QUO_BINARY_DIR "/kept_seeds_of_a_test.txt"
#include "tests/support/seeds.h"

TEST(what_is_kept_comes_first)
{
    const uint64_t expected[] = {7, 18446744073709551615u, 42, 43, 44};
    FILE *kept = fopen(SEEDS_KEPT, "we");
    uint64_t seed;
    size_t count = 0;

    assert_non_null(kept);
    fputs("# unit.support.seeds 1\nunit.support.seeds 7 a lost write\nlww 5 another\n"
          "unit.support.seeds 18446744073709551615\n",
          kept);
    fclose(kept);
    setenv("QUORATE_SEED", "42", 1);
    for (struct seeds seeds = seeds_draw(3); seeds_next(&seeds, &seed); count++) {
        assert_true(count < sizeof expected / sizeof expected[0]);
        assert_true(seed == expected[count]);
    }
    assert_int_equal(count, 5);
    remove(SEEDS_KEPT);
}

TEST(without_a_list_all_are_fresh)
{
    uint64_t seed, count = 0;

    setenv("QUORATE_SEED", "9", 1);
    for (struct seeds seeds = seeds_draw(2); seeds_next(&seeds, &seed); count++)
        assert_true(seed == 9 + count);
    assert_int_equal(count, 2);
}

TEST(the_seed_that_failed_is_told)
{
    uint64_t seed;

    setenv("QUORATE_SEED", "20", 1);
    struct seeds failing = seeds_draw(5);
    seeds_next(&failing, &seed);
    seeds_next(&failing, &seed); /* 21, and the test does not come back */
    for (struct seeds passing = seeds_draw(5); seeds_next(&passing, &seed);)
        assert_in_range(seed, 20, 24);
    struct seeds last = seeds_draw(5);
    seeds_next(&last, &seed);
    assert_int_equal(seeds_broken_off.count, 2);
    assert_int_equal(seeds_broken_off.seeds[0], 21);
    assert_int_equal(seeds_broken_off.seeds[1], 20);
}
