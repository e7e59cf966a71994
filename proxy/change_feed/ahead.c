/* Lets cursors run ahead of lines that cannot be passed yet: those of partitions without a quorum
 * [Y10], and those that stand for the fill of a new replica [Y12]. */
#include "proxy/change_feed/page.h"

#include "quorate/testpoints.h"

bool quo_changes_needs_witness(const struct quo_changes_page *page, const struct quo_line *line)
{
    const uint64_t epoch = line->version.hlc;

    if ((line->flags & QUO_LINE_FILLED) == 0 || QUO_MUTANT(FILL_UNWITNESSED))
        return false;
    return epoch == 0 || epoch > page->position.filled_epoch || QUO_MUTANT(OLD_FILL_ENDS_POSITION);
}

static int find_node(const struct quo_changes_page *page, uint64_t replica)
{
    const int node = quo_map_node(page->job.map, replica);

    return node >= 0 && (uint32_t)node < page->node_count ? node : -1;
}

static bool may_be_witness(const struct quo_changes_page *page, int node)
{
    return node >= 0 && page->job.map->nodes[node].port != 0 && !page->sources[node].has_forgotten;
}

bool quo_changes_has_all_witnesses(const struct quo_changes_page *page, const bool *nodes)
{
    for (uint32_t i = 0; i < page->position.count; i++) {
        if (!page->position.nodes[i].is_witness)
            continue;
        const int node = find_node(page, page->position.nodes[i].replica);
        if (!may_be_witness(page, node) || !nodes[node])
            return false;
    }
    return true;
}

/* Any witness will do. One that is needed anyway, or whose list ends here, will be done first. */
enum rating { UNFIT, NOT_IN_SNAPSHOT, SILENT, HAS_MORE, ENDS_HERE, IS_CALLED };

static enum rating rate_witness(const struct quo_changes_page *page, int node)
{
    if (!may_be_witness(page, node))
        return UNFIT;
    if (!page->has_answered[node])
        return page->sources[node].status == QUO_NOT_FOUND ? NOT_IN_SNAPSHOT : SILENT;
    if (quo_position_find_node(&page->position, page->job.map->nodes[node].replica).is_witness)
        return IS_CALLED;
    return page->sources[node].more ? HAS_MORE : ENDS_HERE;
}

bool quo_changes_call_witness(struct quo_changes_page *page, uint32_t node,
                              const struct quo_line *line)
{
    int best = -1;

    for (size_t at = 0; at + 8 <= line->key.len; at += 8) {
        const int witness = find_node(page, quo_get_u64(line->key.data + at));
        if (rate_witness(page, witness) > rate_witness(page, best))
            best = witness;
    }
    const enum rating rating = rate_witness(page, best);
    if (rating < SILENT) {
        page->sources[node].status = rating == UNFIT ? QUO_TOO_OLD : QUO_NOT_REPLICA;
        return false;
    }
    if (rating == SILENT) {
        page->awaits_all = true;
        page->failure = (struct quo_changes_answer){
            .verdict = QUO_VERDICT_REFUSED, .refusal = QUO_UNAVAILABLE, .node = (uint32_t)best};
        return false;
    }
    page->has_called_witness = true;
    return quo_position_add_witness(&page->position, page->job.map->nodes[best].replica);
}

bool quo_changes_take_back_if_outdated(struct quo_changes_page *page, uint64_t skipped)
{
    const bool is_outdated = skipped != page->position.skipped ||
                             !quo_changes_has_all_witnesses(page, page->has_answered);

    page->position.skipped = skipped;
    return is_outdated && quo_position_end_ahead(&page->position, false);
}

void quo_changes_confirm_ahead(struct quo_changes_page *page, bool *is_at_end)
{
    /* A witness may have answered before the line that names it was written, so it has to reach its
     * end in a later round. */
    if (page->lacking == 0 && !page->has_called_witness &&
        quo_changes_has_all_witnesses(page, is_at_end))
        page->has_moved |= quo_position_end_ahead(&page->position, true);
    for (uint32_t i = 0; i < page->node_count; i++)
        is_at_end[i] &=
            !quo_position_find_node(&page->position, page->job.map->nodes[i].replica).is_ahead;
}
