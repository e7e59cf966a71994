#include "api/shared/runtime/address_hints.h"

#include <pthread.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct quo_address_hint hints[QUO_NODES_MAX];
static uint32_t added;

static struct quo_address_hint *find_hint(uint64_t replica)
{
    for (uint32_t i = 0; i < QUO_MIN(added, QUO_NODES_MAX); i++) {
        if (hints[i].replica == replica)
            return &hints[i];
    }
    return NULL;
}

void quo_address_hints_add(const struct quo_node_info *node)
{
    pthread_mutex_lock(&mutex);
    struct quo_address_hint *hint = find_hint(node->replica);
    if (hint == NULL)
        hint = &hints[added++ % QUO_NODES_MAX];
    hint->replica = node->replica;
    hint->port = node->port;
    memcpy(hint->host, node->host, sizeof hint->host);
    pthread_mutex_unlock(&mutex);
}

bool quo_address_hints_find(uint64_t replica, struct quo_address_hint *ret)
{
    pthread_mutex_lock(&mutex);
    const struct quo_address_hint *hint = find_hint(replica);
    if (hint != NULL)
        *ret = *hint;
    pthread_mutex_unlock(&mutex);
    return hint != NULL;
}
