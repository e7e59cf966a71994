#include "proxy/http/batches/sessions.h"

#include <stdlib.h>

#include "api/list.h"

#define BUCKETS 512u

struct quo_batch_session {
    struct quo_batch_session *next;
    uint64_t id;
    struct quo_token token;
};

static struct quo_token *find_token(const struct quo_batch_sessions *sessions, uint64_t id)
{
    for (struct quo_batch_session *at = sessions->buckets[id % BUCKETS]; at != NULL; at = at->next)
        if (at->id == id)
            return &at->token;
    return NULL;
}

const struct quo_token *quo_batch_sessions_find(const struct quo_batch_sessions *sessions,
                                                uint64_t id)
{
    return sessions->buckets != NULL ? find_token(sessions, id) : NULL;
}

bool quo_batch_sessions_add(struct quo_batch_sessions *sessions, uint64_t id,
                            const struct quo_token *token)
{
    if (sessions->buckets == NULL &&
        (sessions->buckets = calloc(BUCKETS, sizeof(struct quo_batch_session *))) == NULL)
        return false;
    struct quo_token *known = find_token(sessions, id);
    if (known != NULL) {
        quo_token_merge(known, token);
        return true;
    }
    struct quo_batch_session *added = malloc(sizeof *added);
    if (added == NULL)
        return false;
    *added = (struct quo_batch_session){sessions->buckets[id % BUCKETS], id, *token};
    sessions->buckets[id % BUCKETS] = added;
    return true;
}

void quo_batch_sessions_free(struct quo_batch_sessions *sessions)
{
    for (size_t i = 0; sessions->buckets != NULL && i < BUCKETS; i++)
        QUO_CHAIN_FREE(sessions->buckets[i]);
    free(sessions->buckets);
    sessions->buckets = NULL;
}
