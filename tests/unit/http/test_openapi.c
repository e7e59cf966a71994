#include "proxy/http/common/parsed.h"
#include "proxy/http/pages/files.h"
#include "tests/support/test.h"

static char *document;

static int copy_document(void **state)
{
    struct quo_slice bytes = quo_openapi_document();

    (void)state;
    document = calloc(1, bytes.len + 1);
    if (document == NULL)
        return 1;
    memcpy(document, bytes.data, bytes.len);
    return 0;
}

static int free_document(void **state)
{
    (void)state;
    free(document);
    return 0;
}

AROUND_ALL_TESTS(copy_document, free_document);

static void assert_documented(const char *text)
{
    if (strstr(document, text) == NULL)
        fail_msg("not in the document: %s", text);
}

TEST(it_is_the_file)
{
    FILE *file = fopen(QUO_SOURCE_DIR "/api/http/openapi.yaml", "rb");
    struct quo_slice bytes = quo_openapi_document();
    int c;

    assert_non_null(file);
    for (size_t i = 0; (c = fgetc(file)) != EOF; i++) {
        assert_true(i < bytes.len);
        assert_int_equal(bytes.data[i], c);
    }
    assert_int_equal(ftell(file), bytes.len);
    fclose(file);
}

TEST(it_lists_what_the_tables_list)
{
#define QUO_ROUTE(name, pattern, methods, access, handler, text)                                   \
    assert_documented("\n  " pattern ":\n");
#include "proxy/http/routes.def"
#undef QUO_ROUTE
#define QUO_PROBLEM(name, slug, status, retry, title, meaning, advice)                             \
    assert_documented("\n            - /problems/" slug "\n");                                     \
    assert_documented("`" slug "`");
#include "proxy/http/common/problems.def"
#undef QUO_PROBLEM
}

TEST(it_lists_no_problem_that_is_none)
{
    for (const char *at = document; (at = strstr(at, "- /problems/")) != NULL;) {
        size_t len;

        at += strlen("- /problems/");
        len = strcspn(at, "\n");
        assert_int_not_equal(quo_problem_by_slug(quo_slice(at, len)), QUO_PROBLEM_NONE);
    }
}
