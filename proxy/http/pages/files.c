#include "proxy/http/pages/files.h"

#include <stdio.h>

#include "proxy/text/base64.h"
#include "quorate/sha256.h"

/* The page is one document, and its parts follow each other in the program. The assembler looks for
 * them where the compiler looks for headers: in the root. */
__asm__(".pushsection .rodata\n"
        "quo_page_begin:\n"
        ".incbin \"proxy/http/pages/browser/begin.html\"\n"
        ".incbin \"proxy/http/pages/browser/style.css\"\n"
        ".incbin \"proxy/http/pages/browser/body.html\"\n"
        ".incbin \"proxy/http/pages/browser/common.js\"\n"
        ".incbin \"proxy/http/pages/browser/login.js\"\n"
        ".incbin \"proxy/http/pages/browser/charts.js\"\n"
        ".incbin \"proxy/http/pages/browser/cluster.js\"\n"
        ".incbin \"proxy/http/pages/browser/try.js\"\n"
        ".incbin \"proxy/http/pages/browser/replicas.js\"\n"
        ".incbin \"proxy/http/pages/browser/compare.js\"\n"
        ".incbin \"proxy/http/pages/browser/keys.js\"\n"
        ".incbin \"proxy/http/pages/browser/end.html\"\n"
        "quo_page_end:\n"
        ".popsection\n");

/* Unless the compiler knows that the labels are local, it gives them all one address on arm64. */
#define LOCAL __attribute__((visibility("hidden")))

LOCAL extern const uint8_t quo_page_begin[], quo_page_end[];

struct quo_slice quo_index_page_html(void)
{
    return quo_slice(quo_page_begin, (size_t)(quo_page_end - quo_page_begin));
}

/* Returns the text of the page between the first `tag` and the next `end`. */
static struct quo_slice text_between(const char *tag, const char *end)
{
    const struct quo_slice page = quo_index_page_html();
    const uint8_t *from = memmem(page.data, page.len, tag, strlen(tag));

    QUO_INVARIANT(from != NULL);
    from += strlen(tag);
    const uint8_t *to = memmem(from, (size_t)(quo_page_end - from), end, strlen(end));
    QUO_INVARIANT(to != NULL);
    return quo_slice(from, (size_t)(to - from));
}

static bool sha256_base64(struct quo_slice text, char out[QUO_BASE64_SIZE(QUO_SHA256_SIZE) + 1])
{
    uint8_t sha256[QUO_SHA256_SIZE];

    if (!quo_sha256(text, sha256))
        return false;
    out[quo_base64_encode(quo_slice(sha256, sizeof sha256), out)] = 0;
    return true;
}

bool quo_page_make_security_policy(struct quo_slice remote, char out[QUO_PAGE_POLICY_MAX])
{
    char style[QUO_BASE64_SIZE(QUO_SHA256_SIZE) + 1], script[sizeof style];

    if (!sha256_base64(text_between("<style>", "</style>"), style) ||
        !sha256_base64(text_between("<script>", "</script>"), script))
        return false;
    snprintf(
        out, QUO_PAGE_POLICY_MAX,
        "default-src 'none'; script-src 'sha256-%s'; style-src 'sha256-%s'; img-src data:; "
        "connect-src 'self'%s%.*s; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        script, style, remote.len > 0 ? " " : "", (int)remote.len,
        remote.len > 0 ? (const char *)remote.data : "");
    return true;
}

__asm__(".pushsection .rodata\n"
        "quo_openapi_begin:\n"
        ".incbin \"api/http/openapi.yaml\"\n"
        "quo_openapi_end:\n"
        ".popsection\n");

LOCAL extern const uint8_t quo_openapi_begin[], quo_openapi_end[];

struct quo_slice quo_openapi_document(void)
{
    return quo_slice(quo_openapi_begin, (size_t)(quo_openapi_end - quo_openapi_begin));
}
