/* Copies a partition from one old replica to this new one [J2]: namespace by namespace, in pages,
 * applying each record by the ordinary rules for copies. Exchanges find whatever this misses, but
 * on their own they would take a hundred times as long.
 *
 * Most partitions have records in few namespaces or none, and one LEAF request shows which. If the
 * partition already has records here, as after a restart, the roots of the hash trees are compared
 * first; if they are equal, nothing is copied.
 */
#include <stdlib.h>

#include "quorate/scan.h"
#include "storage-node/background/internal.h"

#define MS UINT64_C(1000)
#define ANSWER_US (10000u * MS)
#define RETRY_US (200u * MS) /* the pause before a retry, with the same or another replica */
/* Clients wait while a page is applied, so it is applied in slices, each once the last is on
 * disk. */
#define SLICE_BYTES (64u * 1024)
#define SLICE_RECORDS 64u
#define ROOT_TRIES 3u /* attempts to get the root before copying without comparing */

/* Budget */

/* Returns how long to wait before fetching or applying more, or 0 to continue now. At most 5 ms of
 * unused budget accumulates, so that the work comes in small pieces. */
static uint64_t pause_us(struct quo_server *server, uint64_t now_us)
{
    struct quo_moves *moves = &server->background->moves;
    const uint64_t passed_us = QUO_MIN(now_us - moves->budget_us, 1000 * MS);
    moves->budget = QUO_MIN(moves->budget + (int64_t)(passed_us * QUO_FILL_RATE / (1000 * MS)),
                            (int64_t)QUO_FILL_RATE / 200);
    moves->budget_us = now_us;
    if (quo_tasks_yield(server))
        return QUO_MOVES_REST_US;
    return moves->budget > 0 ? 0 : (uint64_t)-moves->budget * 1000 * MS / QUO_FILL_RATE + 1;
}

/* Starting and stopping */

static struct quo_filling *find_active(struct quo_server *server, uint32_t partition)
{
    for (size_t i = 0; i < QUO_FILLINGS_MAX; i++) {
        struct quo_filling *filling = &server->background->moves.fillings[i];
        if (filling->active && filling->partition == partition)
            return filling;
    }
    return NULL;
}

static void drop_page(struct quo_filling *filling)
{
    free(filling->page);
    filling->page = NULL;
}

static void stop(struct quo_server *server, struct quo_filling *filling)
{
    drop_page(filling);
    quo_ask_end(server, &filling->question);
    filling->active = false;
    server->background->moves.arrive_us = 0;
}

static void end_filled(struct quo_server *server, struct quo_filling *filling)
{
    server->background->moves.arrivals[filling->partition].filled = true;
    stop(server, filling);
}

void quo_filling_start(struct quo_server *server, uint32_t partition)
{
    if (find_active(server, partition) != NULL)
        return;
    for (size_t i = 0; i < QUO_FILLINGS_MAX; i++) {
        struct quo_filling *filling = &server->background->moves.fillings[i];
        if (filling->active)
            continue;
        *filling = (struct quo_filling){
            .active = true,
            .partition = partition,
            .epoch = server->partitions[partition].entry.epoch,
        };
        return;
    }
}

void quo_filling_free(struct quo_server *server)
{
    for (size_t i = 0; i < QUO_FILLINGS_MAX; i++)
        drop_page(&server->background->moves.fillings[i]);
}

/* Namespaces */

static const struct quo_entry *entry_of(const struct quo_server *server,
                                        const struct quo_filling *filling)
{
    return &server->partitions[filling->partition].entry;
}

static bool holds(const struct quo_entry *entry, uint64_t replica, const struct quo_namespace *ns)
{
    const int place = quo_pairs_place(entry, replica);
    return place >= 0 && place < ns->n;
}

/* Chooses a voting old replica that holds the namespace. Each retry takes the next one, and
 * different partitions start with different ones. Returns false if none is reachable. *ret_any says
 * whether any exists. */
