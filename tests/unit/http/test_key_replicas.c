/* What is made of what each replica says of a key. */
#include "proxy/change/intent.h"
#include "proxy/http/keys/replicas.h"
#include "tests/support/test.h"

#define NOW_MS 1000000u

static struct quo_map map;
static struct quo_key_replicas replicas;

static int setup(void **state)
{
    (void)state;
    memset(&map, 0, sizeof map);
    map.node_count = 3;
    replicas = (struct quo_key_replicas){.count = 3};
    for (uint8_t i = 0; i < 3; i++) {
        map.nodes[i].replica = replicas.of[i].replica = 101u + i;
        replicas.of[i].node = i;
        snprintf(map.nodes[i].name, sizeof map.nodes[i].name, "node-%u", i + 1u);
    }
    return 0;
}

AROUND_EACH_TEST(setup, NULL);

static struct quo_version version_at(uint64_t ms)
{
    return (struct quo_version){ms << 16, 7};
}

/* Replica `i` holds this record, and shows it or says only which version it is. */
static void say_record(uint8_t i, const struct quo_record *record, bool shows_it)
{
    uint8_t bytes[512], body[1024];
    struct quo_slice entry;
    struct quo_msg_reply reply = {.flags = QUO_REPLY_DURABLE, .version = record->version};

    assert_true(quo_record_size(record) <= sizeof bytes);
    quo_record_encode(record, bytes);
    if (shows_it) {
        reply.flags |= QUO_REPLY_VALUE;
        reply.record = quo_slice(bytes, quo_record_size(record));
    }
    quo_msg_reply_encode(&reply, body);
    quo_key_replicas_store_answer(&replicas, i, quo_slice(body, quo_msg_reply_size(&reply)), 400,
                                  &entry);
    assert_int_equal(entry.len, 0);
}

static void say_value(uint8_t i, uint64_t ms, const char *value)
{
    say_record(i,
               &(struct quo_record){.flags = QUO_RECORD_BLIND,
                                    .version = version_at(ms),
                                    .value = quo_slice_of(value)},
               true);
}

static void say_status(uint8_t i, enum quo_status status)
{
    const struct quo_msg_reply reply = {.status = (uint8_t)status};
    struct quo_slice entry;
    uint8_t body[256];

    quo_msg_reply_encode(&reply, body);
    quo_key_replicas_store_answer(&replicas, i, quo_slice(body, quo_msg_reply_size(&reply)), 400,
                                  &entry);
}

static void expect_parts(const char *const *parts)
{
    struct quo_text text = {0};

    quo_key_replicas_render(&replicas, &map, NOW_MS, &text);
    assert_false(text.failed);
    for (; *parts != NULL; parts++) {
        if (strstr(text.data, *parts) == NULL)
            fail_msg("%s is not in %s", *parts, text.data);
    }
    quo_text_free(&text);
}
#define EXPECT(...) expect_parts((const char *const[]){__VA_ARGS__, NULL})

TEST(all_have_the_newest)
{
    for (uint8_t i = 0; i < 3; i++)
        say_value(i, 1000, "red");
    EXPECT("{\"n\":3,\"agree\":3,\"summary\":\"All 3 replicas have the newest value.\"",
           "{\"node\":\"node-1\",\"state\":\"newest\",\"etag\":\"\\\"",
           "\"changed\":\"1970-01-01T00:00:01.000Z\",\"size\":3,\"disk\":true,\"ms\":0.4}");
}

TEST(one_is_behind_and_one_is_silent)
{
    say_value(0, 1000, "red");
    say_value(1, 2000, "blue");
    EXPECT("\"agree\":1",
           "\"1 of 3 replicas has the newest value; node-1 has something older; node-3 did not",
           " answer. A read at level eventual may show that.\"",
           "{\"node\":\"node-1\",\"state\":\"older\"", "{\"node\":\"node-3\",\"state\":\"silent\"");
}

