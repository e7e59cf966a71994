/* The records of YCSB: which key comes next, what is written, and whether answers are right.
 *
 * A value names its key, its run and its write, and has a count; all its other bytes follow from
 * that. Times are nanoseconds of one clock. No I/O.
 */
#ifndef QUORATE_TESTS_BENCH_JUDGE_H
#define QUORATE_TESTS_BENCH_JUDGE_H

#include <stddef.h>
#include <stdint.h>

#define VALUE_SIZE 1024u
#define VALUE_HEAD 32u /* no two writes have the same */

struct judge;

struct findings {
    uint64_t wrong; /* values that nobody wrote to the key */
    uint64_t stale; /* reads of a value that a completed write had replaced before they began */
    uint64_t lost;  /* increments that made the same count as another one */
};

/* Ends the program when out of memory. */
struct judge *judge_new(uint32_t keys, uint64_t seed);
void judge_free(struct judge *judge);

uint64_t judge_draw(struct judge *judge);
/* As YCSB's ScrambledZipfianGenerator draws them, with the constant 0.99. */
uint32_t judge_draw_zipfian(struct judge *judge);

/* Makes a new value. Returns the number of its write. */
uint32_t judge_make_value(struct judge *judge, uint32_t key, uint32_t count,
                          uint8_t out[VALUE_SIZE]);
void judge_written(struct judge *judge, uint32_t key, uint32_t write, uint64_t sent, uint64_t now);
void judge_incremented(struct judge *judge, uint32_t key, uint32_t count);

/* To be asked when a read is sent, and told with its answer. */
uint64_t judge_floor(const struct judge *judge, uint32_t key);
/* Returns the value's count. */
uint32_t judge_read(struct judge *judge, uint32_t key, uint64_t floor, const uint8_t *value,
                    size_t size);

struct findings judge_findings(const struct judge *judge);

#endif
