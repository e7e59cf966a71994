#include <sys/mman.h>
#include <unistd.h>

#include "quorate/map_file.h"
#include "quorate/map_snapshot.h"
#include "tests/support/test.h"

#define NODE(i)                                                                                    \
    "{\"name\": \"node-" #i "\", \"replica\": \"" #i                                               \
    "\", \"host\": \"127.0.0.1\", \"port\": 700" #i "}"
#define LEAVING                                                                                    \
    "{\"name\": \"node-4\", \"replica\": \"4\", \"host\": \"h\", \"port\": 4, \"leaving\": true}"
#define HEAD "{\"cluster\": \"c1\", \"epoch\": 4, \"replicas\": 3,\n"
#define NODES "\"nodes\": [" NODE(1) "," NODE(2) "," NODE(3) "],\n"
#define NAMESPACES "\"namespaces\": [{\"id\": 1, \"name\": \"default\", \"kind\": \"lww\"}]}"

static struct quo_map *map;
static char why[512];

static int fresh(void **state)
{
    (void)state;
    free(map);
    map = calloc(1, sizeof *map);
    why[0] = '\0';
    return map == NULL;
}

static int drop(void **state)
{
    (void)state;
    free(map);
    map = NULL;
    return 0;
}

AROUND_EACH_TEST(fresh, drop);

static enum quo_status parse(const char *json)
{
    fresh(NULL);
    return quo_map_parse(quo_slice_of(json), map, why, sizeof why);
}

static void expect_refused(const char *json, const char *sentence)
{
    assert_int_equal(parse(json), QUO_INVALID);
    assert_string_equal(why, sentence);
}

TEST(whole_document_is_read)
{
    assert_int_equal(
        parse("{\"namespaces\": [{\"id\": 16777215, \"name\": \"bank\", \"kind\": \"cas\","
              " \"n\": 2, \"rs\": 1, \"ws\": 2, \"read\": \"eventual\", \"write\": \"all\","
              " \"max_stale_ms\": 86400000, \"timeout_ms\": 60000, \"value_max\": 16777216,"
              " \"idempotency_retention\": 604800, \"require_idempotency_key\": true}],"
              " \"proxies\": [{\"name\": \"p\", \"host\": \"p.example\", \"port\": 65535},"
              " {\"port\": 1, \"host\": \"::1\", \"name\": \"q\"}],"
              " \"nodes\": [{\"name\": \"a\", \"replica\": \"ffffffffFFFFFFFF\","
              " \"host\": \"h.example\", \"port\": 65535, \"weight\": 1000000}," NODE(
                  2) "],"
                     " \"partitions\": 65536, \"replicas\": 2, \"epoch\": 4294967295,"
                     " \"cluster\": \"0123456789abcdef\"}"),
        QUO_OK);
    assert_int_equal(map->cluster, 0x0123456789abcdef);
    assert_int_equal(map->epoch, UINT32_MAX);
    assert_int_equal(map->replicas, 2);
    assert_int_equal(map->partition_count, 65536);
    assert_int_equal(map->node_count, 2);
    assert_string_equal(map->nodes[0].name, "a");
    assert_int_equal(map->nodes[0].replica, UINT64_MAX);
    assert_string_equal(map->nodes[0].host, "h.example");
    assert_int_equal(map->nodes[0].port, 65535);
    assert_int_equal(map->nodes[0].weight, 1000000);
    assert_int_equal(map->namespace_count, 1);
    const struct quo_namespace *ns = &map->namespaces[0];
    assert_int_equal(ns->id, 16777215);
    assert_string_equal(ns->name, "bank");
    assert_int_equal(ns->kind, QUO_KIND_CAS);
    assert_int_equal(ns->n, 2);
    assert_int_equal(ns->rs, 1);
    assert_int_equal(ns->ws, 2);
    assert_int_equal(ns->read_level, QUO_LEVEL_EVENTUAL);
    assert_int_equal(ns->write_level, QUO_LEVEL_ALL);
    assert_int_equal(ns->stale_ms, QUO_STALE_MAX_MS);
    assert_int_equal(ns->timeout_ms, 60000);
    assert_int_equal(ns->value_max, 16777216);
    assert_int_equal(ns->retention_s, 604800);
    assert_true(ns->require_idempotency_key);
    assert_int_equal(map->proxy_count, 2);
    assert_string_equal(map->proxies[0].name, "p");
    assert_string_equal(map->proxies[0].host, "p.example");
    assert_int_equal(map->proxies[0].port, 65535);
    assert_string_equal(map->proxies[1].name, "q");
    assert_string_equal(map->proxies[1].host, "::1");
    assert_int_equal(map->proxies[1].port, 1);
    assert_int_equal(map->entries[65535].n, 2);
    assert_int_equal(map->entries[65535].epoch, UINT32_MAX);
}

