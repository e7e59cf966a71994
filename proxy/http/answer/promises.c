#include "proxy/http/answer/promises.h"

#include <inttypes.h>
#include <stdio.h>

#include "proxy/http/answer/amount_text.h"
#include "quorate/base.h"

#define GROUPED_MAX 32u

/* "2,104,331" */
static const char *group_digits(uint64_t number, char out[GROUPED_MAX])
{
    char digits[GROUPED_MAX];
    const int len = snprintf(digits, sizeof digits, "%" PRIu64, number);
    size_t at = 0;

    for (int i = 0; i < len; i++) {
        if (i > 0 && (len - i) % 3 == 0)
            out[at++] = ',';
        out[at++] = digits[i];
    }
    out[at] = 0;
    return out;
}

static size_t tell_checks(const struct quo_promises *promises, char out[QUO_PROMISES_TEXT_MAX])
{
    const bool is_one = promises->checked == 1;
    char checked[GROUPED_MAX], wrong[GROUPED_MAX];

    if (promises->checked == 0)
        return 0;
    group_digits(promises->checked, checked);
    if (promises->violations == 0)
        return (size_t)snprintf(out, QUO_PROMISES_TEXT_MAX,
                                "%s live answer%s %s checked, with no consistency violation. ",
                                checked, quo_plural_ending(promises->checked),
                                is_one ? "was" : "were");
    return (size_t)snprintf(out, QUO_PROMISES_TEXT_MAX,
                            "%s of %s live answers that were checked violated their consistency "
                            "level: see audit.violation in the log. ",
                            group_digits(promises->violations, wrong), checked);
}

/* Never 100 % while one was behind. */
static size_t tell_reads(const struct quo_promises *promises, char *out, size_t size)
{
    const uint64_t all = promises->current + promises->behind;
    const uint64_t share = all > 0 ? promises->current * UINT64_C(10000) / all : 0;

    if (all == 0)
        return 0;
    if (promises->behind == 0)
        return (size_t)snprintf(out, size,
                                "All eventual reads that were checked were up to date. ");
    return (size_t)snprintf(out, size,
                            "%" PRIu64 ".%02" PRIu64 " %% of eventual reads were up to date; "
                            "the others were a median of %" PRIu64 " ms behind. ",
                            share / 100, share % 100, (promises->behind_us + 999) / 1000);
}

const char *quo_promises_text(const struct quo_promises *promises, char out[QUO_PROMISES_TEXT_MAX])
{
    size_t len = tell_checks(promises, out);

    len += tell_reads(promises, out + len, QUO_PROMISES_TEXT_MAX - len);
    QUO_INVARIANT(len < QUO_PROMISES_TEXT_MAX);
    out[len > 0 ? len - 1 : 0] = 0; /* without the space at the end */
    return out;
}
