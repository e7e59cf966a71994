/* What a plan may want of a namespace. Nothing moves for that: it is done with the next map. Pure.
 */
#ifndef QUORATE_CLUSTER_RULES_NAMESPACE_WISH_H
#define QUORATE_CLUSTER_RULES_NAMESPACE_WISH_H

#include "api/map/members.h"

enum quo_namespace_verb {
    QUO_NAMESPACE_KEEP = 0, /* the plan changes no namespace */
    QUO_NAMESPACE_ADD,
    QUO_NAMESPACE_SET,
    QUO_NAMESPACE_REMOVE,
};

struct quo_namespace_wish {
    enum quo_namespace_verb verb;
    uint32_t said;           /* those of quo_namespace_settings that it names, a bit each */
    struct quo_namespace ns; /* its name, and these members */
};

/* Does to the namespaces of `map` what is wished. Returns QUO_OK, with *ret_changed false if it was
 * so before; QUO_NOT_FOUND if there is no such namespace, QUO_INVALID if it cannot be done, with a
 * sentence in `why`. The map is unchanged then. `epoch`: that the map will have. */
enum quo_status quo_namespace_change(struct quo_map *map, const struct quo_namespace_wish *wish,
                                     uint32_t epoch, bool *ret_changed, char *why, size_t why_size);

#endif
