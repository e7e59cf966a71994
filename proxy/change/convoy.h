/* What the lines of a convoy make of a key (api/protocol/atomic.md). The proposer judges them with
 * these functions, and any proxy that carries them out gets the same results.
 *
 * No I/O; memory is allocated for JSON only.
 */
#ifndef QUORATE_PROXY_CONVOY_H
#define QUORATE_PROXY_CONVOY_H

#include "proxy/change/counter.h"
#include "proxy/change/intent.h"

/* A held key's value, while the lines of its intent pass over it. It must not be copied. */
struct quo_passage {
    struct quo_record record; /* It borrows from the held record, its lines, and these buffers. */
    char *document;
    char counter[QUO_COUNTER_TEXT];
};

/* Begins with the value of a held record. Requires a passage that is zero or was used before. */
void quo_passage_init(struct quo_passage *passage, const struct quo_record *held);
void quo_passage_free(struct quo_passage *passage);

/* Judges the line at `place` of the intent, from 0. With `applies`, a line whose conditions hold
 * changes the value. The result's code may be NO_MEMORY. */
struct quo_change_result quo_convoy_evaluate_batch_line(struct quo_passage *passage,
                                                        struct quo_changer *changer,
                                                        const struct quo_intent *intent,
                                                        const struct quo_intent_line *line,
                                                        uint8_t place, bool applies);

/* Applies the lines of all applied members. Returns false when out of memory. */
bool quo_convoy_apply_committed_lines(struct quo_passage *passage, struct quo_changer *changer,
                                      const struct quo_intent *intent,
                                      struct quo_verdicts verdicts);

/* Reads a convoy's decision from its entry or note. */
struct quo_verdicts quo_convoy_verdicts_from_entry(const struct quo_ring_entry *entry);

/* Returns whether the intent has a line of one of these members, given as bits. */
bool quo_convoy_has_line_from_batches(const struct quo_intent *intent, uint64_t members);

#endif
