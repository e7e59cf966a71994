/* Looks up an operation that its key's record no longer remembers, with a second read for its note
 * (quorate/note.h). The result looks as if the record still remembered the operation. */
#ifndef QUORATE_SERVICE_READS_NOTE_LOOKUP_H
#define QUORATE_SERVICE_READS_NOTE_LOOKUP_H

#include "proxy/service/service.h"

/* The caller provides the memory, with room for the ring of the key's record, and sets the first
 * two members. */
struct quo_note_lookup {
    const struct quo_namespace *ns;
    struct quo_opid opid;
    struct quo_response response; /* From the key's read, without the record's value. */
    uint8_t ring[];
};

/* Saves `of_key`, the response to the key's read, and returns the request that reads the note. The
 * request borrows `note_key`, which has QUO_NOTE_KEY_SIZE bytes. */
struct quo_request quo_note_lookup_begin(struct quo_note_lookup *lookup, struct quo_slice key,
                                         const struct quo_response *of_key, uint32_t timeout_ms,
                                         uint8_t *note_key);

/* Returns the result, which borrows from `lookup`, or `of_note` itself if that read has failed. */
const struct quo_response *quo_note_lookup_end(struct quo_note_lookup *lookup,
                                               const struct quo_response *of_note);

#endif
