/* The mark beside a store, on real files: it tells a copy from the original. */
#include "tests/conformance/engine_fixture.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "storage-node/engine/mark.h"

static const struct quo_boot seventh = {7, 0x1234};

static int setup(void **state)
{
    static struct scratch scratch;
    scratch_make(&scratch);
    assert_int_equal(mkdir(scratch.store, 0700), 0);
    *state = &scratch;
    return 0;
}

static int teardown(void **state)
{
    scratch_remove(*state);
    return 0;
}

AROUND_EACH_TEST(setup, teardown);

static void path_of(const struct scratch *s, const char *name, char out[256])
{
    snprintf(out, 256, "%s/%s", s->store, name);
}

static struct quo_mark read_mark(const struct scratch *s)
{
    struct quo_mark mark = {0};
    char why[512] = "";
    if (quo_mark_read_life_file(s->store, &mark, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
    return mark;
}

static void write_mark(const struct scratch *s, struct quo_boot boot)
{
    char why[512] = "";
    if (quo_mark_write_life_file(s->store, boot, why, sizeof why) != QUO_OK)
        fail_msg("%s", why);
}

static void expect(const struct scratch *s, bool is_copy, struct quo_boot boot)
{
    struct quo_mark mark = read_mark(s);
    assert_true(mark.is_there);
    assert_int_equal(mark.is_copy, is_copy);
    assert_true(quo_boot_equal(mark.boot, boot));
}

static bool born_together(int a, int b)
{
    struct statx of_a, of_b;
    assert_int_equal(statx(a, "", AT_EMPTY_PATH, STATX_BTIME, &of_a), 0);
    assert_int_equal(statx(b, "", AT_EMPTY_PATH, STATX_BTIME, &of_b), 0);
    return (of_a.stx_mask & of_b.stx_mask & STATX_BTIME) != 0 &&
           of_a.stx_btime.tv_sec == of_b.stx_btime.tv_sec &&
           of_a.stx_btime.tv_nsec == of_b.stx_btime.tv_nsec;
}

/* Puts a new file with the same bytes in its place, as every way to restore one does. */
static void replace_by_copy(const struct scratch *s)
{
    char from[256], to[256], text[512];
    path_of(s, "LIFE", from);
    path_of(s, "copy", to);
    int in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT, 0600);
    /* Times are told in ticks of some milliseconds, and nobody restores a copy within one. */
    while (born_together(in, out)) {
        close(out);
        assert_int_equal(unlink(to), 0);
        out = open(to, O_WRONLY | O_CREAT, 0600);
    }
    ssize_t len = read(in, text, sizeof text);
    assert_true(len > 0 && write(out, text, (size_t)len) == len);
    close(in);
    close(out);
    assert_int_equal(rename(to, from), 0);
}

TEST(is_not_there_at_first)
{
    assert_false(read_mark(*state).is_there);
    write_mark(*state, QUO_BOOT_NONE);
    expect(*state, false, QUO_BOOT_NONE);
}

TEST(names_the_last_boot)
{
    write_mark(*state, QUO_BOOT_NONE);
    write_mark(*state, seventh);
    expect(*state, false, seventh);
    write_mark(*state, (struct quo_boot){8, 9});
    expect(*state, false, (struct quo_boot){8, 9});
}

TEST(outlives_moves_and_other_owners)
{
    struct scratch *s = *state;
    char path[256], moved[256];
    write_mark(s, seventh);
    path_of(s, "LIFE", path);
    assert_int_equal(chmod(path, 0640), 0);
    assert_int_equal(chown(path, getuid(), getgid()), 0);
    snprintf(moved, sizeof moved, "%s-moved", s->store);
    assert_int_equal(rename(s->store, moved), 0);
    assert_int_equal(rename(moved, s->store), 0);
    expect(s, false, seventh);
}

TEST(tells_a_copy_until_it_is_written_anew)
{
    write_mark(*state, seventh);
    replace_by_copy(*state);
    expect(*state, true, seventh);
    write_mark(*state, (struct quo_boot){8, 9});
    expect(*state, false, (struct quo_boot){8, 9});
}

TEST(takes_a_damaged_one_for_a_copy)
{
    char path[256];
    write_mark(*state, seventh);
    path_of(*state, "LIFE", path);
    int fd = open(path, O_WRONLY);
    assert_int_equal(pwrite(fd, "8", 1, 30), 1);
    close(fd);
    expect(*state, true, QUO_BOOT_NONE);
}

TEST(takes_the_operators_word_once)
{
    const struct scratch *s = *state;
    char why[512] = "";
    assert_false(quo_mark_has_accept_loss_file(s->store));
    assert_int_equal(quo_mark_create_accept_loss_file(s->store, why, sizeof why), QUO_OK);
    assert_true(quo_mark_has_accept_loss_file(s->store));
    assert_true(quo_mark_remove_accept_loss_file(s->store));
    assert_false(quo_mark_has_accept_loss_file(s->store));
    assert_true(quo_mark_remove_accept_loss_file(s->store));
    assert_int_equal(quo_mark_create_accept_loss_file("/nowhere", why, sizeof why), QUO_IO_ERROR);
    assert_non_null(strstr(why, "/nowhere/ACCEPT-LOSS"));
}
