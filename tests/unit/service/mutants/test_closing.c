/* Writes and transactions that are under way while their keys are closed, restored and opened. */
#include "proxy/http/common/closed.h"
#include "tests/unit/service/batch_world.h"
#include "tests/unit/service/mutants/needed.h"

enum { FIRST = 0x1111, SECOND = 0x2222 };

/* Closes the keys of namespace cas that begin with "a". The id 0 opens them. */
static void close_under(uint64_t id)
{
    struct quo_closing *closing = &w.map.closings.list[0];

    w.map.closings.count = 1;
    *closing = (struct quo_closing){
        .ns = 1, .prefix = "61", .id = id, .epoch = ++w.map.epoch, .restored_ms = w.wall_ms};
    snprintf(closing->command, sizeof closing->command, "%s", id != 0 ? "restore" : "");
}

static struct quo_request request_of(uint64_t id, enum quo_request_type type, const char *key)
{
    struct quo_request ret = world_request(&w, 0, type, key, type == QUO_REQUEST_PUT ? "1" : NULL);

    ret.consistency.closing = id;
    return ret;
}

static bool is_refused(const struct kept_answer *answer)
{
    return answer->response.refusal == QUO_CLOSED && answer->response.outcome == QUO_NOT_APPLIED;
}

static bool can_write(uint64_t id, const char *key)
{
    const struct quo_request put = request_of(id, QUO_REQUEST_PUT, key);

    world_do(&w, 0, &put, &single);
    assert_true(single.response.verdict == QUO_VERDICT_WRITTEN || is_refused(&single));
    return !is_refused(&single);
}

static bool only_the_closer_writes(void)
{
    init_batch_world(1, 1);
    close_under(FIRST);
    bool is_right = can_write(FIRST, "a") && can_write(0, "b") && !can_write(0, "a");
    close_under(SECOND);
    is_right = is_right && can_write(SECOND, "a") && !can_write(FIRST, "a");
    close_under(0);
    is_right = is_right && can_write(0, "a") && !can_write(SECOND, "a");
    world_free(&w);
    return is_right;
}

TEST(a_write_needs_the_id_of_the_present_closing)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_CLOSED_IS_MARKED, only_the_closer_writes());
}

struct traffic {
    size_t frames, bytes;
};

/* Counts what a write and a read of the key "b" send and receive, while "a" is closed in the
 * namespace with this id. Nothing is closed if that is 0. */
static struct traffic count_traffic_beside_closing(uint32_t ns)
{
    struct traffic ret = {0};

    init_batch_world(1, 1);
    if (ns != 0) {
        close_under(FIRST);
        w.map.closings.list[0].ns = ns;
    } else {
        w.map.epoch++;
    }
    for (int i = 0; i < 2; i++) {
        const struct quo_request asked =
            request_of(0, i == 0 ? QUO_REQUEST_PUT : QUO_REQUEST_GET, "b");

        world_submit(&w, 0, &asked, &single);
        for (world_end_turn(&w); w.count > 0; world_end_turn(&w)) {
            ret.frames++;
            ret.bytes += w.frames[0].len;
            world_deliver(&w, 0);
        }
        assert_int_equal(single.response.verdict, i == 0 ? QUO_VERDICT_WRITTEN : QUO_VERDICT_FOUND);
    }
    world_free(&w);
    return ret;
}

TEST(a_closing_adds_nothing_to_the_frames_of_other_namespaces)
{
    const struct traffic plain = count_traffic_beside_closing(0);
    const struct traffic other = count_traffic_beside_closing(2);
    const struct traffic same = count_traffic_beside_closing(1);

    assert_int_equal(other.frames, plain.frames);
    assert_int_equal(other.bytes, plain.bytes);
    assert_int_equal(same.frames, plain.frames);
    assert_in_range(same.bytes, plain.bytes, plain.bytes + plain.frames * QUO_MARK_SIZE);
}

TEST(writes_that_were_let_in_before_a_closing_stay_out_after_it)
{
    struct kept_answer late[3];

    init_batch_world(1, 1);
    const struct quo_request put = request_of(0, QUO_REQUEST_PUT, "a");
    for (size_t i = 0; i < QUO_COUNT(late); i++)
        world_submit(&w, 0, &put, &late[i]);
    close_under(FIRST);
    close_under(0);
    /* The late ones wait at the same key, and must not share a bundle with this one. */
    assert_true(can_write(0, "a"));
    for (size_t i = 0; i < QUO_COUNT(late); i++)
        assert_true(is_refused(&late[i]));
    world_free(&w);
}

TEST(an_old_map_with_a_raised_epoch_lets_no_write_in)
{
    struct kept_answer late;

    init_batch_world(1, 1);
    close_under(0);
    const struct quo_request put = request_of(0, QUO_REQUEST_PUT, "a");
    w.map.epoch += 100;
    world_submit(&w, 0, &put, &late);
    w.map.epoch -= 100;
    close_under(FIRST);
    world_run(&w);
    assert_true(late.calls == 1 && is_refused(&late));
    world_free(&w);
}

/* Returns whether key "a" stays as the restore has read it. The batch is stopped after so many
 * frames, and goes on after that read. */
