/* Hands a service the messages that a test has made up. */
#ifndef QUORATE_TESTS_SERVICE_MESSAGES_H
#define QUORATE_TESTS_SERVICE_MESSAGES_H

#include "quorate/rpc.h"
#include "tests/support/test.h"

/* TYPE and `name` are as in messages.def. The remaining arguments set the message's fields. */
#define DELIVER_MESSAGE(transport, peer, id, TYPE, name, ...)                                      \
    do {                                                                                           \
        const struct quo_msg_##name made = {__VA_ARGS__};                                          \
        uint8_t encoded[16384];                                                                    \
        const struct quo_frame framed = {                                                          \
            QUO_MESSAGE_##TYPE, id, {encoded, quo_msg_##name##_size(&made)}};                      \
        assert_true(framed.body.len <= sizeof encoded);                                            \
        quo_msg_##name##_encode(&made, encoded);                                                   \
        (transport)->events->on_frame((transport)->receiver, peer, &framed);                       \
    } while (0)

#endif
