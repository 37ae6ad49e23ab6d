/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves a link to a new connection when our certificate was replaced, or the CA of the other side
 * was dropped. To cut it instead would lose frames, and with them writes on their way to the
 * leader.
 *
 *   CONNECTING   the old connection still carries everything
 *   DRAINING     frames wait. The answer to a ping shows that all earlier ones have arrived
 *   GREETING     the hello on the new connection makes the member close the old one
 *
 * So frames wait for two round trips. After a failure the old connection goes on, unless the member
 * has taken the hello: then the link is lost, as any may be.
 */
#include "base/clock.h"
#include "base/log.h"
#include "node/net/address.h"
#include "node/peer/peers_internal.h"

#define DRAINING_TICKS_MAX 2
#define GREETING_TICKS_MAX (DRAINING_TICKS_MAX + HELLO_TIMEOUT_MS / PING_INTERVAL_MS)
#define REST_TICKS         10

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

static void on_gone(void *arg, struct sr_stream *stream, const struct sr_err *reason)
{
    (void)stream;
    (void)reason;
    members_unreference(((struct outgoing *)arg)->member);
}

void handover_cancel(struct outgoing *outgoing)
{
    static const struct sr_stream_events ending = {
        .on_open = ignore_open, .on_data = ignore_data, .on_close = on_gone};
    struct handover *handover = &outgoing->handover;
    if (handover->state == HANDOVER_NONE) {
        return;
    }
    sr_stream_redirect(handover->stream, &ending);
    sr_stream_close(handover->stream, true);
    sr_stream_resume(outgoing->stream);
    sr_stream_write(outgoing->stream, handover->held.data, handover->held.size);
    sr_stream_flush(outgoing->stream);
    sr_buf_close(&handover->held);
    link_input_close(&handover->input);
    *handover = (struct handover){0};
}

static void give_up(struct outgoing *outgoing, const char *reason)
{
    sr_log(SR_LOG_WARN, "peer", "link not renewed", "member=%s reason=\"%s\"",
           outgoing->member->name, reason);
    handover_cancel(outgoing);
    outgoing->handover.rest_ticks = REST_TICKS;
}

static void on_open(void *arg, struct sr_stream *stream)
{
    struct outgoing *outgoing = arg;
    (void)stream;
    outgoing->handover.state = HANDOVER_DRAINING;
    outgoing_ping(outgoing, sr_clock_monotonic_ns());
}

void handover_drained(struct outgoing *outgoing)
{
    struct handover *handover = &outgoing->handover;
    if (handover->state == HANDOVER_DRAINING) {
        handover->state = HANDOVER_GREETING;
        sr_stream_pause(outgoing->stream); /* its end may come before the answer */
        link_send_hello(outgoing->peers, handover->stream, outgoing->member->id, outgoing->session);
    }
}

struct greeting {
    struct outgoing *outgoing;
    bool has_response;
    bool is_accepted;
};

static bool on_frame(void *arg, const struct sr_frame *frame)
{
    struct greeting *greeting = arg;
    const struct handover *handover = &greeting->outgoing->handover;
    greeting->has_response = true;
    greeting->is_accepted = handover->state == HANDOVER_GREETING &&
                            frame->envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_HELLO &&
                            outgoing_check_response(greeting->outgoing, handover->stream,
                                                  frame->envelope->hello, &(struct sr_err){0});
    return false;
}

static void on_data(void *arg, struct sr_stream *stream, const uint8_t *data, size_t size)
{
    struct outgoing *outgoing = arg;
    struct greeting greeting = {.outgoing = outgoing};
    int status = link_input_feed(&outgoing->handover.input, (struct sr_bytes){data, size}, on_frame,
                                 &greeting, &(struct sr_err){0});
    if (greeting.is_accepted) { /* the two change places, so the old one is cancelled */
        outgoing->handover.stream = outgoing->stream;
        outgoing->stream = stream;
        sr_stream_redirect(stream, &outgoing_events);
        sr_log(SR_LOG_INFO, "peer", "link renewed", "member=%s", outgoing->member->name);
        handover_cancel(outgoing);
    } else if (greeting.has_response || status != SR_OK) {
        give_up(outgoing, "the hello was refused");
    }
}

static void on_close(void *arg, struct sr_stream *stream, const struct sr_err *reason)
{
    give_up(arg, reason->text);
    on_gone(arg, stream, reason);
}

static void begin(struct outgoing *outgoing)
{
    static const struct sr_stream_events events = {
        .on_open = on_open, .on_data = on_data, .on_close = on_close};
    struct handover *handover = &outgoing->handover;
    struct sockaddr_storage address;
    struct sr_stream_target target = {(struct sockaddr *)&address, outgoing->member->name};
    if (sr_address_numeric(sr_stream_peer_address(outgoing->stream), &address, NULL) == SR_OK) {
        handover->stream =
            sr_stream_connect(outgoing->peers->loop, &target, outgoing->peers->client_tls,
                              CONNECT_TIMEOUT_MS, &events, outgoing, &(struct sr_err){0});
    }
    if (handover->stream != NULL) {
        handover->state = HANDOVER_CONNECTING;
        outgoing->member->references++;
        link_input_init(&handover->input);
    }
}

void handover_tick(struct outgoing *outgoing)
{
    struct handover *handover = &outgoing->handover;
    enum sr_tls_standing standing = sr_stream_standing(outgoing->stream);
    unsigned ticks_max =
        handover->state == HANDOVER_GREETING ? GREETING_TICKS_MAX : DRAINING_TICKS_MAX;
    if (handover->state >= HANDOVER_DRAINING && ++handover->ticks >= ticks_max) {
        give_up(outgoing, "no answer in time");
    } else if (handover->rest_ticks > 0 && standing != SR_TLS_CA_DROPPED) {
        handover->rest_ticks--;
    } else if (handover->state == HANDOVER_NONE && standing != SR_TLS_GOOD) {
        begin(outgoing);
    }
}

bool handover_is_overdue(struct sr_stream *stream, unsigned *ticks)
{
    enum sr_tls_standing standing = sr_stream_standing(stream);
    *ticks = standing == SR_TLS_CA_DROPPED ? *ticks + 1 : 0;
    return standing == SR_TLS_REVOKED || *ticks > DROPPED_CA_TICKS_MAX;
}
