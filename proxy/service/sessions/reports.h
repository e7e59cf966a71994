/* Drives the proxy's stamper: exchanges reports with the nodes, and applies them to tokens
 * (api/protocol/confirmation.md). */
#ifndef QUORATE_SERVICE_SESSIONS_REPORTS_H
#define QUORATE_SERVICE_SESSIONS_REPORTS_H

#include "proxy/session/stamper.h"
#include "quorate/rpc.h"

struct quo_service;

/* All loops of a proxy share this. Zero-initialise it, and set `set_locked` if they are threads. */
struct quo_shared_reports {
    void (*set_locked)(bool is_locked);
    struct quo_stamper stamper;
    uint64_t own_revision; /* The table has had this proxy's last report since this revision. */
    uint64_t exchange_us;  /* From then on, the first loop that looks sends the next messages. */
    /* Since a node last came or went, so many relays have answered, and this one last. The table
     * may lack reports until two have, because one of them may only just have become a relay. */
    uint32_t answers, answers_wanted;
    uint64_t answered_last;
    struct quo_report_relay {
        uint64_t has;   /* The node has our table up to this revision. */
        uint64_t known; /* We have the node's table up to this revision. */
    } relays[QUO_NODES_MAX];
};

struct quo_reports {
    struct quo_shared_reports *shared; /* If it is NULL, nothing is stamped or reported. */
    uint64_t next_us, busy_until_us;   /* The loop keeps exchanging reports until the latter. */
};

/* Stamps a weak version of this loop. */
struct quo_stamp quo_reports_stamp(struct quo_service *service, struct quo_holders holders);
/* Says which of this loop's stamps are still unconfirmed. All others will be reported as firm. */
void quo_reports_set_unconfirmed(struct quo_service *service, struct quo_unconfirmed open);
/* Returns the time of a stamp. All replicas have whatever was stamped up to then. */
uint64_t quo_reports_equal_stamp(const struct quo_service *service);
/* Returns whether all of the proxy's stamps are firm, and the nodes have acknowledged that. */
bool quo_reports_are_delivered(const struct quo_service *service);

/* Exchanges reports with the nodes, unless another loop has just done so. */
void quo_reports_exchange(struct quo_service *service);
void quo_reports_on_frame(struct quo_service *service, uint64_t peer,
                          const struct quo_frame *frame);
void quo_reports_on_up_or_down(struct quo_service *service, uint64_t peer);
uint64_t quo_reports_deadline(const struct quo_service *service);

#endif
