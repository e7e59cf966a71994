/* What a service manager hears of a process. The state is that of a whole life, so the tests are
 * steps of one. */
#include <inttypes.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "quorate/program.h"
#include "tests/support/test.h"

static int manager = -1;

/* Listens where the kernel chooses, and has the environment say so as systemd does. */
static int start_manager(void **state)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    socklen_t len = sizeof(sa_family_t);
    char name[sizeof address.sun_path + 1];

    (void)state;
    manager = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_true(manager >= 0);
    assert_int_equal(bind(manager, (struct sockaddr *)&address, len), 0);
    len = sizeof address;
    assert_int_equal(getsockname(manager, (struct sockaddr *)&address, &len), 0);
    len -= offsetof(struct sockaddr_un, sun_path);
    memcpy(name, address.sun_path, len);
    name[0] = '@';
    name[len] = '\0';
    return setenv("NOTIFY_SOCKET", name, 1);
}

static int stop_manager(void **state)
{
    (void)state;
    return close(manager);
}

AROUND_ALL_TESTS(start_manager, stop_manager);

/* Returns "" if nothing was said. */
static const char *heard(void)
{
    static char message[256];
    const ssize_t len = recv(manager, message, sizeof message - 1, MSG_DONTWAIT);

    message[len > 0 ? len : 0] = '\0';
    return message;
}

TEST(nothing_is_reloaded_before_the_process_serves)
{
    quo_notify_reloading();
    quo_notify_reloaded();
    assert_string_equal(heard(), "");
}

TEST(ready_is_said_once)
{
    quo_notify_ready();
    assert_string_equal(heard(), "READY=1");
    quo_notify_ready();
    assert_string_equal(heard(), "");
}

static uint64_t now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

TEST(reloading_says_when_it_began)
{
    const uint64_t before = now_us();
    uint64_t said;

    quo_notify_reloading();
    assert_int_equal(sscanf(heard(), "RELOADING=1\nMONOTONIC_USEC=%" SCNu64, &said), 1);
    assert_in_range(said, before, now_us());
    quo_notify_reloaded();
    assert_string_equal(heard(), "READY=1");
}

TEST(a_manager_that_is_away_stops_nobody)
{
    char name[128];

    snprintf(name, sizeof name, "%s", getenv("NOTIFY_SOCKET"));
    const char *const unusable[] = {"", "@", "vsock:2:1234", "relative", "/nowhere/notify"};
    for (size_t i = 0; i < sizeof unusable / sizeof *unusable; i++) {
        setenv("NOTIFY_SOCKET", unusable[i], 1);
        quo_notify_reloaded();
    }
    unsetenv("NOTIFY_SOCKET");
    quo_notify_reloaded();
    setenv("NOTIFY_SOCKET", name, 1);
    assert_string_equal(heard(), "");
}

TEST(nothing_follows_the_end)
{
    quo_notify_stopping();
    assert_string_equal(heard(), "STOPPING=1");
    quo_notify_ready();
    quo_notify_reloading();
    quo_notify_reloaded();
    assert_string_equal(heard(), "");
}
