/* The list of the cluster's tokens: merging it, and reading lines that cannot be trusted. */
#include "proxy/access/file/issued_text.h"
#include "tests/support/test.h"

#define ZEROS "000000000000000000000000000000000000000000000000000000000000000"
#define LINE(digit, rest) ZEROS #digit " " rest "\n"

static void expect_union(const char *a, const char *b, const char *both)
{
    const struct quo_slice lists[] = {quo_slice_of(a), quo_slice_of(b)};

    for (int first = 0; first < 2; first++) {
        struct quo_issued *issued = quo_issued_parse_union(lists[first], lists[1 - first]);

        assert_true(both == NULL
                        ? issued == NULL
                        : issued != NULL && quo_slice_equal(issued->text, quo_slice_of(both)));
        quo_issued_free(issued);
    }
}

TEST(lists_that_have_diverged_keep_all_tokens_and_all_revocations)
{
    expect_union("", "", "");
    expect_union(LINE(1, "z") LINE(2, "b watch=true;") LINE(4, "d watch=true;"),
                 LINE(1, "a watch=true;") LINE(2, "b") LINE(3, "c watch=true;"),
                 LINE(1, "z") LINE(2, "b") LINE(3, "c watch=true;") LINE(4, "d watch=true;"));
    expect_union(LINE(1, "a rate=1;"), LINE(1, "a rate=2;"), LINE(1, "a rate=1;"));
}

TEST(a_malformed_list_is_refused_as_a_whole)
{
    static const char *const lists[] = {LINE(2, "a") LINE(1, "b"),
                                        LINE(1, "a") LINE(1, "a"),
                                        LINE(g, "a"),
                                        LINE(11, "a"),
                                        LINE(1, ""),
                                        LINE(1, "\xff"),
                                        (ZEROS "1 a"),
                                        "\n"};

    for (size_t i = 0; i < QUO_COUNT(lists); i++)
        expect_union(lists[i], "", NULL);
}

TEST(a_token_with_a_setting_of_a_later_release_is_kept_but_lets_nobody_in)
{
    struct quo_issued *issued = quo_issued_parse_union(
        quo_slice_of(LINE(1, "a watch=true; until=5;")), quo_slice_of(LINE(2, "b watch=true;")));
    const struct quo_access access = {.issued = issued};
    const struct quo_access_identity *who;

    assert_int_equal(issued->count, 2);
    for (int i = 0; i < 2; i++) {
        const struct quo_shown shown = {.sha256 = issued->tokens[i].sha256};

        assert_int_equal(quo_access_identify_client(&access, &shown, &who),
                         i == 0 ? QUO_REFUSAL_TOKEN : QUO_REFUSAL_NONE);
    }
    quo_issued_free(issued);
}
