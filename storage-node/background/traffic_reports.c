#include "storage-node/background/traffic_reports.h"

#include <stdlib.h>

#include "storage-node/background/internal.h"

#define KEEP_US UINT64_C(5000000)

/* A report replaces the proxy's earlier one, or else the oldest. */
static void store_proxy_report(struct quo_traffic_reports *traffic,
                               const struct quo_msg_traffic *message, uint64_t now_us)
{
    struct quo_posted_report *place = traffic->reports;
    uint8_t *bytes = malloc(message->report.len);

    if (bytes == NULL)
        return;
    for (size_t i = 1; i < QUO_COUNT(traffic->reports) && place->proxy != message->proxy; i++) {
        struct quo_posted_report *other = &traffic->reports[i];

        if (other->proxy == message->proxy || other->expires_us < place->expires_us)
            place = other;
    }
    free(place->bytes);
    quo_slice_copy(bytes, message->report);
    *place =
        (struct quo_posted_report){message->proxy, now_us + KEEP_US, bytes, message->report.len};
}

/* Returns the size of the current reports, and copies them if `out` is not NULL. */
static size_t copy_unexpired_reports(const struct quo_traffic_reports *traffic, uint64_t now_us,
                                     uint8_t *out)
{
    size_t len = 0;

    for (size_t i = 0; i < QUO_COUNT(traffic->reports); i++) {
        const struct quo_posted_report *report = &traffic->reports[i];

        if (report->expires_us <= now_us)
            continue;
        if (out != NULL)
            memcpy(out + len, report->bytes, report->len);
        len += report->len;
    }
    return len;
}

void quo_traffic_reports_handle_request(struct quo_server *server, uint64_t peer, uint64_t id,
                                        struct quo_slice body)
{
    struct quo_traffic_reports *traffic = &server->background->traffic;
    const uint64_t now_us = quo_mono_us(server->env);
    struct quo_msg_traffic message;
    struct quo_msg_reports answer = {{NULL, 0}};
    uint8_t *all = NULL;

    if (quo_msg_traffic_decode(body, &message) != QUO_OK) {
        quo_reply_status(server, peer, id, QUO_MALFORMED);
        return;
    }
    if (message.report.len > 0)
        store_proxy_report(traffic, &message, now_us);
    else
        all = malloc(copy_unexpired_reports(traffic, now_us, NULL) + 1);
    if (all != NULL)
        answer.reports = quo_slice(all, copy_unexpired_reports(traffic, now_us, all));
    (void)quo_send_reports(server->transport, peer, id, &answer);
    free(all);
}

void quo_traffic_reports_free(struct quo_server *server)
{
    for (size_t i = 0; i < QUO_PROXIES_MAX; i++)
        free(server->background->traffic.reports[i].bytes);
}
