/* SPDX-License-Identifier: Apache-2.0
 *
 * Configures the nghttp2 server session of a connection: limits, callbacks, and initial SETTINGS.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/rpc/internal.h"

/* Rate limit for stream resets, against the Rapid Reset attack (CVE-2023-44487). Canceled calls are
 * also resets, so the limit is high. */
#define RESETS_BURST      4096
#define RESETS_PER_SECOND 1024
/* Rate limit for suspicious frames. It can be high, because reading pauses anyway for a client that
 * does not read. */
#define GLITCH_BURST        65536
#define GLITCHES_PER_SECOND 8192
/* How many PING and SETTINGS acknowledgments may be queued for a client that does not read. */
#define ACKS_WAITING_MAX 1000
#define SETTINGS_MAX     32
/* More streams than the memory budget admits (budget.c). At the advertised limit, clients queue
 * their calls without an error, so they must never reach it. */
#define STREAMS_ADVERTISED (1 << 20)

const uint8_t rpc_drain_ping[8] = {'s', 'r', '-', 'd', 'r', 'a', 'i', 'n'};

/* Counts a reset, and drains the connection if the client has exceeded the limit. Each reset adds
 * its share of a second to a debt, which the passing of time pays off (a leaky bucket). */
static void count_reset(struct rpc_connection *connection)
{
    const uint64_t cost_ns = UINT64_C(1000000000) / RESETS_PER_SECOND;
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t paid_ns = connection->resets_paid_ns;
    connection->resets_paid_ns = (paid_ns > now_ns ? paid_ns : now_ns) + cost_ns;
    /* The limit starts a normal drain, which still serves the calls that are on their way. An
     * attacker would use that time, so at twice the limit, the final GOAWAY follows at once. */
    uint64_t limit = connection->drain == RPC_DRAIN_NONE ? RESETS_BURST : 2 * RESETS_BURST;
    if (connection->resets_paid_ns - now_ns > limit * cost_ns) {
        rpc_connection_drain(connection);
    }
}

static int on_frame_recv(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct rpc_connection *connection = user_data;
    (void)session;
    switch (frame->hd.type) {
    case NGHTTP2_SETTINGS:
        connection->has_preface = true;
        break;
    case NGHTTP2_HEADERS:
    case NGHTTP2_DATA:
        rpc_request_frame(connection, frame);
        break;
    case NGHTTP2_RST_STREAM:
        count_reset(connection);
        break;
    case NGHTTP2_PING:
        if ((frame->hd.flags & NGHTTP2_FLAG_ACK) != 0 && connection->drain == RPC_DRAIN_NOTIFIED &&
            memcmp(frame->ping.opaque_data, rpc_drain_ping, sizeof(rpc_drain_ping)) == 0) {
            rpc_connection_drain(connection);
        }
        break;
    default:
        break;
    }
    return 0;
}

static int on_frame_send(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    (void)session;
    rpc_response_sent(user_data, frame);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error_code,
                           void *user_data)
{
    (void)error_code;
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    /* A connection that is closing has freed its calls already. */
    if (call != NULL) {
        sr_check(call->connection == user_data && call->stream_id == stream_id);
        rpc_call_free(call);
    }
    return 0;
}

static void set_options(nghttp2_option *option)
{
    /* Common clients send a malformed :authority. request_headers.c validates the headers. */
    nghttp2_option_set_no_http_messaging(option, 1);
    /* The windows limit the memory of requests, so budget.c and request.c decide when they open. */
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    /* count_reset replaces this limit. When it is reached, some versions of nghttp2 queue a GOAWAY
     * without notice, and still deliver the streams that it excludes. Those calls would take
     * effect, and the client would repeat them. */
    nghttp2_option_set_stream_reset_rate_limit(option, UINT64_MAX, UINT64_MAX);
#if NGHTTP2_VERSION_NUM >= 0x014300
    nghttp2_option_set_glitch_rate_limit(option, GLITCH_BURST, GLITCHES_PER_SECOND);
#endif
    nghttp2_option_set_max_outbound_ack(option, ACKS_WAITING_MAX);
    nghttp2_option_set_max_settings(option, SETTINGS_MAX);
}

static void set_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, rpc_request_begin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, rpc_request_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, rpc_request_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame_recv);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_send);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
}

static int submit_settings(nghttp2_session *session)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_ADVERTISED},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, RPC_STREAM_WINDOW_BYTES},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, SR_HEADER_BYTES_MAX},
    };
    int failure = nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings,
                                          sizeof(settings) / sizeof(settings[0]));
    if (failure != 0) {
        return failure;
    }
    return nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0,
                                                 SR_CONNECTION_BODY_BYTES_MAX);
}

/* Returns 0 or an nghttp2 error. The caller deletes *ret, even on error. */
static int open_session(struct rpc_connection *connection, nghttp2_session_callbacks *callbacks,
                        nghttp2_option *option, nghttp2_session **ret)
{
    set_options(option);
    set_callbacks(callbacks);
    int failure = nghttp2_session_server_new2(ret, callbacks, connection, option);
    return failure == 0 ? submit_settings(*ret) : failure;
}

int rpc_session_new(struct rpc_connection *connection, nghttp2_session **ret, struct sr_err *err)
{
    sr_check(connection->session == NULL);
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *option = NULL;
    nghttp2_session *session = NULL;
    int failure = nghttp2_session_callbacks_new(&callbacks);
    if (failure == 0) {
        failure = nghttp2_option_new(&option);
    }
    if (failure == 0) {
        failure = open_session(connection, callbacks, option, &session);
    }
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    if (failure != 0) {
        nghttp2_session_del(session);
        return sr_err_set(err, SR_LIMIT, "failed to create an HTTP/2 session: %s",
                          nghttp2_strerror(failure));
    }
    *ret = session;
    return SR_OK;
}
