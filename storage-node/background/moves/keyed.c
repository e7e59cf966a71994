/* Handles additions with an Idempotency-Key for some time after a counter's replicas have changed
 * [J6]. Each such key belongs to one replica's slot, and before the change that may have been
 * another replica, whose slot may already contain the addition. This replica can rule that out only
 * once it has everything that the other one has. */
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/base/list.h"
#include "quorate/collection.h"
#include "quorate/note.h"
#include "quorate/slot.h"
#include "storage-node/background/internal.h"

/* Under META: "former", be16 partition -> be64 since_ms | be64 id of each former replica |
 * be64 earlier_ms | be32 ns. Older releases wrote no tail, which the length shows. */
#define TAIL_LEN 12u
#define PREFIX "former"
#define PREFIX_LEN (sizeof PREFIX - 1)
#define KEY_LEN (PREFIX_LEN + 2)
#define SLOTS_MAX 1024u /* per counter */
#define SLOTS_BYTES_MAX (16u * 1024 * 1024)
#define ANSWER_US 1000000u

/* A search through all slots of a counter. */
struct quo_slot_search {
    struct quo_slot_search *next;
    struct quo_server *server;
    struct quo_parked *parked;
    bool is_reading;
    bool equal; /* this replica lacked nothing when the search began */
    struct quo_range range;
    struct note_question {
        struct quo_question question;
        struct quo_slot_search *of;
    } asked[QUO_REPLICAS_MAX]; /* These ask the other replicas for the key's note. */
    uint8_t answers_missing;
    uint8_t lo[QUO_STORAGE_KEY_MAX], hi[QUO_STORAGE_KEY_MAX];
};

/* Former replicas */

void quo_keyed_save_former_replicas(struct quo_group *group, uint32_t partition)
{
    const struct quo_former *former = &group->server->background->moves.formers[partition];
    uint8_t key[KEY_LEN], value[8 + 8 * QUO_REPLICAS_MAX + TAIL_LEN];
    const uint8_t n = former->n;
    if (former->since_ms == 0)
        return;
    QUO_INVARIANT(n <= QUO_REPLICAS_MAX);
    memcpy(key, PREFIX, PREFIX_LEN);
    quo_put_u16(key + PREFIX_LEN, (uint16_t)partition);
    quo_put_u64(value, former->since_ms);
    for (uint8_t i = 0; i < n; i++)
        quo_put_u64(value + 8 + 8 * i, former->replicas[i]);
    quo_put_u64(value + 8 + 8 * n, former->earlier_ms);
    quo_put_u32(value + 16 + 8 * n, former->ns);
    quo_group_put(group, QUO_FAMILY_META, quo_slice(key, sizeof key),
                  quo_slice(value, 8 + 8 * (size_t)n + TAIL_LEN));
}

static bool load_former_replicas(void *context, struct quo_slice key, struct quo_slice value)
{
    struct quo_server *server = context;
    const size_t tail = value.len % 8 != 0 ? TAIL_LEN : 0;
    if (key.len != KEY_LEN || value.len < 8 + tail || value.len > 8 + 8 * QUO_REPLICAS_MAX + tail ||
        quo_get_u16(key.data + PREFIX_LEN) >= server->partition_count)
        return true;
    struct quo_former *former =
        &server->background->moves.formers[quo_get_u16(key.data + PREFIX_LEN)];
    /* The map has changed the replicas again at this start. */
    if (former->since_ms != 0) {
        former->earlier_ms = QUO_MAX(former->earlier_ms, quo_get_u64(value.data));
        return true;
    }
    former->since_ms = quo_get_u64(value.data);
    former->n = (uint8_t)((value.len - tail) / 8 - 1);
    if (tail != 0) {
        former->earlier_ms = quo_get_u64(value.data + value.len - tail);
        former->ns = quo_get_u32(value.data + value.len - 4);
    }
    for (uint8_t i = 0; i < former->n; i++)
        former->replicas[i] = quo_get_u64(value.data + 8 + 8 * i);
    return true;
}

