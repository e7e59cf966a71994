#include "proxy/http/ledgers/ledgers.h"

/* Only these commands make a range equal to a copy, so only they leave every ledger in it whole. */
static bool replaces_everything(const struct quo_closing *closing)
{
    return quo_closing_is_mirror(closing) || strcmp(closing->command, "restore") == 0 ||
           strcmp(closing->command, "restore --replace") == 0;
}

static bool is_copied_whole(const struct quo_parsed *parsed, struct quo_slice head)
{
    const struct quo_closings *closings = &parsed->map->closings;

    for (uint32_t i = 0; i < closings->count; i++) {
        const struct quo_closing *closing = &closings->list[i];

        if (closing->id == parsed->consistency.closing && closing->ns == parsed->ns->id &&
            replaces_everything(closing) && quo_closing_covers(closing, head, false))
            return true;
    }
    return false;
}

bool quo_ledger_guard_write(struct quo_parsed *parsed, struct quo_problem *problem)
{
    const struct quo_slice key = quo_slice(parsed->key, parsed->key_len);
    const struct quo_slice head = quo_ledger_head_of(key);

    if (head.len == 0 || parsed->request->may_name_ledger || parsed->route == QUO_ROUTE_LEDGER ||
        parsed->route == QUO_ROUTE_RESOLVE ||
        (parsed->route == QUO_ROUTE_LIST && head.len == key.len))
        return true;
    if (parsed->route == QUO_ROUTE_KEY && parsed->method != QUO_METHOD_PATCH &&
        is_copied_whole(parsed, head)) {
        parsed->write.ttl_ms = parsed->write.ends_ms = 0;
        parsed->restores_ledger = true;
        return true;
    }
    return QUO_FAIL(problem, QUO_PROBLEM_LEDGER_PROTECTED,
                    "This %s is a part of the ledger %s, which can only be changed as a whole.",
                    parsed->route == QUO_ROUTE_LIST ? "prefix" : "key",
                    QUO_QUOTE(quo_slice(head.data, head.len - strlen(QUO_LEDGER_SUFFIX))));
}
