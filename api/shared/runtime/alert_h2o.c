/* Sends a TLS alert straight to a connection's socket, without waiting. */
#include <sys/socket.h>

#include "api/shared/runtime/loop_h2o.h"
#include "quorate/tls.h"

void quo_tls_send_alert(void *transport, struct quo_slice alert)
{
    (void)!send(h2o_socket_get_fd(transport), alert.data, alert.len, MSG_DONTWAIT | MSG_NOSIGNAL);
}
