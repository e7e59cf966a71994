/* Adds, changes or removes a namespace. No data moves, so the next map completes the change.
 * Pure. */
#ifndef QUORATE_CLUSTER_RULES_NAMESPACE_SPEC_H
#define QUORATE_CLUSTER_RULES_NAMESPACE_SPEC_H

#include "api/shared/map/members.h"

enum quo_namespace_verb {
    QUO_NAMESPACE_KEEP = 0, /* the plan changes no namespace */
    QUO_NAMESPACE_ADD,
    QUO_NAMESPACE_SET,
    QUO_NAMESPACE_REMOVE,
};

struct quo_namespace_spec {
    enum quo_namespace_verb verb;
    uint32_t said;           /* A bit for each of quo_namespace_setting_members that was given. */
    struct quo_namespace ns; /* The name, and the values of those settings. */
};

/* Applies the request to the namespaces of `map`, whose epoch will be `epoch`. Returns QUO_OK, with
 * *ret_changed false if there was nothing to do. Returns QUO_NOT_FOUND if there is no such
 * namespace, or QUO_INVALID if the change is impossible; then `why` has a message and the map is
 * unchanged. */
enum quo_status quo_namespace_apply_spec(struct quo_map *map, const struct quo_namespace_spec *spec,
                                         uint32_t epoch, bool *ret_changed, char *why,
                                         size_t why_size);

#endif
