/* This file says how old the cluster's backups are, and whether that is a trouble. */
#include <stdio.h>

#include "proxy/http/cluster/troubles.h"
#include "proxy/text/amount.h"

#define AGE_SENTENCE_MAX 128u

static uint64_t backup_age(const struct quo_overview *overview, enum quo_backup_place place)
{
    return quo_backups_age_seconds(&overview->backups, place, overview->wall_s);
}

static const char *describe_backup_age(const struct quo_overview *overview,
                                       enum quo_backup_place place, char out[AGE_SENTENCE_MAX])
{
    const char *where = place == QUO_BACKUP_DESTINATION ? " at the destination" : "";
    char age[QUO_AMOUNT_TEXT_MAX];

    quo_format_duration(backup_age(overview, place), age);
    if (overview->backups.newest_s[place] != 0)
        snprintf(out, AGE_SENTENCE_MAX, "The newest backup%s is %s old.", where, age);
    else
        snprintf(out, AGE_SENTENCE_MAX, "There is no backup%s yet, after %s.", where, age);
    return out;
}

/* A failure explains an old backup, so there is at most one trouble. */
void quo_troubles_add_for_backups(struct quo_troubles *troubles,
                                  const struct quo_overview *overview)
{
    const struct quo_backups *backups = &overview->backups;
    char text[AGE_SENTENCE_MAX];

    if (backups->max_age_s == 0)
        return;
    if (backups->failed_s != 0)
        quo_troubles_add_safe_to_stop(troubles, "The last backup on %s reported: %s",
                                      backups->machine, backups->failure);
    else if (backup_age(overview, QUO_BACKUP_LOCAL) > backups->max_age_s)
        quo_troubles_add_safe_to_stop(
            troubles,
            "%s Check the job that makes them; on the first three nodes' machines: systemctl "
            "status quorate-backup quorate-backup.timer.",
            describe_backup_age(overview, QUO_BACKUP_LOCAL, text));
    else if (backup_age(overview, QUO_BACKUP_DESTINATION) > backups->max_age_s)
        quo_troubles_add_safe_to_stop(
            troubles,
            "%s Repeat quorate join with the newest cluster file, or give the job --copy-to: see "
            "deploy/docs/backup.md.",
            describe_backup_age(overview, QUO_BACKUP_DESTINATION, text));
}

void quo_overview_write_backups_json(struct quo_json_writer *w, const struct quo_overview *overview)
{
    const struct quo_backups *backups = &overview->backups;
    char local[AGE_SENTENCE_MAX], remote[AGE_SENTENCE_MAX] = "Backups have no destination.";
    struct quo_troubles troubles = {0};

    if (backups->expected_s[QUO_BACKUP_LOCAL] == 0)
        return;
    if (backups->expected_s[QUO_BACKUP_DESTINATION] != 0)
        describe_backup_age(overview, QUO_BACKUP_DESTINATION, remote);
    quo_troubles_add_for_backups(&troubles, overview);
    quo_json_open_object(w, "backups");
    quo_json_bool(w, "well", troubles.count == 0);
    quo_json_printf(w, "summary", "%s %s", describe_backup_age(overview, QUO_BACKUP_LOCAL, local),
                    remote);
    quo_json_number(w, "max_age_seconds", backups->max_age_s);
    if (backups->newest_s[QUO_BACKUP_LOCAL] != 0)
        quo_json_number(w, "age_seconds", backup_age(overview, QUO_BACKUP_LOCAL));
    if (backups->newest_s[QUO_BACKUP_DESTINATION] != 0)
        quo_json_number(w, "destination_age_seconds", backup_age(overview, QUO_BACKUP_DESTINATION));
    quo_json_close(w);
}