TEST(defaults_are_filled_in)
{
    assert_int_equal(parse(HEAD NODES NAMESPACES), QUO_OK);
    assert_int_equal(map->partition_count, QUO_PARTITIONS_DEFAULT);
    assert_int_equal(map->nodes[2].weight, 100);
    const struct quo_namespace *ns = &map->namespaces[0];
    assert_int_equal(ns->n, 3);
    assert_int_equal(ns->rs, 2);
    assert_int_equal(ns->ws, 2);
    assert_int_equal(ns->read_level, QUO_LEVEL_STRONG);
    assert_int_equal(ns->write_level, QUO_LEVEL_STRONG);
    assert_int_equal(ns->timeout_ms, QUO_TIMEOUT_DEFAULT_MS);
    assert_int_equal(ns->value_max, QUO_VALUE_MAX_DEFAULT);
    assert_int_equal(ns->retention_s, QUO_RETENTION_DEFAULT_S);
    assert_false(ns->require_idempotency_key);
    assert_int_equal(map->proxy_count, 0);
    assert_int_equal(map->entries[0].n, 3);
}

/* Even N: a majority is more than half. */
TEST(majorities_of_even_n)
{
    assert_int_equal(parse(HEAD NODES "\"namespaces\": [{\"id\": 1, \"name\": \"d\","
                                      " \"kind\": \"lww\", \"n\": 2}]}"),
                     QUO_OK);
    assert_int_equal(map->namespaces[0].rs, 2);
    assert_int_equal(map->namespaces[0].ws, 2);
}

TEST(unknown_members_are_errors)
{
    expect_refused("{\"clutser\": 1}", "line 1: unknown member 'clutser'");
    expect_refused("{\"nodes\": [" NODE(1) ",\n{\"prot\": 1}]}",
                   "line 2: nodes[1]: unknown member 'prot'");
    expect_refused("{\"proxies\": [{\"weight\": 1}]}",
                   "line 1: proxies[0]: unknown member 'weight'");
    expect_refused("{\"namespaces\": [\n{\"id\": 1,\n\"\": 1}]}",
                   "line 3: namespaces[0]: unknown member ''");
}

TEST(members_may_come_once)
{
    expect_refused("{\"epoch\": 1,\n\"epoch\": 1}", "line 2: 'epoch' appears twice");
    expect_refused("{\"nodes\": [], \"nodes\": []}", "line 1: 'nodes' appears twice");
    expect_refused("{\"nodes\": [{\"port\": 1, \"port\": 2}]}",
                   "line 1: nodes[0]: 'port' appears twice");
}

TEST(missing_members_are_errors)
{
    expect_refused("{}", "line 1: 'cluster' is missing");
    expect_refused(HEAD "\"namespaces\": []}", "line 2: 'nodes' is missing");
    expect_refused("{\"nodes\": [" NODE(1) ", {\"name\": \"x\"}]}",
                   "line 1: nodes[1]: 'replica' is missing");
    expect_refused("{\"proxies\": [{\"name\": \"x\", \"port\": 1}]}",
                   "line 1: proxies[0]: 'host' is missing");
    expect_refused("{\"namespaces\": [{\"id\": 1, \"name\": \"x\"}]}",
                   "line 1: namespaces[0]: 'kind' is missing");
}

/* Puts `value` where a node's port is expected. */
static void expect_port_refused(const char *value)
{
    char json[256];
    snprintf(json, sizeof json, "{\"nodes\": [" NODE(1) ", {\"port\": %s}]}", value);
    expect_refused(json, "line 1: nodes[1].port: must be a whole number from 1 to 65535");
}

TEST(numbers_are_whole_and_in_range)
{
    static const char *const wrong[] = {
        "0",
        "65536",
        "-1",
        "-0",
        "1.0",
        "1e3",
        "null",
        "true",
        "\"1\"",
        "[1]",
        "{}",
        "18446744073709551617",
        "99999999999999999999999999999999",
        "1E0",
        "0.5",
    };
    for (size_t i = 0; i < QUO_COUNT(wrong); i++)
        expect_port_refused(wrong[i]);
}

