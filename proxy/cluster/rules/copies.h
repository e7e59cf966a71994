/* Finds the namespaces that have fewer copies than the cluster could keep, although nobody chose
 * that. It happens when a cluster has grown from one or two machines. Pure. */
#ifndef QUORATE_PROXY_CLUSTER_RULES_COPIES_H
#define QUORATE_PROXY_CLUSTER_RULES_COPIES_H

#include "quorate/cluster.h"

#define QUO_COPIES 3u /* Fewer cannot serve strong requests without one of them. */

/* What operators have chosen. The nodes keep it beside the map, and not in it, because a new
 * member of the map shuts older releases out. All zero means that nothing is chosen. */
struct quo_copies_choice {
    bool is_declined; /* The cluster is to keep as few copies as it has. */
    uint32_t count;
    uint32_t given[QUO_NAMESPACES_MAX]; /* The ids of the namespaces whose n a request has named. */
};

/* Adds the namespace with this id. If the list is full, it drops those that `map` lacks. */
void quo_copies_note_given(struct quo_copies_choice *choice, const struct quo_map *map,
                           uint32_t id);

/* The stored form is one byte for `is_declined`, and four for each id. */
#define QUO_COPIES_CHOICE_SIZE_MAX (1u + 4u * QUO_NAMESPACES_MAX)
struct quo_slice quo_copies_encode_choice(const struct quo_copies_choice *choice,
                                          uint8_t out[QUO_COPIES_CHOICE_SIZE_MAX]);
/* Takes any bytes. */
struct quo_copies_choice quo_copies_decode_choice(struct quo_slice bytes);

/* Returns whether this namespace of `map`, which may be the cluster's own, can get three copies
 * now, and has fewer only for lack of machines. `is_declined` does not count here. */
bool quo_copies_should_grow(const struct quo_map *map, const struct quo_copies_choice *choice,
                            const struct quo_namespace *ns);

#define QUO_COPIES_ADVICE_MAX 320u
/* Writes the risk and what ends it, or "" if there is nothing to say. Returns whether that is a
 * trouble: there are enough machines, and the operator has not declined. */
bool quo_advise_on_copies(const struct quo_map *map, const struct quo_copies_choice *choice,
                          char ret[QUO_COPIES_ADVICE_MAX]);

#endif
