#include "proxy/access/issued.h"

bool quo_issued_next_line(struct quo_slice *rest, struct quo_issued_token *ret)
{
    const uint8_t *at = rest->data, *end = rest->len > 0 ? memchr(at, '\n', rest->len) : NULL;
    struct quo_issued_token token = {0};

    if (end == NULL || end - at < QUO_ISSUED_HASH_DIGITS + 2 || at[QUO_ISSUED_HASH_DIGITS] != ' ')
        return false;
    for (size_t i = 0; at + i < end; i++) {
        const int digit = quo_hex_digit((char)at[i]);

        if (at[i] < ' ' || at[i] > '~' || (i < QUO_ISSUED_HASH_DIGITS && digit < 0))
            return false;
        if (i < QUO_ISSUED_HASH_DIGITS)
            token.sha256[i / 2] = (uint8_t)(token.sha256[i / 2] << 4 | digit);
    }
    const uint8_t *name = at + QUO_ISSUED_HASH_DIGITS + 1;
    const uint8_t *space = memchr(name, ' ', (size_t)(end - name)),
                  *rights = space != NULL ? space : end;
    token.line = quo_slice(at, (size_t)(end + 1 - at));
    token.name = quo_slice(name, (size_t)(rights - name));
    token.rights = quo_slice(rights, (size_t)(end - rights));
    token.is_revoked = space == NULL;
    *rest = quo_slice(end + 1, rest->len - token.line.len);
    *ret = token;
    return true;
}

bool quo_issued_count_lines(struct quo_slice text, uint32_t *ret_count)
{
    struct quo_issued_token token, last = {0};
    uint32_t count = 0;

    for (; text.len > 0; count++) {
        if (!quo_issued_next_line(&text, &token) ||
            (count > 0 && memcmp(last.sha256, token.sha256, QUO_SHA256_SIZE) >= 0))
            return false;
        last = token;
    }
    *ret_count = count;
    return true;
}

/* Decides between two lines for one token, in the same way at every proxy. */
static bool line_prevails(const struct quo_issued_token *a, const struct quo_issued_token *b)
{
    if (a->is_revoked != b->is_revoked)
        return a->is_revoked;
    return memcmp(a->line.data, b->line.data, QUO_MIN(a->line.len, b->line.len)) <= 0;
}

struct quo_slice quo_issued_merge(struct quo_slice a, struct quo_slice b, uint8_t *out)
{
    struct quo_issued_token x = {0}, y = {0};
    bool has_x = quo_issued_next_line(&a, &x), has_y = quo_issued_next_line(&b, &y);
    uint8_t *at = out;

    while (has_x || has_y) {
        const int order = has_x && has_y ? memcmp(x.sha256, y.sha256, QUO_SHA256_SIZE)
                          : has_x        ? -1
                                         : 1;

        quo_slice_put(&at, order < 0 || (order == 0 && line_prevails(&x, &y)) ? x.line : y.line);
        if (order <= 0)
            has_x = quo_issued_next_line(&a, &x);
        if (order >= 0)
            has_y = quo_issued_next_line(&b, &y);
    }
    return quo_slice(out, (size_t)(at - out));
}

const struct quo_issued_token *quo_issued_find(const struct quo_issued *issued,
                                               const uint8_t *sha256)
{
    if (issued == NULL)
        return NULL;
    return quo_access_search_hashes(issued->tokens, issued->count, sizeof *issued->tokens, sha256);
}

const struct quo_access_identity *quo_issued_find_superior(const struct quo_access *file,
                                                           const struct quo_issued *issued,
                                                           const struct quo_access_identity *who,
                                                           const struct quo_access_token *token)
{
    const struct quo_access_identity *holder = quo_access_find_in_file(file, token->sha256);

    if (!quo_identity_covers(who, token->of))
        return token->of;
    for (uint32_t i = 0; i < file->identity_count + issued->count; i++) {
        const struct quo_access_identity *other = quo_issued_identity_at(file, issued, i);

        if (other != NULL && (other == holder || strcmp(other->name, token->of->name) == 0) &&
            !quo_identity_covers(who, other))
            return other;
    }
    return NULL;
}

bool quo_issued_revokes_from_file(const struct quo_issued *issued, const struct quo_access *file)
{
    for (uint32_t i = 0; i < issued->count; i++) {
        if (issued->tokens[i].is_revoked &&
            quo_access_find_in_file(file, issued->tokens[i].sha256) != NULL)
            return true;
    }
    return false;
}