TEST(retention_is_in_range)
{
    static const char *const wrong[] = {"0", "604801", "1.5", "true", "\"600\"", "null"};
    for (size_t i = 0; i < QUO_COUNT(wrong); i++) {
        char json[128];
        snprintf(json, sizeof json, "{\"namespaces\": [{\"idempotency_retention\": %s}]}",
                 wrong[i]);
        expect_refused(json, "line 1: namespaces[0].idempotency_retention: must be a whole number "
                             "from 1 to 604800");
    }
}

TEST(switches_are_true_or_false)
{
    static const char *const wrong[] = {"0", "1", "\"true\"", "null", "[true]", "{}"};
    for (size_t i = 0; i < QUO_COUNT(wrong); i++) {
        char json[128];
        snprintf(json, sizeof json, "{\"namespaces\": [{\"require_idempotency_key\": %s}]}",
                 wrong[i]);
        expect_refused(json,
                       "line 1: namespaces[0].require_idempotency_key: must be true or false");
    }
    expect_refused("true", "line 1: the document: must be an object");
    expect_refused("{\"nodes\": [true]}", "line 1: nodes[0]: must be an object");
    expect_refused("{\"proxies\": false}", "line 1: proxies: must be a list");
    static const char json[] = HEAD NODES "\"namespaces\": [{\"id\": 1, \"name\": \"d\","
                                          " \"require_idempotency_key\": %s, \"kind\": \"%s\"}]}";
    char text[1024];
    snprintf(text, sizeof text, json, "false", "lww");
    assert_int_equal(parse(text), QUO_OK);
    assert_false(map->namespaces[0].require_idempotency_key);
    snprintf(text, sizeof text, json, "true", "mixed");
    assert_int_equal(parse(text), QUO_OK);
    assert_true(map->namespaces[0].require_idempotency_key);
    snprintf(text, sizeof text, json, "true", "crdt");
    expect_refused(text, "line 3: namespaces[0]: require_idempotency_key must be false unless kind "
                         "is cas or mixed");
}

TEST(ids_are_hexadecimal_text)
{
    static const char *const wrong[] = {"1",
                                        "\"\"",
                                        "\"0\"",
                                        "\"0x1\"",
                                        "\"g\"",
                                        "\"-1\"",
                                        "\" 1\"",
                                        "\"0000000000000000\"",
                                        "\"12345678901234567\"",
                                        "\"1\\u0000\"",
                                        "null"};
    for (size_t i = 0; i < QUO_COUNT(wrong); i++) {
        char json[128];
        snprintf(json, sizeof json, "{\"cluster\": %s}", wrong[i]);
        expect_refused(json,
                       "line 1: cluster: must be 1 to 16 hexadecimal digits in quotes, not all 0");
    }
}

TEST(texts_and_words_are_checked)
{
    expect_refused("{\"nodes\": [{\"name\": \"\"}]}",
                   "line 1: nodes[0].name: must be text of 1 to 63 bytes");
    expect_refused("{\"nodes\": [{\"name\": \"a\\u0000b\"}]}",
                   "line 1: nodes[0].name: must be text of 1 to 63 bytes");
    expect_refused("{\"nodes\": [{\"name\": \"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
                   "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\"}]}",
                   "line 1: nodes[0].name: must be text of 1 to 63 bytes");
    expect_refused("{\"nodes\": [{\"host\": 1}]}",
                   "line 1: nodes[0].host: must be text of 1 to 255 bytes");
    expect_refused("{\"namespaces\": [{\"kind\": \"LWW\"}]}",
                   "line 1: namespaces[0].kind: must be \"lww\", \"cas\", \"mixed\" or \"crdt\"");
    expect_refused("{\"namespaces\": [{\"write\": \"one\"}]}",
                   "line 1: namespaces[0].write: must be \"eventual\", \"session\", \"quorum\", "
                   "\"strong\" or \"all\"");
    expect_refused("{\"namespaces\": [{\"read\": 1}]}",
                   "line 1: namespaces[0].read: must be \"eventual\", \"session\", \"bounded\", "
                   "\"quorum\", \"strong\" or \"all\"");
}

