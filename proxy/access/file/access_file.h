/* Reads the access file, which has the same syntax as the settings:
 *
 *   identities = (
 *     { name = "shop"; tokens = [ "5e88...d8" ]; write = [ "default/shop/", "bank" ];
 *       read = [ "social" ]; rate = 2000; },
 *     { name = "ops"; certificate = "ops.example.com"; write = "*";
 *       watch = true; operate = true; },
 *     { name = "anyone"; read = "public"; } );
 *
 * Tokens are given as their SHA-256. Anything unknown is an error, because an ignored word might
 * have been meant to restrict access.
 *
 * Threads: any, each with its own tables.
 */
#ifndef QUORATE_PROXY_ACCESS_FILE_H
#define QUORATE_PROXY_ACCESS_FILE_H

#include "proxy/access/access.h"
#include "quorate/status.h"

/* Reads the file. Returns QUO_OK with a table that the caller frees, or QUO_INVALID or
 * QUO_NO_MEMORY with "file:line: what" in `why` (NUL-terminated, cut to fit). */
enum quo_status quo_access_read_file(const char *path, struct quo_access **ret, char *why,
                                     size_t why_size);

/* Like quo_access_read_file, but for bytes in memory, which must be followed by a NUL. */
enum quo_status quo_access_parse(const char *path, struct quo_slice bytes, struct quo_access **ret,
                                 char *why, size_t why_size);

/* Hands the meter of each identity in both tables from `before` to `next`. Both may be in use. */
void quo_access_inherit_rate_meters(struct quo_access *next, struct quo_access *before);

/* Requires that the table is no longer in use. No-op for NULL. */
void quo_access_free(struct quo_access *access);

#endif
