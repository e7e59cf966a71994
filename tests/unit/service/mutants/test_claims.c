/* What becomes of the claims and leftovers of keyed appends when entries are deleted and restored,
 * and when time passes. Each rule is tried once as it is and once switched off. */
#include "tests/unit/service/collection_world.h"

#include "proxy/deletion/deletion.h"
#include "quorate/testpoints.h"

#define KEY 7u

static struct world w;
static struct cw_appended entry, leftover;
static struct cw_page page;

static struct quo_namespace *the_namespace(void)
{
    return &w.map.namespaces[0];
}

static void pass_retention(void)
{
    world_wait(&w, the_namespace()->retention_s * 1000 + 2 * QUO_SKEW_MAX_MS + 1);
}

static struct replica_key *held_key(int replica, const uint8_t *key, size_t len)
{
    return replica_key(&w.replicas[replica], quo_collection_ns(3, QUO_COLLECTION_TIMELINE),
                       quo_slice(key, len));
}

static struct replica_key *held_entry(int replica, const struct quo_entry_id *id)
{
    uint8_t key[QUO_TIMELINE_KEY_MAX];
    return held_key(replica, key, quo_entry_key(quo_slice_of("t"), id, key));
}

static struct replica_key *held_claim(int replica)
{
    uint8_t key[QUO_TIMELINE_KEY_MAX];
    return held_key(replica, key, quo_claim_key(quo_slice_of("t"), &entry.id.opid, key));
}

static struct cw_appended append_value(const char *value)
{
    struct cw_appended a;

    cw_append(&w, 1, value, KEY, QUO_LEVEL_STRONG, &a);
    world_run(&w);
    assert_int_equal(a.calls, 1);
    return a;
}

/* Appends an entry whose first attempt has left an unclaimed entry on all replicas. */
static void begin_world(enum quo_mutant mutant)
{
    quo_mutant_planted = mutant;
    cw_init(&w, 1);
    entry = leftover = append_value("a");
    for (int i = 0; i < WORLD_REPLICAS; i++)
        replica_drop(held_claim(i));
    world_wait(&w, 10);
    entry = append_value("a");
    assert_false(entry.is_replayed);
    world_wait(&w, 10);
}

static uint32_t count_shown(void)
{
    cw_page(&w, 0, QUO_VERSION_NONE, 10, QUO_LEVEL_QUORUM, &page);
    world_run(&w);
    assert_int_equal(page.verdict, QUO_VERDICT_FOUND);
    return page.count;
}

/* Collects all that is deleted or expired by now, as the nodes do after the grace period. */
static void collect_deletes(bool is_sealed)
{
    const struct quo_version floor = quo_floor_of_ms(w.wall_ms + 1);

    for (struct replica *r = w.replicas; r < w.replicas + WORLD_REPLICAS; r++) {
        r->floor = floor;
        r->sealed = is_sealed ? floor : QUO_VERSION_NONE;
        for (int i = 0; i < r->count; i++) {
            if (quo_floors_cover(floor, replica_record(r->keys[i])))
                replica_drop(r->keys[i]);
        }
    }
    world_wait(&w, 10);
}

static void on_written(void *context, const struct quo_response *response)
{
    *(enum quo_verdict *)context = response->verdict;
}

static void on_deleted(void *context, const struct quo_deletion_answer *answer)
{
    on_written(context, answer->response);
}

enum way { BY_ID, WHOLE, AS_OLDER_RELEASE };

static void delete_entry(enum way way)
{
    const struct quo_consistency want = cw_want(&w, QUO_LEVEL_STRONG, true);
    const struct quo_slice name = quo_slice_of("t");
    uint8_t key[QUO_TIMELINE_KEY_MAX];
    const struct quo_entry_request by_id = {.is_delete = true,
                                            .ns = the_namespace(),
                                            .name = name,
                                            .id = entry.id,
                                            .consistency = want};
    const struct quo_deletion_request whole = {.ns = the_namespace(),
                                               .collection = QUO_COLLECTION_TIMELINE,
                                               .name = name,
                                               .consistency = want};
    const struct quo_request record = {.type = QUO_REQUEST_DELETE,
                                       .ns = the_namespace(),
                                       .collection = QUO_COLLECTION_TIMELINE,
                                       .key = quo_slice(key, quo_entry_key(name, &entry.id, key)),
                                       .consistency = want};
    struct quo_service *service = w.services[0].service;
    enum quo_verdict verdict = QUO_VERDICT_TIMEOUT;
    struct quo_job *job;
    quo_ticket ticket;

    assert_int_equal(
        way == BY_ID ? quo_service_get_or_delete_entry(service, &by_id, on_written, &verdict, &job)
        : way == WHOLE ? quo_service_delete_records(service, &whole, on_deleted, &verdict, &job)
                       : quo_service_submit(service, &record, on_written, &verdict, &ticket),
        QUO_OK);
    world_run(&w);
    assert_int_equal(verdict, QUO_VERDICT_WRITTEN);
    assert_int_equal(count_shown(), 0);
}