TEST(shapes_are_checked)
{
    expect_refused("[]", "line 1: the document: must be an object");
    expect_refused("\n7", "line 2: the document: must be an object");
    expect_refused("null", "line 1: the document: must be an object");
    expect_refused("{\"nodes\": {}}", "line 1: nodes: must be a list");
    expect_refused("{\"nodes\": 3}", "line 1: nodes: must be a list");
    expect_refused("{\"nodes\": [[", "line 1: nodes[0]: must be an object");
    expect_refused("{\"nodes\": [3]}", "line 1: nodes[0]: must be an object");
    expect_refused("{\"proxies\": {}}", "line 1: proxies: must be a list");
    expect_refused("{\"proxies\": [[", "line 1: proxies[0]: must be an object");
    expect_refused("{\"proxies\": [{\"name\": {}}]}",
                   "line 1: proxies[0].name: must be text of 1 to 63 bytes");
    expect_refused("{\"proxies\": [{\"port\": 0}]}",
                   "line 1: proxies[0].port: must be a whole number from 1 to 65535");
    expect_refused("{\"nodes\": [\"x\"]}", "line 1: nodes[0]: must be an object");
    expect_refused("{\"cluster\": []}",
                   "line 1: cluster: must be 1 to 16 hexadecimal digits in quotes, not all 0");
}

TEST(syntax_errors_name_the_line)
{
    assert_int_equal(parse("{\n\"cluster\": \"1\",\n,}"), QUO_INVALID);
    assert_memory_equal(why, "line 3: parse error: ", 21);
    assert_null(strchr(why, '\n'));
    assert_int_equal(parse(""), QUO_INVALID);
    assert_memory_equal(why, "line 1: parse error: premature EOF", 34);
    assert_int_equal(parse("{\"cluster\":\n\n"), QUO_INVALID);
    assert_memory_equal(why, "line 3: parse error: premature EOF", 34);
    assert_int_equal(parse(HEAD NODES NAMESPACES " {}"), QUO_INVALID);
    assert_memory_equal(why, "line 3: parse error: trailing garbage", 37);
    assert_int_equal(parse("{ // no comments\n}"), QUO_INVALID);
    assert_memory_equal(why, "line 1: lexical error: ", 23);
    assert_int_equal(parse("{\"clu\xffster\": 1}"), QUO_INVALID);
    assert_memory_equal(why, "line 1: lexical error: ", 23);
}

TEST(whole_map_is_checked)
{
    expect_refused(HEAD "\"nodes\": [" NODE(1) "," NODE(2) "],\n" NAMESPACES,
                   "there must be at least as many nodes as replicas");
    expect_refused(HEAD "\"nodes\": [" NODE(1) "," NODE(2) "," NODE(2) "],\n" NAMESPACES,
                   "line 2: nodes[2]: replica is the id of an earlier node");
    expect_refused(
        HEAD NODES "\"namespaces\": [{\"id\": 1, \"name\": \"d\", \"kind\": \"lww\","
                   " \"rs\": 1}]}",
        "line 3: namespaces[0]: rs + ws must be above n, or a read could miss a completed write");
    expect_refused(HEAD "\"proxies\": [{\"name\": \"p\", \"host\": \"h\", \"port\": 1},"
                        " {\"name\": \"p\", \"host\": \"h\", \"port\": 2}],\n" NODES NAMESPACES,
                   "line 2: proxies[1]: name is that of an earlier proxy");
    expect_refused(HEAD NODES "\"namespaces\": [{\"id\": 1, \"name\": \"d\", \"kind\": \"cas\","
                              " \"write\": \"eventual\"}]}",
                   "line 3: namespaces[0]: write must not be eventual in a cas namespace");
    expect_refused(HEAD "\"partitions\": 1000,\n" NODES NAMESPACES,
                   "partitions must be a power of two, at most 65536");
}

/* What Windows' editors make of a file. */
TEST(marks_and_line_ends_are_no_matter)
{
    static const char sentence[] = "the text is in UTF-16: save the file as UTF-8";
    assert_int_equal(parse("\xef\xbb\xbf" HEAD NODES NAMESPACES), QUO_OK);
    assert_int_equal(map->epoch, 4);
    assert_int_equal(
        parse("{\"cluster\": \"c1\",\r\n\"epoch\": 4, \"replicas\": 3,\r\n" NODES NAMESPACES
              "\r\n"),
        QUO_OK);
    expect_refused("\xff\xfe{", sentence);
    expect_refused("\xfe\xff", sentence);
    fresh(NULL);
    assert_int_equal(quo_map_parse(quo_slice("{\0}", 4), map, why, sizeof why), QUO_INVALID);
    assert_string_equal(why, sentence);
}

