/* [O13] An attempt of a keyed append may have been answered and copied before a newer one replaced
 * its claim. Its entry is then just before the original, and has the same operation. */
#include "proxy/collections/post.h"

enum quo_status quo_scan_for_losers(struct quo_job *job, const struct quo_post *post,
                                    quo_scan_answer_fn *answer, void *context)
{
    const struct quo_namespace *ns = post->ns;
    uint8_t key[QUO_TIMELINE_KEY_MAX];
    const size_t prefix_len = quo_entry_prefix(post->name, key);
    const struct quo_slice after = quo_slice(key, quo_entry_key(post->name, &post->id, key));
    const struct quo_scan_request request = {
        .ns = ns,
        .collection = QUO_COLLECTION_TIMELINE,
        .partition =
            quo_map_partition(job->map, quo_collection_ns(ns->id, QUO_COLLECTION_TIMELINE), after),
        .prefix = quo_slice(key, prefix_len),
        .after = after,
        .limit = QUO_LOSERS_MAX,
        .consistency = {.level = QUO_LEVEL_QUORUM,
                        .n = ns->n,
                        .r = ns->rs,
                        .timeout_ms = quo_job_left_ms(job)},
    };

    return quo_service_scan(job->service, &request, answer, context);
}

bool quo_is_loser(const struct quo_post *post, const struct quo_scan_item *item,
                  struct quo_entry_id *ret_id)
{
    struct quo_entry_id id;

    /* An entry that was edited or restored is shown without a claim, so it is a post of its own. */
    if (!quo_entry_key_parse(item->key, &id) || !id.is_keyed ||
        !quo_opid_equal(&id.opid, &post->id.opid) || !quo_version_equal(item->version, id.version))
        return false;
    *ret_id = id;
    return true;
}
