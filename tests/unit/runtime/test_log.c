#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "quorate/log.h"
#include "tests/support/test.h"

static char captured[8192];
static int kept_stderr, sink;

static void start_capture(void)
{
    kept_stderr = dup(STDERR_FILENO);
    sink = memfd_create("stderr", 0);
    assert_true(kept_stderr >= 0 && sink >= 0);
    dup2(sink, STDERR_FILENO);
}

static const char *end_capture(void)
{
    dup2(kept_stderr, STDERR_FILENO);
    close(kept_stderr);
    ssize_t len = pread(sink, captured, sizeof captured - 1, 0);
    assert_true(len >= 0);
    captured[len] = '\0';
    close(sink);
    return captured;
}

static int default_level(void **state)
{
    (void)state;
    quo_log_set_level(QUO_LOG_INFO);
    return 0;
}

AROUND_EACH_TEST(default_level, NULL);

/* Compares with '#' in the pattern standing for any digit. */
static void assert_shape(const char *text, const char *pattern)
{
    for (; *pattern != '\0'; text++, pattern++) {
        if (*pattern == '#')
            assert_in_range(*text, '0', '9');
        else
            assert_int_equal(*text, *pattern);
    }
    assert_string_equal(text, "");
}

TEST(line_is_logfmt_with_a_utc_time)
{
    start_capture();
    quo_log(QUO_LOG_INFO, "node.started", "name=%s port=%d", "node-1", 7001);
    assert_shape(end_capture(), "ts=####-##-##T##:##:##.###Z level=info event=node.started "
                                "name=node-1 port=7001\n");
}

TEST(event_without_pairs_has_no_trailing_space)
{
    start_capture();
    quo_log(QUO_LOG_ERROR, "node.stopped", "%s", "");
    assert_shape(end_capture(), "ts=####-##-##T##:##:##.###Z level=error event=node.stopped\n");
}

TEST(lower_levels_are_dropped)
{
    static const char *const names[] = {"debug", "info", "warn", "error"};
    for (int lowest = QUO_LOG_DEBUG; lowest <= QUO_LOG_ERROR; lowest++) {
        quo_log_set_level((enum quo_log_level)lowest);
        for (int level = QUO_LOG_DEBUG; level <= QUO_LOG_ERROR; level++) {
            char wanted[32];
            start_capture();
            quo_log((enum quo_log_level)level, "e", "a=1");
            const char *line = end_capture();
            snprintf(wanted, sizeof wanted, " level=%s ", names[level]);
            if (level < lowest)
                assert_string_equal(line, "");
            else
                assert_non_null(strstr(line, wanted));
        }
    }
}

TEST(level_names_are_parsed)
{
    enum quo_log_level level = QUO_LOG_DEBUG;
    assert_true(quo_log_level_parse("error", &level));
    assert_int_equal(level, QUO_LOG_ERROR);
    assert_false(quo_log_level_parse("ERROR", &level));
    assert_false(quo_log_level_parse("", &level));
    assert_int_equal(level, QUO_LOG_ERROR);
    assert_true(quo_log_level_parse("debug", &level));
    assert_int_equal(level, QUO_LOG_DEBUG);
}

TEST(long_lines_are_cut_and_still_end)
{
    static char text[5000];
    memset(text, 'x', sizeof text - 1);
    start_capture();
    quo_log(QUO_LOG_WARN, "e", "a=%s", text);
    quo_log(QUO_LOG_WARN, "next", "b=2");
    const char *lines = end_capture();
    const char *end = strchr(lines, '\n');
    assert_non_null(end);
    assert_in_range(end + 1 - lines, 2000, 2048);
    assert_int_equal(end[-1], 'x');
    assert_memory_equal(end + 1, "ts=", 3);
    assert_non_null(strstr(end, " event=next b=2\n"));
}

/* Somebody else's bytes must not make a second line or move a terminal's cursor. */
TEST(control_bytes_cannot_split_a_line)
{
    start_capture();
    quo_log(QUO_LOG_WARN, "e", "a=%s", "1\nts=fake\x1b[2J\x7f");
    const char *line = end_capture();
    assert_non_null(strstr(line, " a=1?ts=fake?[2J?\n"));
    assert_ptr_equal(strchr(line, '\n'), line + strlen(line) - 1);
}

