/* How long deletes must be kept, by what the map says. */
#include "storage-node/gc/grace.h"
#include "tests/support/test.h"

#define HOUR_MS 3600000u

static void expect(enum quo_kind kind, uint32_t retention_s, uint64_t least, uint64_t chosen)
{
    struct quo_map *map = calloc(1, sizeof *map);
    assert_non_null(map);
    map->namespace_count = 2;
    map->namespaces[0].kind = QUO_KIND_MIXED;
    map->namespaces[0].retention_s = 600;
    map->namespaces[1].kind = kind;
    map->namespaces[1].retention_s = retention_s;
    assert_int_equal(quo_grace_min_ms(map), least);
    assert_int_equal(quo_grace_default_ms(map), chosen);
    free(map);
}

TEST(test_hints_and_retentions)
{
    expect(QUO_KIND_CAS, 600, 3 * HOUR_MS, 24 * HOUR_MS);
    expect(QUO_KIND_CAS, 2 * 3600, 4 * HOUR_MS, 24 * HOUR_MS);
    expect(QUO_KIND_CRDT, 12 * 3600, 24 * HOUR_MS, 27 * HOUR_MS);
    expect(QUO_KIND_CAS, QUO_RETENTION_MAX_S, 14 * 24 * HOUR_MS, 14 * 24 * HOUR_MS + 3 * HOUR_MS);
    /* Nobody sends an Idempotency-Key there. */
    expect(QUO_KIND_LWW, QUO_RETENTION_MAX_S, 3 * HOUR_MS, 24 * HOUR_MS);
}
