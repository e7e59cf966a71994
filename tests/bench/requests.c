#include "requests.h"

#include <err.h>
#include <stdio.h>
#include <stdlib.h>

struct requests read_requests(const char *path)
{
    struct requests requests = {NULL, 0};
    FILE *file = fopen(path, "rb");
    if (!file) {
        err(2, "%s", path);
    }
    size_t size;
    while (fscanf(file, "%zu", &size) == 1 && fgetc(file) == '\n') {
        if ((requests.count & (requests.count - 1)) == 0) {
            size_t room = requests.count ? 2 * requests.count : 1;
            requests.all = realloc(requests.all, room * sizeof *requests.all);
        }
        char *bytes = malloc(size + 1);
        if (!requests.all || !bytes || fread(bytes, 1, size, file) != size) {
            errx(2, "%s: request %zu is cut off", path, requests.count);
        }
        bytes[size] = '\0';
        requests.all[requests.count++] = (struct request){.bytes = bytes, .size = size};
    }
    fclose(file);
    if (requests.count == 0) {
        errx(2, "%s: no requests", path);
    }
    return requests;
}