/* The journal shows warnings in their colour, and alone with journalctl -p warning. */
TEST(lines_for_the_journal_begin_with_their_priority)
{
    struct stat stream;
    char name[64];
    start_capture();
    assert_int_equal(fstat(sink, &stream), 0);
    snprintf(name, sizeof name, "%ju:%ju", (uintmax_t)stream.st_dev, (uintmax_t)stream.st_ino);
    setenv("JOURNAL_STREAM", name, 1);
    quo_log(QUO_LOG_WARN, "e", "a=1");
    assert_memory_equal(end_capture(), "<4>ts=", 6);
    /* A program that was started by a service may write to a file. */
    setenv("JOURNAL_STREAM", "1:1", 1);
    start_capture();
    quo_log(QUO_LOG_WARN, "e", "a=1");
    assert_memory_equal(end_capture(), "ts=", 3);
    unsetenv("JOURNAL_STREAM");
}

/* A reader that has stopped must not stop the program; it is told what it has missed. */
TEST(a_full_pipe_holds_nobody_up)
{
    static char taken[1 << 17];
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    const int before = dup(STDERR_FILENO);
    dup2(ends[1], STDERR_FILENO);
    for (int i = 0; i < 10000; i++)
        quo_log(QUO_LOG_INFO, "e", "i=%d", i);
    const ssize_t first = read(ends[0], taken, sizeof taken);
    quo_log(QUO_LOG_INFO, "next", "a=1");
    dup2(before, STDERR_FILENO);
    close(before);
    close(ends[1]);
    assert_true(first > 0);
    int lines = 0;
    for (ssize_t i = 0; i < first; i++)
        lines += taken[i] == '\n';
    const ssize_t len = read(ends[0], taken, sizeof taken - 1);
    assert_true(len > 0);
    taken[len] = '\0';
    close(ends[0]);
    char wanted[64];
    snprintf(wanted, sizeof wanted, " event=log.dropped lines=%d\n", 10000 - lines);
    assert_non_null(strstr(taken, wanted));
    assert_non_null(strstr(taken, " event=next a=1\n"));
}

TEST(errno_survives)
{
    start_capture();
    close(STDERR_FILENO);
    errno = ENOSPC;
    quo_log(QUO_LOG_WARN, "e", "a=1");
    int after = errno;
    end_capture();
    assert_int_equal(after, ENOSPC);
}

TEST(quoting_escapes)
{
    char out[128];
    assert_string_equal(quo_log_quote(quo_slice_of("plain text"), out, sizeof out),
                        "\"plain text\"");
    assert_string_equal(quo_log_quote(quo_slice_of("a\"b\\c\n\r\t"), out, sizeof out),
                        "\"a\\\"b\\\\c\\n\\r\\t\"");
    assert_string_equal(quo_log_quote(quo_slice("\0\x1f\x7f\xc3\xa4", 5), out, sizeof out),
                        "\"\\x00\\x1f\\x7f\\xc3\\xa4\"");
    assert_string_equal(quo_log_quote(quo_slice(NULL, 0), out, sizeof out), "\"\"");
}

/* Whatever the room, the value is closed and no escape is cut in two. */
TEST(quoting_is_cut_to_fit)
{
    static const char *const fits[] = {
        "",
        "",
        "",
        "\"\"",
        "\"a\"",
        "\"a\"",
        "\"a\\n\"",
        "\"a\\n\"",
        "\"a\\n\"",
        "\"a\\n\"",
        "\"a\\n\\x01\"",
        "\"a\\n\\x01b\"",
        "\"a\\n\\x01b\"",
    };
    for (size_t size = 0; size < QUO_COUNT(fits); size++) {
        char *out = malloc(size + 1);
        assert_non_null(out);
        out[size] = '#';
        assert_ptr_equal(quo_log_quote(quo_slice_of("a\n\x01"
                                                    "b"),
                                       out, size),
                         out);
        if (size > 0)
            assert_string_equal(out, fits[size]);
        assert_int_equal(out[size], '#');
        free(out);
    }
}
