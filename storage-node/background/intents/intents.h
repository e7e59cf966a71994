/* Tracks the keys whose record has an intent of an atomic batch (quorate/record.h). An intent is
 * carried out or removed within moments, unless its proxy has died. So the node asks a proxy to
 * settle any intent that stays too long.
 *
 * Intents come and go all the time, so their keys share one row, which is rewritten by each group
 * that changes it. A key that finds no room there gets a marker, which is a row of its own.
 *
 * Under META: "held" -> for each key: be16 length | storage key
 *             "intent", storage key -> nothing
 */
#ifndef QUORATE_NODE_INTENTS_H
#define QUORATE_NODE_INTENTS_H

#include "storage-node/server/overlay.h"
#include "storage-node/server/tasks.h"

#define QUO_INTENTS_ROW_MAX 4096u

struct quo_intent_note;

struct quo_intents {
    struct quo_overlay table;
    struct quo_intent_note *oldest, *newest; /* ordered by `ask_us` */
    struct quo_intent_note *in_row[QUO_INTENTS_ROW_MAX / (2 + QUO_STORAGE_KEY_PREFIX)];
    uint32_t row_count, row_bytes;
    bool has_row_changed;
};

extern const struct quo_node_task quo_intents_task;

/* Returns whether a record that was on disk at this monotonic time may still have its intent.
 * Records of partitions that this node has left do not count: nobody settles them here. */
bool quo_intents_has_any_before(const struct quo_server *server, uint64_t mono_us);

/* Returns the value of QUO_GAUGE_SETTLED_MS. */
uint64_t quo_intents_settled_ms(const struct quo_server *server);

/* Returns how many of its keys no proxy has been able to settle. */
uint64_t quo_intents_count_stuck(const struct quo_server *server);

#endif
