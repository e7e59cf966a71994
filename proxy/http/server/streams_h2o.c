/* This file raises the number of concurrent requests on one HTTP/2 connection. The library allows
 * 100, however it is configured, so a client that waits for a hundred changes could send nothing
 * else. To get past that, this code runs between the library's reader and its frame decoder. */
#include <h2o.h>
#include <h2o/http2.h>
#include <h2o/http2_internal.h>

#include "proxy/http/server/server_h2o.h"

#define LIBRARY_MAX 100u
#define MORE (QUO_HTTP_STREAMS_MAX - LIBRARY_MAX)
#define SETTING_SIZE 6u

/* Corrects the limits in the SETTINGS frame with which the library greets the client. */
static void patch_settings(uint8_t *frame, size_t size)
{
    for (size_t at = H2O_HTTP2_FRAME_HEADER_SIZE; at + SETTING_SIZE <= size; at += SETTING_SIZE) {
        if (frame[at] == 0 && frame[at + 1] == H2O_HTTP2_SETTINGS_MAX_CONCURRENT_STREAMS)
            quo_put_u32(frame + at + 2, QUO_HTTP_STREAMS_MAX);
        if (frame[at] == 0 && frame[at + 1] == H2O_HTTP2_SETTINGS_INITIAL_WINDOW_SIZE)
            quo_put_u32(frame + at + 2, QUO_HTTP2_FIRST_WINDOW);
    }
}

/* The library refuses a request when it counts more than LIBRARY_MAX, so it is shown fewer than
 * there are. Its decoder never closes the connection, so `conn` stays valid. */
static ssize_t decode_with_raised_stream_limit(h2o_http2_conn_t *conn, const uint8_t *bytes,
                                               size_t len, const char **err)
{
    struct quo_connection *connection = quo_connection_of_socket(conn->sock);
    const uint32_t hidden = QUO_MIN(conn->num_streams.pull.open, MORE);
    const size_t written = conn->_write.buf->size;
    const bool is_greeting = !connection->is_greeted;
    ssize_t taken;

    conn->num_streams.pull.open -= hidden;
    taken = connection->library_decode(conn, bytes, len, err);
    conn->num_streams.pull.open += hidden;
    if (conn->_read_expect != decode_with_raised_stream_limit) {
        connection->library_decode = conn->_read_expect;
        conn->_read_expect = decode_with_raised_stream_limit;
    }
    if (is_greeting && conn->_write.buf->size > written) {
        connection->is_greeted = true;
        patch_settings((uint8_t *)conn->_write.buf->bytes + written,
                       conn->_write.buf->size - written);
    }
    return taken;
}

void quo_http2_raise_stream_limit(struct quo_connection *connection, h2o_http2_conn_t *conn)
{
    connection->library_decode = conn->_read_expect;
    conn->_read_expect = decode_with_raised_stream_limit;
}
