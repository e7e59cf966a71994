/* What others than the operator can reach is told from what they cannot. */
#include <arpa/inet.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "quorate/exposure.h"
#include "tests/support/test.h"

/* Nobody listens on the socket: its address alone counts. */
static bool is_public(int family, const char *host)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6};
    const bool is_v4 = family == AF_INET;
    const struct quo_listeners listeners = {1, {socket(family, SOCK_STREAM, 0)}};

    assert_int_equal(inet_pton(family, host, is_v4 ? (void *)&v4.sin_addr : (void *)&v6.sin6_addr),
                     1);
    if (bind(listeners.at[0], is_v4 ? (const void *)&v4 : (const void *)&v6,
             is_v4 ? sizeof v4 : sizeof v6) != 0)
        test_skip("this machine has no IPv6");
    const bool ret = quo_listeners_are_public(&listeners);
    close(listeners.at[0]);
    return ret;
}

TEST(loopback_is_private)
{
    assert_false(is_public(AF_INET, "127.0.0.1"));
    assert_false(is_public(AF_INET, "127.1.2.3"));
    assert_true(is_public(AF_INET, "0.0.0.0"));
    assert_false(quo_listeners_are_public(&(struct quo_listeners){0}));
}

TEST(loopback_of_ipv6_is_private)
{
    assert_false(is_public(AF_INET6, "::1"));
    assert_false(is_public(AF_INET6, "::ffff:127.0.0.1"));
    assert_true(is_public(AF_INET6, "::"));
}

/* Whether the file is warned of when it has this mode. */
static bool is_warned_of(const char *path, mode_t mode)
{
    const int before = dup(STDERR_FILENO), log = memfd_create("log", 0);
    struct stat info;

    assert_int_equal(chmod(path, mode), 0);
    dup2(log, STDERR_FILENO);
    quo_warn_if_world_readable(path, "this key");
    dup2(before, STDERR_FILENO);
    assert_int_equal(fstat(log, &info), 0);
    close(log);
    close(before);
    return info.st_size > 0;
}

TEST(files_that_everybody_can_read_are_warned_of)
{
    char path[] = "/tmp/quorate-exposure-XXXXXX";

    close(mkstemp(path));
    assert_true(is_warned_of(path, 0644));
    assert_true(is_warned_of(path, 0604));
    assert_false(is_warned_of(path, 0600));
    assert_false(is_warned_of(path, 0640));
    unlink(path);
    quo_warn_if_world_readable(path, "nothing");
    quo_warn_if_world_readable("", "nothing");
}
