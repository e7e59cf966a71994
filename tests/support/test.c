#include "tests/support/test.h"

#define TESTS_MAX 512

__attribute__((weak)) struct test_fixture test_around_each, test_around_all;

static struct CMUnitTest tests[TESTS_MAX];

void test_register(size_t place, struct CMUnitTest test)
{
    if (place >= TESTS_MAX || tests[place].name != NULL) {
        fprintf(stderr, "no place for %s: a program has at most %d tests, all in one file\n",
                test.name, TESTS_MAX);
        abort();
    }
    tests[place] = test;
}

void test_skip(const char *why)
{
    const char *path = getenv("QUORATE_SKIPPED");
    FILE *file = path != NULL ? fopen(path, "a") : NULL;

    if (file != NULL) {
        fprintf(file, "%s\n", why);
        fclose(file);
    }
    skip();
}

int tests_run(void)
{
    struct CMUnitTest in_order[TESTS_MAX];
    size_t count = 0;

    for (size_t place = 0; place < TESTS_MAX; place++) {
        if (tests[place].name != NULL)
            in_order[count++] = tests[place];
    }
    if (count == 0) {
        fprintf(stderr, "this program has no TEST()\n");
        return 1;
    }
    return _cmocka_run_group_tests("tests", in_order, count, test_around_all.setup,
                                   test_around_all.teardown);
}

__attribute__((weak)) int main(void)
{
    return tests_run() != 0;
}
