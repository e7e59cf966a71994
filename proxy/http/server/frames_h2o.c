/* This file runs between the library's reader and its HTTP/2 frame decoder, and corrects what
 * h2o 2.2 gets wrong there. The library allows 100 concurrent requests, however it is configured,
 * so a client that waits for a hundred changes could send nothing else. It also aborts on some
 * legal frames. */
#include <h2o.h>
#include <h2o/http2.h>
#include <h2o/http2_internal.h>
#include <pthread.h>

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

/* A stream has ended, but still exists while its last bytes are being written. If its empty window
 * opens then, the library fails an assertion (h2o's commit 00977f672). */
static bool has_ended(const h2o_http2_stream_t *stream)
{
    return stream != NULL && stream->state == H2O_HTTP2_STREAM_STATE_END_STREAM;
}

/* A setting changes all windows at once. Ended streams send nothing more, so theirs can be opened
 * beforehand. */
static void open_windows_of_ended_streams(h2o_http2_conn_t *conn)
{
    const h2o_linklist_t *writing = &conn->_write.streams_to_proceed;

    for (h2o_linklist_t *at = writing->next; at != writing; at = at->next) {
        h2o_http2_stream_t *stream = QUO_CONTAINER_OF(at, h2o_http2_stream_t, _refs.link);

        if (has_ended(stream))
            stream->output_window._avail = 1;
    }
}

static void prepare_for_settings(h2o_http2_conn_t *conn, const h2o_http2_frame_t *frame)
{
    open_windows_of_ended_streams(conn);
    for (size_t at = 0; at + SETTING_SIZE <= frame->length; at += SETTING_SIZE) {
        if (quo_get_u16(frame->payload + at) == H2O_HTTP2_SETTINGS_HEADER_TABLE_SIZE)
            quo_http2_limit_hpack_table(conn, quo_get_u32(frame->payload + at + 2));
    }
}

/* Returns whether the frame means nothing, and would do harm in the library. For each frame of a
 * type that it does not know, the library writes a line into the log. */
static bool must_skip(h2o_http2_conn_t *conn, const h2o_http2_frame_t *frame)
{
    if (frame->type == H2O_HTTP2_FRAME_TYPE_WINDOW_UPDATE)
        return has_ended(h2o_http2_conn_get_stream(conn, frame->stream_id));
    return frame->type > H2O_HTTP2_FRAME_TYPE_CONTINUATION;
}

/* Reads the next frame's header if all of the frame has come. */
static bool peek_frame(const h2o_http2_conn_t *conn, const uint8_t *bytes, size_t len,
                       h2o_http2_frame_t *ret)
{
    const char *err;

    return quo_connection_of_socket(conn->sock)->is_greeted &&
           h2o_http2_decode_frame(ret, bytes, len, &H2O_HTTP2_SETTINGS_HOST, &err) > 0;
}

/* Returns 0 if the library gets the frame, the frame's size if it is skipped, or an error that ends
 * the connection. */
static ssize_t prepare_for_frame(h2o_http2_conn_t *conn, const h2o_http2_frame_t *frame)
{
    struct quo_connection *connection = quo_connection_of_socket(conn->sock);

    /* Within a header block, the library refuses everything but a CONTINUATION. It would take one
     * of another stream for trailers, and run that unfinished request (h2o's commit 5522e8775). */
    if (conn->_headers_unparsed != NULL)
        return frame->stream_id == connection->block_stream ? 0 : H2O_HTTP2_ERROR_PROTOCOL;
    if (must_skip(conn, frame))
        return (ssize_t)(H2O_HTTP2_FRAME_HEADER_SIZE + frame->length);
    if (frame->type == H2O_HTTP2_FRAME_TYPE_SETTINGS)
        prepare_for_settings(conn, frame);
    if (frame->type == H2O_HTTP2_FRAME_TYPE_HEADERS) {
        connection->block_stream = frame->stream_id;
        quo_http2_note_trailers(connection->http,
                                h2o_http2_conn_get_stream(conn, frame->stream_id));
    }
    return 0;
}

/* The library refuses a request when it counts more than LIBRARY_MAX, so it is shown fewer than
 * there are. Its decoder never closes the connection, so `conn` stays valid. */
static ssize_t decode_frame(h2o_http2_conn_t *conn, const uint8_t *bytes, size_t len,
                            const char **err)
{
    struct quo_connection *connection = quo_connection_of_socket(conn->sock);
    const uint32_t hidden = QUO_MIN(conn->num_streams.pull.open, MORE);
    const size_t written = conn->_write.buf->size;
    const bool is_greeting = !connection->is_greeted;
    h2o_http2_frame_t frame;
    ssize_t taken = peek_frame(conn, bytes, len, &frame) ? prepare_for_frame(conn, &frame) : 0;

    if (taken != 0)
        return taken;
    conn->num_streams.pull.open -= hidden;
    taken = connection->library_decode(conn, bytes, len, err);
    conn->num_streams.pull.open += hidden;
    if (conn->_read_expect != decode_frame) {
        connection->library_decode = conn->_read_expect;
        conn->_read_expect = decode_frame;
    }
    if (is_greeting && conn->_write.buf->size > written) {
        connection->is_greeted = true;
        patch_settings((uint8_t *)conn->_write.buf->bytes + written,
                       conn->_write.buf->size - written);
    }
    return taken;
}

/* The library decodes this header of an abandoned draft into up to eight bytes for each bit, which
 * no limit counts. It no longer does since h2o's commit 9b8dff4cc. */
static void refuse_cache_digests(void)
{
    H2O_TOKEN_CACHE_DIGEST->http2_should_reject = 1;
}

void quo_http2_wrap_decoder(struct quo_connection *connection, h2o_http2_conn_t *conn)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, refuse_cache_digests);
    connection->library_decode = conn->_read_expect;
    conn->_read_expect = decode_frame;
}