static char *append(char *at, const char *text)
{
    memcpy(at, text, strlen(text));
    return at + strlen(text);
}

TEST(lists_are_limited)
{
    char *json = malloc(64 * 1024), *at = append(json, "{\"namespaces\": [");
    assert_non_null(json);
    for (unsigned i = 0; i <= QUO_NAMESPACES_MAX; i++)
        at += snprintf(at, 128, "%s{\"id\": %u, \"name\": \"n%u\", \"kind\": \"lww\"}",
                       i == 0 ? "" : ",", i + 1, i);
    *append(at, "]}") = '\0';
    expect_refused(json, "line 1: namespaces[256]: there must be at most 256 namespaces");
    at = append(json, "{\"proxies\": [");
    for (unsigned i = 0; i <= QUO_PROXIES_MAX; i++)
        at += snprintf(at, 128, "%s{\"name\": \"p%u\", \"host\": \"h\", \"port\": %u}",
                       i == 0 ? "" : ",", i, i + 1);
    *append(at, "]}") = '\0';
    expect_refused(json, "line 1: proxies[64]: there must be at most 64 proxies");
    free(json);
}

TEST(large_documents_are_refused_unread)
{
    char *json = malloc(QUO_MAP_FILE_MAX + 1);
    assert_non_null(json);
    memset(json, ' ', QUO_MAP_FILE_MAX + 1);
    assert_int_equal(quo_map_parse(quo_slice(json, QUO_MAP_FILE_MAX + 1), map, why, sizeof why),
                     QUO_TOO_LARGE);
    assert_string_equal(why, "larger than 4194304 bytes");
    /* Deep nesting ends at the first list that is none. */
    memset(json, '[', QUO_MAP_FILE_MAX);
    assert_int_equal(quo_map_parse(quo_slice(json, QUO_MAP_FILE_MAX), map, why, sizeof why),
                     QUO_INVALID);
    free(json);
}

TEST(every_beginning_is_refused)
{
    static const char json[] = HEAD NODES NAMESPACES;
    for (size_t len = 0; len < sizeof json - 1; len++) {
        char *exact = malloc(len + 1);
        assert_non_null(exact);
        memcpy(exact, json, len);
        memset(map, 0, offsetof(struct quo_map, entries));
        assert_int_equal(quo_map_parse(quo_slice(exact, len), map, why, sizeof why), QUO_INVALID);
        free(exact);
    }
}

TEST(files_are_loaded)
{
    static const char good[] = HEAD NODES NAMESPACES, bad[] = HEAD "\"x\": 1}";
    struct quo_map_snapshot *loaded;
    char path[64], expected[128];
    int fd = memfd_create("map", MFD_CLOEXEC);
    assert_int_equal(write(fd, good, strlen(good)), strlen(good));
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    assert_int_equal(quo_map_snapshot_read_file(path, &loaded, why, sizeof why), QUO_OK);
    assert_int_equal(loaded->map.epoch, 4);
    quo_map_snapshot_release(loaded);

    assert_int_equal(ftruncate(fd, 0), 0);
    assert_int_equal(pwrite(fd, bad, strlen(bad), 0), strlen(bad));
    assert_int_equal(quo_map_snapshot_read_file(path, &loaded, why, sizeof why), QUO_INVALID);
    snprintf(expected, sizeof expected, "%s: line 2: unknown member 'x'", path);
    assert_string_equal(why, expected);
    close(fd);
}

TEST(unreadable_files_are_errors)
{
    struct quo_map_snapshot *loaded;
    assert_int_equal(quo_map_snapshot_read_file("/nonexistent/map", &loaded, why, sizeof why),
                     QUO_NOT_FOUND);
    assert_string_equal(why, "/nonexistent/map: No such file or directory");
    assert_int_equal(quo_map_snapshot_read_file("/tmp", &loaded, why, sizeof why), QUO_IO_ERROR);
    assert_string_equal(why, "/tmp: Is a directory");
    assert_int_equal(quo_map_snapshot_read_file("/dev/zero", &loaded, why, sizeof why),
                     QUO_TOO_LARGE);
    assert_string_equal(why, "/dev/zero: larger than 4194304 bytes");
}

