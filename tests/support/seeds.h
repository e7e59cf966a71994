/* The seeds of a test that draws many cases: first those that are kept for it, since they once
 * found something, then the same ones in each run. `tests/run --night` sets QUORATE_SEED to others.
 *
 *   uint64_t seed;
 *   for (struct seeds seeds = seeds_draw(600); seeds_next(&seeds, &seed);)
 *       run(seed);
 *
 * tests/kept_seeds.txt has the kept ones, by the name of the test's program. A program that fails
 * prints the line that keeps the seed at which it did.
 */
#ifndef QUORATE_TESTS_SEEDS_H
#define QUORATE_TESTS_SEEDS_H

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifndef SEEDS_KEPT
#define SEEDS_KEPT QUO_SOURCE_DIR "/tests/kept_seeds.txt"
#endif
#define SEEDS_FIRST QUO_SOURCE_DIR "/tests/support/first_seed"

struct seeds {
    FILE *kept; /* NULL: all of them were drawn */
    uint64_t next, left;
};

/* A test that fails does not come back for its next seed. */
#define SEEDS_BROKEN_OFF_MAX 8
static struct {
    uint64_t seeds[SEEDS_BROKEN_OFF_MAX];
    size_t count;
    bool has_current; /* the last one may still come back */
} seeds_broken_off;

static inline void seeds_tell(int status, void *nothing)
{
    (void)nothing;
    if (status == 0)
        return;
    for (size_t i = 0; i < seeds_broken_off.count; i++)
        printf("to keep it: %s %" PRIu64 "\n", program_invocation_short_name,
               seeds_broken_off.seeds[i]);
}

static inline void seeds_begin(uint64_t seed)
{
    if (!seeds_broken_off.has_current && seeds_broken_off.count < SEEDS_BROKEN_OFF_MAX) {
        seeds_broken_off.count++;
        seeds_broken_off.has_current = true;
    }
    seeds_broken_off.seeds[seeds_broken_off.count - 1] = seed;
}

static inline void seeds_end(void)
{
    if (seeds_broken_off.has_current)
        seeds_broken_off.count--;
    seeds_broken_off.has_current = false;
}

static inline uint64_t seeds_first(void)
{
    const char *text = getenv("QUORATE_SEED");
    char usual[32] = "", *end;

    if (text == NULL || *text == 0) {
        FILE *file = fopen(SEEDS_FIRST, "re");
        if (file != NULL) {
            if (fgets(usual, sizeof usual, file) != NULL)
                usual[strcspn(usual, "\n")] = 0;
            fclose(file);
        }
        text = usual;
    }
    const uint64_t first = strtoull(text, &end, 10);
    if (end == text || *end != 0) {
        fprintf(stderr, "no seed: \"%s\" (QUORATE_SEED, or " SEEDS_FIRST ")\n", text);
        exit(2);
    }
    return first;
}

static inline struct seeds seeds_draw(uint64_t count)
{
    static bool is_told;
    const struct seeds seeds = {
        .kept = fopen(SEEDS_KEPT, "re"), .next = seeds_first(), .left = count};

    if (!is_told)
        on_exit(seeds_tell, NULL);
    is_told = true;
    seeds_broken_off.has_current = false;
    printf("%" PRIu64 " seeds from %" PRIu64 "; to repeat: QUORATE_SEED=%" PRIu64 " %s\n", count,
           seeds.next, seeds.next, program_invocation_name);
    return seeds;
}

/* Returns false when that was the last one. */
static inline bool seeds_next(struct seeds *seeds, uint64_t *ret)
{
    char line[512], name[128], *after;

    while (seeds->kept != NULL && fgets(line, sizeof line, seeds->kept) != NULL) {
        after = strchr(line, ' ');
        if (after == NULL || sscanf(line, "%127s", name) != 1 ||
            strcmp(name, program_invocation_short_name) != 0)
            continue;
        *ret = strtoull(after, NULL, 10);
        printf("kept seed: %s", line);
        seeds_begin(*ret);
        return true;
    }
    if (seeds->kept != NULL)
        fclose(seeds->kept);
    seeds->kept = NULL;
    if (seeds->left == 0) {
        seeds_end();
        return false;
    }
    seeds->left--;
    *ret = seeds->next++;
    seeds_begin(*ret);
    return true;
}

#endif