static bool keeps_what_was_compared(int frames, const char *keys)
{
    struct world_frame held[WORLD_REPLICAS * 8];
    struct kept_answer compared;
    int count = 0;

    init_batch_world(2, 1);
    make_batch(QUO_REQUEST_ADD, keys);
    submit_batch();
    for (int i = 0; i < frames && w.count > 0; i++) {
        world_deliver(&w, 0);
        world_end_turn(&w);
    }
    for (; w.count > 0; count++) {
        assert_true(count < (int)QUO_COUNT(held));
        held[count] = world_take(&w, 0);
    }
    close_under(FIRST);
    const struct quo_request get = request_of(FIRST, QUO_REQUEST_GET, "a");
    for (int attempt = 0; attempt == 0 || compared.response.refusal == QUO_BUSY; attempt++) {
        assert_true(attempt < 5);
        world_do(&w, 1, &get, &compared);
        world_run(&w);
    }
    for (int i = 0; i < count; i++)
        w.frames[w.count++] = held[i];
    for (int ms = 0; ms < 50; ms++)
        world_pass(&w, 1);
    world_do(&w, 1, &get, &single);
    world_free(&w);
    return single.response.verdict == compared.response.verdict;
}

static bool settles_at_every_step(void)
{
    bool is_right = true;

    for (int frames = 0; frames < 40; frames++)
        is_right = is_right && keeps_what_was_compared(frames, "ab") &&
                   keeps_what_was_compared(frames, "ba");
    return is_right;
}

TEST(no_transaction_commits_behind_the_comparison)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_CLOSER_SKIPS_INTENT, settles_at_every_step());
}

static enum quo_change_code add_once(const char *key, uint64_t name)
{
    struct quo_request add = request_of(0, QUO_REQUEST_ADD, key);

    add.write.has_opid = true;
    quo_put_u64(add.write.opid.bytes + 8, name);
    add.write.opid.bytes[0] = 0x80;
    assert_true(quo_opid_is_keyed(&add.write.opid));
    world_do(&w, 0, &add, &single);
    return single.response.change.code;
}

static bool doubts_only_earlier_writes_of_restored_keys(bool is_batch)
{
    init_batch_world(1, 1);
    make_batch(QUO_REQUEST_ADD, "ba");
    run_batch(QUO_ATOMIC_WRITTEN);
    assert_int_equal(add_once("a", 1) | add_once("b", 1), QUO_CHANGE_DONE);
    world_wait(&w, QUO_WARM_IDLE_MS);
    close_under(0);
    world_wait(&w, 1);
    assert_int_equal(add_once("a", 2), QUO_CHANGE_DONE);
    assert_true(add_once("a", 2) == QUO_CHANGE_DONE && single.response.change.replayed);
    assert_true(add_once("b", 1) == QUO_CHANGE_DONE && single.response.change.replayed);
    submit_batch();
    for (int ms = 0; ms < 50; ms++)
        world_pass(&w, 1);
    const enum quo_change_code code =
        is_batch ? answers[ended.line].response.change.code : add_once("a", 1);
    world_free(&w);
    return code == QUO_CHANGE_HISTORY_LOST;
}

TEST(a_write_from_before_a_restore_is_not_replayed)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_UNDONE_IS_REPLAYED,
                        doubts_only_earlier_writes_of_restored_keys(false));
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_UNDONE_IS_REPLAYED,
                        doubts_only_earlier_writes_of_restored_keys(true));
}

static bool may_read_snapshot(const char *key, uint64_t taken_ms)
{
    static struct quo_parsed parsed;
    struct quo_problem problem;

    parsed = (struct quo_parsed){.request = &(struct quo_http_request){},
                                 .map = &w.map,
                                 .method = QUO_METHOD_GET,
                                 .route = QUO_ROUTE_KEY,
                                 .ns = &w.map.namespaces[0],
                                 .ask.snapshot.hlc = taken_ms << 16};
    parsed.key_len = quo_slice_copy(parsed.key, quo_slice_of(key)).len;
    if (quo_request_check_closed(&parsed, &problem))
        return true;
    assert_int_equal(problem.type, QUO_PROBLEM_SNAPSHOT_GONE);
    return false;
}

TEST(a_snapshot_from_before_a_restore_is_gone_for_the_restored_keys)
{
    init_batch_world(1, 1);
    close_under(0);
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_SNAPSHOT_OUTLIVES_RESTORE,
                        !may_read_snapshot("a", w.wall_ms - 1));
    assert_true(may_read_snapshot("a", w.wall_ms) && may_read_snapshot("b", w.wall_ms - 1));
    world_free(&w);
}

TEST(a_refusal_for_a_closing_that_the_map_lacks_counts_against_that_map)
{
    struct kept_answer answer;

    init_batch_world(1, 1);
    const _Atomic uint64_t *refused = &quo_service_stats(w.services[0].service)->map_refused;
    close_under(FIRST);
    assert_false(can_write(0, "a"));
    assert_int_equal(quo_counted(refused), 0);
    /* The nodes have the closing while they answer, but the proxy never does. */
    w.map.closings.count = 0;
    const struct quo_request put = request_of(0, QUO_REQUEST_PUT, "a");
    world_submit(&w, 0, &put, &answer);
    for (world_end_turn(&w); w.count > 0; world_end_turn(&w)) {
        w.map.closings.count = w.frames[0].to != 0;
        world_deliver(&w, 0);
    }
    assert_true(is_refused(&answer));
    assert_int_equal(quo_counted(refused), 1);
    world_free(&w);
}