/* Ten nodes and 16 partitions, of which some are moving. */
static void fill_moving(void)
{
    char why_not[200];
    fresh(NULL);
    map->cluster = 7;
    map->epoch = 12;
    map->replicas = 3;
    map->partition_count = 16;
    map->node_count = 10;
    for (uint32_t i = 0; i < map->node_count; i++) {
        struct quo_node_info *node = &map->nodes[i];
        *node = (struct quo_node_info){.replica = 100 + i, .port = 7000, .weight = 100 + i};
        snprintf(node->name, sizeof node->name, "node-%u", i);
        snprintf(node->host, sizeof node->host, "10.0.0.%u", i);
    }
    map->nodes[9].seat = 102;
    map->nodes[2].leaving = true;
    map->proxy_count = 1;
    map->proxies[0] = (struct quo_proxy_info){.name = "proxy-1", .host = "::1", .port = 9};
    map->namespace_count = 2;
    /* Static, so that its padding is zero: maps are compared byte by byte. */
    static const struct quo_namespace first = {.id = 5,
                                               .name = "default",
                                               .kind = QUO_KIND_MIXED,
                                               .n = 3,
                                               .rs = 2,
                                               .ws = 2,
                                               .read_level = QUO_LEVEL_SESSION,
                                               .write_level = QUO_LEVEL_ALL,
                                               .timeout_ms = 700,
                                               .stale_ms = 400,
                                               .read_else = QUO_LEVEL_EVENTUAL,
                                               .read_within_ms = 50,
                                               .value_max = 99,
                                               .retention_s = 60,
                                               .weight = 1,
                                               .ttl_s = 3600,
                                               .bytes_max = UINT64_C(5000000000000),
                                               .require_idempotency_key = true};
    memcpy(&map->namespaces[0], &first, sizeof first);
    memcpy(&map->namespaces[1], &first, sizeof first);
    map->namespaces[1].id = 6;
    map->namespaces[1].stale_ms = map->namespaces[1].read_within_ms = 0;
    map->namespaces[1].read_else = 0;
    memcpy(map->namespaces[1].name, "private", sizeof "private");
    map->plan = (struct quo_map_plan){.id = 3, .destroyed = true};
    map->cancelled = 2;
    map->removed_count = 2;
    map->removed[0] = (struct quo_removed_node){.name = "old-1", .time_s = 1767225600};
    map->removed[1] = (struct quo_removed_node){.name = "old-2", .time_s = 1767225601};
    quo_map_place(map);
    map->entries[4].state = QUO_ENTRY_JOINT;
    map->entries[5].state = QUO_ENTRY_GONE;
    for (uint32_t i = 4; i < 6; i++) {
        map->entries[i].n_next = 3;
        memcpy(map->entries[i].next, (uint64_t[]){100, 103, 109}, 3 * sizeof(uint64_t));
    }
    map->entries_digest = quo_map_digest_entries(map);
    quo_map_compute_target_replicas(map, true);
    assert_int_equal(quo_map_check(map, why_not, sizeof why_not), QUO_OK);
}

static void expect_read_as_written(void)
{
    struct quo_text text = {0}, again = {0};
    struct quo_map *written;
    quo_map_write(map, &text);
    written = map;
    map = NULL;
    if (parse(text.data) != QUO_OK)
        fail_msg("%s", why);
    assert_memory_equal(map, written, offsetof(struct quo_map, entries));
    for (uint32_t i = 0; i < map->partition_count; i++)
        assert_true(quo_entry_equal(&map->entries[i], &written->entries[i]));
    quo_map_write(map, &again);
    assert_string_equal(text.data, again.data);
    free(written);
    quo_text_free(&text);
    quo_text_free(&again);
}

TEST(what_is_written_is_read)
{
    fill_moving();
    expect_read_as_written();
    fill_moving();
    for (uint32_t i = 0; i < map->node_count; i++)
        snprintf(map->nodes[i].zone, sizeof map->nodes[i].zone, "zone-%u", (unsigned)i % 3);
    expect_read_as_written();
    fill_moving();
    map->plan.replicas = 5;
    struct quo_entry *longer = &map->entries[6];
    longer->replicas[3] = 100;
    while (quo_entry_has_replica(longer, longer->replicas[3]))
        longer->replicas[3]++;
    longer->n++;
    map->entries_digest = quo_map_digest_entries(map);
    quo_map_compute_target_replicas(map, false);
    expect_read_as_written();
}

