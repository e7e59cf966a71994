/* Tests in C, on top of cmocka. They register themselves and run in the order of their file.
 *
 *   AROUND_EACH_TEST(setup, teardown);
 *
 *   TEST(a_deleted_key_is_not_found)
 *   {
 *       struct fixture *fixture = *state;
 *       ...
 *   }
 *
 * A program needs a main() of its own only to do more than call tests_run().
 */
#ifndef QUORATE_TESTS_TEST_H
#define QUORATE_TESTS_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* cmocka 2 has a macro of this name, which tests use for functions of their own. */
#undef stop

/* cmocka 2 deprecates this assertion, and cmocka 1 lacks its successor. */
#ifdef assert_uint_in_range
#undef assert_in_range
#define assert_in_range(value, minimum, maximum)                                                   \
    assert_uint_in_range((uintmax_t)(value), (uintmax_t)(minimum), (uintmax_t)(maximum))
#endif

/* Every compiler has __COUNTER__, but newer ones point out that C23 does not. */
#ifdef __clang__
#if __has_warning("-Wc2y-extensions")
#pragma clang diagnostic ignored "-Wc2y-extensions"
#endif
#endif

/* Either may be NULL. */
struct test_fixture {
    CMFixtureFunction setup, teardown;
};

extern struct test_fixture test_around_each, test_around_all;

/* At most once each, anywhere in the file. */
#define AROUND_EACH_TEST(setup, teardown) struct test_fixture test_around_each = {setup, teardown}
#define AROUND_ALL_TESTS(setup, teardown) struct test_fixture test_around_all = {setup, teardown}

#define TEST(name) TEST_WITH(name, test_around_each.setup, test_around_each.teardown)

/* A test with another fixture than the rest of its file. */
#define TEST_WITH(name, setup, teardown)                                                           \
    TEST_BODY(name);                                                                               \
    TEST_CASE(#name, name, setup, teardown, NULL)                                                  \
    TEST_BODY(name)

/* One run of a function that is declared above and may run several times. Its setup finds
 * `first_state` in *state. */
#define TEST_CASE(label, function, setup, teardown, first_state)                                   \
    TEST_CASE_AT(__COUNTER__, label, function, setup, teardown, first_state)
#define TEST_BODY(function) static void function([[maybe_unused]] void **state)

/* Compilers promise no order of constructors, so each one knows its place. */
#define TEST_CASE_AT(place, label, function, setup, teardown, first_state)                         \
    __attribute__((constructor)) static void TEST_JOIN(test_register_, place)(void)                \
    {                                                                                              \
        test_register(place, (struct CMUnitTest){label, function, setup, teardown,                 \
                                                 (void *)(uintptr_t)(first_state)});               \
    }
#define TEST_JOIN(first, second) first##second

void test_register(size_t place, struct CMUnitTest test);

/* Ends the current test as skipped, and notes why for the summary of tests/run. */
void test_skip(const char *why);

/* Returns how many failed. */
int tests_run(void);

#endif
