#include "storage-node/engine/rocksdb/large_rocksdb.h"

#include "quorate/record.h"
#include "storage-node/engine/rocksdb/read_rocksdb.h"
#include "storage-node/engine/rocksdb/write_rocksdb.h"

/* Writing */

bool quo_large_try_put(const struct quo_database *database, rocksdb_writebatch_t *batch,
                       struct quo_slice key, struct quo_slice record)
{
    uint8_t stub[QUO_STUB_HEADER + QUO_RECORD_OVERHEAD_MAX];
    struct quo_record decoded;

    if (record.len <= QUO_SMALL_RECORD_MAX || quo_record_decode(record, &decoded) != QUO_OK)
        return false;
    const size_t len =
        QUO_MAX((size_t)(decoded.value.data - record.data), (size_t)QUO_RECORD_EXPIRY_HEAD);
    QUO_INVARIANT(len <= QUO_RECORD_OVERHEAD_MAX);
    quo_put_u32(stub, QUO_STUB_MAGIC);
    quo_put_u32(stub + 4, (uint32_t)record.len);
    memcpy(stub + QUO_STUB_HEADER, record.data, len);
    quo_database_put(database, batch, QUO_FAMILY_LARGE, key, record);
    quo_database_put(database, batch, QUO_FAMILY_DATA, key, quo_slice(stub, QUO_STUB_HEADER + len));
    return true;
}

/* Reading */

struct quo_rocks_view quo_rocks_view_open(struct rocks_store *s, const rocksdb_snapshot_t *snapshot)
{
    const struct quo_rocks_view view = {
        .store = s,
        .snapshot = snapshot != NULL ? snapshot : rocksdb_create_snapshot(s->database.db),
        .owns_snapshot = snapshot == NULL,
        .options = rocksdb_readoptions_create(),
    };

    rocksdb_readoptions_set_snapshot(view.options, view.snapshot);
    return view;
}

void quo_rocks_view_close(struct quo_rocks_view *view)
{
    if (view->store == NULL)
        return;
    quo_rocks_release_pinned(&view->store->store, &view->large);
    rocksdb_readoptions_destroy(view->options);
    if (view->owns_snapshot)
        rocksdb_release_snapshot(view->store->database.db, view->snapshot);
}

/* Returns QUO_GONE if LARGE has no record of this key, or another one. */
static enum quo_status get_record_of_stub(struct rocks_store *s,
                                          const rocksdb_readoptions_t *options,
                                          struct quo_slice key, struct quo_stored stub,
                                          struct quo_pinned *ret)
{
    struct quo_pinned record = {0};
    const enum quo_status status = quo_rocks_get_value(s, options, QUO_FAMILY_LARGE, key, &record);

    if (status == QUO_OK && quo_stored_is_stub_of(stub, record.bytes)) {
        *ret = record;
        return QUO_OK;
    }
    quo_rocks_release_pinned(&s->store, &record);
    return status == QUO_OK || status == QUO_NOT_FOUND ? QUO_GONE : status;
}

static enum quo_status get_and_follow_stub(struct rocks_store *s,
                                           const rocksdb_readoptions_t *options,
                                           struct quo_slice key, struct quo_pinned *ret)
{
    struct quo_pinned found = {0};
    enum quo_status status = quo_rocks_get_value(s, options, QUO_FAMILY_DATA, key, &found);

    if (status != QUO_OK)
        return status;
    const struct quo_stored stored = quo_stored_parse(found.bytes);
    if (!quo_stored_is_stub(stored)) {
        *ret = found;
        return QUO_OK;
    }
    status = get_record_of_stub(s, options, key, stored, ret);
    quo_rocks_release_pinned(&s->store, &found);
    return status;
}

static enum quo_status report_lost_record(struct rocks_store *s, struct quo_slice key)
{
    if (quo_damage_record_lost_record(&s->damage, key))
        atomic_store(&s->lost_record_found, true);
    return QUO_CORRUPT;
}

/* A snapshot takes RocksDB's mutex. So it is used only after a mismatch, to tell damage from a
 * write that came between the two lookups. */
enum quo_status quo_large_get_whole_record(struct rocks_store *s,
                                           const rocksdb_readoptions_t *options,
                                           struct quo_slice key, struct quo_pinned *ret)
{
    enum quo_status status = get_and_follow_stub(s, options, key, ret);

    if (status != QUO_GONE)
        return status;
    if (options == s->read_cached)
        return QUO_WOULD_BLOCK;
    struct quo_rocks_view view = quo_rocks_view_open(s, NULL);
    status = get_and_follow_stub(s, view.options, key, ret);
    quo_rocks_view_close(&view);
    return status == QUO_GONE ? report_lost_record(s, key) : status;
}

enum quo_status quo_large_read_rest(void *view, struct quo_slice key, struct quo_stored *stored)
{
    struct quo_rocks_view *v = view;

    quo_rocks_release_pinned(&v->store->store, &v->large);
    /* A backup would otherwise push everything else out of the block cache. */
    rocksdb_readoptions_set_fill_cache(v->options, 0);
    const enum quo_status status =
        get_record_of_stub(v->store, v->options, key, *stored, &v->large);
    rocksdb_readoptions_set_fill_cache(v->options, 1);
    if (status == QUO_OK)
        stored->bytes = v->large.bytes;
    return status == QUO_GONE ? report_lost_record(v->store, key) : status;
}

/* Damage */

/* Returns whether the key can be read now. A write may have replaced the stub in the meantime. The
 * key's entry in the index stays, because a batch that is being filled may rely on it. */
static bool delete_stub_if_lost(void *store, struct quo_slice key)
{
    struct rocks_store *s = store;
    struct quo_pinned record = {0};
    const enum quo_status status = get_and_follow_stub(s, s->read_disk, key, &record);

    quo_rocks_release_pinned(&s->store, &record);
    if (status != QUO_GONE)
        return status == QUO_OK || status == QUO_NOT_FOUND;
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    quo_database_delete(&s->database, batch, QUO_FAMILY_DATA, key);
    quo_database_delete(&s->database, batch, QUO_FAMILY_LARGE, key);
    const bool is_deleted = quo_rocks_write_own_batch(s, batch);
    rocksdb_writebatch_destroy(batch);
    return is_deleted;
}

void quo_large_delete_lost_stubs(struct rocks_store *s)
{
    pthread_mutex_lock(&s->write_mutex);
    quo_damage_remove_lost_records(&s->damage, delete_stub_if_lost, s);
    pthread_mutex_unlock(&s->write_mutex);
}
