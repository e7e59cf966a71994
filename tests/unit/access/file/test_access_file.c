/* The access file: what it says, and what is refused with its line. */
#include "proxy/access/file/access_file.h"
#include "quorate/sha256.h"
#include "tests/support/test.h"

/* libconfig 1.5 forgets a text it was reading when it meets a syntax error. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:libconfig.so";
}

/* SHA-256 of "token". */
#define TOKEN "3c469e9d6c5875d37a43f353d4f88e61fcf812c66eee3457465a40b0da4153e0"
#define OTHER "0000000000000000000000000000000000000000000000000000000000000001"
#define SHOP "{ name = \"shop\"; tokens = [ \"" TOKEN "\" ]; "

static char why[512];

static enum quo_status parse(const char *text, struct quo_access **ret)
{
    why[0] = '\0';
    return quo_access_parse("access.conf", quo_slice_of(text), ret, why, sizeof why);
}

static const struct quo_access_identity *find(const struct quo_access *access, const char *token)
{
    uint8_t sha256[QUO_SHA256_SIZE];
    const struct quo_shown shown = {.sha256 = token != NULL ? sha256 : NULL};
    const struct quo_access_identity *who = NULL;

    assert_true(quo_sha256(quo_slice_of(token != NULL ? token : ""), sha256));
    quo_access_identify_client(access, &shown, &who);
    return who;
}

static const char whole[] =
    "identities = (\n"
    "  { name = \"shop\"; tokens = [ \"" TOKEN "\", \"" OTHER "\" ];\n"
    "    write = [ \"default/shop/\", \"bank\" ]; read = \"social\"; rate = 2000; },\n"
    "  { name = \"ops\"; certificate = \"ops.test\"; write = [ \"*\" ]; watch = true;\n"
    "    operate = true; },\n"
    "  { name = \"gone\"; tokens = []; write = \"*\"; },\n"
    "  { name = \"anyone\"; read = \"public/\"; } );\n";

static void check_whole(const char *text)
{
    const struct quo_slice key = quo_slice_of("shop/x"), other = quo_slice_of("x");
    struct quo_access *access = NULL;
    const struct quo_access_identity *shop, *anyone;

    assert_int_equal(parse(text, &access), QUO_OK);
    assert_int_equal(access->identity_count, 4);
    shop = find(access, "token");
    assert_non_null(shop);
    assert_string_equal(shop->name, "shop");
    assert_int_equal(shop->rate, 2000);
    assert_true(quo_identity_may_access(shop, QUO_RIGHT_WRITE, quo_slice_of("default"), true, key));
    assert_false(
        quo_identity_may_access(shop, QUO_RIGHT_WRITE, quo_slice_of("default"), true, other));
    assert_true(quo_identity_may_access(shop, QUO_RIGHT_READ, quo_slice_of("social"), true, other));
    assert_null(find(access, "Token"));
    anyone = find(access, NULL);
    assert_string_equal(anyone->name, "anyone");
    assert_false(
        quo_identity_may_access(anyone, QUO_RIGHT_READ, quo_slice_of("default"), false, key));
    assert_int_equal(access->certificate_count, 1);
    assert_int_equal(access->certificates[0].of->rights, QUO_RIGHT_WATCH | QUO_RIGHT_OPERATE);
    assert_int_equal(strlen(access->sha256), 64);
    quo_access_free(access);
}

TEST(a_whole_file)
{
    check_whole(whole);
}

/* With a byte order mark, and CR LF at the ends of lines. */
TEST(as_windows_saves_it)
{
    char text[2 * sizeof whole] = "\xef\xbb\xbf";
    size_t len = 3;

    for (const char *at = whole; *at != '\0'; at++) {
        if (*at == '\n')
            text[len++] = '\r';
        text[len++] = *at;
    }
    check_whole(text);
}

