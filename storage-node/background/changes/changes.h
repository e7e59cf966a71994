/* A node's list of the records that it has stored, in order of arrival (api/protocol/changes.md).
 * changes.c writes it, fills.c leaves out what a new or emptied replica fetches, and answers.c
 * reads it for proxies.
 *
 *   CHANGES: be64 number of its last line -> be32 boot | be32 seconds since 1970 | be16 count |
 *            lines
 *   META:    "changes" -> be64 a hash of the last of the stored boots | be64 a recent line
 *            "forgot" -> be64 forgot_ms
 */
#ifndef QUORATE_NODE_BACKGROUND_CHANGES_H
#define QUORATE_NODE_BACKGROUND_CHANGES_H

#include "api/shared/rpc/lines.h"
#include "storage-node/server/tasks.h"

#define QUO_CHANGES_ENTRY_HEAD 10u
#define QUO_CHANGES_MARKS 128u

struct quo_changes_read;
struct quo_line_writer;
struct quo_range;
struct quo_unsynced;

/* What a partition has fetched without lines, as a new [Y12] or emptied [Y14] replica. */
struct quo_fill {
    uint8_t unlisted;      /* Bit n: such records of namespaces with n replicas await their line. */
    uint64_t stored_us;    /* When the last of them came to the disk. */
    uint32_t due_epoch;    /* The next group is to name the witnesses under this entry. */
    uint8_t equal;         /* Each old replica that is a witness has a bit set here. */
    uint32_t closed_epoch; /* The witnesses were named under this entry. */
    bool is_closing;       /* The line that names them is not on disk yet. */
    uint8_t was_unlisted;  /* `unlisted` before then, in case the commit fails. */
};

struct quo_changes {
    uint8_t *entry; /* The buffer in which entries are built; NULL if no list is kept. */
    uint32_t boot;
    struct quo_line_cursor stored; /* The last line on disk. */
    uint64_t committed;            /* The last line of the commit under way, or else as `stored`. */
    uint8_t due, committing;       /* The flags of a gap or break that is not on disk yet. */
    uint64_t noted;                /* The line that META names. */
    bool must_note;                /* META has to be written with the next group. */
    uint32_t lossy_plan;           /* The last plan that accepted a loss. */
    uint64_t losses;    /* The next FORGOT says this, for quo_change_line_lost_replica_count. */
    uint64_t forgot_ms; /* When the node last lost its vote or got it back [Y9]. */

    /* The engine never drops the last entry. So that no key stays there for good, a list that has
     * not grown for `quiet_us` gets a blank line, which names nothing. */
    uint64_t quiet_us, blank_us; /* The second says when that is due; both may be 0 for never. */
    bool wants_blank;

    /* Where the list ended at the start, and in each of the last seconds that had a commit. */
    uint64_t at_start, mark_count, stored_us;
    struct {
        uint64_t mono_us, line;
    } marks[QUO_CHANGES_MARKS];

    struct quo_fill *fills;                  /* By partition; NULL if no list is kept. */
    uint64_t refill_bytes, refill_bytes_max; /* The lines that a refill has made, and may make. */
    bool has_due_fills, commits_fills;
    uint64_t staying[QUO_NODES_MAX]; /* The nodes that the present plan keeps in the cluster. */
    uint32_t staying_count;

    struct quo_changes_read *reads;
    uint32_t read_count;
    uint64_t look_us;   /* When to read the oldest entry again, for the metrics. */
    uint64_t oldest_ms; /* When that entry was written; 0 if it has not been read. */

    /* [Y7] The list is settled up to `settled`. A check for the line `checked` has been running
     * since `check_us`, and has come to `check_partition`. */
    uint64_t settled, checked, check_us;
    uint32_t check_partition;
};

/* changes.c */

extern const struct quo_node_task quo_changes_task;
/* Has the next group write a gap or a break [Y6]. It may be called before the task is opened. */
void quo_changes_queue_gap_or_break(struct quo_server *server, enum quo_line_flag flag);
/* Notes that `lost[n]` of a partition's first n replicas have lost data at the same time, and
 * writes a gap if that is more than was known [Y8]. */
void quo_changes_record_losses(struct quo_server *server, const uint8_t lost[QUO_REPLICAS_MAX + 1]);
/* Notes that the node stops voting, or votes everywhere again. */
void quo_changes_on_voting_changed(struct quo_server *server);
/* Returns a line that was on disk at that recent moment: the last one, or one shortly before it. */
uint64_t quo_changes_find_line_at(const struct quo_server *server, uint64_t mono_us);
/* Starts a group of writes, unless there is one, so that due lines do not wait for other writes. */
void quo_changes_start_commit(struct quo_server *server);
void quo_changes_append_line(struct quo_line_writer *w, const struct quo_line *line);

/* fills.c */

/* Returns QUO_OK, QUO_NO_MEMORY, or the store's error. */
enum quo_status quo_fills_load(struct quo_server *server);
void quo_fills_follow_map(struct quo_server *server, const struct quo_map *map);
/* Returns whether this record of the group that is being committed goes without a line. */
bool quo_fills_leave_out(struct quo_group *group, const struct quo_unsynced *record);
/* Returns whether a comparison that began then has seen all the partition's unlisted records. */
bool quo_fills_is_stored_before(const struct quo_server *server, uint32_t partition,
                                uint64_t mono_us);
/* Has the witnesses named: `equal` has a bit for each old replica that such a comparison has found
 * equal. Returns true once that is on disk; until then the caller keeps trying. */
bool quo_fills_close(struct quo_server *server, uint32_t partition, uint8_t equal);
/* Returns whether a record that came without a line has yet to get its witnesses on disk. */
bool quo_fills_is_open(const struct quo_server *server, uint32_t partition);
void quo_fills_add_lines(struct quo_group *group, struct quo_line_writer *w);
void quo_fills_end_commit(struct quo_server *server, bool is_stored);
/* Returns whether `next` makes this node a full replica although it has named no witnesses. That
 * happens only if its store has gone back to the middle of the fill. */
bool quo_fills_ends_unclosed(const struct quo_server *server, uint32_t partition,
                             const struct quo_entry *previous, const struct quo_entry *next);

/* answers.c */

quo_message_fn quo_handle_changes;
/* Returns the next entry's lines, and in *ret_before the number of the line before its first one,
 * with the entry's boot. Returns false at the end. */
bool quo_changes_parse_next_block(const struct quo_range *range, size_t *at, struct quo_slice *ret,
                                  struct quo_line_cursor *ret_before);
/* Starts a read of the oldest entry, if the last one was long enough ago. */
void quo_changes_read_oldest_block(struct quo_server *server);
/* Requires that no read will call back. */
void quo_changes_free_reads(struct quo_server *server);

#endif
