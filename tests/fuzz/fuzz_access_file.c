/* Access files. What is accepted can be judged by; a refusal names the file and a line. */
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#include "proxy/access/file/access_file.h"

/* libconfig 1.5 forgets a text it was reading when it meets a syntax error. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:libconfig.so";
}

static void judge(const struct quo_access *access)
{
    const struct quo_slice ns = quo_slice_of("default"), key = quo_slice_of("key");
    const struct quo_access_identity *who;
    char text[64];

    for (uint32_t i = 0; i < access->token_count; i++) {
        const struct quo_shown shown = {.sha256 = access->tokens[i].sha256};

        QUO_INVARIANT(quo_access_identify_client(access, &shown, &who) == QUO_REFUSAL_NONE);
        QUO_INVARIANT(who == access->tokens[i].of && who->name[0] != '\0');
    }
    for (uint32_t i = 0; i < access->identity_count; i++) {
        who = &access->identities[i];
        QUO_INVARIANT(!quo_identity_may_access(who, QUO_RIGHT_WRITE, ns, true, key) ||
                      quo_identity_may_access(who, QUO_RIGHT_READ, ns, false, key));
        QUO_INVARIANT(strlen(quo_identity_describe_rights(who, text, sizeof text)) < sizeof text);
        QUO_INVARIANT(who->rate <= QUO_ACCESS_RATE_MAX);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = malloc(size + 1), why[200] = "";
    struct quo_access *access;

    QUO_REQUIRE(text != NULL);
    if (size > 0)
        memcpy(text, data, size);
    text[size] = '\0';
    if (quo_access_parse("file", quo_slice(text, size), &access, why, sizeof why) == QUO_OK) {
        judge(access);
        quo_access_free(access);
    } else {
        QUO_INVARIANT(strncmp(why, "file:", 5) == 0 && why[5] >= '0' && why[5] <= '9');
    }
    free(text);
    return 0;
}
