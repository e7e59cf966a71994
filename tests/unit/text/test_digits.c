#include <inttypes.h>

#include "proxy/text/digits.h"
#include "quorate/version.h"
#include "tests/support/test.h"

static const uint64_t numbers[] = {
    0,
    1,
    9,
    10,
    99,
    100,
    999,
    1000,
    1234,
    9999,
    10000,
    99999,
    123456,
    1000000,
    UINT32_MAX,
    UINT64_C(0x0123456789abcdef),
    UINT64_C(0xfedcba9876543210),
    UINT64_MAX,
};

TEST(numbers_are_written_as_the_library_writes_them)
{
    for (size_t i = 0; i < QUO_COUNT(numbers); i++) {
        const uint64_t n = numbers[i];
        char expected[64], out[64] = {0};

        snprintf(expected, sizeof expected, "%" PRIu64, n);
        assert_int_equal(quo_put_decimal(out, n), strlen(expected));
        assert_string_equal(out, expected);

        memset(out, 0, sizeof out);
        snprintf(expected, sizeof expected, "%" PRIu64 ".%03" PRIu64, n / 1000, n % 1000);
        assert_int_equal(quo_put_thousandths(out, n), strlen(expected));
        assert_string_equal(out, expected);

        memset(out, 0, sizeof out);
        snprintf(expected, sizeof expected, "%016" PRIx64, n);
        quo_put_hex(out, n);
        assert_string_equal(out, expected);
    }
}

TEST(versions_are_written_as_the_library_writes_them)
{
    for (size_t i = 0; i < QUO_COUNT(numbers); i++) {
        const struct quo_version v = {numbers[i], numbers[QUO_COUNT(numbers) - 1 - i]};
        char expected[64], out[QUO_VERSION_TEXT + 1];

        snprintf(expected, sizeof expected, "%016" PRIx64 "%016" PRIx64, v.hlc, v.node);
        quo_version_format(v, out);
        assert_string_equal(out, expected);
    }
}
