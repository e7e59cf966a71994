#include "api/shared/runtime/reload.h"

#include <stdatomic.h>
#include <stdio.h>

static _Atomic uint64_t failures;

bool quo_reload_note(enum quo_reload_part part, bool is_done)
{
    if (is_done)
        atomic_fetch_and(&failures, ~(UINT64_C(1) << part));
    else
        atomic_fetch_or(&failures, UINT64_C(1) << part);
    return is_done;
}

uint64_t quo_reload_failures(void)
{
    return atomic_load(&failures);
}

void quo_reload_render_metric(struct quo_text *text, const char *name)
{
    static const char *const parts[QUO_RELOAD_PARTS] = {"settings", "map",    "links",
                                                        "https",    "access", "restart"};
    char labels[32];

    quo_metric_head(text, name, "gauge",
                    "Whether the last reload could not read that part; for restart, whether "
                    "a changed security setting needs one.");
    for (unsigned part = 0; part < QUO_RELOAD_PARTS; part++) {
        snprintf(labels, sizeof labels, "part=\"%s\"", parts[part]);
        quo_metric_value(text, name, labels, quo_reload_failures() >> part & 1);
    }
}
