/* Checks the maps that a running process is offered, and switches to those that it may follow. */
#include "api/shared/map/io/map_keeper.h"

#include <stdio.h>
#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "api/shared/map/io/program_map.h"
#include "api/shared/runtime/address_hints.h"
#include "api/shared/runtime/read_file.h"
#include "quorate/map_file.h"
#include "quorate/own_namespace.h"

/* A file must not bring a map that a running peer cannot read. A map from a peer is in force
 * already, so refusing it would only leave this process behind. */
static const char *object_for_older_peers(const struct quo_map_keeper_options *options,
                                          const struct quo_map *newer, char *out, size_t size)
{
    const struct quo_map_need need = quo_map_find_need(newer);

    if (need.protocol <= quo_map_find_need(options->map).protocol ||
        need.protocol <= options->oldest_peer())
        return NULL;
    snprintf(out, size,
             "a proxy or node of an older release is connected, which cannot read a map with %s; "
             "upgrade all of them first",
             need.member);
    return out;
}

static bool lists_proxy(const struct quo_map *map, const char *name)
{
    for (uint32_t i = 0; i < map->proxy_count; i++) {
        if (strcmp(map->proxies[i].name, name) == 0)
            return true;
    }
    return false;
}

/* Only a plan makes sure that a proxy which leaves the map outlasts no revocation. A cluster has no
 * tokens before it has the namespace for its own state. */
static const char *object_to_unlisting(const struct quo_map *map, const struct quo_map *file,
                                       char *out, size_t size)
{
    for (uint32_t i = 0; i < map->proxy_count && quo_map_cluster_namespace(map) != NULL; i++) {
        const char *name = map->proxies[i].name;

        if (lists_proxy(file, name))
            continue;
        snprintf(out, size,
                 "proxies: %s is missing, and would go on accepting revoked tokens if it is cut "
                 "off; put it back, and have the cluster remove it: quorate remove --proxy %s",
                 name, name);
        return out;
    }
    return NULL;
}

static void adopt_map_if_valid(void *context, struct quo_map_snapshot *newer, const char *from,
                               bool in_force)
{
    const struct quo_map_keeper *keeper = context;
    const struct quo_map_keeper_options *options = &keeper->options;
    struct quo_map_offer offer = {.map = newer, .from = from, .in_force = in_force};
    char objection[2048];

    if (options->object != NULL)
        offer.objection =
            options->object(options->context, &newer->map, objection, sizeof objection);
    if (offer.objection == NULL && from == options->path)
        offer.objection = object_for_older_peers(options, &newer->map, objection, sizeof objection);
    if (offer.objection == NULL && from == options->path)
        offer.objection =
            object_to_unlisting(&(*options->newest)->map, &newer->map, objection, sizeof objection);
    if (!quo_program_may_adopt_map(options->map, *options->newest, &offer))
        return;
    const uint32_t epoch = options->map->epoch, plan = options->map->plan.id;
    options->follow(options->context, newer);
    quo_program_log_map_adopted(&offer, epoch, plan);
}

static void on_nodes_have_our_map(void *context)
{
    const struct quo_map_keeper *keeper = context;

    if (keeper->options.on_shared != NULL)
        keeper->options.on_shared(keeper->options.context);
}

static uint64_t hash_text(struct quo_slice text)
{
    return XXH3_64bits(text.data, text.len);
}

/* Returns the hash of the file's current text, or 0 if it cannot be read. */
static uint64_t hash_file(const char *path)
{
    const char *trouble;
    char *text = NULL, why[512];
    size_t len = 0;

    if (quo_map_read_file_text(path, &text, &len, why, sizeof why) != QUO_OK)
        return 0;
    const uint64_t hash = hash_text(quo_text_of_file(quo_slice(text, len), &trouble));
    free(text);
    return hash;
}

/* SIGHUP is also sent for new certificates, and operators need not keep the map file up to date. So
 * an unchanged file that is older than the current map is not an attempt to change it. */
