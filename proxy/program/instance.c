#include "proxy/program/instance.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/random.h>
#include <unistd.h>

#include "proxy/program/settings.h"

/* Returns the locked file, or -1. */
static int lock_file(const char *state)
{
    char path[QUO_CONFIG_TEXT_MAX + sizeof "/INSTANCE"];

    if (state[0] == '\0')
        return -1;
    snprintf(path, sizeof path, "%s/INSTANCE", state);
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) == 0)
        return fd;
    close(fd);
    return -1;
}

uint64_t quo_proxy_claim_instance(const char *state)
{
    const int fd = lock_file(state);
    uint8_t bytes[8];

    if (fd >= 0 && pread(fd, bytes, sizeof bytes, 0) == sizeof bytes && quo_get_u64(bytes) != 0)
        return quo_get_u64(bytes);
    if (getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
        quo_fail("cannot get random numbers");
    bytes[0] |= 1;
    /* If the number is not saved, the next start merely counts as another instance. */
    if (fd >= 0 && (pwrite(fd, bytes, sizeof bytes, 0) != sizeof bytes || fsync(fd) != 0))
        close(fd);
    return quo_get_u64(bytes);
}
