/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves bytes between nghttp2 and a transport. Frames are collected in `output` before they are
 * written, so that all small requests of an iteration share one TLS record and one system call.
 *
 * Invariants:
 * 1. Only connection_read and connection_write do I/O or run callbacks. The other functions queue a
 *    frame and set the owner's flag, and so cannot reenter their caller.
 * 2. A frame is never lost silently. If one cannot be queued, the next write fails, because a
 *    missing reset or window update would leave a stream hanging.
 * 3. Reads and writes are bounded, so that a fast peer cannot keep the loop from its deadlines.
 *
 * The client's mutex protects a connection.
 */
#include "client/lib/net/connection.h"

#include "base/check.h"

#define RECORD_BYTES            16384 /* the most that a TLS record holds */
#define READS_PER_ITERATION     32
#define WRITES_PER_ITERATION    128
#define CONNECTION_WINDOW_BYTES (8 << 20)
#define OPEN_STREAMS_MAX        4096

/* @result is what nghttp2 has returned for a frame. */
static void mark_queued(struct connection *connection, int result)
{
    connection->out_of_memory |= result == NGHTTP2_ERR_NOMEM;
    *connection->needs_write = true;
}

int connection_open(struct connection *connection, const nghttp2_session_callbacks *callbacks,
                    void *arg, bool *needs_write, struct sr_err *err)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES}};
    sr_check(connection->session == NULL && connection->open_streams == 0);
    nghttp2_mem allocator = pool_allocator(&connection->pool);
    nghttp2_option *option = NULL;
    nghttp2_session *session = NULL;
    if (nghttp2_option_new(&option) == 0) {
        /* With automatic updates, the input of a stream without a reader would grow forever. */
        nghttp2_option_set_no_auto_window_update(option, 1);
        if (nghttp2_session_client_new3(&session, callbacks, arg, option, &allocator) == 0) {
            connection->session = session;
        }
    }
    nghttp2_option_del(option);
    if (connection->session == NULL) {
        return sr_err_set(err, SR_IO, "out of memory");
    }
    connection->needs_write = needs_write;
    mark_queued(connection, nghttp2_submit_settings(session, 0, settings,
                                                    sizeof(settings) / sizeof(settings[0])));
    mark_queued(connection,
                nghttp2_session_set_local_window_size(session, 0, 0, CONNECTION_WINDOW_BYTES));
    return SR_OK;
}

void connection_close(struct connection *connection)
{
    /* The session returns its memory to the pool, so it goes first. */
    nghttp2_session_del(connection->session);
    pool_close(&connection->pool);
    sr_buf_wipe(&connection->output); /* tokens and passwords have passed through it */
    *connection = (struct connection){0};
}

int connection_read(struct connection *connection, struct transport *transport, uint64_t now_ms,
                    struct sr_err *err)
{
    sr_check(connection->session != NULL);
    uint8_t data[RECORD_BYTES];
    connection->has_unread = false;
    for (unsigned reads = 1;; reads++) {
        size_t size = sizeof(data);
        SR_TRY(transport_read(transport, data, &size, err));
        connection->quiet_since_ms = now_ms;
        ssize_t consumed = nghttp2_session_mem_recv(connection->session, data, size);
        if (consumed < 0) {
            return sr_err_set(err, SR_IO, "HTTP/2: %s", nghttp2_strerror((int)consumed));
        }
        /* After a short read, another would most likely return EAGAIN. epoll reports what remains
         * in the socket, but not what TLS has read ahead, so the owner must come back for that. */
        bool has_buffered = transport_has_buffered(transport);
        if (reads == READS_PER_ITERATION || (size < sizeof(data) && !has_buffered)) {
            connection->has_unread = has_buffered;
            return SR_OK;
        }
    }
}

static int buffer_frames(struct connection *connection, struct sr_err *err)
{
    while (connection->output.size < RECORD_BYTES) {
        const uint8_t *data = NULL;
        ssize_t size = connection->out_of_memory
                           ? NGHTTP2_ERR_NOMEM
                           : nghttp2_session_mem_send(connection->session, &data);
        if (size <= 0) {
            return size == 0 ? SR_OK
                             : sr_err_set(err, SR_IO, "HTTP/2: %s", nghttp2_strerror((int)size));
        }
        connection->out_of_memory |= !sr_buf_try_append(&connection->output, data, (size_t)size);
    }
    return SR_OK;
}

int connection_write(struct connection *connection, struct transport *transport, struct sr_err *err)
{
    sr_check(connection->session != NULL);
    SR_TRY(buffer_frames(connection, err));
    for (unsigned writes = 0; connection->output.size > 0; writes++) {
        size_t size = connection->output.size;
        if (writes == WRITES_PER_ITERATION) {
            return SR_AGAIN;
        }
        SR_TRY(transport_write(transport, connection->output.data, &size, err));
        sr_buf_consume(&connection->output, size);
        SR_TRY(buffer_frames(connection, err));
    }
    return SR_OK;
}

bool connection_has_ended(const struct connection *connection)
{
    sr_check(connection->session != NULL);
    return !nghttp2_session_want_read(connection->session);
}

bool connection_accepts_streams(const struct connection *connection)
{
    return connection->session != NULL &&
           nghttp2_session_check_request_allowed(connection->session);
}

bool connection_has_capacity(const struct connection *connection)
{
    sr_check(connection->session != NULL);
    size_t max = nghttp2_session_get_remote_settings(connection->session,
                                                     NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
    max = max < OPEN_STREAMS_MAX ? max : OPEN_STREAMS_MAX;
    /* One stream is reserved for the probe, or a busy node would look unresponsive. If the server
     * allows only one, calls must use that too. */
    return connection->open_streams == 0 || connection->open_streams + 1 < max;
}

int32_t connection_start_stream(struct connection *connection, const nghttp2_nv *headers,
                                size_t count, nghttp2_data_source_read_callback read_cb,
                                void *user_data)
{
    sr_check(connection->session != NULL);
    int32_t stream_id =
        nghttp2_submit_request(connection->session, NULL, headers, count,
                               &(nghttp2_data_provider){.read_callback = read_cb}, user_data);
    mark_queued(connection, stream_id);
    connection->open_streams += stream_id >= 0;
    return stream_id;
}

void connection_reset_stream(struct connection *connection, int32_t stream_id)
{
    sr_check(connection->session != NULL && stream_id > 0);
    (void)nghttp2_session_set_stream_user_data(connection->session, stream_id, NULL);
    mark_queued(connection,
                nghttp2_submit_rst_stream(connection->session, 0, stream_id, NGHTTP2_CANCEL));
}

void connection_consume(struct connection *connection, int32_t stream_id, size_t size)
{
    sr_check(connection->session != NULL);
    mark_queued(connection, nghttp2_session_consume_stream(connection->session, stream_id, size));
}

void connection_ping(struct connection *connection, uint64_t now_ms)
{
    sr_check(connection->session != NULL);
    uint8_t sent_ms[8];
    sr_put_u64(sent_ms, now_ms);
    mark_queued(connection, nghttp2_submit_ping(connection->session, 0, sent_ms));
    connection->quiet_since_ms = now_ms; /* the idle time before a PING is not silence */
}