static bool choose_peer(struct quo_server *server, struct quo_filling *filling,
                        const struct quo_namespace *ns, bool *ret_any)
{
    const struct quo_entry *entry = entry_of(server, filling);
    uint32_t peers[QUO_REPLICAS_MAX], count = 0;
    uint64_t up_us;
    *ret_any = false;
    for (int i = 0; i < QUO_MIN(entry->n, ns->n); i++) {
        if (!quo_entry_votes(entry, entry->replicas[i]))
            continue;
        *ret_any = true;
        if (quo_exchanges_is_up(server, entry->replicas[i], &up_us))
            peers[count++] = (uint32_t)quo_exchanges_peer(server, entry->replicas[i]);
    }
    if (count > 0)
        filling->peer = peers[(filling->partition + filling->tries) % count];
    return count > 0;
}

/* Asking */

static void wait_for(struct quo_server *server, struct quo_filling *filling, uint64_t us)
{
    filling->wake_us = quo_mono_us(server->env) + us;
}

static void try_another(struct quo_server *server, struct quo_filling *filling)
{
    filling->tries++;
    quo_ask_end(server, &filling->question);
    drop_page(filling);
    wait_for(server, filling, RETRY_US);
}

static void on_answer(struct quo_server *server, struct quo_question *question,
                      const struct quo_answer *answer);

static uint64_t begin_question(struct quo_server *server, struct quo_filling *filling)
{
    return quo_ask_begin(server, &filling->question, QUO_MESH_FILLING, on_answer, ANSWER_US);
}

/* Charges the request to the budget, or tries another replica if it could not be sent. */
static void end_sending(struct quo_server *server, struct quo_filling *filling,
                        enum quo_status status)
{
    if (status == QUO_OK)
        server->background->moves.budget -= QUO_FILL_OVERHEAD;
    else
        try_another(server, filling);
}

/* Returns the namespace with the fewest replicas among those held here. A replica that holds it
 * holds all the others too. */
static const struct quo_namespace *narrowest(const struct quo_server *server,
                                             const struct quo_entry *entry)
{
    const struct quo_namespace *found = NULL;
    for (uint32_t i = 0; i < server->namespace_count; i++) {
        const struct quo_namespace *ns = server->namespaces[i];
        if (holds(entry, server->replica, ns) && (found == NULL || ns->n < found->n))
            found = ns;
    }
    return found;
}

/* Returns how many replicas a namespace must have for both this node and the peer to hold it. */
static uint8_t replicas_with(const struct quo_server *server, const struct quo_filling *filling)
{
    return quo_pairs_replicas(entry_of(server, filling), server->replica,
                              server->background->exchanges->peers[filling->peer].replica);
}

static void ask_root(struct quo_server *server, struct quo_filling *filling)
{
    const struct quo_entry *entry = entry_of(server, filling);
    const struct quo_namespace *ns = narrowest(server, entry);
    uint8_t carried[QUO_ENTRY_SIZE_MAX];
    bool any = false;
    if (filling->tries >= ROOT_TRIES || ns == NULL ||
        !quo_trees_ready(server, filling->partition) ||
        quo_trees_root(server, filling->partition, 1) == 0) {
        filling->compared = true;
        return;
    }
    if (!choose_peer(server, filling, ns, &any)) {
        filling->compared = !any;
        wait_for(server, filling, any ? 1000 * MS : 0);
        return;
    }
    const struct quo_msg_tree message = {
        .partition = (uint16_t)filling->partition,
        .entry = quo_entry_bytes(entry, carried),
        .replicas = replicas_with(server, filling),
        .level = QUO_TREE_ROOT,
    };
    const uint64_t id = begin_question(server, filling);
    end_sending(server, filling, quo_send_tree(server->mesh, filling->peer, id, &message));
}

