/* Copies and edits of a post, in orders that the simulator rarely finds. */
#include "tests/unit/service/collection_world.h"

#include "proxy/collections/post.h"
#include "proxy/deletion/deletion.h"
#include "quorate/testpoints.h"

#define KEY 7u

static struct world w;
static struct cw_appended entry;
static struct cw_page page;
static struct {
    enum quo_verdict verdict;
    enum quo_status refusal;
    enum quo_effectuality outcome;
    bool has_record;
} got;

static struct quo_post post_with(struct quo_entry_id id)
{
    return (struct quo_post){&w.map.namespaces[0], quo_slice_of("t"), id};
}

static void append_post(unsigned key)
{
    cw_append(&w, 0, "first", key, QUO_LEVEL_STRONG, &entry);
    world_run(&w);
    assert_int_equal(entry.verdict, QUO_VERDICT_WRITTEN);
    world_wait(&w, 10);
}

static void on_answer(void *context, const struct quo_response *response)
{
    (void)context;
    got.verdict = response->verdict;
    got.refusal = response->refusal;
    got.outcome = response->outcome;
}

static void on_copied(void *context, const struct quo_copy_answer *answer)
{
    on_answer(context, answer->response);
}

static void copy_to_follower(void *context, const struct quo_original *original)
{
    const struct quo_slice name = quo_slice_of("home");
    const struct quo_copy_request request = {post_with(*(struct quo_entry_id *)context), original,
                                             &name, 1, cw_want(&w, QUO_LEVEL_ALL, true)};
    struct quo_job *job;

    on_answer(NULL, original->response);
    got.has_record = quo_original_has_record(original);
    if (got.has_record)
        assert_int_equal(
            quo_service_copy_original(w.services[0].service, &request, on_copied, NULL, &job),
            QUO_OK);
}

static void copy_post(struct quo_entry_id id)
{
    const struct quo_post post = post_with(id);
    struct quo_job *job;

    assert_int_equal(
        quo_service_read_original(w.services[0].service, &post, 1000, copy_to_follower, &id, &job),
        QUO_OK);
    world_end_turn(&w);
    world_run(&w);
}

static void begin_edit(struct quo_entry_id id)
{
    const struct quo_edit_request request = {.post = post_with(id),
                                             .value = quo_slice_of("edited"),
                                             .consistency = cw_want(&w, QUO_LEVEL_EVENTUAL, true)};
    struct quo_job *job;

    assert_int_equal(quo_service_edit_entry(w.services[0].service, &request, on_answer, NULL, &job),
                     QUO_OK);
    world_end_turn(&w);
}

static void begin_delete(struct quo_entry_id id)
{
    const struct quo_entry_request request = {.is_delete = true,
                                              .ns = &w.map.namespaces[0],
                                              .name = quo_slice_of("t"),
                                              .id = id,
                                              .consistency = cw_want(&w, QUO_LEVEL_STRONG, true)};
    struct quo_job *job;

    assert_int_equal(
        quo_service_get_or_delete_entry(w.services[1].service, &request, on_answer, NULL, &job),
        QUO_OK);
    world_end_turn(&w);
}

static void on_trimmed(void *context, const struct quo_deletion_answer *answer)
{
    on_answer(context, answer->response);
}

static void begin_trimming(struct quo_entry_id)
{
    const struct quo_deletion_request request = {.ns = &w.map.namespaces[0],
                                                 .collection = QUO_COLLECTION_TIMELINE,
                                                 .name = quo_slice_of("t"),
                                                 .consistency =
                                                     cw_want(&w, QUO_LEVEL_QUORUM, true)};
    struct quo_job *job;

    assert_int_equal(
        quo_service_delete_records(w.services[1].service, &request, on_trimmed, NULL, &job),
        QUO_OK);
    world_end_turn(&w);
}

static const char *shown_in(const char *name)
{
    const struct quo_page_request request = {.ns = &w.map.namespaces[0],
                                             .name = quo_slice_of(name),
                                             .limit = 10,
                                             .consistency = cw_want(&w, QUO_LEVEL_ALL, false)};

    assert_int_equal(
        quo_service_page(w.services[1].service, &request, cw_on_page, &page, &page.job), QUO_OK);
    world_end_turn(&w);
    world_run(&w);
    assert_int_equal(page.verdict, QUO_VERDICT_FOUND);
    assert_in_range(page.count, 0, 1);
    return page.count > 0 ? page.entries[0].value : "";
}

static void drop_claim(void)
{
    uint8_t key[QUO_TIMELINE_KEY_MAX];
    const size_t len = quo_claim_key(quo_slice_of("t"), &entry.id.opid, key);

    for (int i = 0; i < WORLD_REPLICAS; i++)
        replica_drop(replica_key(&w.replicas[i], quo_collection_ns(3, QUO_COLLECTION_TIMELINE),
                                 quo_slice(key, len)));
}

static bool is_for_first_proxy(const struct world_frame *frame)
{
    return frame->to == 0;
}

