/* Writes records with an intent to the harness's server. */
#ifndef QUORATE_TESTS_SERVER_INTENT_H
#define QUORATE_TESTS_SERVER_INTENT_H

#include "tests/unit/server/harness.h"

/* Sends the ACC of a record with or without an intent; returns the frame's id. */
static inline uint64_t hold_key(struct harness *h, const char *key, uint64_t n, bool has_intent)
{
    uint8_t bytes[256];
    const struct quo_record record = {
        .flags = has_intent ? QUO_RECORD_INTENT : 0,
        .version = version_of(n),
        .value = quo_slice_of("100"),
        .intent = quo_slice_of("later"),
    };

    quo_record_encode(&record, bytes);
    return send_acc(h, &(struct quo_msg_acc){
                           .ns = NS_CAS,
                           .kind = QUO_KIND_CAS,
                           .key = quo_slice_of(key),
                           .record = quo_slice(bytes, quo_record_size(&record)),
                       });
}

#endif
