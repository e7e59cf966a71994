#include "judge.h"

#include <err.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WRITES_MAX (1u << 24)
#define FILLER_SIZE (1u << 20)
#define FIELD_DIGITS 8u

enum field { KEY, RUN, WRITE, COUNT };

struct key {
    uint64_t floor; /* when the latest of its completed writes was sent */
    uint32_t lowest, highest, increments;
};

struct judge {
    uint64_t chance;
    uint32_t run, writes, key_count;
    struct key *keys;
    uint64_t *ended; /* when each write was answered; 0: not yet, or never */
    struct findings findings;
    uint8_t filler[FILLER_SIZE + VALUE_SIZE]; /* the same in every run */
};

/* SplitMix64. */
uint64_t judge_draw(struct judge *judge)
{
    uint64_t z = judge->chance += 0x9e3779b97f4a7c15u;

    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
    z = (z ^ z >> 27) * 0x94d049bb133111ebu;
    return z ^ z >> 31;
}

struct judge *judge_new(uint32_t keys, uint64_t seed)
{
    struct judge *judge = calloc(1, sizeof *judge);

    if (judge == NULL || (judge->keys = calloc(keys, sizeof *judge->keys)) == NULL ||
        (judge->ended = calloc(WRITES_MAX, sizeof *judge->ended)) == NULL)
        err(2, "memory");
    /* Printable and random, like YCSB's fields. */
    for (size_t i = 0; i < sizeof judge->filler; i++)
        judge->filler[i] = (uint8_t)(' ' + judge_draw(judge) % 95);
    judge->chance = seed;
    judge->run = (uint32_t)judge_draw(judge);
    judge->key_count = keys;
    return judge;
}

void judge_free(struct judge *judge)
{
    free(judge->keys);
    free(judge->ended);
    free(judge);
}

/* Gray et al., "Quickly Generating Billion-Record Synthetic Databases", 1994, with the constants
 * of YCSB: a rank among ten billion, hashed with FNV-1a. */
uint32_t judge_draw_zipfian(struct judge *judge)
{
    const double ranks = 1e10, theta = 0.99, zeta = 26.46902820178302;
    const double zeta_2 = 1 + pow(0.5, theta);
    const double eta = (1 - pow(2 / ranks, 1 - theta)) / (1 - zeta_2 / zeta);
    const double u = (double)(judge_draw(judge) >> 11) / 0x1p53;
    uint64_t rank = u * zeta >= 1, hash = 0xcbf29ce484222325u;

    if (u * zeta >= zeta_2)
        rank = (uint64_t)(ranks * pow(eta * u - eta + 1, 1 / (1 - theta)));
    for (int i = 0; i < 8; i++, rank >>= 8)
        hash = (hash ^ (rank & 255)) * 1099511628211u;
    return (uint32_t)((hash >> 63 != 0 ? -hash : hash) % judge->key_count);
}

static const uint8_t *filler_of(const struct judge *judge, uint32_t key, uint32_t write)
{
    return judge->filler + (key * 2654435761u + write * 40503u) % FILLER_SIZE;
}

uint32_t judge_make_value(struct judge *judge, uint32_t key, uint32_t count,
                          uint8_t out[VALUE_SIZE])
{
    const uint32_t write = ++judge->writes;

    if (write == WRITES_MAX)
        errx(2, "more than %u writes: measure for a shorter time", WRITES_MAX);
    snprintf((char *)out, VALUE_HEAD + 1, "%08x%08x%08x%08x", key, judge->run, write, count);
    memcpy(out + VALUE_HEAD, filler_of(judge, key, write), VALUE_SIZE - VALUE_HEAD);
    return write;
}

void judge_written(struct judge *judge, uint32_t key, uint32_t write, uint64_t sent, uint64_t now)
{
    judge->ended[write] = now;
    if (sent > judge->keys[key].floor)
        judge->keys[key].floor = sent;
}

void judge_incremented(struct judge *judge, uint32_t key, uint32_t count)
{
    struct key *of = &judge->keys[key];

    if (of->increments++ == 0 || count < of->lowest)
        of->lowest = count;
    if (count > of->highest)
        of->highest = count;
}

uint64_t judge_floor(const struct judge *judge, uint32_t key)
{
    return judge->keys[key].floor;
}

static uint32_t field_of(const uint8_t *value, enum field field)
{
    char digits[FIELD_DIGITS + 1] = "";

    memcpy(digits, value + (size_t)field * FIELD_DIGITS, FIELD_DIGITS);
    return (uint32_t)strtoul(digits, NULL, 16);
}

uint32_t judge_read(struct judge *judge, uint32_t key, uint64_t floor, const uint8_t *value,
                    size_t size)
{
    const uint32_t write = size == VALUE_SIZE ? field_of(value, WRITE) : WRITES_MAX;

    if (write >= WRITES_MAX || field_of(value, KEY) != key ||
        memcmp(value + VALUE_HEAD, filler_of(judge, key, write), VALUE_SIZE - VALUE_HEAD) != 0) {
        judge->findings.wrong++;
        return 0;
    }
    /* What an earlier run wrote ended before anything here. */
    const uint64_t ended = field_of(value, RUN) == judge->run ? judge->ended[write] : 1;
    judge->findings.stale += ended != 0 && ended < floor;
    return field_of(value, COUNT);
}

struct findings judge_findings(const struct judge *judge)
{
    struct findings findings = judge->findings;

    for (uint32_t i = 0; i < judge->key_count; i++) {
        const struct key *key = &judge->keys[i];
        const uint32_t counts = key->highest - key->lowest + 1;
        findings.lost += key->increments > counts ? key->increments - counts : 0;
    }
    return findings;
}
