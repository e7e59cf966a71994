/* Checks how tokens are taken from the Authorization header. */
#include "proxy/http/syntax/headers.h"
#include "quorate/limits.h"
#include "tests/support/test.h"

#define TOKEN "abcdefghijklmnopqrstuvwxyzABCDEF" /* as short as may be */

TEST(tokens_are_taken_out)
{
    static const char *const good[] = {"Bearer " TOKEN, "bearer " TOKEN, "BEARER   " TOKEN};
    struct quo_slice token;

    for (size_t i = 0; i < QUO_COUNT(good); i++) {
        assert_true(quo_parse_bearer_authorization(quo_slice_of(good[i]), &token));
        assert_true(quo_slice_equal(token, quo_slice_of(TOKEN)));
    }
    assert_true(quo_parse_bearer_authorization(quo_slice_of("Bearer " TOKEN "019-._~+/="), &token));
}

TEST(anything_else_is_refused)
{
    static const char *const bad[] = {
        "",
        "Bearer",
        "Bearer ",
        "Bearer\t" TOKEN,
        "Bearer" TOKEN,
        TOKEN,
        "Basic " TOKEN,
        "Bearer abcdefghijklmnopqrstuvwxyzABCDE",
        "Bearer " TOKEN " ",
        "Bearer " TOKEN ", x",
        "Bearer \"" TOKEN "\"",
        "Bearer " TOKEN "\xe4",
    };
    char longest[7 + QUO_BEARER_MAX + 1] = "Bearer ";
    struct quo_slice token;

    for (size_t i = 0; i < QUO_COUNT(bad); i++)
        assert_false(quo_parse_bearer_authorization(quo_slice_of(bad[i]), &token));
    assert_false(quo_parse_bearer_authorization(quo_slice("Bearer " TOKEN "\0", 40), &token));
    memset(longest + 7, 'x', QUO_BEARER_MAX + 1);
    assert_true(quo_parse_bearer_authorization(quo_slice(longest, sizeof longest - 1), &token));
    assert_false(quo_parse_bearer_authorization(quo_slice(longest, sizeof longest), &token));
}