TEST(mistakes_are_named)
{
    static const struct {
        const char *text, *said;
    } cases[] = {
        {"", "access.conf:1: there must be a list"},
        {"\nidentities = 1;", "access.conf:2: there must be a list"},
        {"identities = ();\nidentity = 1;", "access.conf:2: unknown key 'identity'"},
        {"identities = (\n{ name = 1; } );", "access.conf:2: an identity needs a name"},
        {"identities = (\n{ name = \"a b\"; } );", "access.conf:2: a name has 1 to 64"},
        {"identities = ( 1 );", "access.conf:1: an identity is a group"},
        {"identities = (\n{ name = \"shop\"; write = \"*\"; } );",
         "access.conf:2: \"shop\" needs tokens or a certificate"},
        {"identities = ( { name = \"anyone\"; tokens = []; } );",
         "access.conf:1: \"anyone\" is who shows nothing"},
        {"identities = ( " SHOP "},\n" SHOP "} );", "access.conf:2: there is another identity"},
        {"identities = ( " SHOP "},\n{ name = \"b\"; tokens = \"" TOKEN "\"; } );",
         "access.conf:2: \"shop\" has this token already"},
        {"identities = ( { name = \"b\"; tokens = \"secret\"; } );",
         "access.conf:1: a token stands here as its SHA-256"},
        {"identities = ( { name = \"b\"; tokens = "
         "\"E3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855\"; } );",
         "access.conf:1: this is the SHA-256 of nothing"},
        {"identities = ( { name = \"b\"; tokens = 1; } );", "'tokens' must be a list of texts"},
        {"identities = ( { name = \"b\"; tokens = [ 1 ]; } );", "'tokens' must have texts only"},
        {"identities = ( { name = \"b\"; certificate = \".test\"; } );", "one whole name"},
        {"identities = ( { name = \"b\"; certificate = \"*.test\"; } );", "one whole name"},
        {"identities = ( { name = \"b\"; certificate = [ \"a\",\n\"a\" ]; } );",
         "access.conf:2: \"b\" has this certificate already"},
        {"identities = ( " SHOP "write = \"\"; } );", "a right names a namespace"},
        {"identities = ( " SHOP "write = \"/x\"; } );", "a right names a namespace"},
        {"identities = ( " SHOP "write = \"default/shop/*\"; } );", "leave the * out"},
        {"identities = ( " SHOP "write = \"def*\"; } );", "leave the * out"},
        {"identities = ( " SHOP "\nread = \"default/a\\x00b\"; } );", "access.conf:2: \\x00"},
        {"identities = ( " SHOP "watch = 1; } );", "'watch' must be true or false"},
        {"identities = ( " SHOP "rate = 0; } );", "'rate' must be a whole number"},
        {"identities = ( " SHOP "rate_bytes = 0; } );", "a whole number of bytes a second"},
        {"identities = ( " SHOP "rate = 1.5; } );", "'rate' must be a whole number"},
        {"identities = ( " SHOP "rate = 1000001; } );", "'rate' must be a whole number"},
        {"identities = ( " SHOP "writes = \"*\"; } );", "unknown key 'writes'"},
        {"identities = (\n" SHOP "write = \xe2\x80\x9c*\xe2\x80\x9d; } );",
         "access.conf:2: syntax error: quotes and spaces"},
        {"identities = (\n" SHOP "write = ; } );\n# \xc3\xa9", "access.conf:2: syntax error"},
        {"identities = (\n" SHOP "write = \"caf\xe9\"; } );", "access.conf:2: there are bytes"},
        {"identities = ( " SHOP "write = [ \"default/shop/\" # ours\n\"bank\" ]; } );",
         "access.conf:2: a comma is missing before this text"},
        {"identities = ( " SHOP "read = \"social\" \"bank\"; } );", "a comma is missing"},
        {"@include \"other\"\n", "access.conf:1: "},
        {"\xff\xfei", "UTF-16"},
    };
    struct quo_access *access = NULL;

    for (size_t i = 0; i < QUO_COUNT(cases); i++) {
        assert_int_equal(parse(cases[i].text, &access), QUO_INVALID);
        if (strstr(why, cases[i].said) == NULL)
            fail_msg("%s\nwas refused with: %s", cases[i].text, why);
        assert_null(strstr(why, "secret"));
    }
    assert_null(access);
}

TEST(what_was_counted_goes_on)
{
    struct quo_access *before, *next;

    assert_int_equal(parse(whole, &before), QUO_OK);
    assert_int_equal(parse("identities = ( { name = \"new\"; tokens = []; }, " SHOP "} );", &next),
                     QUO_OK);
    atomic_store(&before->identities[0].meter->requests, 7);
    quo_access_inherit_rate_meters(next, before);
    atomic_fetch_add(&before->identities[0].meter->requests, 1);
    quo_access_free(before);
    assert_int_equal(atomic_load(&next->identities[0].meter->requests), 0);
    assert_int_equal(atomic_load(&next->identities[1].meter->requests), 8);
    quo_access_free(next);
    quo_access_free(NULL);
}

TEST(a_file_that_is_not_there)
{
    struct quo_access *access;

    assert_int_equal(quo_access_read_file("/no/such/file", &access, why, sizeof why), QUO_INVALID);
    assert_string_equal(why, "/no/such/file: No such file or directory");
}
