/* The client of one counter of kind crdt, whose sum it knows exactly, and the faults that it meets.
 * deferred.c and erasure.c play their phases with it. */
#ifndef QUORATE_SIM_COUNTER_CLIENT_H
#define QUORATE_SIM_COUNTER_CLIENT_H

#include "tests/sim/sim.h"

#define NAMESPACE 1u
#define PREFIX "\0\5likes"
#define TIMEOUT_MS 1000u

enum deed { ADD, READ, READ_WEAKLY, DELETE };

struct sim_counter_client {
    struct sim_rng rng;
    struct sim_process *proxy;
    struct quo_request addition;
    uint32_t count; /* of additions so far; each has two bits of the sum */
    uint64_t zeros; /* the number of keys that were tried for additions of 0 */
    uint64_t salt;  /* Another one gives the additions new keys. */
    int64_t due;    /* the sum of those that are not deleted */
    bool is_answered, is_first_try;
    struct quo_response response;
    int64_t sum;
};
extern struct sim_counter_client sim_counter;

/* Messages may be lost, so a request has several tries. Returns whether it was decided. */
bool sim_counter_demand(struct sim *sim, enum deed deed);
enum quo_status sim_counter_submit(enum deed deed);
void sim_counter_on_added(void *context, const struct quo_response *response);
/* Numbers from 32 on add 0. */
void sim_counter_make_addition(const struct sim *sim, uint64_t number, uint64_t digest);
bool sim_counter_send_addition(struct sim *sim, uint32_t number, uint64_t digest);
void sim_counter_check_sum(struct sim *sim, const char *when);
void sim_counter_add_some(struct sim *sim, uint64_t count);
/* Returns whether a replica's disk has a record of the counter, or one that waits to be folded. */
bool sim_counter_has_records(const struct sim *sim, const struct quo_entry *entry,
                             bool only_pending);
void sim_counter_restart(struct sim *sim, struct sim_process *process, uint64_t after_us);
void sim_counter_cut_from_nodes(struct sim *sim, uint32_t node, bool is_cut);
/* The node still hears proxies if `hears` is set, but nobody hears it. */
void sim_counter_isolate_node(struct sim *sim, uint32_t node, bool is_isolated, bool hears);
/* Days would take too many events, so the clocks jump. Nodes restart, because their monotonic
 * clocks do not. */
void sim_counter_jump_days(struct sim *sim);
/* Does that, and waits until all processes are back. */
void sim_counter_let_days_pass(struct sim *sim);

/* erasure.c */
/* Deletes the counter, and uses it while it is erased. Requires nodes that collect often. */
void sim_erasure_play(struct sim *sim, uint32_t partition);

#endif
