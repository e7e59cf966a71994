/* Authorization fields. What is taken for a token is part of the field, and as long as it may be.
 */
#include "tests/fuzz/fuzz.h"

#include "proxy/http/syntax/headers.h"
#include "quorate/limits.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct quo_slice token;

    uint8_t decoded[QUO_BASIC_MAX];

    if (quo_parse_basic_auth_password(quo_slice(data, size), decoded, &token))
        QUO_INVARIANT(token.len >= QUO_BEARER_MIN && token.data > decoded && token.data[-1] == ':');
    if (!quo_parse_bearer_authorization(quo_slice(data, size), &token))
        return 0;
    QUO_INVARIANT(token.len >= QUO_BEARER_MIN && token.len <= QUO_BEARER_MAX);
    QUO_INVARIANT(token.data > data && token.data + token.len == data + size);
    QUO_INVARIANT(memchr(token.data, ' ', token.len) == NULL);
    return 0;
}
