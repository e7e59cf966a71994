#include "proxy/access/file/issued_text.h"

#include <stdlib.h>

#include "proxy/access/file/access_file.h"
#include "quorate/sha256.h"

/* Reads the token as an access file with one identity. Returns false when out of memory. */
static bool parse_token_rights(struct quo_issued_token *token)
{
    struct quo_text file = {0};
    enum quo_status status = QUO_NO_MEMORY;
    char why[256];

    quo_text_add(&file, "identities = ({ name = \"%.*s\"; tokens = \"%.*s\";%.*s });",
                 (int)token->name.len, (const char *)token->name.data, QUO_ISSUED_HASH_DIGITS,
                 (const char *)token->line.data, (int)token->rights.len,
                 (const char *)token->rights.data);
    if (!file.failed)
        status = quo_access_parse("token", quo_slice(file.data, file.size), &token->table, why,
                                  sizeof why);
    quo_text_free(&file);
    return status != QUO_NO_MEMORY;
}

struct quo_issued *quo_issued_parse_union(struct quo_slice a, struct quo_slice b)
{
    uint32_t a_count, b_count;

    if (!quo_issued_count_lines(a, &a_count) || !quo_issued_count_lines(b, &b_count))
        return NULL;
    struct quo_issued *issued = calloc(1, sizeof *issued + a.len + b.len);
    if (issued == NULL)
        return NULL;
    issued->text = quo_issued_merge(a, b, (uint8_t *)(issued + 1));
    issued->tokens = calloc(a_count + b_count + 1, sizeof *issued->tokens);
    if (issued->tokens == NULL || !quo_sha256_short(issued->text, &issued->digest))
        goto failed;
    struct quo_slice rest = issued->text;
    while (quo_issued_next_line(&rest, &issued->tokens[issued->count])) {
        struct quo_issued_token *token = &issued->tokens[issued->count++];

        issued->valid_count += !token->is_revoked;
        issued->valid_bytes += token->is_revoked ? 0 : token->line.len;
        if (!token->is_revoked && !parse_token_rights(token))
            goto failed;
    }
    return issued;

failed:
    quo_issued_free(issued);
    return NULL;
}

static void format_grants(const struct quo_access_identity *who, enum quo_right right,
                          struct quo_text *out)
{
    const char *separator = "";

    quo_text_add(out, " %s=[", right == QUO_RIGHT_WRITE ? "write" : "read");
    for (uint32_t i = 0; i < who->grant_count; i++) {
        const struct quo_slice text = who->grants[i].text;

        if (who->grants[i].right != right)
            continue;
        quo_text_add(out, "%s\"", separator);
        for (const uint8_t *c = text.data; c < text.data + text.len; c++)
            quo_text_add(out, *c >= ' ' && *c <= '~' && *c != '\\' && *c != '"' ? "%c" : "\\x%02x",
                         *c);
        quo_text_add(out, "\"");
        separator = ",";
    }
    quo_text_add(out, "];");
}

void quo_issued_format_line(const struct quo_access_token *token, struct quo_text *out)
{
    const struct quo_access_identity *who = token->of;

    for (size_t i = 0; i < QUO_SHA256_SIZE; i++)
        quo_text_add(out, "%02x", token->sha256[i]);
    quo_text_add(out, " %s", who->name);
    format_grants(who, QUO_RIGHT_WRITE, out);
    format_grants(who, QUO_RIGHT_READ, out);
    if (who->rate != 0)
        quo_text_add(out, " rate=%u;", who->rate);
    if (who->rate_bytes != 0)
        quo_text_add(out, " rate_bytes=%u;", who->rate_bytes);
    quo_text_add(out, "%s%s%s\n",
                 quo_identity_has_right(who, QUO_RIGHT_WATCH) ? " watch=true;" : "",
                 quo_identity_has_right(who, QUO_RIGHT_OPERATE) ? " operate=true;" : "",
                 quo_identity_has_right(who, QUO_RIGHT_GRANT) ? " grant=true;" : "");
}

void quo_issued_inherit_rate_meters(struct quo_issued *next, struct quo_issued *before)
{
    for (uint32_t i = 0; i < next->count; i++) {
        const struct quo_issued_token *old = quo_issued_find(before, next->tokens[i].sha256);

        if (next->tokens[i].table != NULL && old != NULL && old->table != NULL)
            quo_access_inherit_rate_meters(next->tokens[i].table, old->table);
    }
}

void quo_issued_free(struct quo_issued *issued)
{
    if (issued == NULL)
        return;
    for (uint32_t i = 0; issued->tokens != NULL && i < issued->count; i++)
        quo_access_free(issued->tokens[i].table);
    free(issued->tokens);
    free(issued);
}
