#include "storage-node/engine/holes.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "storage-node/engine/crc32c.h"
#include "storage-node/engine/engine.h"

#define FILE_NAME "HOLES"
#define NEW_NAME "HOLES.new"
#define TITLE "quorate-holes 1\n"
#define KEY_TEXT_MAX 16384 /* hexadecimal digits */

/* The list */

struct quo_hole_entry *quo_holes_add(struct quo_hole_list *list, const struct quo_hole *hole,
                                     const struct quo_table_block *block)
{
    struct quo_hole_entry *entry;

    if (list->count == QUO_HOLES_MAX)
        return NULL;
    entry = calloc(1, sizeof(*entry) + hole->lo.len + hole->hi.len);
    if (entry == NULL)
        return NULL;
    quo_slice_copy(entry->keys, hole->lo);
    memcpy(entry->keys + hole->lo.len, hole->hi.data, hole->hi.len);
    entry->hole = (struct quo_hole){
        .family = hole->family,
        .lo = quo_slice(entry->keys, hole->lo.len),
        .hi = quo_slice(entry->keys + hole->lo.len, hole->hi.len),
    };
    entry->block = *block;
    entry->id = ++list->last_id;
    entry->next = list->first;
    list->first = entry;
    list->count++;
    return entry;
}

void quo_holes_remove(struct quo_hole_list *list, uint64_t id)
{
    struct quo_hole_entry **at = &list->first, *entry;

    while (*at != NULL && (*at)->id != id)
        at = &(*at)->next;
    entry = *at;
    if (entry == NULL)
        return;
    *at = entry->next;
    list->count--;
    free(entry);
}

struct quo_hole_entry *quo_holes_find_by_block(const struct quo_hole_list *list,
                                               const struct quo_table_block *block)
{
    struct quo_hole_entry *entry = list->first;

    while (entry != NULL &&
           (entry->block.offset != block->offset || strcmp(entry->block.file, block->file) != 0))
        entry = entry->next;
    return entry;
}

void quo_holes_free(struct quo_hole_list *list)
{
    while (list->first != NULL)
        quo_holes_remove(list, list->first->id);
}

/* Writing: a line for each hole, and a checksum at the end. */

static void print_hex_key(FILE *out, struct quo_slice key)
{
    fputc(' ', out);
    /* An empty key must not vanish from the line. */
    fputc('x', out);
    for (size_t i = 0; i < key.len; i++)
        fprintf(out, "%02x", key.data[i]);
}

static void print_hole_list(const struct quo_hole_list *list, FILE *out)
{
    fputs(TITLE, out);
    for (const struct quo_hole_entry *at = list->first; at != NULL; at = at->next) {
        fprintf(out, "%d %s %" PRIu64 " %" PRIu64 " %d", (int)at->hole.family, at->block.file,
                at->block.offset, at->block.size, at->emptied);
        print_hex_key(out, at->hole.lo);
        print_hex_key(out, at->hole.hi);
        fputc('\n', out);
    }
}

/* Returns false with errno. */
static bool replace_holes_file(int directory, const char *text, size_t len)
{
    int fd = openat(directory, NEW_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool written;

    if (fd < 0)
        return false;
    written = write(fd, text, len) == (ssize_t)len && fsync(fd) == 0;
    if (close(fd) != 0 || !written)
        return false;
    return renameat(directory, NEW_NAME, directory, FILE_NAME) == 0 && fsync(directory) == 0;
}

enum quo_status quo_holes_write_file(const struct quo_hole_list *list, int directory)
{
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    enum quo_status status = QUO_NO_MEMORY;

    if (out == NULL)
        return QUO_NO_MEMORY;
    print_hole_list(list, out);
    if (fflush(out) == 0) {
        fprintf(out, "crc32c %08" PRIx32 "\n", quo_crc32c(quo_slice(text, len)));
        if (fclose(out) == 0)
            status = replace_holes_file(directory, text, len) ? QUO_OK : QUO_IO_ERROR;
    } else {
        fclose(out);
    }
    free(text);
    return status;
}

/* Reading */

/* Decodes " x0123..." into `out`; returns its length, or SIZE_MAX. */
static size_t parse_hex_key(const char *text, uint8_t *out)
{
    size_t len = 0;
    unsigned byte;

    if (text[0] != 'x')
        return SIZE_MAX;
    for (text++; sscanf(text, "%2x", &byte) == 1; text += 2)
        out[len++] = (uint8_t)byte;
    return *text == '\0' ? len : SIZE_MAX;
}

static enum quo_status parse_hole_line(struct quo_hole_list *list, const char *line)
{
    static const char form[] = "%d %31s %" SCNu64 " %" SCNu64 " %d %16383s %16383s";
    char lo_text[KEY_TEXT_MAX], hi_text[KEY_TEXT_MAX];
    uint8_t lo[KEY_TEXT_MAX / 2], hi[KEY_TEXT_MAX / 2];
    struct quo_table_block block = {.offset = 0};
    struct quo_hole_entry *entry;
    int family, emptied;
    size_t lo_len, hi_len;

    if (sscanf(line, form, &family, block.file, &block.offset, &block.size, &emptied, lo_text,
               hi_text) != 7)
        return QUO_CORRUPT;
    lo_len = parse_hex_key(lo_text, lo);
    hi_len = parse_hex_key(hi_text, hi);
    if (lo_len == SIZE_MAX || hi_len == SIZE_MAX || hi_len == 0 || family < 0 ||
        family >= QUO_DATABASE_FAMILIES)
        return QUO_CORRUPT;
    entry = quo_holes_add(list,
                          &(struct quo_hole){.family = (enum quo_family)family,
                                             .lo = quo_slice(lo, lo_len),
                                             .hi = quo_slice(hi, hi_len)},
                          &block);
    if (entry == NULL)
        return QUO_NO_MEMORY;
    entry->emptied = emptied != 0;
    return QUO_OK;
}

static enum quo_status parse_holes_file(struct quo_hole_list *list, char *text, size_t len)
{
    static const size_t end_len = sizeof("crc32c 01234567\n") - 1;
    uint32_t checksum;
    enum quo_status status = QUO_OK;
    char *line, *next;

    if (len < sizeof(TITLE) - 1 + end_len || strncmp(text, TITLE, sizeof(TITLE) - 1) != 0 ||
        sscanf(text + len - end_len, "crc32c %8" SCNx32, &checksum) != 1 ||
        checksum != quo_crc32c(quo_slice(text, len - end_len)))
        return QUO_CORRUPT;
    text[len - end_len] = '\0';
    for (line = text + sizeof(TITLE) - 1; status == QUO_OK && *line != '\0'; line = next) {
        next = strchr(line, '\n');
        if (next == NULL)
            return QUO_CORRUPT;
        *next++ = '\0';
        status = parse_hole_line(list, line);
    }
    return status;
}

enum quo_status quo_holes_read_file(struct quo_hole_list *list, int directory)
{
    int fd = openat(directory, FILE_NAME, O_RDONLY | O_CLOEXEC);
    enum quo_status status = QUO_IO_ERROR;
    char *text = NULL;
    size_t room = 0;
    ssize_t len;
    FILE *in;

    if (fd < 0)
        return errno == ENOENT ? QUO_OK : QUO_IO_ERROR;
    in = fdopen(fd, "r");
    if (in == NULL) {
        close(fd);
        return QUO_NO_MEMORY;
    }
    len = getdelim(&text, &room, '\0', in);
    if (len >= 0)
        status = parse_holes_file(list, text, (size_t)len);
    else if (feof(in))
        status = QUO_CORRUPT;
    fclose(in);
    free(text);
    return status;
}
