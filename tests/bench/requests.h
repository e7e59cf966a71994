/* Requests that a load generator sends, ready made in a file: each "SIZE\n" and its bytes. */
#ifndef QUORATE_TESTS_BENCH_REQUESTS_H
#define QUORATE_TESTS_BENCH_REQUESTS_H

#include <stddef.h>

struct request {
    char *bytes; /* and a zero byte behind them */
    size_t size;
};

struct requests {
    struct request *all;
    size_t count;
};

/* Ends the program if the file has no requests or a broken one. */
struct requests read_requests(const char *path);

#endif
