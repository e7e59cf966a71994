/* The JSON object of one line of a batch, as it came: names, plain values and lists of texts. */
#ifndef QUORATE_HTTP_BATCHES_MEMBERS_H
#define QUORATE_HTTP_BATCHES_MEMBERS_H

#include "proxy/http/common/read_json.h"

#define QUO_BATCH_MEMBERS_MAX 32u

struct quo_batch_member {
    struct quo_slice name;
    enum quo_json_part type; /* TEXT, NUMBER, BOOLEAN or LIST */
    /* The text without its escapes; the number as it stands; "1" or "0"; of texts a JSON array. */
    struct quo_slice value;
};

struct quo_batch_object {
    size_t count;
    struct quo_batch_member members[QUO_BATCH_MEMBERS_MAX]; /* each name once */
};

/* Reads a line. `arena` is where names and values go; it has room for line.len bytes. Returns true
 * with *ret, or false with a problem: BAD_BODY, or OVERLOADED when out of memory. */
bool quo_batch_json_parse(struct quo_slice line, uint8_t *arena, struct quo_batch_object *ret,
                          struct quo_problem *problem);

/* Returns NULL when there is none. */
const struct quo_batch_member *quo_batch_json_find_member(const struct quo_batch_object *object,
                                                          const char *name);

#endif