/* Asks which namespaces have records, after those already copied. */
static void ask_keys(struct quo_server *server, struct quo_filling *filling)
{
    const struct quo_entry *entry = entry_of(server, filling);
    const struct quo_namespace *ns = narrowest(server, entry);
    uint8_t carried[QUO_ENTRY_SIZE_MAX], leaves[QUO_LEAF_BITS_MAX];
    uint8_t after[QUO_STORAGE_KEY_PREFIX];
    bool any = false;
    if (ns == NULL || !choose_peer(server, filling, ns, &any)) {
        if (any)
            wait_for(server, filling, 1000 * MS);
        else
            end_filled(server, filling);
        return;
    }
    memset(leaves, 0xff, sizeof leaves);
    const struct quo_msg_leaf message = {
        .partition = (uint16_t)filling->partition,
        .entry = quo_entry_bytes(entry, carried),
        .replicas = replicas_with(server, filling),
        .leaves = quo_slice(leaves, sizeof leaves),
        .after = quo_remaining_after(&filling->remaining, filling->partition, after),
    };
    const uint64_t id = begin_question(server, filling);
    end_sending(server, filling, quo_send_leaf(server->mesh, filling->peer, id, &message));
}

static void ask_page(struct quo_server *server, struct quo_filling *filling,
                     const struct quo_namespace *ns)
{
    const struct quo_entry *entry = entry_of(server, filling);
    uint8_t carried[QUO_ENTRY_SIZE_MAX];
    const struct quo_msg_scan message = {
        .partition = (uint16_t)filling->partition,
        .ns = filling->ns,
        .kind = (uint8_t)ns->kind,
        .entry = quo_entry_bytes(entry, carried),
        .value_max = QUO_SCAN_BYTES_MAX,
        .count_max = QUO_SCAN_COUNT_MAX,
        .after = quo_slice(filling->after, filling->after_len),
    };
    const uint64_t id = begin_question(server, filling);
    end_sending(server, filling, quo_send_scan(server->mesh, filling->peer, id, &message));
}

/* Fetches a record that was too long for the page. */
static void ask_record(struct quo_server *server, struct quo_filling *filling,
                       const struct quo_scan_item *item)
{
    const struct quo_entry *entry = entry_of(server, filling);
    const struct quo_namespace *ns = quo_request_namespace(server, filling->ns);
    uint8_t carried[QUO_ENTRY_SIZE_MAX];
    const struct quo_msg_query message = {
        .partition = (uint16_t)filling->partition,
        .ns = filling->ns,
        .kind = (uint8_t)ns->kind,
        .entry = quo_entry_bytes(entry, carried),
        .value_max = QUO_RECORD_MAX,
        .key = item->key,
    };
    const uint64_t id = begin_question(server, filling);
    end_sending(server, filling, quo_send_query(server->mesh, filling->peer, id, &message));
}

static void begin_next_namespace(struct quo_server *server, struct quo_filling *filling)
{
    filling->after_len = 0;
    if (quo_remaining_next(&filling->remaining, &filling->ns))
        return;
    if (filling->remaining.whole)
        end_filled(server, filling);
    else
        ask_keys(server, filling);
}

static void ask_next_page(struct quo_server *server, struct quo_filling *filling)
{
    const struct quo_namespace *ns = quo_request_namespace(server, filling->ns);
    bool any = false;
    if (ns != NULL && holds(entry_of(server, filling), server->replica, ns)) {
        if (choose_peer(server, filling, ns, &any))
            ask_page(server, filling, ns);
        else if (any)
            wait_for(server, filling, 1000 * MS);
    }
    if (!any)
        filling->ns = 0;
}

/* Applying records */

static void on_applied(struct quo_server *server, struct quo_question *question,
                       const struct quo_answer *answer)
{
    struct quo_filling *filling = QUO_CONTAINER_OF(question, struct quo_filling, question);
    const enum quo_status status =
        answer->reply != NULL ? (enum quo_status)answer->reply->status : QUO_UNAVAILABLE;
    /* A record that a promise refuses is left to exchanges. */
    if (status == QUO_OK)
        server->background->moves.arrivals[filling->partition].records++;
    else if (answer->type == 0)
        try_another(server, filling);
    else if (status != QUO_SUPERSEDED && status != QUO_NACK)
        filling->refused = true;
}