enum quo_status quo_keyed_load_former_replicas(struct quo_server *server)
{
    return quo_tasks_scan_meta_prefix(server, PREFIX, load_former_replicas, server);
}

/* Compares only the common start of the lists, because the number of replicas changes only while no
 * namespace uses more than the shorter list. */
static bool have_same_counter_slot_owners(const struct quo_entry *a, const struct quo_entry *b)
{
    return memcmp(a->replicas, b->replicas, QUO_MIN(a->n, b->n) * sizeof *a->replicas) == 0;
}

/* Returns whether a namespace with counters has new replicas that add from now on. */
static bool has_gained_counter_slot_owners(const struct quo_server *server,
                                           const struct quo_growth *previous,
                                           const struct quo_growth *next)
{
    const struct quo_namespace *ns = quo_request_namespace(server, next->ns);
    const bool ends = next->ns != 0 && next->from == 0 &&
                      (previous->from != 0 || previous->ns != next->ns || previous->to != next->to);
    /* This replica has missed the end of an earlier growth, whose namespace it no longer knows. */
    const bool has_missed = previous->from != 0 && next->needs_map > previous->needs_map;
    return has_missed || (ends && (ns == NULL || ns->kind == QUO_KIND_CRDT));
}

void quo_keyed_on_map_entry_changed(struct quo_server *server, uint32_t partition,
                                    const struct quo_entry *previous, const struct quo_entry *next)
{
    const bool grows = has_gained_counter_slot_owners(server, &previous->growth, &next->growth);
    const bool moves = !have_same_counter_slot_owners(previous, next);
    if (previous->epoch == 0 || (!moves && !grows))
        return;
    struct quo_former *former = &server->background->moves.formers[partition];
    *former = (struct quo_former){.since_ms = QUO_MAX(quo_wall_ms(server->env), 1u),
                                  .earlier_ms = QUO_MAX(former->since_ms, former->earlier_ms)};
    /* A replica that has missed entries in between knows only that something has changed. */
    if (!grows) {
        former->n = previous->n;
    } else if (!moves && previous->growth.needs_map == next->growth.needs_map) {
        former->ns = next->growth.ns;
        former->n = previous->growth.ns == next->growth.ns ? previous->growth.from : 0;
    }
    memcpy(former->replicas, previous->replicas, former->n * sizeof *former->replicas);
}

static bool is_retained(uint64_t then_ms, const struct quo_namespace *ns, uint64_t ms)
{
    return then_ms != 0 && ms < then_ms + quo_ring_keyed_ms(ns->retention_s);
}

bool quo_keyed_has_moved_before(const struct quo_server *server, uint32_t partition,
                                const struct quo_namespace *ns, uint64_t ms)
{
    const struct quo_entry *entry = &server->partitions[partition].entry;
    const struct quo_former *former = &server->background->moves.formers[partition];
    const uint8_t adders = QUO_MIN(entry->n, quo_entry_count_adders(entry, ns));
    const bool is_untouched =
        (former->ns != 0 && former->ns != ns->id) ||
        (former->n >= adders &&
         memcmp(former->replicas, entry->replicas, adders * sizeof *entry->replicas) == 0);
    return is_retained(former->earlier_ms, ns, ms) ||
           (is_retained(former->since_ms, ns, ms) &&
            (!is_untouched || QUO_MUTANT(MOVE_STOPS_ALL_COUNTERS)));
}

/* Returns the time from which the retention counts back. A deferred addition is a repetition that
 * can come after the retention. */
static uint64_t oldest_repetition_ms(const struct quo_server *server, uint32_t partition)
{
    return QUO_MIN(quo_wall_ms(server->env), quo_deferred_add_oldest_moved_ms(server, partition));
}

bool quo_keyed_may_have_former_slot_owner(const struct quo_server *server, uint32_t partition,
                                          const struct quo_namespace *ns)
{
    return quo_keyed_has_moved_before(server, partition, ns,
                                      oldest_repetition_ms(server, partition));
}

