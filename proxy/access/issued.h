/* The tokens that the cluster has issued, as opposed to those in a proxy's access file. Their list
 * is a text with one line for each, sorted by hash (api/protocol/access.md):
 *
 *   SHA256 NAME RIGHTS    a valid token; RIGHTS are settings of the access file
 *   SHA256 NAME           a revoked token
 *
 * Threads: a list is built once, and then any thread may read it. Pure.
 */
#ifndef QUORATE_PROXY_ACCESS_ISSUED_H
#define QUORATE_PROXY_ACCESS_ISSUED_H

#include "proxy/access/access.h"

#define QUO_ISSUED_HASH_DIGITS 64
/* No token is added if the valid ones, or the whole list, would get more bytes than this. A
 * revocation only shortens the list, but has to rewrite all of it within one request's time. */
#define QUO_ISSUED_VALID_MAX (512u * 1024)
#define QUO_ISSUED_MAX (4u * 1024 * 1024)

struct quo_issued_token {
    uint8_t sha256[QUO_SHA256_SIZE];
    struct quo_slice line, name, rights; /* These point into the list's text. */
    bool is_revoked;
    /* This table holds the token's identity. It is NULL if the token is revoked, or has a right of
     * a later release. */
    struct quo_access *table;
};

struct quo_issued {
    struct quo_slice text;
    uint64_t digest;
    uint32_t count, valid_count;
    size_t valid_bytes;
    struct quo_issued_token *tokens;
};

/* Splits off the first line of *rest, and leaves `table` NULL. Returns false at the end of the
 * text, or at a malformed line. */
bool quo_issued_next_line(struct quo_slice *rest, struct quo_issued_token *ret);
/* Returns whether all lines are well formed and in order, and sets *ret_count to their number. */
bool quo_issued_count_lines(struct quo_slice text, uint32_t *ret_count);

/* Writes the union of two valid lists, in which a revocation always wins. The order of merges does
 * not matter. `out` needs room for both. Returns what it wrote. */
struct quo_slice quo_issued_merge(struct quo_slice a, struct quo_slice b, uint8_t *out);

/* Returns the token with this hash, or NULL. `issued` may be NULL. */
const struct quo_issued_token *quo_issued_find(const struct quo_issued *issued,
                                               const uint8_t *sha256);

/* Returns NULL if the token is NULL or cannot be used. */
static inline const struct quo_access_identity *
quo_issued_identity(const struct quo_issued_token *token)
{
    return token != NULL && token->table != NULL ? token->table->identities : NULL;
}

/* Counts through the file's identities, and then through the tokens, which may give NULL. */
static inline const struct quo_access_identity *
quo_issued_identity_at(const struct quo_access *file, const struct quo_issued *issued,
                       uint32_t index)
{
    return index < file->identity_count
               ? &file->identities[index]
               : quo_issued_identity(&issued->tokens[index - file->identity_count]);
}

/* Returns an identity that keeps `who` from adding the token, or NULL. It has a right that `who`
 * lacks, and is the token's own, or shares its name or hash in the file or in the list. */
const struct quo_access_identity *quo_issued_find_superior(const struct quo_access *file,
                                                           const struct quo_issued *issued,
                                                           const struct quo_access_identity *who,
                                                           const struct quo_access_token *token);

/* Returns whether the file still lists a token that the cluster has revoked. */
bool quo_issued_revokes_from_file(const struct quo_issued *issued, const struct quo_access *file);

#endif
