/* This file serves HTTP/2 clients that keep a small header table, or none. The library always
 * compresses for a table of 4,096 bytes. For these clients it is made to use no table, which must
 * be announced at the start of the next header block (RFC 7541 section 4.2). */
#include <h2o.h>
#include <h2o/http2.h>
#include <h2o/http2_internal.h>

#include "proxy/http/server/server_h2o.h"

#define NO_TABLE 0x20 /* The HPACK instruction that sets the table's size to 0. */

/* This filter precedes the library's own output stream, which writes the headers at once. */
static void send_headers_with_table_size(h2o_ostream_t *stream, h2o_req_t *request,
                                         h2o_iovec_t *bufs, size_t count, h2o_send_state_t state)
{
    h2o_http2_conn_t *conn = (h2o_http2_conn_t *)(void *)request->conn;
    struct quo_connection *connection = quo_connection_of_request(request);
    h2o_buffer_t **out = &conn->_write.buf;
    const size_t before = (*out)->size;
    uint8_t *frame;
    uint32_t len;

    h2o_ostream_send_next(stream, request, bufs, count, state);
    if (!connection->owes_table_size || (*out)->size == before)
        return;
    connection->owes_table_size = false;
    h2o_buffer_reserve(out, 1);
    frame = (uint8_t *)(*out)->bytes + before;
    len = ((uint32_t)frame[0] << 16 | (uint32_t)frame[1] << 8 | frame[2]) + 1;
    memmove(frame + H2O_HTTP2_FRAME_HEADER_SIZE + 1, frame + H2O_HTTP2_FRAME_HEADER_SIZE,
            (*out)->size - before - H2O_HTTP2_FRAME_HEADER_SIZE);
    frame[0] = (uint8_t)(len >> 16);
    frame[1] = (uint8_t)(len >> 8);
    frame[2] = (uint8_t)len;
    frame[H2O_HTTP2_FRAME_HEADER_SIZE] = NO_TABLE;
    (*out)->size++;
}

void quo_http2_obey_hpack_table_size(h2o_req_t *request)
{
    h2o_ostream_t *stream;

    if (!quo_connection_of_request(request)->owes_table_size)
        return;
    stream = h2o_mem_alloc_pool(&request->pool, sizeof *stream);
    *stream = (h2o_ostream_t){.next = request->_ostr_top, .do_send = send_headers_with_table_size};
    request->_ostr_top = stream;
}

void quo_http2_limit_hpack_table(h2o_http2_conn_t *conn, uint32_t size)
{
    const khash_t(h2o_http2_stream_t) *streams = conn->streams;

    if (size >= conn->_output_header_table.hpack_capacity)
        return;
    h2o_hpack_dispose_header_table(&conn->_output_header_table);
    conn->_output_header_table = (h2o_hpack_header_table_t){.hpack_capacity = 0};
    quo_connection_of_socket(conn->sock)->owes_table_size = true;
    /* Any of the requests that are under way may be the next to be answered. */
    for (khiter_t i = 0; i < kh_end(streams); i++) {
        if (kh_exist(streams, i) &&
            kh_val(streams, i)->state <= H2O_HTTP2_STREAM_STATE_SEND_HEADERS)
            quo_http2_obey_hpack_table_size(&kh_val(streams, i)->req);
    }
}

void quo_http2_send_continue(h2o_http2_conn_t *conn, uint32_t stream_id)
{
    /* This names :status by its place in the static table, and leaves the dynamic one alone. */
    static const uint8_t fields[] = {NO_TABLE, 0x08, 3, '1', '0', '0'};
    struct quo_connection *connection = quo_connection_of_socket(conn->sock);
    const size_t skipped = connection->owes_table_size ? 0 : 1, len = sizeof fields - skipped;
    h2o_buffer_t **out = &conn->_write.buf;
    uint8_t *to = (uint8_t *)h2o_buffer_reserve(out, H2O_HTTP2_FRAME_HEADER_SIZE + len).base;

    connection->owes_table_size = false;
    to = h2o_http2_encode_frame_header(to, len, H2O_HTTP2_FRAME_TYPE_HEADERS,
                                       H2O_HTTP2_FRAME_FLAG_END_HEADERS, (int32_t)stream_id);
    memcpy(to, fields + skipped, len);
    (*out)->size += H2O_HTTP2_FRAME_HEADER_SIZE + len;
    h2o_http2_conn_request_write(conn);
}
