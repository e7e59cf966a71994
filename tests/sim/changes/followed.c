/* Judges what a follower is told against what the disks have held of each record. */
#include "tests/sim/changes/followed.h"

#define RECORDS_MAX 1024u
#define KEY_MAX 64u

struct record {
    uint8_t key[KEY_MAX]; /* the storage key */
    size_t len;
    struct quo_version held[SIM_NODES_MAX]; /* what each disk shows now */
    struct quo_version ever[SIM_NODES_MAX]; /* the highest that it has shown */
    struct quo_version highest, highest_delete;
    struct quo_version completed; /* the highest that a write quorum has had */
    struct quo_version due;       /* that, when the follower's request began */
    struct quo_version heard;     /* the follower knows of everything up to this */
    struct quo_version shown;     /* by the last item of a key */
    bool is_late;
};

static struct record records[RECORDS_MAX];
static uint32_t record_count;

void sim_followed_reset(void)
{
    record_count = 0;
}

static struct record *find_record(struct quo_slice key)
{
    for (uint32_t i = 0; i < record_count; i++)
        if (quo_slice_equal(quo_slice(records[i].key, records[i].len), key))
            return &records[i];
    QUO_REQUIRE(record_count < RECORDS_MAX && key.len <= KEY_MAX);
    struct record *record = &records[record_count++];
    *record = (struct record){.len = key.len};
    memcpy(record->key, key.data, key.len);
    return record;
}

static struct quo_slice user_key_of(const struct record *record)
{
    return quo_slice(record->key + QUO_STORAGE_KEY_PREFIX, record->len - QUO_STORAGE_KEY_PREFIX);
}

/* ---- what the disks hold ---- */

static uint32_t count_holders(const struct sim *sim, const struct record *record,
                              const uint64_t *replicas, uint8_t count, struct quo_version version)
{
    uint32_t holders = 0;
    for (uint8_t i = 0; i < count; i++) {
        const int node = sim_node_of(sim, replicas[i]);
        holders += node >= 0 && quo_version_compare(record->held[node], version) >= 0;
    }
    return holders;
}

static bool is_on_quorum(const struct sim *sim, const struct record *record,
                         const uint64_t *replicas, uint8_t count, struct quo_version version)
{
    return count_holders(sim, record, replicas, QUO_MIN(count, sim->swarm.n), version) >=
           sim->swarm.ws;
}

static uint64_t find_latest_clock(struct sim *sim)
{
    uint64_t ms = 0;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        ms = QUO_MAX(ms, sim_process_wall_ms(sim_node(sim, n)));
    return ms;
}

static void find_completed(struct sim *sim, struct record *record)
{
    const struct quo_entry *entry = sim_map_entry(sim, quo_get_u16(record->key));
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        const struct quo_version version = record->held[n];
        if (quo_version_compare(version, record->completed) <= 0 ||
            !is_on_quorum(sim, record, entry->replicas, entry->n, version) ||
            (entry->n_next > 0 && !is_on_quorum(sim, record, entry->next, entry->n_next, version)))
            continue;
        if (entry->growth.from != 0 && entry->growth.ns == sim->all->namespaces[0].id &&
            2 * count_holders(sim, record, entry->replicas, entry->growth.to, version) <=
                entry->growth.to)
            continue;
        record->completed = version;
        record->is_late |=
            sim->swarm.grace_ms > 0 && quo_version_compare(version, record->highest_delete) <= 0 &&
            quo_version_ms(version) + sim->swarm.grace_ms / 4 <= find_latest_clock(sim);
    }
}

void sim_followed_stored(const struct sim_disk *disk, struct quo_slice key)
{
    struct sim *sim = sim_world;
    const uint32_t ns = quo_get_u32(key.data + 2);
    if (quo_collection_base(ns) != SIM_FOLLOWED_NAMESPACE ||
        quo_collection_of(ns) == QUO_COLLECTION_NOTES)
        return;
    struct record *record = find_record(key);
    for (uint32_t n = 0; n < sim->swarm.nodes; n++) {
        const struct quo_slice bytes = sim_disk_visible(&sim->disks[n], key);
        uint8_t flags = 0;
        if (bytes.len == 0 || quo_record_peek(bytes, &record->held[n], &flags) != QUO_OK)
            record->held[n] = QUO_VERSION_NONE;
        record->ever[n] = quo_version_max(record->ever[n], record->held[n]);
        record->highest = quo_version_max(record->highest, record->held[n]);
        if ((flags & (QUO_RECORD_TOMBSTONE | QUO_RECORD_EXPIRES)) != 0)
            record->highest_delete = quo_version_max(record->highest_delete, record->held[n]);
    }
    if (!disk->wiped)
        find_completed(sim, record);
}

/* ---- what the follower is told ---- */

void sim_followed_begin(void)
{
    for (struct record *record = records; record < records + record_count; record++) {
        record->heard = record->highest;
        record->shown = QUO_VERSION_NONE;
    }
}

void sim_followed_ask(void)
{
    for (struct record *record = records; record < records + record_count; record++)
        record->due = record->completed;
}

/* A claim belongs to all entries of its operation. */
static bool belongs_to(const struct record *record, const struct quo_changed *item)
{
    const struct quo_line line = {0, quo_get_u32(record->key + 2), item->entry.version,
                                  user_key_of(record)};
    struct quo_changed named;
    return quo_change_line_parse_item(&line, &named) && quo_changed_is_same_item(&named, item);
}

bool sim_followed_is_late(const struct quo_changed *item)
{
    for (const struct record *record = records; record < records + record_count; record++)
        if (record->is_late && belongs_to(record, item))
            return true;
    return false;
}

static void accuse_record(struct sim *sim, const struct record *record, const char *what)
{
    const struct quo_slice key = user_key_of(record);
    char text[2 * KEY_MAX + 1] = "";
    for (size_t i = 0; i < key.len; i++)
        snprintf(text + 2 * i, 3, "%02x", key.data[i]);
    sim_violate(sim, SIM_CONSISTENCY, SIM_KEYS_MAX,
                "the follower %s: record %s, completed %llx, heard %llx", what, text,
                (unsigned long long)record->due.hlc, (unsigned long long)record->heard.hlc);
}

static void judge_key(struct sim *sim, struct record *record, const struct quo_changed *item)
{
    const bool is_absent = quo_version_is_none(item->version);
    const struct quo_version version = is_absent ? record->highest_delete : item->version;
    uint32_t holders = 0;
    for (uint32_t n = 0; n < sim->swarm.nodes; n++)
        holders += quo_version_compare(record->ever[n], version) >= 0;
    if (!is_absent && holders < sim->swarm.ws)
        accuse_record(sim, record, "is shown what no write quorum has");
    if (quo_version_compare(version, record->shown) < 0)
        accuse_record(sim, record, "sees a key go back");
    record->shown = is_absent ? record->shown : version;
    record->heard = quo_version_max(record->heard, version);
}

void sim_followed_judge(struct sim *sim, const struct quo_changes_answer *page)
{
    for (struct record *record = records; record < records + record_count; record++) {
        for (const struct quo_changed *item = page->items; item < page->items + page->count;
             item++) {
            if (!belongs_to(record, item))
                continue;
            if (item->collection == QUO_COLLECTION_NONE)
                judge_key(sim, record, item);
            else /* The client reads a collection itself. */
                record->heard = record->highest;
        }
        if (page->is_complete && !record->is_late &&
            quo_version_compare(record->heard, record->due) < 0)
            accuse_record(sim, record, "has missed a write");
    }
}
