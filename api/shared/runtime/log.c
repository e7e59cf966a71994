#include "quorate/log.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LINE_MAX_BYTES 2048u

static _Atomic enum quo_log_level lowest = QUO_LOG_INFO;

static const char *const level_names[] = {"debug", "info", "warn", "error"};

void quo_log_set_level(enum quo_log_level level)
{
    lowest = level;
}

bool quo_log_level_parse(const char *name, enum quo_log_level *ret)
{
    for (size_t i = 0; i < QUO_COUNT(level_names); i++) {
        if (strcmp(name, level_names[i]) == 0) {
            *ret = (enum quo_log_level)i;
            return true;
        }
    }
    return false;
}

/* What systemd's journal takes for the priority of a line if it reads stderr; else nothing. */
static const char *journal_prefix(enum quo_log_level level)
{
    static const char *const prefixes[] = {"<7>", "<6>", "<4>", "<3>"};
    const char *journal = getenv("JOURNAL_STREAM");
    char own[64];
    struct stat stream;

    if (journal == NULL || fstat(STDERR_FILENO, &stream) != 0)
        return "";
    snprintf(own, sizeof own, "%ju:%ju", (uintmax_t)stream.st_dev, (uintmax_t)stream.st_ino);
    return strcmp(journal, own) == 0 ? prefixes[level] : "";
}

/* Writes "ts=... level=... event=... " and returns its length, at most size - 1. */
static size_t write_head(char *line, size_t size, enum quo_log_level level, const char *event)
{
    struct timespec now;
    struct tm utc;
    char date[32];

    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &utc);
    strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", &utc);
    int len = snprintf(line, size, "%sts=%s.%03ldZ level=%s event=%s ", journal_prefix(level), date,
                       now.tv_nsec / 1000000, level_names[level], event);
    return len < 0 ? 0 : QUO_MIN((size_t)len, size - 1);
}

/* A control byte that a caller forgot to quote must not end the line or reach a terminal. */
static void blunt(char *text, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if ((unsigned char)text[i] < 0x20 || text[i] == 0x7f)
            text[i] = '?';
    }
}

static size_t write_event(char *line, size_t size, enum quo_log_level level, const char *event,
                          const char *format, va_list args) __attribute__((format(printf, 5, 0)));

static size_t write_event(char *line, size_t size, enum quo_log_level level, const char *event,
                          const char *format, va_list args)
{
    size_t len = write_head(line, size - 1, level, event);
    int added = vsnprintf(line + len, size - 1 - len, format, args);
    if (added > 0)
        len += QUO_MIN((size_t)added, size - 2 - len);
    if (len > 0 && line[len - 1] == ' ')
        len--; /* an event without pairs */
    blunt(line, len);
    line[len++] = '\n';
    return len;
}

/* Whether a line can be written at once. Whoever reads a pipe may have stopped, and the program
 * must not stop with it. One lock for all threads, or the room could be taken by another. */
static bool has_room(void)
{
    struct pollfd fd = {.fd = STDERR_FILENO, .events = POLLOUT};

    return poll(&fd, 1, 0) != 0;
}

static void write_line(const char *line, size_t len)
{
    while (write(STDERR_FILENO, line, len) < 0 && errno == EINTR) {
    }
}

__attribute__((format(printf, 2, 3))) static void write_own(const char *event, const char *format,
                                                            ...)
{
    char line[LINE_MAX_BYTES];
    va_list args;

    va_start(args, format);
    write_line(line, write_event(line, sizeof line, QUO_LOG_WARN, event, format, args));
    va_end(args);
}

void quo_log(enum quo_log_level level, const char *event, const char *format, ...)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static uint64_t dropped;
    char line[LINE_MAX_BYTES];
    va_list args;

    if (level < lowest)
        return;
    const int kept = errno;
    va_start(args, format);
    size_t len = write_event(line, sizeof line, level, event, format, args);
    va_end(args);
    pthread_mutex_lock(&mutex);
    if (dropped > 0 && has_room()) {
        write_own("log.dropped", "lines=%" PRIu64, dropped);
        dropped = 0;
    }
    if (dropped == 0 && has_room())
        write_line(line, len);
    else
        dropped++;
    pthread_mutex_unlock(&mutex);
    errno = kept;
}

/* Writes one byte of text as it stands in a log value, 1 to 4 bytes, and returns how many. */
static size_t escape(uint8_t c, char out[4])
{
    static const char digits[] = "0123456789abcdef";

    if (c == '"' || c == '\\' || c == '\n' || c == '\r' || c == '\t') {
        out[0] = '\\';
        out[1] = c == '\n' ? 'n' : c == '\r' ? 'r' : c == '\t' ? 't' : (char)c;
        return 2;
    }
    if (c >= 0x20 && c < 0x7f) {
        out[0] = (char)c;
        return 1;
    }
    out[0] = '\\';
    out[1] = 'x';
    out[2] = digits[c >> 4];
    out[3] = digits[c & 15];
    return 4;
}

const char *quo_log_quote(struct quo_slice text, char *out, size_t size)
{
    size_t at = 0;

    if (size == 0)
        return out;
    if (size < 3) { /* no room for two quotes */
        out[0] = '\0';
        return out;
    }
    out[at++] = '"';
    for (size_t i = 0; i < text.len; i++) {
        char piece[4];
        size_t len = escape(text.data[i], piece);
        if (at + len + 2 > size)
            break;
        memcpy(out + at, piece, len);
        at += len;
    }
    out[at++] = '"';
    out[at] = '\0';
    return out;
}

bool quo_log_gate_opens(struct quo_log_gate *gate, uint64_t now_us)
{
    if (gate->opened_us != 0 && now_us - gate->opened_us < 1000000) {
        gate->refused++;
        return false;
    }
    *gate = (struct quo_log_gate){.opened_us = now_us, .left_out = gate->refused};
    return true;
}
