/* SPDX-License-Identifier: Apache-2.0
 *
 * Migrates a link to a new connection when the local certificate is replaced or the peer's CA is no
 * longer trusted. Simply reconnecting would lose frames, including writes forwarded to the leader.
 *
 *   CONNECTING   the old connection still carries all frames
 *   DRAINING     frames are held; a pong confirms that all earlier ones have arrived
 *   HELLO_SENT   the hello on the new connection makes the member close the old one
 *
 * Frames are therefore held for two round trips. After a failure the old connection continues,
 * unless the member has already accepted the hello; that is then an ordinary link failure.
 */
#include "base/clock.h"
#include "base/log.h"
#include "node/net/address.h"
#include "node/peer/peers_internal.h"

#define DRAINING_TICKS_MAX 2
#define HELLO_TICKS_MAX    (DRAINING_TICKS_MAX + HELLO_TIMEOUT_MS / PING_INTERVAL_MS)
#define BACKOFF_TICKS      10

static void ignore_open(void *arg, struct sr_stream *stream)
{
    (void)arg;
    (void)stream;
}

static void ignore_data(void *arg, struct sr_stream *stream, const uint8_t *data, size_t size)
{
    ignore_open(arg, stream);
    (void)data;
    (void)size;
}

static void on_old_closed(void *arg, struct sr_stream *stream, const struct sr_err *reason)
{
    (void)stream;
    (void)reason;
    members_unreference(((struct outgoing *)arg)->member);
}

void migration_cancel(struct outgoing *outgoing)
{
    static const struct sr_stream_events closing = {
        .on_open = ignore_open, .on_data = ignore_data, .on_close = on_old_closed};
    struct migration *migration = &outgoing->migration;
    if (migration->state == MIGRATION_NONE) {
        return;
    }
    sr_stream_redirect(migration->stream, &closing);
    sr_stream_close(migration->stream, true);
    sr_stream_resume(outgoing->stream);
    sr_stream_write(outgoing->stream, migration->held.data, migration->held.size);
    sr_stream_flush(outgoing->stream);
    sr_buf_close(&migration->held);
    link_input_close(&migration->input);
    *migration = (struct migration){0};
}

static void abort_migration(struct outgoing *outgoing, const char *reason)
{
    sr_log(SR_LOG_WARN, "peer", "failed to migrate the peer link to a new connection",
           "member=%s reason=\"%s\"", outgoing->member->name, reason);
    migration_cancel(outgoing);
    outgoing->migration.backoff_ticks = BACKOFF_TICKS;
}

static void on_open(void *arg, struct sr_stream *stream)
{
    struct outgoing *outgoing = arg;
    (void)stream;
    outgoing->migration.state = MIGRATION_DRAINING;
    outgoing_ping(outgoing, sr_clock_monotonic_ns());
}

void migration_drained(struct outgoing *outgoing)
{
    struct migration *migration = &outgoing->migration;
    if (migration->state == MIGRATION_DRAINING) {
        migration->state = MIGRATION_HELLO_SENT;
        sr_stream_pause(outgoing->stream); /* it may close before the response arrives */
        link_send_hello(outgoing->peers, migration->stream, outgoing->member->id,
                        outgoing->session);
    }
}

struct hello_state {
    struct outgoing *outgoing;
    bool has_response;
    bool is_accepted;
};

static bool on_frame(void *arg, const struct sr_frame *frame)
{
    struct hello_state *hello_state = arg;
    const struct migration *migration = &hello_state->outgoing->migration;
    hello_state->has_response = true;
    hello_state->is_accepted =
        migration->state == MIGRATION_HELLO_SENT &&
        frame->envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_HELLO &&
        outgoing_check_response(hello_state->outgoing, migration->stream, frame->envelope->hello,
                                &(struct sr_err){0});
    return false;
}

static void on_data(void *arg, struct sr_stream *stream, const uint8_t *data, size_t size)
{
    struct outgoing *outgoing = arg;
    struct hello_state hello_state = {.outgoing = outgoing};
    int status = link_input_feed(&outgoing->migration.input, (struct sr_bytes){data, size},
                                 on_frame, &hello_state, &(struct sr_err){0});
    if (hello_state.is_accepted) { /* swap the streams, so that canceling closes the old one */
        outgoing->migration.stream = outgoing->stream;
        outgoing->stream = stream;
        sr_stream_redirect(stream, &outgoing_events);
        sr_log(SR_LOG_INFO, "peer", "peer link migrated to a new connection", "member=%s",
               outgoing->member->name);
        migration_cancel(outgoing);
    } else if (hello_state.has_response || status != SR_OK) {
        abort_migration(outgoing, "the hello was rejected");
    }
}

static void on_close(void *arg, struct sr_stream *stream, const struct sr_err *reason)
{
    abort_migration(arg, reason->text);
    on_old_closed(arg, stream, reason);
}

static void start_migration(struct outgoing *outgoing)
{
    static const struct sr_stream_events events = {
        .on_open = on_open, .on_data = on_data, .on_close = on_close};
    struct migration *migration = &outgoing->migration;
    struct sockaddr_storage address;
    struct sr_stream_target target = {(struct sockaddr *)&address, outgoing->member->name};
    if (sr_address_numeric(sr_stream_peer_address(outgoing->stream), &address, NULL) == SR_OK) {
        migration->stream =
            sr_stream_connect(outgoing->peers->loop, &target, outgoing->peers->client_tls,
                              CONNECT_TIMEOUT_MS, &events, outgoing, &(struct sr_err){0});
    }
    if (migration->stream != NULL) {
        migration->state = MIGRATION_CONNECTING;
        outgoing->member->references++;
        link_input_init(&migration->input);
    }
}

void migration_tick(struct outgoing *outgoing)
{
    struct migration *migration = &outgoing->migration;
    enum sr_tls_status tls_status = sr_stream_tls_status(outgoing->stream);
    unsigned ticks_max =
        migration->state == MIGRATION_HELLO_SENT ? HELLO_TICKS_MAX : DRAINING_TICKS_MAX;
    if (migration->state >= MIGRATION_DRAINING && ++migration->ticks >= ticks_max) {
        abort_migration(outgoing, "timed out waiting for a response");
    } else if (migration->backoff_ticks > 0 && tls_status != SR_TLS_ENDING) {
        migration->backoff_ticks--;
    } else if (migration->state == MIGRATION_NONE && tls_status != SR_TLS_GOOD) {
        start_migration(outgoing);
    }
}

bool migration_is_overdue(struct sr_stream *stream, unsigned *ticks)
{
    enum sr_tls_status tls_status = sr_stream_tls_status(stream);
    *ticks = tls_status == SR_TLS_ENDING ? *ticks + 1 : 0;
    return tls_status >= SR_TLS_EXPIRED || *ticks > DROPPED_CA_TICKS_MAX;
}
