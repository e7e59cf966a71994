/* Tracks the state of a cluster's backups. Their jobs report to any proxy, which merges the report
 * into one value of the cluster's state. So the knowledge outlives the machines that made them. */
#ifndef QUORATE_HTTP_HEALTH_BACKUPS_H
#define QUORATE_HTTP_HEALTH_BACKUPS_H

#include <pthread.h>

#include "quorate/cluster_state.h"
#include "quorate/metrics.h"

#define QUO_BACKUP_MACHINE_MAX 64u
#define QUO_BACKUP_FAILURE_MAX 480u
#define QUO_BACKUPS_SIZE (6 * 8 + QUO_BACKUP_MACHINE_MAX + QUO_BACKUP_FAILURE_MAX)

enum quo_backup_place { QUO_BACKUP_LOCAL = 0, QUO_BACKUP_DESTINATION, QUO_BACKUP_PLACES };

/* Times are in seconds since 1970, and 0 means never. All is zero until the first report. */
struct quo_backups {
    uint64_t max_age_s;                     /* 0 if no age and no failure is a trouble. */
    uint64_t expected_s[QUO_BACKUP_PLACES]; /* Since when backups are expected there. */
    uint64_t newest_s[QUO_BACKUP_PLACES];
    uint64_t failed_s; /* The last failure, which the two texts describe. */
    char machine[QUO_BACKUP_MACHINE_MAX + 1], failure[QUO_BACKUP_FAILURE_MAX + 1];
};

/* A job's report. What it leaves out is negative, or empty. */
struct quo_backup_report {
    int64_t max_age_s, has_destination, age_s[QUO_BACKUP_PLACES];
    char machine[QUO_BACKUP_MACHINE_MAX + 1], failure[QUO_BACKUP_FAILURE_MAX + 1];
};

/* These four are pure. Decoding gives zeros for too few bytes, and ignores additional ones. */
struct quo_backups quo_backups_decode(struct quo_slice stored);
void quo_backups_encode(const struct quo_backups *backups, uint8_t out[QUO_BACKUPS_SIZE]);
void quo_backups_merge_report(struct quo_backups *backups, const struct quo_backup_report *report,
                              uint64_t now_s);
/* Returns the age of the newest backup there, or else for how long one has been expected, or 0. */
uint64_t quo_backups_age_seconds(const struct quo_backups *backups, enum quo_backup_place place,
                                 uint64_t now_s);

/* A proxy's copy. Set `lock`, and zero the rest. Threads: any. */
struct quo_backups_cache {
    pthread_mutex_t lock;
    struct quo_version version;
    struct quo_backups backups;
};

/* Begins to read the nodes' state, which the cache has to outlive. A failure changes nothing. */
void quo_backups_cache_refresh(struct quo_backups_cache *cache, struct quo_cluster_state *state);
struct quo_backups quo_backups_cache_get(struct quo_backups_cache *cache);
void quo_backups_render_metrics(struct quo_backups_cache *cache, uint64_t now_s,
                                struct quo_text *text);

#endif
