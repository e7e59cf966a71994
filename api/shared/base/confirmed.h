/* Each proxy reports how far it has confirmed the weak versions that it showed to sessions, and
 * nodes pass the reports on (api/protocol/confirmation.md). A report stays true forever, so one
 * that is late, lost or repeated does no harm. */
#ifndef QUORATE_CONFIRMED_H
#define QUORATE_CONFIRMED_H

#include "api/shared/base/holders.h"
#include "quorate/limits.h"

#define QUO_STAMP_MS 10u /* This is the unit of a stamp's time. */
#define QUO_STAMP_BITS                                                                             \
    40u /* A token keeps so many bits of a stamp's id, and as many of its time. */
#define QUO_STAMP_PROXY_MAX ((UINT64_C(1) << QUO_STAMP_BITS) - 1)

/* A stamp says which proxy has shown a weak version, and when. */
struct quo_stamp {
    uint64_t proxy; /* Each start draws a new id. If it is 0, no proxy will confirm the version. */
    uint64_t at;    /* It is never before the wall clock, and never goes back under one id. */
};

/* This is the report of one proxy. */
struct quo_confirmed {
    struct quo_stamp made;
    uint64_t firm_upto; /* Everything that the proxy has stamped up to here is firm. */
    /* Whatever it stamps up to `spared_upto` is firm, or has none of these nodes as its holder. */
    struct quo_holders spared;
    uint64_t spared_upto;
};

/* This has the newest report of each proxy. When it is full, the oldest report makes room.
 * Zero-initialise it. */
struct quo_confirmed_table {
    uint32_t count;
    uint64_t revision; /* It rises with each new report, so that peers can ask for only the news. */
    struct quo_confirmed reports[QUO_CONFIRMED_MAX];
    uint64_t added_in[QUO_CONFIRMED_MAX]; /* This is the revision that brought each report. */
};

/* Returns a report that covers nothing if the proxy is unknown. */
struct quo_confirmed quo_confirmed_find(const struct quo_confirmed_table *table, uint64_t proxy);
void quo_confirmed_add(struct quo_confirmed_table *table, struct quo_confirmed report);
/* Adds the reports of a message. Bytes after the last whole report are ignored. */
void quo_confirmed_add_encoded(struct quo_confirmed_table *table, struct quo_slice bytes);
/* Encodes the reports that were added after the revision `since`. The result points into `out`. */
struct quo_slice quo_confirmed_encode(const struct quo_confirmed_table *table, uint64_t since,
                                      uint8_t out[QUO_CONFIRMED_MAX * QUO_CONFIRMED_SIZE]);

#endif
