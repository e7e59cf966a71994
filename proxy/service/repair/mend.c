#include "proxy/service/repair/mend.h"

#include <stdlib.h>

#include "api/list.h"
#include "proxy/change/intent.h"
#include "proxy/service/intents/decided.h"
#include "proxy/service/name.h"
#include "proxy/service/service.h"
#include "proxy/service/state.h"

struct quo_mend {
    struct quo_mend *next, *previous;
    struct quo_service *service;
    const struct quo_namespace *ns;
    size_t key_len;
    uint8_t key[];
};

static void end(struct quo_mends *mends, struct quo_mend *mend)
{
    QUO_LIST_REMOVE(mends->first, mend);
    mends->under_way--;
    free(mend);
}

void quo_mends_free(struct quo_mends *mends)
{
    QUO_CHAIN_FREE(mends->first);
    *mends = (struct quo_mends){0};
}

/* Whether the record's intent has been there for so long that nodes ask about it. One that is
 * younger is about to be settled by its proxy. */
static bool is_abandoned(const struct quo_service *service, const struct quo_record *record)
{
    struct quo_intent intent;

    return quo_intent_of(record, &intent) &&
           quo_version_ms(intent.next.version) + QUO_INTENT_ASK_MS / 2 < quo_now_ms(service);
}

static void submit_read(struct quo_mend *mend, enum quo_request_type type, quo_answer_fn *answer)
{
    struct quo_request request = {
        .type = type,
        .ns = mend->ns,
        .key = quo_slice(mend->key, mend->key_len),
        .consistency = quo_atomic_consistency(mend->ns, QUO_TIMEOUT_DEFAULT_MS),
    };
    quo_ticket ticket;

    if (type == QUO_REQUEST_GET) {
        request.consistency.level = QUO_LEVEL_QUORUM;
        request.consistency.strong = false;
    }
    if (quo_service_submit(mend->service, &request, answer, mend, &ticket) != QUO_OK)
        end(&mend->service->mends, mend);
}

static void on_shown(void *context, const struct quo_response *response)
{
    struct quo_mend *mend = context;
    struct quo_service *service = mend->service;

    if (is_abandoned(service, &response->record))
        quo_settle_want_later(service, mend->ns, quo_slice(mend->key, mend->key_len),
                              &response->record);
    end(&service->mends, mend);
}

/* While a release without intents is connected, nodes accept no record that has one, not even
 * again. Reading it is enough to have the intent settled. */
static void ended(void *context, const struct quo_response *response)
{
    struct quo_mend *mend = context;

    if (response->verdict == QUO_VERDICT_FOUND || response->verdict == QUO_VERDICT_ABSENT)
        quo_count(&mend->service->stats.mends, 1);
    if (response->refusal == QUO_BAD_KIND)
        submit_read(mend, QUO_REQUEST_GET, on_shown);
    else
        on_shown(mend, response);
}

static struct quo_mend *make(struct quo_service *service, const struct quo_namespace *ns,
                             struct quo_slice key)
{
    struct quo_mend *mend = malloc(sizeof *mend + key.len);

    if (mend == NULL)
        return NULL;
    *mend = (struct quo_mend){
        .next = service->mends.first, .service = service, .ns = ns, .key_len = key.len};
    memcpy(mend->key, key.data, key.len);
    if (mend->next != NULL)
        mend->next->previous = mend;
    service->mends.first = mend;
    service->mends.under_way++;
    return mend;
}

/* Whether the key may be mended now; the next time is not soon. */
static bool begin(struct quo_service *service, uint32_t ns, struct quo_slice key)
{
    struct quo_mends *mends = &service->mends;
    struct quo_name name = quo_name_of(service->name_seed, ns, key);
    uint64_t *until_us = &mends->until_us[name.hash % QUO_MEND_SLOTS];
    uint64_t now_us = quo_mono_us(service->env);

    if (mends->under_way >= QUO_MENDS_MAX || now_us < *until_us)
        return false;
    *until_us = now_us + QUO_MEND_EVERY_MS * UINT64_C(1000);
    return true;
}

void quo_mend_take(struct quo_service *service, const struct quo_frame *frame)
{
    struct quo_msg_mend message;

    if (quo_msg_mend_decode(frame->body, &message) != QUO_OK || message.key.len == 0)
        return;
    const struct quo_namespace *ns = quo_map_namespace_by_id(service->map, message.ns);
    if (ns == NULL || (ns->kind != QUO_KIND_CAS && ns->kind != QUO_KIND_MIXED) ||
        !begin(service, message.ns, message.key))
        return;
    struct quo_mend *mend = make(service, ns, message.key);
    if (mend != NULL)
        submit_read(mend, QUO_REQUEST_SETTLE, ended);
}
