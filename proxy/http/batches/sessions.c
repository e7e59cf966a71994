#include "proxy/http/batches/sessions.h"

#include <stdlib.h>

#include "api/shared/base/list.h"
#include "proxy/service/name.h"

#define BUCKETS 512u

struct quo_batch_session {
    struct quo_batch_session *next;
    uint64_t id;
    struct quo_token token;
};

/* If two lines share an id by chance, their tokens are merged, which only makes them ask for more.
 */
static uint64_t id_of(const struct quo_batch_sessions *sessions, const struct quo_batch_order *line)
{
    const uint64_t record = quo_name_of(sessions->seed, line->type, line->place).hash;

    return quo_name_of(record, 0, line->token).hash;
}

static struct quo_token *find_token(const struct quo_batch_sessions *sessions, uint64_t id)
{
    for (struct quo_batch_session *at = sessions->buckets[id % BUCKETS]; at != NULL; at = at->next)
        if (at->id == id)
            return &at->token;
    return NULL;
}

const struct quo_token *quo_batch_sessions_find(const struct quo_batch_sessions *sessions,
                                                const struct quo_batch_order *line)
{
    return sessions->buckets != NULL ? find_token(sessions, id_of(sessions, line)) : NULL;
}

bool quo_batch_sessions_add(struct quo_batch_sessions *sessions, const struct quo_batch_order *line,
                            const struct quo_token *token)
{
    const uint64_t id = id_of(sessions, line);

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