/* Returns the replica that the request's Idempotency-Key belonged to, or 0 if that is unknown. */
static uint64_t find_former_owner(const struct quo_server *server,
                                  const struct quo_data_request *request)
{
    const struct quo_entry *entry = &server->partitions[request->partition].entry;
    const struct quo_former *former = &server->background->moves.formers[request->partition];
    const uint8_t n = QUO_MIN(quo_entry_count_adders(entry, request->ns), former->n);
    if (n == 0 || is_retained(former->earlier_ms, request->ns,
                              oldest_repetition_ms(server, request->partition)))
        return 0;
    return quo_slot_choose(quo_get_u64(request->addition.opid.bytes), former->replicas, n);
}

bool quo_keyed_has_counter_slot_owner_left(const struct quo_entry *entry, struct quo_slice key)
{
    const bool is_slot = quo_collection_of(quo_get_u32(key.data + 2)) == QUO_COLLECTION_COUNTER &&
                         key.len >= QUO_STORAGE_KEY_PREFIX + QUO_SLOT_KEY_SUFFIX;
    return is_slot && !QUO_MUTANT(LEAVERS_SLOT_RESENT) &&
           !quo_replica_may_add(entry, QUO_REPLICAS_MAX,
                                quo_get_u64(key.data + key.len - QUO_SLOT_KEY_SUFFIX));
}

/* Equality with former owners */

static bool check_equal_or_compare_soon(struct quo_server *server, uint32_t partition,
                                        uint64_t replica)
{
    if (replica == server->replica || quo_exchanges_equal_us(server, partition, replica) != 0)
        return true;
    quo_exchanges_hurry(server, partition, replica);
    return false;
}

/* Returns whether this replica has everything that the Idempotency-Key's former owner had. If that
 * owner has left or is unknown, this replica must be equal with all others. */
static bool has_former_slot_owners_data(struct quo_server *server,
                                        const struct quo_data_request *request)
{
    const struct quo_entry *entry = &server->partitions[request->partition].entry;
    const uint8_t adders = quo_entry_count_adders(entry, request->ns);
    const uint64_t owner = find_former_owner(server, request);
    bool complete = true;
    if (server->background->exchanges == NULL || QUO_MUTANT(KEYED_BEFORE_EQUAL))
        return true;
    if (quo_replica_may_add(entry, adders, owner))
        return check_equal_or_compare_soon(server, request->partition, owner);
    for (int i = 0; i < QUO_MIN(entry->n, adders); i++)
        if (quo_entry_is_voter(entry, entry->replicas[i]))
            complete =
                check_equal_or_compare_soon(server, request->partition, entry->replicas[i]) &&
                complete;
    return complete;
}

/* Searching */

/* Answers the request if this slot contains its Idempotency-Key, and returns whether it did. Sets
 * *has_notes if the slot is another replica's, and has moved keys to notes. */
static bool answer_if_in_counter_slot(struct quo_server *server,
                                      const struct quo_data_request *request,
                                      const struct quo_range_entry *entry, bool *has_notes)
{
    struct quo_record record;
    struct quo_slot slot;
    struct quo_ring_entry found;
    if (quo_record_decode(entry->value, &record) != QUO_OK ||
        quo_slot_decode(record.value, &slot) != QUO_OK)
        return false;
    *has_notes |=
        !quo_version_is_none(quo_slot_noted(&slot)) && !quo_slice_equal(entry->key, request->key);
    if (!quo_ring_find(slot.ring, &request->addition.opid, &found))
        return false;
    if (quo_closed_may_have_undone_addition(quo_request_find_restored_ms(server, request),
                                            request->addition.digest, found.digest, found.at.hlc)) {
        quo_reply_refusal(server, request, QUO_HISTORY_LOST);
        return true;
    }
    if (found.digest != request->addition.digest) {
        quo_reply_refusal(server, request, QUO_KEY_REUSED);
        return true;
    }
    const struct quo_replica_view view = {
        .version = record.version, .blind = true, .record_size = (uint32_t)entry->value.len};
    quo_reply_record(server, request, QUO_REPLY_VALUE | QUO_REPLY_FOUND | QUO_REPLY_DURABLE, &view,
                     entry->value);
    return true;
}