/* Requires that the scenario holds with all rules, and fails without the one given. */
static void expect_rule(bool (*holds)(enum way), enum way way, enum quo_mutant mutant)
{
    begin_world(QUO_MUTANT_NONE);
    assert_true(holds(way));
    world_free(&w);
    begin_world(mutant);
    const bool holds_without = holds(way);
    quo_mutant_planted = QUO_MUTANT_NONE;
    world_free(&w);
    assert_false(holds_without);
}

/* A change of the map has made the replicas forget their seal. */
static bool stays_deleted(enum way way)
{
    delete_entry(way);
    collect_deletes(false);
    return count_shown() == 0;
}

TEST(a_leftover_does_not_replace_a_collected_entry)
{
    expect_rule(stays_deleted, AS_OLDER_RELEASE, QUO_MUTANT_LEFTOVER_STANDS_IN);
}

TEST(a_leftover_replaces_a_recent_entry_that_is_missing)
{
    begin_world(QUO_MUTANT_NONE);
    for (int i = 0; i < WORLD_REPLICAS; i++) {
        replica_drop(held_entry(i, &entry.id));
        w.replicas[i].floor = w.replicas[i].sealed = leftover.id.version;
    }
    assert_int_equal(count_shown(), 1);
    assert_int_equal(count_shown(), 1);
    world_free(&w);
}

static bool leaves_nothing(enum way way)
{
    delete_entry(way);
    pass_retention();
    collect_deletes(true);
    assert_int_equal(count_shown(), 0);
    collect_deletes(true);
    return replica_records(&w.replicas[0]) == 0;
}

static bool leaves_nothing_when_old(enum way way)
{
    pass_retention();
    delete_entry(way);
    collect_deletes(true);
    return replica_records(&w.replicas[0]) == 0;
}

TEST(a_deleted_entry_leaves_no_record_in_the_end)
{
    expect_rule(leaves_nothing, BY_ID, QUO_MUTANT_CLAIM_KEPT_FOREVER);
    expect_rule(leaves_nothing, WHOLE, QUO_MUTANT_CLAIM_KEPT_FOREVER);
    expect_rule(leaves_nothing, BY_ID, QUO_MUTANT_LEFTOVER_KEPT);
    begin_world(QUO_MUTANT_NONE);
    assert_true(leaves_nothing_when_old(WHOLE));
    world_free(&w);
}

TEST(a_reader_keeps_the_leftover_while_its_entry_exists)
{
    begin_world(QUO_MUTANT_NONE);
    collect_deletes(true);
    assert_int_equal(count_shown(), 1);
    collect_deletes(true);
    assert_int_equal(count_shown(), 1);
    assert_true(quo_entry_id_equal(&page.entries[0].id, &entry.id));
    assert_int_equal(replica_records(&w.replicas[0]), 3);
    world_free(&w);
}

static bool is_remembered(enum way way)
{
    delete_entry(way);
    /* The proxy that gets the repetition may have a faster clock. */
    world_wait(&w, the_namespace()->retention_s * 1000 + 2 * QUO_SKEW_MAX_MS - 100);
    const struct cw_appended again = append_value("a");
    if (!again.is_replayed)
        return false;
    assert_true(quo_entry_id_equal(&again.id, &entry.id));
    assert_int_equal(append_value("b").code, QUO_CHANGE_KEY_REUSED);
    assert_int_equal(count_shown(), 0);
    /* Afterwards the key is free. */
    world_wait(&w, 200);
    assert_false(append_value("b").is_replayed);
    return count_shown() == 1;
}

