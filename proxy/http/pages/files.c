/* ccache notices a changed embedded file only if it runs the preprocessor. It does so for every
 * source that has the word __TIME__, as this comment does. */
#include "proxy/http/pages/files.h"

#include <stdio.h>

#include "proxy/text/base64.h"
#include "quorate/sha256.h"

/* The page is one document, in which these parts follow each other. */
static const uint8_t html[] = {
#embed "browser/begin.html" suffix(, )
#embed "browser/style.css" suffix(, )
#embed "browser/body.html" suffix(, )
#embed "browser/common.js" suffix(, )
#embed "browser/login.js" suffix(, )
#embed "browser/charts.js" suffix(, )
#embed "browser/cluster.js" suffix(, )
#embed "browser/try.js" suffix(, )
#embed "browser/replicas.js" suffix(, )
#embed "browser/compare.js" suffix(, )
#embed "browser/keys.js" suffix(, )
#embed "browser/end.html" suffix(, )
};

static const uint8_t openapi[] = {
#embed "../../../api/http/openapi.yaml"
};

struct quo_slice quo_index_page_html(void)
{
    return quo_slice(html, sizeof html);
}

/* Returns the text of the page between the first `tag` and the next `end`. */
static struct quo_slice text_between(const char *tag, const char *end)
{
    const uint8_t *from = memmem(html, sizeof html, tag, strlen(tag));

    QUO_INVARIANT(from != NULL);
    from += strlen(tag);
    const uint8_t *to = memmem(from, (size_t)(html + sizeof html - from), end, strlen(end));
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

struct quo_slice quo_openapi_document(void)
{
    return quo_slice(openapi, sizeof openapi);
}
