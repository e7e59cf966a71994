/* The JSON members of each object in a cluster map, and the values that they accept. */
#ifndef QUORATE_API_MAP_MEMBERS_H
#define QUORATE_API_MAP_MEMBERS_H

#include "quorate/cluster.h"

/* The parser's position in the document. */
enum quo_map_place {
    QUO_PLACE_OUTSIDE,
    QUO_PLACE_ROOT,
    QUO_PLACE_NODES,
    QUO_PLACE_NODE,
    QUO_PLACE_PROXIES,
    QUO_PLACE_PROXY,
    QUO_PLACE_NAMESPACES,
    QUO_PLACE_NAMESPACE,
    QUO_PLACE_ENTRIES,
    QUO_PLACE_PLAN,
    QUO_PLACE_WANTED,
    QUO_PLACE_CLOSINGS,
    QUO_PLACE_CLOSING,
    QUO_PLACE_REMOVED,
    QUO_PLACE_REMOVED_NODE
};

enum quo_map_takes {
    QUO_TAKES_NUMBER,
    QUO_TAKES_ID,
    QUO_TAKES_TEXT,
    QUO_TAKES_SWITCH,
    QUO_TAKES_KIND,
    QUO_TAKES_LEVEL,
    QUO_TAKES_LIST,
    QUO_TAKES_OBJECT
};

/* A member of one of the objects and the field it fills. */
struct quo_map_member {
    const char *name;
    enum quo_map_takes type;
    bool optional;
    /* The field in its struct. For a LIST or an OBJECT, `offset` is its quo_map_place. */
    size_t offset, size;
    uint64_t min, max; /* The range of a NUMBER. */
};

struct quo_map_members {
    const struct quo_map_member *members;
    size_t count;
};
/* Returns the members of the object at this place. Requires a place within an object. */
struct quo_map_members quo_map_json_members_at(enum quo_map_place place);

/* Returns a namespace's members except id and name. Plans set them; /v1/namespaces shows them. */
struct quo_map_members quo_namespace_setting_members(void);
/* Writes a setting's value as JSON. Returns false if it is unset: it must then be omitted, because
 * older releases refuse a map with a member that they do not know. */
#define QUO_SETTING_TEXT_MAX 24u
bool quo_namespace_format_setting(const struct quo_namespace *ns,
                                  const struct quo_map_member *member,
                                  char out[QUO_SETTING_TEXT_MAX]);

/* Describes the accepted values for people, as in "text of 1 to 63 bytes". `member` is the one
 * whose value comes at this place, or NULL if there is none. May write to `out`. */
const char *quo_map_describe_allowed_values(enum quo_map_place place,
                                            const struct quo_map_member *member, char *out,
                                            size_t size);

#endif