TEST(a_repeated_append_stays_deleted_for_the_retention)
{
    expect_rule(is_remembered, BY_ID, QUO_MUTANT_CLAIM_DELETED_EARLY);
    expect_rule(is_remembered, WHOLE, QUO_MUTANT_CLAIM_DELETED_EARLY);
}

/* Older releases take the claim's version for the entry's, and append it again if it is absent. */
static bool names_a_tombstone(enum way way)
{
    struct quo_entry_id named = entry.id;

    delete_entry(way);
    named.version = held_claim(0)->held.version;
    return quo_floors_gone_ms(replica_record(held_entry(0, &named))) != UINT64_MAX;
}

TEST(a_closed_claim_names_a_deleted_entry)
{
    expect_rule(names_a_tombstone, BY_ID, QUO_MUTANT_CLOSED_WITHOUT_TOMBSTONE);
    expect_rule(names_a_tombstone, WHOLE, QUO_MUTANT_CLOSED_WITHOUT_TOMBSTONE);
}

TEST(a_claim_that_spreads_after_the_delete_brings_nothing_back)
{
    uint8_t claim[128];

    begin_world(QUO_MUTANT_NONE);
    /* The newer attempt has ended as unknown, with its claim on a replica that is then away. */
    const struct quo_slice newer = quo_slice_copy(claim, replica_record(held_claim(0)));
    uint8_t older[sizeof claim], key[QUO_TIMELINE_KEY_MAX];
    const struct quo_slice name =
        quo_slice(key, quo_claim_key(quo_slice_of("t"), &entry.id.opid, key));
    quo_slice_copy(older, newer);
    quo_record_set_version(older, leftover.id.version);
    for (int i = 1; i < WORLD_REPLICAS; i++) {
        replica_drop(held_claim(i));
        replica_copy(&w.replicas[i], quo_collection_ns(3, QUO_COLLECTION_TIMELINE), name,
                     quo_slice(older, newer.len));
    }
    const struct quo_entry_request request = {.is_delete = true,
                                              .ns = the_namespace(),
                                              .name = quo_slice_of("t"),
                                              .id = leftover.id,
                                              .consistency = cw_want(&w, QUO_LEVEL_STRONG, true)};
    enum quo_verdict verdict = QUO_VERDICT_TIMEOUT;
    struct quo_job *job;
    w.replicas[0].refusal = QUO_BUSY;
    assert_int_equal(quo_service_get_or_delete_entry(w.services[0].service, &request, on_written,
                                                     &verdict, &job),
                     QUO_OK);
    world_run(&w);
    assert_int_equal(verdict, QUO_VERDICT_WRITTEN);
    w.replicas[0].refusal = QUO_OK;
    cw_converge(&w);
    assert_int_equal(count_shown(), 0);
    world_free(&w);
}

/* Restores an entry under another id, with the key that the first one was appended with. */
static struct cw_appended restore_entry(void)
{
    struct cw_appended a = {0};
    const struct quo_append_request request = {
        .ns = the_namespace(),
        .name = quo_slice_of("t"),
        .consistency = cw_want(&w, QUO_LEVEL_STRONG, true),
        .value = quo_slice_of("a"),
        .has_opid = true,
        .opid = entry.id.opid,
        .digest = 'a',
        .id.version = {1u << 16, 1},
    };

    assert_int_equal(
        quo_service_append(w.services[0].service, &request, cw_on_appended, &a, &a.job), QUO_OK);
    world_run(&w);
    assert_int_equal(a.verdict, QUO_VERDICT_WRITTEN);
    return a;
}

static bool is_restored(enum way way)
{
    /* While the entry exists, a restore must not make a second one. */
    assert_true(restore_entry().is_replayed);
    assert_int_equal(count_shown(), 1);
    delete_entry(way);
    const struct cw_appended a = restore_entry();
    return count_shown() == 1 && quo_entry_id_equal(&page.entries[0].id, &a.id);
}

TEST(a_restore_brings_back_what_was_imported_and_deleted)
{
    expect_rule(is_restored, BY_ID, QUO_MUTANT_RESTORE_TRUSTS_CLAIM);
    expect_rule(is_restored, WHOLE, QUO_MUTANT_RESTORE_TRUSTS_CLAIM);
    expect_rule(is_restored, AS_OLDER_RELEASE, QUO_MUTANT_RESTORE_TRUSTS_CLAIM);
}