/* The writes that follow share one question, which the caller closes with quo_ask_count_down. */
static void begin_taking(struct quo_server *server, struct quo_filling *filling)
{
    quo_ask_begin(server, &filling->question, QUO_MESH_FILLING, on_applied, ANSWER_US);
}

static void take(struct quo_server *server, struct quo_filling *filling, struct quo_slice user_key,
                 struct quo_slice record)
{
    uint8_t key[QUO_STORAGE_KEY_MAX];
    quo_put_u16(key, (uint16_t)filling->partition);
    quo_put_u32(key + 2, filling->ns);
    quo_slice_copy(key + QUO_STORAGE_KEY_PREFIX, user_key);
    filling->question.waits++;
    if (!quo_write_copy(server, filling->question.id, entry_of(server, filling),
                        quo_slice(key, QUO_STORAGE_KEY_PREFIX + user_key.len), record))
        quo_ask_count_down(server, &filling->question);
}

/* Applies the next slice of the page, stopping at a record that must be fetched separately. */
static void take_items(struct quo_server *server, struct quo_filling *filling)
{
    const struct quo_slice items = quo_slice(filling->page, filling->len);
    const size_t end = filling->at + SLICE_BYTES;
    struct quo_scan_item item;
    begin_taking(server, filling);
    for (size_t at = filling->at; filling->at < end && filling->question.waits <= SLICE_RECORDS &&
                                  quo_scan_item_next(items, &at, &item);
         filling->at = at) {
        if (item.record.len > 0) {
            take(server, filling, item.key, item.record);
        } else if (filling->question.waits > 1) {
            break;
        } else {
            ask_record(server, filling, &item);
            return;
        }
    }
    quo_ask_count_down(server, &filling->question);
}

/* Drops the page, and continues after its last key or with the next namespace. */
static void turn_page(struct quo_filling *filling)
{
    const struct quo_slice items = quo_slice(filling->page, filling->len);
    struct quo_scan_item item = {.key = {.len = 0}};
    bool any = false;
    for (size_t at = 0; quo_scan_item_next(items, &at, &item);)
        any = true;
    if (any && filling->more) {
        filling->after_len = item.key.len;
        memcpy(filling->after, item.key.data, item.key.len);
    } else {
        filling->ns = 0;
    }
    drop_page(filling);
}

static void go_on_in_page(struct quo_server *server, struct quo_filling *filling)
{
    if (filling->refused) {
        filling->refused = false;
        filling->at = 0;
        wait_for(server, filling, RETRY_US);
    } else if (filling->at < filling->len) {
        take_items(server, filling);
    } else {
        turn_page(filling);
    }
}

/* Answers */

static void take_page(struct quo_server *server, struct quo_filling *filling,
                      const struct quo_msg_scanned *scanned)
{
    if (!quo_scan_items_check(scanned->items, quo_slice(NULL, 0),
                              quo_slice(filling->after, filling->after_len)) ||
        (filling->page = malloc(scanned->items.len + 1)) == NULL) {
        try_another(server, filling);
        return;
    }
    filling->len = quo_slice_copy(filling->page, scanned->items).len;
    filling->at = 0;
    filling->more = scanned->more != 0;
}

/* Applies the record that was too long for the page. */
static void take_reply(struct quo_server *server, struct quo_filling *filling,
                       const struct quo_msg_reply *reply)
{
    struct quo_scan_item item;
    if (filling->page == NULL || reply->status != QUO_OK) {
        try_another(server, filling);
        return;
    }
    const bool asked =
        quo_scan_item_next(quo_slice(filling->page, filling->len), &filling->at, &item);
    begin_taking(server, filling);
    if (asked && reply->record.len > 0)
        take(server, filling, item.key, reply->record);
    quo_ask_count_down(server, &filling->question);
}

/* If the roots are equal, there is nothing to copy. */
static void take_root(struct quo_server *server, struct quo_filling *filling,
                      const struct quo_msg_tree_hashes *answer)
{
    if (answer->status != QUO_OK || answer->hashes.len != 8) {
        try_another(server, filling);
        return;
    }
    filling->compared = true;
    if (quo_trees_ready(server, filling->partition) &&
        quo_get_u64(answer->hashes.data) ==
            quo_trees_root(server, filling->partition, replicas_with(server, filling)))
        end_filled(server, filling);
}

