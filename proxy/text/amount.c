#include <inttypes.h>
#include <stdio.h>

#include "proxy/text/amount.h"

const char *quo_format_duration(uint64_t seconds, char out[QUO_AMOUNT_TEXT_MAX])
{
    if (seconds < 120)
        snprintf(out, QUO_AMOUNT_TEXT_MAX, "%" PRIu64 " s", seconds);
    else if (seconds < 7200)
        snprintf(out, QUO_AMOUNT_TEXT_MAX, "%" PRIu64 " minutes", seconds / 60);
    else if (seconds < 172800)
        snprintf(out, QUO_AMOUNT_TEXT_MAX, "%" PRIu64 " hours", seconds / 3600);
    else
        snprintf(out, QUO_AMOUNT_TEXT_MAX, "%" PRIu64 " days", seconds / 86400);
    return out;
}

const char *quo_format_byte_size(uint64_t bytes, char out[QUO_AMOUNT_TEXT_MAX])
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
    double count = (double)bytes;
    uint32_t unit = 0;

    for (; count >= 1000 && unit < 4; unit++)
        count /= 1000;
    snprintf(out, QUO_AMOUNT_TEXT_MAX, "%.*f %s", unit == 4 ? 1 : 0, count, units[unit]);
    return out;
}

const char *quo_plural_ending(uint64_t count)
{
    return count == 1 ? "" : "s";
}