static void free_search(struct quo_slot_search *search)
{
    struct quo_store *store = search->server->store;
    for (size_t i = 0; i < QUO_REPLICAS_MAX; i++)
        quo_ask_end_question(search->server, &search->asked[i].question);
    store->ops->range_release(store, &search->range);
    free(search->parked);
    free(search);
}

static void end_search(struct quo_slot_search *search)
{
    struct quo_server *server = search->server;
    QUO_CHAIN_REMOVE(server->background->moves.searches, search);
    server->background->moves.search_count--;
    free_search(search);
}

/* Lets the addition go on to this replica's own slot and notes, or refuses it for now. */
static void start_add_or_refuse(struct quo_slot_search *search, bool may_start)
{
    struct quo_data_request *request = &search->parked->request;
    request->addition.has_moved = true;
    if (may_start)
        quo_write_start(search->server, request, 0);
    else
        quo_reply_refusal(search->server, request, QUO_BUSY);
    end_search(search);
}

static void go_on_if_decided(struct quo_slot_search *search)
{
    uint32_t waits = 0;
    for (size_t i = 0; i < QUO_REPLICAS_MAX; i++)
        waits += search->asked[i].question.waits;
    if (search->answers_missing == 0 || waits < search->answers_missing)
        start_add_or_refuse(search, search->answers_missing == 0);
}

static void on_note_read(struct quo_server *server, struct quo_question *question,
                         const struct quo_peer_answer *answer)
{
    struct quo_slot_search *search = QUO_CONTAINER_OF(question, struct note_question, question)->of;
    struct quo_replica_addition *addition = &search->parked->request.addition;
    const struct quo_msg_reply *reply = answer->reply;
    (void)server;
    if (reply != NULL && reply->status == QUO_OK && quo_version_is_none(reply->version))
        search->answers_missing--;
    else if (reply != NULL && reply->status == QUO_OK &&
             quo_slot_take_note(addition, reply->record))
        search->answers_missing = 0;
    go_on_if_decided(search);
}

/* The former owner may have moved the key to a note since the two replicas were found equal. Such a
 * note is on a write quorum, so this asks as many others as make a read quorum with this one. */
static void seek_note_on_peers(struct quo_slot_search *search)
{
    struct quo_server *server = search->server;
    const struct quo_data_request *request = &search->parked->request;
    const struct quo_entry *entry = &request->entry;
    const uint8_t adders = QUO_MIN(entry->n, quo_entry_count_adders(entry, request->ns));
    uint8_t carried[QUO_ENTRY_SIZE_MAX], bytes[QUO_SLOT_NOTE_KEY_SIZE];
    const struct quo_slice key = quo_slot_note_key(request->key, &request->addition.opid, bytes);
    const struct quo_msg_query query = {
        .partition = request->partition,
        .ns = quo_get_u32(key.data + 2),
        .kind = (uint8_t)quo_collection_kind(quo_get_u32(key.data + 2), request->ns->kind),
        .entry = quo_entry_encode_to_slice(entry, carried),
        .value_max = QUO_NOTE_RECORD_SIZE,
        .key = quo_user_key(key),
    };
    search->answers_missing = (uint8_t)(quo_namespace_resized(request->ns, adders).rs - 1);
    for (uint8_t i = 0; i < adders; i++) {
        const int peer = quo_exchanges_peer(server, entry->replicas[i]);
        struct quo_question *question = &search->asked[i].question;
        if (entry->replicas[i] == server->replica || peer < 0 ||
            !quo_entry_is_voter(entry, entry->replicas[i]))
            continue;
        search->asked[i].of = search;
        quo_ask_begin_question(server, question, QUO_MESH_NOTES, on_note_read, ANSWER_US);
        if (quo_send_query(server->mesh, (uint64_t)peer, question->id, &query) != QUO_OK)
            quo_ask_end_question(server, question);
    }
    go_on_if_decided(search);
}

