/* Converts a range that the engine has read into reply items (scan.h), as many as fit a frame. */
#ifndef QUORATE_NODE_SERVER_ITEMS_H
#define QUORATE_NODE_SERVER_ITEMS_H

#include "quorate/scan.h"
#include "quorate/store.h"

/* The first entries of a range, as many as one answer has room for. */
struct quo_items_page {
    uint32_t count;
    size_t size; /* the bytes of their items */
};

/* Measures the page. Items include the bytes of records up to `value_max`, except for a record that
 * would fit in no reply. Returns QUO_OK or QUO_CORRUPT. */
enum quo_status quo_items_measure_page(const struct quo_range *range, uint32_t value_max,
                                       struct quo_items_page *ret);
/* Writes page->size bytes. */
void quo_items_encode_page(const struct quo_range *range, uint32_t value_max,
                           const struct quo_items_page *page, uint8_t *out);

struct quo_server;
struct quo_data_request;

/* [O6] Marks those of the encoded items that their claim names, which spares the proxy a round
 * trip. It never waits for the disk: the proxy reads the claims of the others itself. Requires a
 * scan of the present, not of a snapshot. */
void quo_items_mark_claimed(struct quo_server *server, const struct quo_data_request *request,
                            uint8_t *items, size_t size);

#endif
