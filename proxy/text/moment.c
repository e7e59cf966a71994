#include "proxy/text/moment.h"

#define DAY_MS UINT64_C(86400000)

static uint32_t days_of_month(uint32_t year, uint32_t month)
{
    static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    const bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

    return days[month - 1] + (uint32_t)(month == 2 && is_leap);
}

/* Returns the days from the beginning of 1970 to the beginning of a year. */
static uint32_t days_from_epoch_to_year(uint32_t year)
{
    const uint32_t last = year - 1;

    return 365 * last + last / 4 - last / 100 + last / 400 - 719162;
}

/* Writes a number with leading zeros. */
static void put_padded_digits(char *out, uint32_t value, size_t digits)
{
    while (digits > 0) {
        out[--digits] = (char)('0' + value % 10);
        value /= 10;
    }
}

void quo_moment_format_rfc3339(uint64_t ms, char out[QUO_MOMENT_SIZE + 1])
{
    ms = QUO_MIN(ms, QUO_MOMENT_MAX_MS);
    const uint32_t in_day = (uint32_t)(ms % DAY_MS);
    uint32_t days = (uint32_t)(ms / DAY_MS), year = 1970 + days / 366, month = 1;

    while (days_from_epoch_to_year(year + 1) <= days)
        year++;
    days -= days_from_epoch_to_year(year);
    while (days >= days_of_month(year, month))
        days -= days_of_month(year, month++);
    memcpy(out, "0000-00-00T00:00:00.000Z", QUO_MOMENT_SIZE + 1);
    put_padded_digits(out, year, 4);
    put_padded_digits(out + 5, month, 2);
    put_padded_digits(out + 8, days + 1, 2);
    put_padded_digits(out + 11, in_day / 3600000, 2);
    put_padded_digits(out + 14, in_day / 60000 % 60, 2);
    put_padded_digits(out + 17, in_day / 1000 % 60, 2);
    put_padded_digits(out + 20, in_day % 1000, 3);
}

static uint32_t read_digits(const uint8_t *at, size_t digits)
{
    uint32_t value = 0;

    for (size_t i = 0; i < digits; i++)
        value = 10 * value + (uint32_t)(at[i] - '0');
    return value;
}

/* Returns whether the text begins with `form`, in which '0' stands for any digit. */
static bool starts_with_pattern(struct quo_slice text, const char *form)
{
    const size_t len = strlen(form);

    for (size_t i = 0; i < len; i++) {
        const bool is_digit = i < text.len && text.data[i] >= '0' && text.data[i] <= '9';
        if (form[i] == '0' ? !is_digit : i >= text.len || text.data[i] != (uint8_t)form[i])
            return false;
    }
    return true;
}

/* Parses a fraction of a second, cut to milliseconds. Returns its length, or 0 if there is none. */
static size_t parse_second_fraction(struct quo_slice text, uint32_t *ret_ms)
{
    uint32_t scale = 100;
    size_t len = 1;

    *ret_ms = 0;
    if (!starts_with_pattern(text, ".0"))
        return 0;
    for (; len < text.len && text.data[len] >= '0' && text.data[len] <= '9'; len++) {
        *ret_ms += scale * (uint32_t)(text.data[len] - '0');
        scale /= 10;
    }
    return len;
}

/* Parses a time zone's offset from UTC. Returns false if it is invalid. */
static bool parse_utc_offset(struct quo_slice text, int64_t *ret_ms)
{
    static const char *const forms[] = {"+00:00", " 00:00", "-00:00"};

    *ret_ms = 0;
    if (text.len == 1)
        return text.data[0] == 'Z';
    for (size_t i = 0; i < QUO_COUNT(forms); i++) {
        if (text.len != strlen(forms[i]) || !starts_with_pattern(text, forms[i]))
            continue;
        const uint32_t hours = read_digits(text.data + 1, 2),
                       minutes = read_digits(text.data + 4, 2);
        *ret_ms = (hours * INT64_C(60) + minutes) * (forms[i][0] == '-' ? -60000 : 60000);
        return hours < 24 && minutes < 60;
    }
    return false;
}

bool quo_moment_parse_rfc3339(struct quo_slice text, uint64_t *ret_ms)
{
    static const char form[] = "0000-00-00T00:00:00";
    uint32_t fraction_ms;
    int64_t ahead_ms;

    if (!starts_with_pattern(text, form))
        return false;
    struct quo_slice rest = quo_slice(text.data + sizeof form - 1, text.len - (sizeof form - 1));
    const size_t fraction = parse_second_fraction(rest, &fraction_ms);
    if (!parse_utc_offset(quo_slice(rest.data + fraction, rest.len - fraction), &ahead_ms))
        return false;
    const uint32_t year = read_digits(text.data, 4), month = read_digits(text.data + 5, 2),
                   day = read_digits(text.data + 8, 2), hour = read_digits(text.data + 11, 2),
                   minute = read_digits(text.data + 14, 2), second = read_digits(text.data + 17, 2);
    if (year < 1970 || month < 1 || month > 12 || day < 1 || day > days_of_month(year, month) ||
        hour > 23 || minute > 59 || second > 59)
        return false;
    uint32_t days = days_from_epoch_to_year(year) + day - 1;
    for (uint32_t i = 1; i < month; i++)
        days += days_of_month(year, i);
    const int64_t ms = (int64_t)(days * DAY_MS) + hour * INT64_C(3600000) +
                       minute * INT64_C(60000) + second * INT64_C(1000) + fraction_ms - ahead_ms;
    if (ms < 0)
        return false;
    *ret_ms = (uint64_t)ms;
    return true;
}
