#include "proxy/program/access_rules.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "api/shared/runtime/read_file.h"
#include "api/shared/runtime/reload.h"
#include "proxy/access/file/access_file.h"
#include "proxy/http/cluster/instances.h"
#include "proxy/http/cluster/tokens.h"
#include "proxy/program/instance.h"
#include "proxy/program/newest_map.h"
#include "proxy/program/settings.h"
#include "proxy/program/stopping.h"
#include "proxy/program/workers.h"
#include "quorate/kept_map.h"
#include "quorate/log.h"
#include "quorate/sha256.h"

#define WHY_MAX (QUO_CONFIG_TEXT_MAX + 256u)
#define UNREAD_US UINT64_C(10000000) /* After this long without a read, the status says so. */
#define FIRST_READ_NS 50000000       /* The pause between attempts just after the start. */
#define RETRY_NS 200000000           /* An unlisted proxy waits so long after a failed read. */
/* Nobody misses a proxy that the map does not list, so it trusts what it has read only for this
 * long. quorate token revoke waits as long (TRUST_SECONDS in cluster/tokens.py). */
#define TRUST_US UINT64_C(5000000)
#define REGISTER_EVERY_US UINT64_C(10000000) /* So often a proxy checks that it is registered. */

static const struct quo_proxy_settings *const settings = &quo_proxy_settings;
static struct quo_proxy_common *common; /* NULL without an access file. */
/* The name includes the cluster's id, so that a new cluster inherits no tokens. */
static char kept_name[32];

/* Changes happen under the mutex: the main thread's to `file`, and the follower's to the rest. */
static struct {
    pthread_mutex_t mutex;
    struct quo_access *file;
    struct quo_issued *issued;
    bool was_read, is_stale, is_unsaved;
    struct quo_access views[2]; /* The loops use one, while the other is filled. */
} rules = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* Only an identity with the right grant can add the first token. A cluster that uses access files
 * alone should not need its nodes to refuse a wrong one. */
static bool expects_tokens(void)
{
    for (uint32_t i = 0; !rules.was_read && i < rules.file->identity_count; i++) {
        if (quo_identity_has_right(&rules.file->identities[i], QUO_RIGHT_GRANT))
            return true;
    }
    return rules.issued->count > 0;
}

static struct quo_access *fill_unused_view(void)
{
    struct quo_access *view = &rules.views[common->access == rules.views];

    *view = *rules.file;
    view->issued = rules.issued;
    view->awaits_issued = !rules.was_read && expects_tokens();
    return view;
}

/* Other proxies take the digest as a confirmation, so all loops must use the rules by now. */
static void publish_facts(void)
{
    struct quo_http_sources *sources = &common->sources;

    sources->access_digest = rules.file->digest;
    sources->token_count = rules.issued->count;
    if (rules.is_stale && expects_tokens())
        sources->token_trouble = QUO_TOKENS_UNREAD;
    else if (rules.is_unsaved)
        sources->token_trouble = QUO_TOKENS_UNSAVED;
    else
        sources->token_trouble = quo_issued_revokes_from_file(rules.issued, rules.file)
                                     ? QUO_TOKENS_IN_FILE
                                     : QUO_TOKENS_FINE;
    sources->tokens_digest = rules.was_read ? rules.issued->digest : 0;
}

