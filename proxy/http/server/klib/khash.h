/* The library's header of its HTTP/2 connections needs klib's khash.h, which Debian does not
 * package: the layout of a map from numbers of 64 bits, and how to search or walk through one.
 */
#ifndef QUORATE_HTTP_KHASH_H
#define QUORATE_HTTP_KHASH_H

#include <stdint.h>

typedef uint32_t khiter_t;

/* `flags`: two bits for each bucket, 0 if there is something in it. */
#define KHASH_MAP_INIT_INT64(name, type)                                                           \
    typedef struct kh_##name##_s {                                                                 \
        uint32_t n_buckets, size, n_occupied, upper_bound;                                         \
        uint32_t *flags;                                                                           \
        uint64_t *keys;                                                                            \
        type *vals;                                                                                \
    } kh_##name##_t;                                                                               \
    static inline khiter_t kh_get_##name(const kh_##name##_t *map, uint64_t key)                   \
    {                                                                                              \
        khiter_t i = (khiter_t)(key >> 33 ^ key ^ key << 11);                                      \
                                                                                                   \
        for (uint32_t step = 1; step <= map->n_buckets; i += step++) {                             \
            i &= map->n_buckets - 1;                                                               \
            if (kh_exist(map, i) && map->keys[i] == key)                                           \
                return i;                                                                          \
            if ((kh_flags(map, i) & KH_NEVER_USED) != 0)                                           \
                break;                                                                             \
        }                                                                                          \
        return map->n_buckets;                                                                     \
    }

#define KH_NEVER_USED 2u
#define kh_flags(map, i) ((map)->flags[(i) >> 4] >> (((i) & 15u) << 1) & 3u)
#define khash_t(name) kh_##name##_t
#define kh_exist(map, i) (kh_flags(map, i) == 0)
#define kh_get(name, map, key) kh_get_##name(map, key)
#define kh_end(map) ((map)->n_buckets)
#define kh_val(map, i) ((map)->vals[i])

#endif
