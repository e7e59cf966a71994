/* Remembers what the last SIGHUP could not put in force. The operator sees no error, so
 * the status and the metrics have to show it.
 *
 * Threads: any.
 */
#ifndef QUORATE_API_RUNTIME_RELOAD_H
#define QUORATE_API_RUNTIME_RELOAD_H

#include "quorate/base.h"
#include "quorate/metrics.h"

/* Processes send these to each other as bit numbers, so later releases only append. */
enum quo_reload_part {
    QUO_RELOAD_SETTINGS,
    QUO_RELOAD_MAP,
    QUO_RELOAD_LINKS,
    QUO_RELOAD_HTTPS,
    QUO_RELOAD_ACCESS,
    QUO_RELOAD_RESTART, /* A security setting has changed, and only a restart applies it. */
    QUO_RELOAD_PARTS,
};

/* Notes whether the part is in force as its files have it. Returns `is_done`. */
bool quo_reload_note(enum quo_reload_part part, bool is_done);
/* Returns a bit for each part that is not. */
uint64_t quo_reload_failures(void);
/* Writes a gauge of this name, with a value for each part. */
void quo_reload_render_metric(struct quo_text *text, const char *name);

#endif
