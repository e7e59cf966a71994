#include "storage-node/engine/unindexed.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "storage-node/engine/crc32c.h"

#define FILE_NAME "UNINDEXED"
#define FILE_SIZE 12 /* be32 first | be32 end | be32 checksum */

struct quo_unindexed quo_unindexed_read_file(int directory)
{
    const int fd = openat(directory, FILE_NAME, O_RDONLY | O_CLOEXEC);
    uint8_t bytes[FILE_SIZE];

    if (fd < 0)
        return QUO_UNINDEXED_ALL;
    const ssize_t len = read(fd, bytes, sizeof bytes);
    close(fd);
    if (len != FILE_SIZE || quo_get_u32(bytes + 8) != quo_crc32c(quo_slice(bytes, 8)))
        return QUO_UNINDEXED_ALL;
    return (struct quo_unindexed){quo_get_u32(bytes), quo_get_u32(bytes + 4)};
}

void quo_unindexed_write_file(int directory, struct quo_unindexed unindexed)
{
    const int fd = openat(directory, FILE_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    uint8_t bytes[FILE_SIZE];

    if (fd < 0)
        return;
    quo_put_u32(bytes, unindexed.first);
    quo_put_u32(bytes + 4, unindexed.end);
    quo_put_u32(bytes + 8, quo_crc32c(quo_slice(bytes, 8)));
    (void)!write(fd, bytes, sizeof bytes);
    close(fd);
}

bool quo_unindexed_remove_file(int directory)
{
    return (unlinkat(directory, FILE_NAME, 0) == 0 || errno == ENOENT) && fsync(directory) == 0;
}
