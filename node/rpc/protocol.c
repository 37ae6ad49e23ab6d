/* SPDX-License-Identifier: Apache-2.0
 *
 * Whether a client speaks HTTP/2 or HTTP/1.1. Most clients say it by ALPN. Of others, the first
 * bytes tell: HTTP/2 begins with a preface that is no request of HTTP/1.1 (RFC 9113, 3.4).
 */
#include <string.h>

#include "base/clock.h"
#include "node/rpc/http1.h"

bool rpc_protocol_begin(struct rpc_connection *connection, bool is_http2)
{
    struct sr_err err;
    int status = rpc_session_new(connection, &connection->session, &err);
    if (status == SR_OK && !is_http2) {
        status = rpc_http1_new(connection, &connection->http1, &err);
    }
    if (status != SR_OK) {
        rpc_connection_reject(connection, err.text);
        return false;
    }
    connection->active_ns = sr_clock_monotonic_ns();
    rpc_connection_mark_dirty(connection);
    if (connection->loop->draining) {
        rpc_connection_drain(connection);
    }
    return true;
}

ssize_t rpc_protocol_receive(struct rpc_connection *connection, const uint8_t *data, size_t size)
{
    if (connection->http1 != NULL) {
        rpc_http1_receive(connection->http1, data, size);
        return 0;
    }
    ssize_t taken = nghttp2_session_mem_recv(connection->session, data, size);
    return taken < 0 ? taken : 0;
}

size_t rpc_protocol_detect(struct rpc_connection *connection, const uint8_t *data, size_t size)
{
    static const char preface[] = "PRI "; /* no method of HTTP/1.1 */
    size_t used = 0;
    bool is_http2 = true;
    while (is_http2 && connection->first_size < strlen(preface) && used < size) {
        is_http2 = data[used] == (uint8_t)preface[connection->first_size];
        connection->first_bytes[connection->first_size++] = data[used++];
    }
    if ((!is_http2 || connection->first_size == strlen(preface)) &&
        rpc_protocol_begin(connection, is_http2)) {
        (void)rpc_protocol_receive(connection, connection->first_bytes, connection->first_size);
    }
    return used;
}

bool rpc_protocol_is_done(const struct rpc_connection *connection)
{
    return (connection->http1 != NULL && connection->http1->is_done) ||
           (!nghttp2_session_want_read(connection->session) &&
            !nghttp2_session_want_write(connection->session));
}
