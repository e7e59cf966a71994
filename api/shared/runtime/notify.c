/* Tells the service manager when the program is ready, reloading or stopping. */
#include "quorate/program.h"

#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "quorate/base.h"
#include "quorate/log.h"

enum service_state { STARTING, SERVING, STOPPING };

static _Atomic enum service_state state = STARTING;

/* Returns the length of the service manager's socket address, or 0 if the name is unusable. */
static socklen_t parse_notify_address(const char *name, struct sockaddr_un *ret)
{
    const size_t len = strlen(name);

    if ((name[0] != '/' && name[0] != '@') || len < 2 || len >= sizeof ret->sun_path)
        return 0;
    *ret = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(ret->sun_path, name, len);
    /* An abstract name begins with a zero byte, and the address length marks its end. */
    if (name[0] == '@')
        ret->sun_path[0] = '\0';
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
}

/* A failure is logged, because the service manager would wait for the message in vain. */
static void notify_service_manager(const char *message)
{
    const char *name = getenv("NOTIFY_SOCKET");
    char quoted[2 * sizeof((struct sockaddr_un){0}).sun_path];
    struct sockaddr_un address;
    socklen_t address_len;
    int fd = -1;

    if (name == NULL || name[0] == '\0')
        return;
    errno = EADDRNOTAVAIL;
    address_len = parse_notify_address(name, &address);
    if (address_len > 0)
        fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || sendto(fd, message, strlen(message), MSG_NOSIGNAL, (struct sockaddr *)&address,
                         address_len) < 0)
        quo_log(QUO_LOG_WARN, "program.not_notified",
                "socket=%s why=\"%s\" do=\"restart the service if systemd reports that it is not "
                "running\"",
                quo_log_quote(quo_slice_of(name), quoted, sizeof quoted), strerror(errno));
    if (fd >= 0)
        close(fd);
}

void quo_notify_ready(void)
{
    enum service_state before = STARTING;

    if (atomic_compare_exchange_strong(&state, &before, SERVING))
        notify_service_manager("READY=1");
}

void quo_notify_reloading(void)
{
    char message[64];
    struct timespec now;

    if (atomic_load(&state) != SERVING)
        return;
    clock_gettime(CLOCK_MONOTONIC, &now);
    snprintf(message, sizeof message, "RELOADING=1\nMONOTONIC_USEC=%" PRIu64,
             (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000);
    notify_service_manager(message);
}

void quo_notify_reloaded(void)
{
    if (atomic_load(&state) == SERVING)
        notify_service_manager("READY=1");
}

void quo_notify_stopping(void)
{
    atomic_store(&state, STOPPING);
    notify_service_manager("STOPPING=1");
}