static void take_keys(struct quo_server *server, struct quo_filling *filling,
                      const struct quo_msg_leaf_keys *answer)
{
    if (answer->status != QUO_OK ||
        !quo_remaining_learn(&filling->remaining, filling->partition, answer))
        try_another(server, filling);
}

static void on_answer(struct quo_server *server, struct quo_question *question,
                      const struct quo_answer *answer)
{
    struct quo_filling *filling = QUO_CONTAINER_OF(question, struct quo_filling, question);
    struct quo_msg_tree_hashes hashes;
    struct quo_msg_leaf_keys keys;
    struct quo_msg_scanned scanned;
    if (answer->type != 0)
        server->background->moves.budget -= (int64_t)(QUO_FRAME_HEADER + answer->body.len);
    if (entry_of(server, filling)->epoch != filling->epoch)
        return; /* the voting replicas may have changed; go_on() stops this filling */
    if (answer->type == QUO_MESSAGE_TREE_HASHES && !filling->compared &&
        quo_msg_tree_hashes_decode(answer->body, &hashes) == QUO_OK)
        take_root(server, filling, &hashes);
    else if (answer->type == QUO_MESSAGE_LEAF_KEYS && filling->ns == 0 &&
             quo_msg_leaf_keys_decode(answer->body, &keys) == QUO_OK)
        take_keys(server, filling, &keys);
    else if (answer->type == QUO_MESSAGE_SCANNED && filling->page == NULL &&
             quo_msg_scanned_decode(answer->body, &scanned) == QUO_OK)
        take_page(server, filling, &scanned);
    else if (answer->reply != NULL)
        take_reply(server, filling, answer->reply);
    else
        try_another(server, filling);
}

/* Time */

static bool is_asking(const struct quo_filling *filling)
{
    return filling->question.waits > 0 && filling->question.answered == on_answer;
}

static void go_on(struct quo_server *server, struct quo_filling *filling, uint64_t now_us)
{
    const struct quo_entry *entry = entry_of(server, filling);
    uint64_t up_us, rest_us;
    if (entry->epoch != filling->epoch || !quo_arrivals_fill(server, filling->partition)) {
        stop(server, filling);
        return;
    }
    if (is_asking(filling)) {
        const uint64_t peer = server->background->exchanges->peers[filling->peer].replica;
        if (!quo_exchanges_is_up(server, peer, &up_us))
            try_another(server, filling);
    } else if ((rest_us = pause_us(server, now_us)) > 0) {
        wait_for(server, filling, rest_us);
    } else if (!filling->compared) {
        ask_root(server, filling);
    } else if (filling->page != NULL) {
        go_on_in_page(server, filling);
    } else if (filling->ns == 0) {
        begin_next_namespace(server, filling);
    } else {
        ask_next_page(server, filling);
    }
}

static uint64_t deadline_of(const struct quo_filling *filling)
{
    return filling->active && filling->question.waits == 0 ? filling->wake_us : UINT64_MAX;
}

/* Advances each filling until it has to wait. */
void quo_filling_end_turn(struct quo_server *server)
{
    for (size_t i = 0; i < QUO_FILLINGS_MAX; i++) {
        struct quo_filling *filling = &server->background->moves.fillings[i];
        const uint64_t now_us = quo_mono_us(server->env);
        if (is_asking(filling))
            go_on(server, filling, now_us);
        while (now_us >= deadline_of(filling))
            go_on(server, filling, now_us);
    }
}

uint64_t quo_filling_deadline(const struct quo_server *server)
{
    uint64_t deadline = UINT64_MAX;
    for (size_t i = 0; i < QUO_FILLINGS_MAX; i++)
        deadline = QUO_MIN(deadline, deadline_of(&server->background->moves.fillings[i]));
    return deadline;
}