/* The proxy stalls with the replies to the edit's read, while another one deletes the post. */
static bool does_stalled_edit_restore(enum quo_mutant mutant)
{
    quo_mutant_planted = mutant;
    cw_init(&w, 1);
    append_post(0);
    begin_edit(entry.id);
    cw_run_but(&w, is_for_first_proxy);
    world_skip(&w, 1);
    begin_delete(entry.id);
    cw_run_but(&w, is_for_first_proxy);
    assert_int_equal(got.verdict, QUO_VERDICT_WRITTEN);
    world_skip(&w, 2); /* The second tombstone is a millisecond ahead. */
    world_run(&w);
    const bool is_back = shown_in("t")[0] != 0;
    world_free(&w);
    quo_mutant_planted = QUO_MUTANT_NONE;
    return is_back;
}

TEST(a_stalled_edit_loses_to_a_delete)
{
    assert_false(does_stalled_edit_restore(QUO_MUTANT_NONE));
    assert_true(does_stalled_edit_restore(QUO_MUTANT_EDIT_TAGGED_LATE));
}

static bool is_tombstone_of_second_proxy(const struct world_frame *frame)
{
    return frame->from == 1 && frame->type == QUO_MESSAGE_STORE;
}

/* The delete's tombstone is on its way while a later edit reads and writes the entry. */
static bool does_edit_outlive(void (*begin)(struct quo_entry_id), enum quo_mutant mutant)
{
    quo_mutant_planted = mutant;
    cw_init(&w, 1);
    append_post(0);
    begin(entry.id);
    cw_run_but(&w, is_tombstone_of_second_proxy);
    world_skip(&w, 1);
    begin_edit(entry.id);
    cw_run_but(&w, is_tombstone_of_second_proxy);
    assert_int_equal(got.verdict, QUO_VERDICT_WRITTEN);
    got.verdict = 0;
    world_run(&w);
    assert_int_equal(got.verdict, QUO_VERDICT_WRITTEN);
    const bool is_there = shown_in("t")[0] != 0;
    world_free(&w);
    quo_mutant_planted = QUO_MUTANT_NONE;
    return is_there;
}

TEST(a_delete_beats_an_edit_that_overlaps_it)
{
    assert_false(does_edit_outlive(begin_delete, QUO_MUTANT_NONE));
    assert_true(does_edit_outlive(begin_delete, QUO_MUTANT_ENTRY_DELETED_ONCE));
    assert_false(does_edit_outlive(begin_trimming, QUO_MUTANT_NONE));
    assert_true(does_edit_outlive(begin_trimming, QUO_MUTANT_ENTRY_TRIMMED_ONCE));
}

/* The follower has no record of the post, as if its delete had been collected. */
static bool does_edit_pass_gate(enum quo_mutant mutant)
{
    quo_mutant_planted = mutant;
    cw_init(&w, 1);
    append_post(0);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].floor = quo_floor_of_ms(w.wall_ms - 1);
    begin_edit(entry.id);
    world_run(&w);
    copy_post(entry.id);
    assert_int_equal(got.verdict, QUO_VERDICT_WRITTEN);
    const bool is_back = shown_in("home")[0] != 0;
    world_free(&w);
    quo_mutant_planted = QUO_MUTANT_NONE;
    return is_back;
}

TEST(an_edit_is_not_copied_to_where_its_delete_may_have_been_collected)
{
    assert_false(does_edit_pass_gate(QUO_MUTANT_NONE));
    assert_true(does_edit_pass_gate(QUO_MUTANT_EDIT_IGNORES_GATE));
}

TEST(an_unclaimed_entry_is_neither_copied_nor_edited)
{
    cw_init(&w, 1);
    append_post(KEY);
    drop_claim();
    copy_post(entry.id);
    assert_int_equal(got.verdict, QUO_VERDICT_ABSENT);
    assert_false(got.has_record);
    begin_edit(entry.id);
    world_run(&w);
    assert_int_equal(got.verdict, QUO_VERDICT_ABSENT);
    assert_string_equal(shown_in("t"), "");
    world_free(&w);
}

TEST(the_id_of_a_replaced_attempt_still_stands_for_the_post)
{
    cw_init(&w, 1);
    append_post(KEY);
    const struct quo_entry_id replaced = entry.id;
    copy_post(replaced);
    drop_claim();
    append_post(KEY);
    copy_post(replaced);
    assert_string_equal(shown_in("home"), "first");
    begin_edit(replaced);
    world_run(&w);
    copy_post(replaced);
    assert_string_equal(shown_in("t"), "edited");
    assert_string_equal(shown_in("home"), "edited");
    world_wait(&w, 10);
    begin_delete(replaced);
    world_run(&w);
    copy_post(replaced);
    assert_string_equal(shown_in("home"), "");
    world_free(&w);
}

TEST(no_copy_is_sent_at_or_below_the_gate_of_its_original)
{
    cw_init(&w, 1);
    append_post(KEY);
    for (int i = 0; i < WORLD_REPLICAS; i++)
        w.replicas[i].floor = quo_floor_of_ms(w.wall_ms);
    copy_post(entry.id);
    assert_int_equal(got.refusal, QUO_NACK);
    assert_int_equal(got.outcome, QUO_NOT_APPLIED);
    assert_string_equal(shown_in("home"), "");
    world_free(&w);
}