void quo_access_rules_reload_file(void)
{
    struct quo_access *before = rules.file, *next = NULL;
    char why[WHY_MAX], quoted[2 * WHY_MAX];

    if (common == NULL)
        return;
    if (!quo_reload_note(QUO_RELOAD_ACCESS, quo_access_read_file(settings->access, &next, why,
                                                                 sizeof why) == QUO_OK)) {
        quo_log(QUO_LOG_ERROR, "access.not_reloaded",
                "why=%s stays=\"what was read before\""
                " do=\"correct the file, and send SIGHUP again\"",
                quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
        return;
    }
    pthread_mutex_lock(&rules.mutex);
    quo_access_inherit_rate_meters(next, before);
    rules.file = next;
    quo_workers_set_access_rules(fill_unused_view());
    publish_facts();
    pthread_mutex_unlock(&rules.mutex);
    quo_access_free(before);
    struct quo_map_snapshot *snapshot = quo_workers_acquire_newest_map();
    quo_proxy_log_access_rules(next, &snapshot->map);
    quo_map_snapshot_release(snapshot);
}

/* The proxy's own copy of the tokens */

static void log_tokens_not_kept(const char *why)
{
    char quoted[2 * WHY_MAX];

    quo_log(QUO_LOG_WARN, "tokens.not_kept",
            "why=%s do=\"check the disk's space and the permissions; the proxy rewrites the file\"",
            quo_log_quote(quo_slice_of(why), quoted, sizeof quoted));
}

static struct quo_issued *read_kept_tokens(void)
{
    const struct quo_slice none = quo_slice(NULL, 0);
    char path[QUO_CONFIG_TEXT_MAX + sizeof kept_name], why[WHY_MAX], *bytes = NULL;
    size_t len = 0;

    snprintf(path, sizeof path, "%s/%s", settings->state, kept_name);
    const enum quo_status status = settings->state[0] != '\0'
                                       ? quo_read_file(path, QUO_VALUE_MAX, &bytes, &len)
                                       : QUO_NOT_FOUND;
    struct quo_issued *kept =
        status == QUO_OK ? quo_issued_parse_union(quo_slice(bytes, len), none) : NULL;
    if (kept == NULL && status != QUO_NOT_FOUND) {
        snprintf(why, sizeof why, "cannot read %s: %s", path,
                 status == QUO_IO_ERROR ? strerror(errno) : "it is damaged");
        log_tokens_not_kept(why);
    }
    free(bytes);
    return kept != NULL ? kept : quo_issued_parse_union(none, none);
}

static void save_tokens(void)
{
    char why[WHY_MAX];
    const bool is_saved = settings->state[0] == '\0' ||
                          quo_kept_file_write(settings->state, kept_name, rules.issued->text, why,
                                              sizeof why) == QUO_OK;

    if (!is_saved && !rules.is_unsaved)
        log_tokens_not_kept(why);
    rules.is_unsaved = !is_saved;
}

void quo_access_rules_open(struct quo_proxy_common *of_all)
{
    of_all->sources.access_digest = QUO_NO_ACCESS_FILE;
    if (!quo_sha256_short(quo_slice_of(settings->access_group), &of_all->sources.group_digest))
        quo_fail("out of memory");
    if (of_all->access == NULL)
        return;
    common = of_all;
    snprintf(kept_name, sizeof kept_name, "TOKENS-%016" PRIx64, common->map->map.cluster);
    rules.file = common->access;
    rules.issued = read_kept_tokens();
    if (rules.issued == NULL)
        quo_fail("out of memory");
    common->access = fill_unused_view();
    if (quo_proxy_is_in_map(common))
        common->sources.instance = quo_proxy_claim_instance(settings->state);
    common->sources.tokens_until_us = quo_proxy_is_in_map(common) ? UINT64_MAX : 0;
    publish_facts();
}

/* Following the cluster */

/* The first loop asks the nodes, while the follower waits for `answered`. */
static struct {
    struct quo_task task;
    sem_t answered;
    enum quo_state_key key;
    struct quo_slice written;
    bool is_done;
    struct quo_version version;
    struct quo_text stored;
} call;

static void on_nodes_answer(void *context, const struct quo_state_answer *answer)
{
    (void)context;
    call.stored = (struct quo_text){0};
    if (answer->bytes.len > 0)
        quo_text_append(&call.stored, answer->bytes.data, answer->bytes.len);
    call.version = answer->version;
    call.is_done = answer->result == QUO_STATE_DONE && !call.stored.failed;
    sem_post(&call.answered);
}

static void read_from_nodes(struct quo_task *task)
{
    (void)task;
    quo_tokens_read_stored(quo_workers_first_server(), call.key, on_nodes_answer, NULL);
}

static void write_to_nodes(struct quo_task *task)
{
    struct quo_cluster_state *state = quo_workers_first_server()->options.nodes_updates->state;

    (void)task;
    state->ops->cas(state, call.key, call.version, call.written, on_nodes_answer, NULL);
}

static bool ask_nodes(void (*ask)(struct quo_task *task), enum quo_state_key key)
{
    struct quo_mailbox *mailbox = quo_loop_mailbox(quo_workers_first_server()->options.loop);

    quo_text_free(&call.stored);
    call.task.run = ask;
    call.key = key;
    mailbox->ops->post(mailbox, &call.task);
    while (sem_wait(&call.answered) != 0)
        QUO_INVARIANT(errno == EINTR);
    return call.is_done;
}

/* Replaces the value that was read last. */
static bool replace_stored(struct quo_slice bytes)
{
    call.written = bytes;
    return ask_nodes(write_to_nodes, call.key);
}

/* Merges the nodes' list into ours. Returns false if it is malformed, or when out of memory. */
static bool adopt_tokens(struct quo_slice stored)
{
    struct quo_issued *before = rules.issued;

    if (rules.was_read && quo_slice_equal(stored, before->text))
        return true;
    struct quo_issued *next = quo_issued_parse_union(stored, before->text);
    if (next == NULL)
        return false;
    const bool has_changed = !quo_slice_equal(next->text, before->text);
    if (rules.was_read && !has_changed) {
        quo_issued_free(next);
        return true;
    }
    quo_issued_inherit_rate_meters(next, before);
    rules.issued = next;
    rules.was_read = true;
    quo_workers_set_access_rules(fill_unused_view());
    quo_issued_free(before);
    if (has_changed) {
        save_tokens();
        quo_log(QUO_LOG_INFO, "tokens.loaded", "valid=%u revoked=%u", next->valid_count,
                next->count - next->valid_count);
    }
    return true;
}

/* The nodes know less than this proxy only if they have lost data. A write's outcome can be
 * unknown, so it is the next read that shows whether they have the list again. */
static void restore_lost_tokens(struct quo_slice stored)
{
    static bool were_lost;
    const bool are_lost = !quo_slice_equal(stored, rules.issued->text);

    if (are_lost)
        replace_stored(rules.issued->text);
    else if (were_lost)
        quo_log(QUO_LOG_WARN, "tokens.restored",
                "why=\"the nodes had lost tokens or revocations that this proxy knew\" "
                "do=\"check the result with quorate token list\"");
    were_lost = are_lost;
}

/* A proxy goes on running when it is taken out of the map. */
static bool is_still_listed(void)
{
    struct quo_map_snapshot *snapshot = quo_workers_acquire_newest_map();
    char why[WHY_MAX];
    const bool is_listed =
        quo_proxy_is_in_map(common) &&
        quo_proxy_check_own_name_in_map(NULL, &snapshot->map, why, sizeof why) == NULL;

    quo_map_snapshot_release(snapshot);
    return is_listed;
}

/* Returns whether the register has this instance, or `was_registered` if it cannot be read. It is
 * checked again and again, because the nodes can lose data, and operators can be wrong. */
static bool register_instance(bool was_registered)
{
    static uint64_t due_us;
    struct quo_text longer = {};

    if ((was_registered && quo_stopping_now_us() < due_us) ||
        !ask_nodes(read_from_nodes, QUO_STATE_INSTANCES))
        return was_registered;
    due_us = quo_stopping_now_us() + REGISTER_EVERY_US;
    const struct quo_slice instances = quo_slice(call.stored.data, call.stored.size);
    const bool is_registered =
        quo_instances_have(instances, common->sources.instance, settings->name) ||
        (quo_instances_add(instances, common->sources.instance, settings->name, &longer) &&
         replace_stored(quo_slice(longer.data, longer.size)));
    quo_text_free(&longer);
    return is_registered;
}

/* A proxy that a revocation waits for needs no limit. Otherwise the time counts from the beginning
 * of a read, since its answer may have been delayed. */
static void renew_trust(bool is_awaited, bool is_read, uint64_t began_us)
{
    static uint64_t unlisted_until_us;
    static bool has_ended;
    _Atomic uint64_t *until_us = &common->sources.tokens_until_us;
    const bool had_ended = has_ended;

    if (is_read)
        unlisted_until_us = began_us + TRUST_US;
    *until_us = is_awaited ? UINT64_MAX : unlisted_until_us;
    has_ended = rules.issued->valid_count > 0 && quo_stopping_now_us() >= *until_us;
    /* This ends the requests that wait for a change, which would otherwise still be told of it. */
    if (has_ended && !had_ended && rules.was_read)
        quo_workers_set_access_rules(fill_unused_view());
}

static struct timespec choose_pause(bool is_listed, bool is_read, size_t list_bytes)
{
    /* A long list is read less often, so that revocations add no traffic. */
    const time_t seconds = 1 + (time_t)(list_bytes / (QUO_ISSUED_VALID_MAX + 1));

    if (!rules.was_read && !rules.is_stale)
        return (struct timespec){.tv_nsec = FIRST_READ_NS};
    if (is_listed || rules.issued->valid_count == 0)
        return (struct timespec){.tv_sec = seconds};
    return is_read ? (struct timespec){.tv_sec = QUO_MIN(seconds, 2)}
                   : (struct timespec){.tv_nsec = RETRY_NS};
}

static void *follow_tokens(void *context)
{
    uint64_t read_us = quo_stopping_now_us();
    bool is_registered = false, has_read_as_registered = false;

    while (!atomic_load(&common->shared.stopping)) {
        const uint64_t began_us = quo_stopping_now_us();
        bool is_read = ask_nodes(read_from_nodes, QUO_STATE_TOKENS);
        const struct quo_slice stored = quo_slice(call.stored.data, call.stored.size);
        const bool is_listed = is_still_listed();

        pthread_mutex_lock(&rules.mutex);
        if (rules.is_unsaved)
            save_tokens();
        /* The limit has to apply before the loops get the first valid token. */
        if (is_read && !has_read_as_registered && common->sources.tokens_until_us == UINT64_MAX)
            renew_trust(false, true, began_us);
        is_read = is_read && adopt_tokens(stored);
        if (is_read)
            read_us = quo_stopping_now_us();
        rules.is_stale = quo_stopping_now_us() - read_us > UNREAD_US;
        has_read_as_registered = is_registered && (has_read_as_registered || is_read);
        const bool serves_none = !rules.was_read || rules.issued->valid_count == 0;
        renew_trust(is_listed && (has_read_as_registered || serves_none), is_read, began_us);
        publish_facts();
        pthread_mutex_unlock(&rules.mutex);
        if (is_read)
            restore_lost_tokens(stored);
        const bool was_registered = is_registered;
        if (is_read && is_listed && rules.issued->valid_count > 0)
            is_registered = register_instance(was_registered);
        /* A revocation that has missed the new entry was stored before it, so the proxy has to read
         * the list once more. */
        if (is_registered && !was_registered)
            continue;
        const struct timespec pause =
            choose_pause(is_listed && has_read_as_registered, is_read, stored.len);
        clock_nanosleep(CLOCK_MONOTONIC, 0, &pause, NULL);
    }
    return context;
}

void quo_access_rules_follow_cluster(void)
{
    pthread_t thread;

    if (common == NULL)
        return;
    sem_init(&call.answered, 0, 0);
    if (pthread_create(&thread, NULL, follow_tokens, NULL) != 0)
        quo_fail("cannot start a thread");
    pthread_detach(thread);
}