TEST(a_delete_is_as_good_as_nothing)
{
    say_record(0,
               &(struct quo_record){.flags = QUO_RECORD_BLIND | QUO_RECORD_TOMBSTONE,
                                    .version = version_at(3000)},
               true);
    say_value(1, 2000, "blue");
    say_status(2, QUO_OK);
    EXPECT("\"agree\":2",
           "\"1 of 3 replicas has the delete; node-3 has nothing; node-2 has something older. ",
           "\"state\":\"deleted\"", "{\"node\":\"node-3\",\"state\":\"absent\",\"ms\"");
}

TEST(nobody_has_anything)
{
    say_status(0, QUO_OK);
    say_status(1, QUO_OK);
    say_status(2, QUO_BUSY);
    EXPECT("\"agree\":2", "\"2 of 3 replicas have nothing; node-3 refused to say.\"",
           "\"state\":\"refused\",\"reason\":\"a limit is reached; nothing was done\"");
}

TEST(what_expired_is_told)
{
    const struct quo_record record = {.flags = QUO_RECORD_BLIND | QUO_RECORD_EXPIRES,
                                      .version = version_at(2000),
                                      .ttl_ms = 500,
                                      .value = quo_slice_of("x")};

    for (uint8_t i = 0; i < 3; i++)
        say_record(i, &record, true);
    EXPECT("\"agree\":3", "All 3 replicas have the value, which has expired.",
           "\"expires\":\"1970-01-01T00:00:02.500Z\"");
}

/* A read that went through consensus gives the value a newer version, and the same ETag. */
TEST(the_same_value_under_a_newer_ballot_is_the_same)
{
    struct quo_record record = {.version = version_at(2000),
                                .changed = version_at(1000),
                                .hist_from = version_at(1000),
                                .keyed_from = version_at(1000),
                                .value = quo_slice_of("red")};

    say_record(0, &record, true);
    say_record(1, &record, true);
    record.version = version_at(5000);
    say_record(2, &record, true);
    EXPECT("\"agree\":3", "All 3 replicas have the newest value.");
}

/* Large records are shown by one of those who hold them. */
TEST(a_record_that_one_shows_is_known_of_all)
{
    const struct quo_record record = {
        .flags = QUO_RECORD_BLIND, .version = version_at(2000), .value = quo_slice_of("large")};

    for (uint8_t i = 0; i < 3; i++)
        say_record(i, &record, false);
    assert_int_equal(quo_key_replicas_next_to_fetch(&replicas), 0);
    replicas.of[0].was_asked_in_full = true;
    assert_int_equal(quo_key_replicas_next_to_fetch(&replicas), 1);
    say_status(1, QUO_IO_ERROR); /* what it has said before stays true */
    say_record(1, &record, true);
    assert_int_equal(quo_key_replicas_next_to_fetch(&replicas), -1);
    say_record(2, &record, false);
    assert_int_equal(quo_key_replicas_next_to_fetch(&replicas), -1);
    EXPECT("\"agree\":3", "{\"node\":\"node-3\",\"state\":\"newest\",\"etag\"", "\"size\":5");
}

/* Only while the newest record says so. */
TEST(who_holds_the_key_is_named)
{
    struct quo_intent intent = {.ns = 2,
                                .key = quo_slice_of("bob"),
                                .next = {.flags = QUO_RECORD_BLIND, .version = version_at(1500)}};
    struct quo_record record = {.version = version_at(2000), .changed = version_at(1000)};
    struct quo_text text = {0};
    uint8_t bytes[256];

    map.namespaces[0] = (struct quo_namespace){.id = 2, .name = "bank"};
    map.namespace_count = 1;
    quo_opid_make_atomic(&intent.opid);
    assert_true(quo_intent_size(&intent) <= sizeof bytes);
    quo_intent_encode(&intent, bytes);
    record.flags = QUO_RECORD_INTENT;
    record.intent = quo_slice(bytes, quo_intent_size(&intent));
    say_record(0, &record, true);
    EXPECT("\"held\":{\"since\":\"1970-01-01T00:00:01.500Z\","
           "\"operation\":\"/v1/kv/bank/bob/operations/a7517e4b");
    record = (struct quo_record){.version = version_at(3000), .changed = version_at(1000)};
    say_record(1, &record, true);
    quo_key_replicas_render(&replicas, &map, NOW_MS, &text);
    assert_null(strstr(text.data, "held"));
    quo_text_free(&text);
}
