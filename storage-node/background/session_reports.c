/* A node keeps the proxies' reports for sessions in memory, so that a report reaches all proxies
 * and outlives the one that made it (api/protocol/confirmation.md). */
#include "storage-node/background/internal.h"

void quo_session_reports_exchange(struct quo_server *server, uint64_t peer, uint64_t id,
                                  struct quo_slice body)
{
    struct quo_confirmed_table *table = &server->background->confirmed;
    uint8_t bytes[QUO_CONFIRMED_MAX * QUO_CONFIRMED_SIZE];
    struct quo_msg_confirmed message;

    if (quo_msg_confirmed_decode(body, &message) != QUO_OK) {
        quo_reply_status(server, peer, id, QUO_MALFORMED);
        return;
    }
    /* The answer is encoded first, so that the proxy does not get its own news back. */
    const struct quo_slice news = quo_confirmed_encode(table, message.known, bytes);
    quo_confirmed_add_encoded(table, message.reports);
    const struct quo_msg_confirmed answer = {table->revision, message.revision, news};
    (void)quo_send_confirmed(server->transport, peer, id, &answer);
}
