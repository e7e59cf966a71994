/* All lines of a batch carry tokens from before the batch. This table passes what a line has
 * written or read on to the later lines for its record. It has at most one entry for each line. */
#ifndef QUORATE_HTTP_BATCHES_SESSIONS_H
#define QUORATE_HTTP_BATCHES_SESSIONS_H

#include "proxy/http/batches/order.h"
#include "proxy/session/token.h"

struct quo_batch_session;

/* The table is empty while `buckets` is NULL. */
struct quo_batch_sessions {
    uint64_t seed; /* It must be random, so that nobody can choose names that share a hash. */
    struct quo_batch_session **buckets;
};

/* Finds what earlier lines with the same record and token have seen. Returns NULL, or a token that
 * lasts as long as the table. */
const struct quo_token *quo_batch_sessions_find(const struct quo_batch_sessions *sessions,
                                                const struct quo_batch_order *line);
/* Merges in the token of an answered line. Returns false when out of memory. */
bool quo_batch_sessions_add(struct quo_batch_sessions *sessions, const struct quo_batch_order *line,
                            const struct quo_token *token);
void quo_batch_sessions_free(struct quo_batch_sessions *sessions);

#endif
