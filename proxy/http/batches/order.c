#include "proxy/http/batches/order.h"

static bool are_peers(const struct quo_line_turn *a, const struct quo_line_turn *b)
{
    return a->order.peers.len > 0 && quo_slice_equal(a->order.peers, b->order.peers);
}

bool quo_line_may_begin(const struct quo_line_turn *line, struct quo_line_turn **ret_running)
{
    struct quo_line_turn *running = NULL;

    for (struct quo_line_turn *at = line->previous; at != NULL; at = at->previous) {
        if (at->state == QUO_LINE_DONE)
            continue;
        if (at->state != QUO_LINE_RUNNING || !are_peers(at, line))
            return false;
        running = running != NULL ? running : at;
    }
    *ret_running = running;
    return true;
}

bool quo_line_has_follower(const struct quo_line_turn *line)
{
    return line->next != NULL && are_peers(line, line->next);
}

enum quo_line_state quo_line_judge_bounced(const struct quo_line_turn *line)
{
    for (const struct quo_line_turn *at = line->next; at != NULL; at = at->next) {
        if (at->state == QUO_LINE_DONE)
            return QUO_LINE_DONE;
        if (at->state == QUO_LINE_RUNNING)
            return QUO_LINE_BOUNCED;
    }
    return QUO_LINE_WAITING;
}