/* Earlier releases refuse members that they do not know. */
TEST(zones_are_written_where_there_are_some)
{
    struct quo_text text = {0};
    fill_moving();
    quo_map_write(map, &text);
    assert_null(strstr(text.data, "zone"));
    quo_text_free(&text);
    expect_refused(HEAD "\"nodes\": [{\"name\": \"c\", \"replica\": \"3\","
                        " \"host\": \"h\", \"port\": 1, \"zone\": \"B\"}," NODE(1) "," NODE(
                            2) "],\n" NAMESPACES,
                   "line 2: nodes[0]: zone must be at most 63 of a-z, 0-9, _, . and -, first a "
                   "letter or a digit");
}

/* Puts `now` in the place of `before` in the text of a map with entries. */
static void expect_edit_refused(const char *before, const char *now, const char *sentence)
{
    struct quo_text text = {0}, edited = {0};
    fill_moving();
    quo_map_write(map, &text);
    const char *at = strstr(text.data, before);
    assert_non_null(at);
    quo_text_append(&edited, text.data, (size_t)(at - text.data));
    quo_text_add(&edited, "%s%s", now, at + strlen(before));
    assert_int_equal(parse(edited.data), QUO_INVALID);
    if (strstr(why, sentence) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", why, sentence);
    quo_text_free(&text);
    quo_text_free(&edited);
}

/* As earlier releases wrote it: who leaves must not go with all that it has. */
TEST(a_plan_without_its_moves_is_thought_out)
{
    struct quo_text text = {0}, cut = {0};
    fill_moving();
    quo_map_write(map, &text);
    const char *wanted = strstr(text.data, ",\n  \"wanted\"");
    assert_non_null(wanted);
    quo_text_append(&cut, text.data, (size_t)(wanted - text.data));
    quo_text_add(&cut, "}");
    if (parse(cut.data) != QUO_OK)
        fail_msg("%s", why);
    for (uint32_t i = 0; i < map->partition_count; i++) {
        struct quo_entry target;
        quo_map_get_target_entry(map, i, &target);
        assert_false(quo_entry_has_replica(&target, map->nodes[2].replica));
    }
    quo_text_free(&text);
    quo_text_free(&cut);
}

TEST(entries_are_not_for_hands)
{
    expect_edit_refused(">0,3,9", ">0,3,8", "changed by hand, and a map moves no data");
    expect_edit_refused(">0,3,9", ">0,3,10", "entries[4]: must name 3 nodes");
    expect_edit_refused(">0,3,9", ">0,3,3", "entries[4]: must name 3 nodes");
    expect_edit_refused(">0,3,9", ">0,3", "entries[4]: must name 3 nodes");
    expect_edit_refused("\"12:", "\"13:", "entries[0]: must name 3 nodes");
    expect_edit_refused("\"replicas\": 3", "\"replicas\": 4",
                        "replicas: must stay 3, since a map moves no data; put it back, and have "
                        "the cluster raise it: quorate replicas 4");
    expect_edit_refused(">0,3,9", ">0,3,9,", "entries[4]: must be like \"7:0,1,2\"");
    expect_edit_refused("\"12:", "12, \"12:", "entries[0]: must be like");
    expect_edit_refused("\"partitions\": 16", "\"partitions\": 32", "one for each of the 32");
    expect_edit_refused("\"id\": 3", "\"id\": 0", "plan.id: must be a whole number from 1");
    expect_edit_refused("\"4:", "\"4:,", "]: must be like \"17:0,1,2\"");
    expect_edit_refused("\"4:", "\"5:", "]: must be like \"17:0,1,2\"");
    expect_edit_refused("\"4:", "\"4:2,", "wanted: partition 4 must have 3 nodes of the list");
    expect_edit_refused("\"4:", "\"16:", "wanted: is for partitions of the map");
    expect_edit_refused("\"wanted\": [", "\"wanted\": [], \"x\": [", "unknown member 'x'");
    expect_refused(HEAD "\"nodes\": [" NODE(1) "," NODE(2) "," NODE(3) "," LEAVING
                                                                       "],\n" NAMESPACES,
                   "nodes[3].leaving: is for maps with entries only");
}
