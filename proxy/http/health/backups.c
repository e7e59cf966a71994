#include "proxy/http/health/backups.h"

#define MAX_AGE_DEFAULT_S 10800u /* Two hourly backups may be missed. */
#define PLACES_AT 16u
#define MACHINE_AT (PLACES_AT + 16u * QUO_BACKUP_PLACES)
#define FAILURE_AT (MACHINE_AT + QUO_BACKUP_MACHINE_MAX)

struct quo_backups quo_backups_decode(struct quo_slice stored)
{
    struct quo_backups backups = {0};

    if (stored.len < QUO_BACKUPS_SIZE)
        return backups;
    backups.max_age_s = quo_get_u64(stored.data);
    backups.failed_s = quo_get_u64(stored.data + 8);
    for (size_t place = 0; place < QUO_BACKUP_PLACES; place++) {
        backups.expected_s[place] = quo_get_u64(stored.data + PLACES_AT + 16 * place);
        backups.newest_s[place] = quo_get_u64(stored.data + PLACES_AT + 16 * place + 8);
    }
    memcpy(backups.machine, stored.data + MACHINE_AT, QUO_BACKUP_MACHINE_MAX);
    memcpy(backups.failure, stored.data + FAILURE_AT, QUO_BACKUP_FAILURE_MAX);
    return backups;
}

void quo_backups_encode(const struct quo_backups *backups, uint8_t out[QUO_BACKUPS_SIZE])
{
    quo_put_u64(out, backups->max_age_s);
    quo_put_u64(out + 8, backups->failed_s);
    for (size_t place = 0; place < QUO_BACKUP_PLACES; place++) {
        quo_put_u64(out + PLACES_AT + 16 * place, backups->expected_s[place]);
        quo_put_u64(out + PLACES_AT + 16 * place + 8, backups->newest_s[place]);
    }
    memcpy(out + MACHINE_AT, backups->machine, QUO_BACKUP_MACHINE_MAX);
    memcpy(out + FAILURE_AT, backups->failure, QUO_BACKUP_FAILURE_MAX);
}

/* A time in the future comes from a wrong clock, and must not pass for a recent one. */
static uint64_t seconds_apart(uint64_t a, uint64_t b)
{
    return QUO_MAX(a, b) - QUO_MIN(a, b);
}

/* One machine's success does not hide another's failure, unless that one seems to be gone. */
static void merge_backup_failure(struct quo_backups *backups,
                                 const struct quo_backup_report *report, uint64_t now_s)
{
    const bool is_outdated = strcmp(backups->machine, report->machine) == 0 ||
                             seconds_apart(backups->failed_s, now_s) > backups->max_age_s / 2;

    if (report->failure[0] != '\0') {
        backups->failed_s = now_s;
        memcpy(backups->machine, report->machine, sizeof backups->machine);
        memcpy(backups->failure, report->failure, sizeof backups->failure);
    } else if (report->age_s[QUO_BACKUP_LOCAL] >= 0 && is_outdated) {
        backups->failed_s = 0;
    }
}

void quo_backups_merge_report(struct quo_backups *backups, const struct quo_backup_report *report,
                              uint64_t now_s)
{
    const bool is_expected[QUO_BACKUP_PLACES] = {true, report->has_destination > 0};

    if (report->max_age_s >= 0)
        backups->max_age_s = (uint64_t)report->max_age_s;
    else if (backups->expected_s[QUO_BACKUP_LOCAL] == 0)
        backups->max_age_s = MAX_AGE_DEFAULT_S;
    for (int place = 0; place < QUO_BACKUP_PLACES; place++) {
        const int64_t age_s = report->age_s[place];

        if (backups->expected_s[place] == 0 && (is_expected[place] || age_s >= 0))
            backups->expected_s[place] = now_s;
        if (age_s >= 0 && (uint64_t)age_s < seconds_apart(backups->newest_s[place], now_s))
            backups->newest_s[place] = now_s - QUO_MIN((uint64_t)age_s, now_s);
    }
    if (report->has_destination == 0)
        backups->expected_s[QUO_BACKUP_DESTINATION] = backups->newest_s[QUO_BACKUP_DESTINATION] = 0;
    merge_backup_failure(backups, report, now_s);
}

uint64_t quo_backups_age_seconds(const struct quo_backups *backups, enum quo_backup_place place,
                                 uint64_t now_s)
{
    const uint64_t since_s =
        backups->newest_s[place] != 0 ? backups->newest_s[place] : backups->expected_s[place];

    return since_s != 0 ? seconds_apart(since_s, now_s) : 0;
}

/* Several loops may read at once, so answers can arrive out of order. */
static void on_backups_refreshed(void *context, const struct quo_state_answer *stored)
{
    struct quo_backups_cache *cache = context;

    pthread_mutex_lock(&cache->lock);
    if (stored->result == QUO_STATE_DONE &&
        quo_version_compare(stored->version, cache->version) > 0) {
        cache->version = stored->version;
        cache->backups = quo_backups_decode(stored->bytes);
    }
    pthread_mutex_unlock(&cache->lock);
}

void quo_backups_cache_refresh(struct quo_backups_cache *cache, struct quo_cluster_state *state)
{
    state->ops->get(state, QUO_STATE_BACKUPS, on_backups_refreshed, cache);
}

struct quo_backups quo_backups_cache_get(struct quo_backups_cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    const struct quo_backups backups = cache->backups;
    pthread_mutex_unlock(&cache->lock);
    return backups;
}

void quo_backups_render_metrics(struct quo_backups_cache *cache, uint64_t now_s,
                                struct quo_text *text)
{
    static const char age[] = "quo_backup_age_seconds", limit[] = "quo_backup_max_age_seconds",
                      failed[] = "quo_backup_failed";
    const struct quo_backups backups = quo_backups_cache_get(cache);

    quo_metric_head(text, age, "gauge",
                    "Age of the newest whole backup, or for how long the first has been expected; "
                    "0 if none is expected.");
    quo_metric_value(text, age, "place=\"local\"",
                     quo_backups_age_seconds(&backups, QUO_BACKUP_LOCAL, now_s));
    quo_metric_value(text, age, "place=\"destination\"",
                     quo_backups_age_seconds(&backups, QUO_BACKUP_DESTINATION, now_s));
    quo_metric_head(text, limit, "gauge",
                    "The age from which a backup is overdue; 0 if there is no limit.");
    quo_metric_value(text, limit, "", backups.max_age_s);
    quo_metric_head(text, failed, "gauge", "Whether a machine's last backup or upload has failed.");
    quo_metric_value(text, failed, "", backups.max_age_s != 0 && backups.failed_s != 0);
}