static void on_counter_slots_read(struct quo_load *load)
{
    struct quo_slot_search *search = load->context;
    struct quo_server *server = search->server;
    struct quo_data_request *request = &search->parked->request;
    struct quo_range_entry entry;
    bool has_notes = false;
    search->is_reading = false;
    if (load->status != QUO_OK || search->range.more) {
        start_add_or_refuse(search, false);
        return;
    }
    bool is_answered = !quo_request_admit(server, request);
    for (size_t at = 0; !is_answered && quo_range_next(&search->range, &at, &entry);)
        is_answered = answer_if_in_counter_slot(server, request, &entry, &has_notes);
    if (is_answered)
        end_search(search);
    else if (search->equal && has_notes && server->mesh != NULL &&
             find_former_owner(server, request) != server->replica &&
             !QUO_MUTANT(MOVED_NOTE_NOT_SOUGHT))
        seek_note_on_peers(search);
    else
        start_add_or_refuse(search, search->equal);
}

static void begin_counter_slot_search(struct quo_server *server,
                                      const struct quo_data_request *request)
{
    struct quo_slot_search *search = NULL;
    /* The search answers from the disk, so it is refused while the entry is not on disk. */
    if (server->partitions[request->partition].adopting == NULL &&
        server->background->moves.search_count < QUO_SLOT_SEARCHES_MAX)
        search = calloc(1, sizeof *search);
    if (search != NULL)
        search->parked = quo_request_park(request);
    if (search == NULL || search->parked == NULL) {
        free(search);
        quo_reply_refusal(server, request, QUO_BUSY);
        return;
    }
    const struct quo_slice key = search->parked->request.key;
    const size_t len = key.len - QUO_SLOT_KEY_SUFFIX;
    /* Marks and deferred additions are where a replica with the id 0 would have its slot. */
    memcpy(search->lo, key.data, len);
    quo_put_u64(search->lo + len, 1);
    memcpy(search->hi, key.data, len);
    memset(search->hi + len, 0xff, QUO_SLOT_KEY_SUFFIX);
    search->server = server;
    search->is_reading = true;
    search->equal = has_former_slot_owners_data(server, request);
    search->range = (struct quo_range){
        .load = {.family = QUO_FAMILY_DATA, .done = on_counter_slots_read, .context = search},
        .lo = quo_slice(search->lo, key.len),
        .hi = quo_slice(search->hi, key.len),
        .count_max = SLOTS_MAX,
        .bytes_max = SLOTS_BYTES_MAX,
        .value_max = QUO_RECORD_MAX,
    };
    search->next = server->background->moves.searches;
    server->background->moves.searches = search;
    server->background->moves.search_count++;
    server->store->ops->range(server->store, &search->range);
}

bool quo_keyed_search_counter_slots_if_moved(struct quo_server *server,
                                             struct quo_data_request *request)
{
    if (server->background->moves.formers[request->partition].since_ms == 0 ||
        QUO_MUTANT(KEY_IN_OWN_SLOT_ONLY))
        return false;
    if (!quo_request_admit(server, request))
        return true;
    if (!quo_keyed_may_have_former_slot_owner(server, request->partition, request->ns))
        return false;
    begin_counter_slot_search(server, request);
    return true;
}

bool quo_keyed_is_reading(const struct quo_server *server)
{
    const struct quo_slot_search *search = server->background->moves.searches;
    while (search != NULL && !search->is_reading)
        search = search->next;
    return search != NULL;
}

void quo_keyed_free(struct quo_server *server)
{
    for (struct quo_slot_search *search = server->background->moves.searches, *next; search != NULL;
         search = next) {
        next = search->next;
        free_search(search);
    }
    free(server->background->moves.formers);
}
