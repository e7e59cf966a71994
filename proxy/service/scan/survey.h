/* Surveys: one question to several nodes at once, and what each of them says by a deadline. For
 * what concerns nodes rather than keys.
 */
#ifndef QUORATE_SERVICE_SCAN_SURVEY_H
#define QUORATE_SERVICE_SCAN_SURVEY_H

#include <stdlib.h>

#include "proxy/service/service.h"

struct quo_survey_question {
    uint8_t type;        /* of the message */
    uint8_t answer_type; /* of what answers it */
    struct quo_slice body;
    uint32_t node_count;   /* 1 to QUO_NODES_MAX */
    const uint32_t *nodes; /* by index of the map, each once; NULL: all that the map has */
    uint32_t timeout_ms;
    /* Not NULL: whether an answer is all that is wanted, so that nobody else is waited for. */
    bool (*is_enough)(struct quo_slice body);
};

/* What one node said. */
struct quo_survey_answer {
    uint32_t node;         /* by index of the map */
    bool is_there;         /* it answered */
    uint32_t turn;         /* then: 1 if it was the first to do so, and so on */
    uint64_t took_us;      /* until it answered, or nobody waited for it any more */
    bool is_strange;       /* it answered, but does not understand the question */
    struct quo_slice body; /* of its message, of the type that was wanted, not decoded yet */
};

/* `answers` are in the order of the nodes asked; borrowed until the callback returns. */
typedef void quo_survey_fn(void *context, const struct quo_survey_answer *answers, uint32_t count);

/* Asks. Nodes that cannot be reached are not waited for. QUO_OK: `done` will be called once, unless
 * abandoned; or was, then *ret_ticket is 0. QUO_BUSY: there are QUO_SURVEYS_MAX; QUO_NO_MEMORY. */
enum quo_status quo_service_survey(struct quo_service *service,
                                   const struct quo_survey_question *question, quo_survey_fn *done,
                                   void *context, quo_ticket *ret_ticket);

/* For each message, quo_survey_NAME() asks it in this way: `question` needs no type and no body. */
#define QUO_MESSAGE(NAME, name, type_)                                                             \
    static inline enum quo_status quo_survey_##name(                                               \
        struct quo_service *service, struct quo_survey_question question,                          \
        const struct quo_msg_##name *m, quo_survey_fn *done, void *context,                        \
        quo_ticket *ret_ticket)                                                                    \
    {                                                                                              \
        uint8_t *body = malloc(quo_msg_##name##_size(m) + 1);                                      \
        if (body == NULL)                                                                          \
            return QUO_NO_MEMORY;                                                                  \
        quo_msg_##name##_encode(m, body);                                                          \
        question.type = QUO_MESSAGE_##NAME;                                                        \
        question.body = quo_slice(body, quo_msg_##name##_size(m));                                 \
        const enum quo_status status =                                                             \
            quo_service_survey(service, &question, done, context, ret_ticket);                     \
        free(body);                                                                                \
        return status;                                                                             \
    }
#include "quorate/messages.def"

/* The newest entry of a partition that is known. Requires a partition of the map. Borrowed until
 * the next call. */
const struct quo_entry *quo_service_replicas(const struct quo_service *service, uint16_t partition);

/* How fast a node answers this loop, smoothed over its last replies; 0: not known. */
uint32_t quo_service_latency_us(const struct quo_service *service, uint32_t node);

/* The asker is gone: `done` will not be called. A ticket of one that is over changes nothing. */
void quo_service_survey_abandon(struct quo_service *service, quo_ticket ticket);

#endif
