#include "proxy/text/moment.h"

#include <time.h>

#define SECONDS_FORMAT "%Y-%m-%dT%H:%M:%S"
#define SECONDS_SIZE 19u

/* Writes so many digits and the character `next`, and returns the place after them. */
static char *put_field(char *out, uint64_t value, size_t width, char next)
{
    for (size_t i = width; i > 0; i--, value /= 10)
        out[i - 1] = (char)('0' + value % 10);
    out[width] = next;
    return out + width + 1;
}

/* A statement has a time in each entry, and strftime took a third of its instructions. */
static void format_seconds(time_t seconds, char out[SECONDS_SIZE + 1])
{
    struct tm parts;

    out[0] = '\0';
    if (gmtime_r(&seconds, &parts) == NULL)
        return;
    out = put_field(out, (uint64_t)parts.tm_year + 1900, 4, '-');
    out = put_field(out, (uint64_t)parts.tm_mon + 1, 2, '-');
    out = put_field(out, (uint64_t)parts.tm_mday, 2, 'T');
    out = put_field(out, (uint64_t)parts.tm_hour, 2, ':');
    out = put_field(out, (uint64_t)parts.tm_min, 2, ':');
    put_field(out, (uint64_t)parts.tm_sec, 2, '\0');
}

static void format_moment(uint64_t ms, uint64_t fraction, size_t width, char *out)
{
    format_seconds((time_t)(QUO_MIN(ms, QUO_MOMENT_MAX_MS) / 1000), out);
    out[SECONDS_SIZE] = '.';
    *put_field(out + SECONDS_SIZE + 1, fraction, width, 'Z') = '\0';
}

void quo_moment_format_rfc3339(uint64_t ms, char out[QUO_MOMENT_SIZE + 1])
{
    format_moment(ms, QUO_MIN(ms, QUO_MOMENT_MAX_MS) % 1000, 3, out);
}

void quo_moment_format_exactly(uint64_t us, char out[QUO_EXACT_MOMENT_SIZE + 1])
{
    format_moment(us / 1000, us % 1000000, 6, out);
}

/* Returns the seconds since 1970, or a negative number. The library also takes missing zeros and
 * the 31st of February, so a text is valid only if its time is written the same way again. */
static int64_t parse_seconds(const char *text)
{
    struct tm parts = {0};
    char again[SECONDS_SIZE + 1];

    if (strptime(text, SECONDS_FORMAT, &parts) == NULL)
        return -1;
    const time_t seconds = timegm(&parts);
    format_seconds(seconds, again);
    return strcmp(text, again) == 0 && strlen(text) == SECONDS_SIZE ? seconds : -1;
}

/* Parses a fraction of a second, cut to microseconds. Returns its length, or 0 if there is none. */
static size_t parse_second_fraction(struct quo_slice text, uint32_t *ret_us)
{
    size_t len = 1;

    *ret_us = 0;
    if (text.len == 0 || text.data[0] != '.')
        return 0;
    for (uint32_t scale = 100000; len < text.len && text.data[len] >= '0' && text.data[len] <= '9';
         len++, scale /= 10)
        *ret_us += scale * (uint32_t)(text.data[len] - '0');
    return len > 1 ? len : 0;
}

/* Parses a time zone's offset from UTC, as a time of the first day. Returns false if invalid. */
static bool parse_utc_offset(struct quo_slice text, int64_t *ret_seconds)
{
    char moment[] = "1970-01-01Thh:mm:00";

    *ret_seconds = 0;
    if (text.len == 1)
        return text.data[0] == 'Z';
    if (text.len != strlen("+hh:mm") || memchr("+ -", text.data[0], 3) == NULL)
        return false;
    memcpy(strchr(moment, 'h'), text.data + 1, text.len - 1);
    const int64_t seconds = parse_seconds(moment);
    *ret_seconds = text.data[0] == '-' ? -seconds : seconds;
    return seconds >= 0;
}

static bool parse_moment(struct quo_slice text, struct quo_moment *ret)
{
    char head[SECONDS_SIZE + 1] = {0};
    uint32_t fraction_us;
    int64_t ahead;

    if (text.len < SECONDS_SIZE)
        return false;
    memcpy(head, text.data, SECONDS_SIZE);
    const struct quo_slice rest = quo_slice(text.data + SECONDS_SIZE, text.len - SECONDS_SIZE);
    const size_t fraction = parse_second_fraction(rest, &fraction_us);
    const int64_t seconds = parse_seconds(head);
    if (!parse_utc_offset(quo_slice(rest.data + fraction, rest.len - fraction), &ahead) ||
        seconds < 0 || seconds < ahead)
        return false;
    *ret = (struct quo_moment){(uint64_t)(seconds - ahead) * 1000000 + fraction_us,
                               fraction >= strlen(".000000")};
    return true;
}

bool quo_moment_parse_rfc3339(struct quo_slice text, uint64_t *ret_ms)
{
    struct quo_moment moment;

    if (!parse_moment(text, &moment))
        return false;
    *ret_ms = moment.us / 1000;
    return true;
}

bool quo_moment_parse_beginning(struct quo_slice text, struct quo_moment *ret)
{
    char whole[] = "1970-01-01T00:00:00.000000Z";

    if (parse_moment(text, ret))
        return true;
    /* Only the fraction may be cut in the middle. */
    if (text.len >= QUO_EXACT_MOMENT_SIZE || text.len == SECONDS_SIZE + 1 ||
        (text.len < SECONDS_SIZE && strchr("-T:", whole[text.len]) == NULL))
        return false;
    quo_slice_copy(whole, text);
    if (!parse_moment(quo_slice(whole, QUO_EXACT_MOMENT_SIZE), ret))
        return false;
    ret->is_exact = false;
    return true;
}
