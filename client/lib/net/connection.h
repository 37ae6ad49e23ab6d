/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines a client's HTTP/2 session (RFC 9113) on a transport. It knows streams, but not calls:
 * what arrives on a stream goes to the nghttp2 callbacks that were passed to connection_open.
 * Errors are as in transport.h. The functions are not thread-safe.
 */
#ifndef SR_CLIENT_LIB_NET_CONNECTION_H
#define SR_CLIENT_LIB_NET_CONNECTION_H

#include "base/buf.h"
#include "client/lib/net/pool.h"
#include "client/lib/net/transport.h"

#define STREAM_WINDOW_BYTES (1 << 20) /* of HTTP/2, for the response on each stream */

/* The zero value is a closed connection. An open one must not move. */
struct connection {
    nghttp2_session *session;
    struct pool pool;
    struct sr_buf output;
    bool *needs_write;       /* the owner's flag, which is set whenever a frame is queued */
    size_t open_streams;     /* including canceled streams whose reset is not yet sent */
    uint64_t quiet_since_ms; /* last byte received, or last PING sent if later; 0: neither */
    bool has_unread;         /* TLS has buffered bytes left from the last iteration */
    bool out_of_memory;      /* a frame could not be queued: the connection must close */
};

/* Creates the session, and queues its preface. @callbacks are copied, and get @arg. */
int connection_open(struct connection *connection, const nghttp2_session_callbacks *callbacks,
                    void *arg, bool *needs_write, struct sr_err *err);
/* Frees the session, if there is one, without running a callback. */
void connection_close(struct connection *connection);
/* Reads available data, and runs the callbacks for it. */
int connection_read(struct connection *connection, struct transport *transport, uint64_t now_ms,
                    struct sr_err *err);
/* Writes what is queued. It runs callbacks too: for bodies, and for streams that it closes. */
int connection_write(struct connection *connection, struct transport *transport,
                     struct sr_err *err);
/* Whether the open @connection is drained: one side has sent GOAWAY, and no stream remains. */
bool connection_has_ended(const struct connection *connection);
/* Whether @connection, which may be closed, accepts new streams at all. */
bool connection_accepts_streams(const struct connection *connection);
/* Whether the open @connection has a free stream now. */
bool connection_has_capacity(const struct connection *connection);

/* The following functions only queue frames, so callbacks may use them. */

/* Starts a stream with @user_data, whose body comes from @read_cb. Returns its ID, or a negative
 * number if out of memory. */
int32_t connection_start_stream(struct connection *connection, const nghttp2_nv *headers,
                                size_t count, nghttp2_data_source_read_callback read_cb,
                                void *user_data);
/* Resets a stream. Later callbacks find no user data on it, so that may be freed at once. */
void connection_reset_stream(struct connection *connection, int32_t stream_id);
/* Lets the server send @size more bytes on a stream. */
void connection_consume(struct connection *connection, int32_t stream_id, size_t size);
/* Sends a PING whose payload is @now_ms, so that its reply reveals the round-trip time. */
void connection_ping(struct connection *connection, uint64_t now_ms);

#endif
