/* Marks the keys with hidden writes in a page of SCAN or LIST, so that the proxy reads them
 * separately [S10]. The engine reads the page at some moment between request and answer, so every
 * key counts that has had a hidden write during that time. */
#ifndef QUORATE_NODE_SERVER_EVENTUAL_HIDDEN_KEYS_H
#define QUORATE_NODE_SERVER_EVENTUAL_HIDDEN_KEYS_H

#include "storage-node/server/eventual/displaced.h"
#include "storage-node/server/passing.h"

struct quo_hidden_keys;

/* This says which keys a page may have. */
struct quo_page_bounds {
    struct quo_passing_place place;
    struct quo_slice prefix, after;
    uint32_t count_max;
    bool is_descending; /* The page then has keys below `after`. */
};

/* Begins to collect the keys for one page, and copies the bounds. *ret is NULL unless the request's
 * `kind` has QUO_KIND_DISPLACED. Returns false when out of memory. */
bool quo_hidden_keys_begin(struct quo_server *server, uint8_t kind,
                           const struct quo_page_bounds *bounds, struct quo_hidden_keys **ret);
void quo_hidden_keys_free(struct quo_server *server, struct quo_hidden_keys *keys);

/* Tells all pages that are being read that this write is now hidden. */
void quo_hidden_keys_note(struct quo_server *server, const struct quo_displaced *write);

/* Gives each collected key an item with QUO_RECORD_INTENT, instead of any that it has. The page may
 * then end earlier, and *items may borrow from `keys`. Call it once; NULL changes nothing. Returns
 * false when out of memory. */
bool quo_hidden_keys_mark(struct quo_hidden_keys *keys, struct quo_slice *items, uint8_t *more);

#endif