static bool is_same_old_map_file(struct quo_map_keeper *keeper, const struct quo_map_snapshot *file)
{
    const uint64_t before = keeper->file_hash;

    keeper->file_hash = hash_text(file->text);
    return keeper->file_hash == before && file->map.epoch < keeper->options.map->epoch;
}

static void adopt_or_refuse_map_file(struct quo_task *task)
{
    struct quo_map_keeper *keeper = QUO_CONTAINER_OF(task, struct quo_map_keeper, file.task);
    struct quo_map_snapshot *newer = quo_map_inbox_take(&keeper->file);
    const struct quo_map *own = keeper->options.map;

    if (is_same_old_map_file(keeper, newer))
        quo_program_log_map_file_unused(keeper->options.path, &newer->map, own, "");
    /* Each step of a plan makes a new map, and two maps must not share an epoch. */
    else if (own->plan.id != 0 && newer->map.epoch > own->epoch)
        quo_program_log_map_refused(
            keeper->options.path,
            "epoch: a plan is under way, which makes the next maps; wait for its "
            "end, and begin with the map that is in force then");
    else if (keeper->options.asked == NULL && newer->map.epoch < own->epoch &&
             quo_map_sharing_is_ahead_of_nodes(&keeper->sharing))
        quo_program_log_map_refused(
            keeper->options.path,
            "no node is known to have the map that this proxy goes by; if this "
            "file is right, restart the proxy");
    else
        adopt_map_if_valid(keeper, newer, keeper->options.path, false);
    if (newer->map.epoch < own->epoch ||
        quo_program_are_maps_equal(&(*keeper->options.newest)->map, &newer->map))
        quo_program_note_map_file_mended();
    quo_map_snapshot_release(newer);
    if (keeper->options.on_file_judged != NULL)
        keeper->options.on_file_judged(keeper->options.context);
}

static void on_map_confirmed_current(void *context, uint64_t asked_us)
{
    const struct quo_map_keeper *keeper = context;

    keeper->options.on_current(keeper->options.context, asked_us);
}

/* A proxy follows a map once most nodes confirm it, and may have to find them by that very map. */
static void hint_at_addresses(const struct quo_map *map)
{
    for (uint32_t i = 0; i < map->node_count; i++)
        quo_address_hints_add(&map->nodes[i]);
}

void quo_map_keeper_open(struct quo_map_keeper *keeper,
                         const struct quo_map_keeper_options *options)
{
    const struct quo_map_sharing_options sharing = {
        .env = quo_loop_env(options->loop),
        .nodes = options->nodes,
        .asked = options->asked,
        .map = options->map,
        .newest = options->newest,
        .on_map = adopt_map_if_valid,
        .on_shared = on_nodes_have_our_map,
        .on_current = options->on_current != NULL ? on_map_confirmed_current : NULL,
        .on_candidate = hint_at_addresses,
        .context = keeper,
    };

    keeper->options = *options;
    keeper->file_hash = hash_file(options->path);
    keeper->file.task.run = adopt_or_refuse_map_file;
    keeper->file.mailbox = quo_loop_mailbox(options->loop);
    quo_map_sharing_open(&keeper->sharing, &sharing);
    quo_loop_add_timed(options->loop, &keeper->sharing.timed);
}

void quo_map_keeper_close(struct quo_map_keeper *keeper)
{
    quo_loop_remove_timed(keeper->options.loop, &keeper->sharing.timed);
    quo_map_snapshot_release(quo_map_inbox_take(&keeper->file));
}

bool quo_map_keeper_read_file(struct quo_map_keeper *keeper)
{
    const char *path = keeper->options.path;
    struct quo_map_snapshot *snapshot;
    char why[2048];

    if (quo_map_snapshot_read_file(path, &snapshot, why, sizeof why) != QUO_OK) {
        quo_program_log_map_refused(path, why);
        return false;
    }
    if (quo_program_check_map_hosts(snapshot, path, why, sizeof why) != QUO_OK) {
        quo_map_snapshot_release(snapshot);
        quo_program_log_map_refused(path, why);
        return false;
    }
    quo_map_inbox_post(&keeper->file, snapshot);
    return true;
}
