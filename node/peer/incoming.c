/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles a connection opened by another member, on which this node receives. Only responses to the
 * hello and to pings are sent on it. Until its hello is accepted, it counts as a pending handshake
 * (node/net/handshakes.h).
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mailbox.h"
#include "node/peer/frame.h"
#include "node/peer/peers_internal.h"

/* Rate limit for logging unauthenticated connections, which any host can open. An identical line is
 * suppressed for longer, because port checks would repeat it. */
#define REJECTION_LOG_INTERVAL_NS ((uint64_t)1000 * 1000 * 1000)
#define REJECTION_LOG_REPEAT_NS   (600 * REJECTION_LOG_INTERVAL_NS)

static void log_unauthenticated(struct sr_peers *peers, const char *address, const char *reason)
{
    char text[REASON_MAX];
    uint64_t since_ns = sr_clock_monotonic_ns() - peers->unauthenticated_logged_ns;
    link_copy_printable(text, sizeof(text), reason);
    bool is_same = strcmp(text, peers->unauthenticated_logged) == 0;
    if (since_ns < (is_same ? REJECTION_LOG_REPEAT_NS : REJECTION_LOG_INTERVAL_NS)) {
        return;
    }
    memcpy(peers->unauthenticated_logged, text, sizeof(text));
    peers->unauthenticated_logged_ns += since_ns;
    sr_log(SR_LOG_WARN, "peer", "peer connection rejected", "address=%s direction=in reason=\"%s\"",
           address, text);
}

/* Logs the rejection of a node that claims to be @member, once per reason. */
static void log_rejection(struct member *member, const char *address, const char *reason)
{
    sr_count(&member->metrics.rejected_links, 1);
    char text[REASON_MAX];
    link_copy_printable(text, sizeof(text), reason);
    unsigned suppressed = 0;
    if (strcmp(text, member->rejected) == 0 ||
        !sr_log_rate_allows(&member->rejections, &suppressed)) {
        return;
    }
    memcpy(member->rejected, text, sizeof(text));
    sr_log(SR_LOG_WARN, "peer", "peer connection rejected",
           "member=%s direction=in address=%s reason=\"%s\"", member->name, address, text);
}

static struct sr_handshakes *handshakes_of(const struct incoming *incoming)
{
    struct sr_peers *peers = incoming->peers;
    return incoming->is_member_host ? &peers->member_hosts : &peers->unknown_hosts;
}

/* Stops delivering the connection's frames. */
static void stop_delivery(struct incoming *incoming)
{
    incoming->is_closing = true;
    sr_handshakes_remove(handshakes_of(incoming), &incoming->handshake);
    if (incoming->member != NULL && incoming->member->current == incoming) {
        incoming->member->current = NULL;
    }
}

void incoming_close(struct incoming *incoming, bool abort)
{
    stop_delivery(incoming);
    sr_stream_close(incoming->stream, abort);
}

static void close_with_warning(struct incoming *incoming, const char *reason)
{
    char text[REASON_MAX];
    link_copy_printable(text, sizeof(text), reason);
    if (incoming->member == NULL) {
        log_unauthenticated(incoming->peers, sr_stream_peer_address(incoming->stream), text);
    } else {
        sr_log(SR_LOG_WARN, "peer", "peer link closed", "member=%s direction=in reason=\"%s\"",
               incoming->member->name, text);
    }
    incoming_close(incoming, true);
}

static void reject_hello(struct incoming *incoming, const Strongroom__Hello *hello,
                         const struct rejection *rejection)
{
    sr_check(incoming->member == NULL && rejection->text[0] != '\0');
    struct sr_peers *peers = incoming->peers;
    const char *address = sr_stream_peer_address(incoming->stream);
    struct member *claimed = members_find(peers, hello->member_id);
    if (claimed == NULL) {
        log_unauthenticated(peers, address, rejection->text);
    } else {
        log_rejection(claimed, address, rejection->text);
    }
    link_respond_hello(peers, incoming->stream, hello, rejection);
    incoming_close(incoming, false);
}

/* Whether to accept a connection that is not a consensus link. Clears or fills @rejection. */
static bool check_bulk(const struct incoming *incoming, const Strongroom__Hello *hello,
                       struct rejection *rejection)
{
    struct sr_peers *peers = incoming->peers;
    bool is_join = hello->purpose == STRONGROOM__HELLO__PURPOSE__JOIN;
    bool is_probe = hello->purpose == STRONGROOM__HELLO__PURPOSE__PROBE;
    bool has_no_id = is_join || (is_probe && hello->member_id == 0);
    bool is_known = has_no_id ? link_check_format(hello, rejection)
                              : link_check_hello(peers, hello, incoming->stream, rejection) != NULL;
    if (!is_known || is_probe) {
        return is_known;
    }
    if (peers->events.on_bulk == NULL ||
        (!is_join && hello->purpose != STRONGROOM__HELLO__PURPOSE__SNAPSHOT &&
         hello->purpose != STRONGROOM__HELLO__PURPOSE__QUERY)) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__FORMAT,
                    "unknown connection purpose %d", (int)hello->purpose);
        return false;
    }
    if (bulk_is_busy(peers, incoming->stream, hello->purpose)) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__BUSY,
                    "too many connections of this type; try again later");
        return false;
    }
    return true;
}

static void handle_bulk_hello(struct incoming *incoming, const Strongroom__Hello *hello)
{
    struct sr_peers *peers = incoming->peers;
    struct rejection rejection;
    if (!check_bulk(incoming, hello, &rejection)) {
        reject_hello(incoming, hello, &rejection);
        return;
    }
    if (hello->purpose == STRONGROOM__HELLO__PURPOSE__PROBE) {
        link_respond_hello(peers, incoming->stream, hello, &rejection);
        incoming_close(incoming, false);
        return;
    }
    if (incoming->input.has_more || !bulk_serve(peers, incoming->stream, hello)) {
        close_with_warning(incoming, "data received before the hello response was sent");
        return;
    }
    stop_delivery(incoming); /* on_close does the rest */
}

/* Makes this connection the source of @member's frames. */
static void accept_link(struct incoming *incoming, struct member *member,
                        const Strongroom__Hello *hello)
{
    sr_check(incoming->member == NULL && !member->is_leaving);
    if (member->current != NULL) {
        incoming_close(member->current, true);
    }
    member->current = incoming;
    member->host_seen = incoming->handshake.host;
    incoming->member = member;
    sr_handshakes_remove(handshakes_of(incoming), &incoming->handshake);
    link_record_hello(incoming->peers, member, hello);
    member->rejected[0] = '\0';
    incoming->input.frame_bytes_max = SR_PEER_FRAME_BYTES_MAX;
    sr_log(SR_LOG_INFO, "peer", "peer link up",
           "member=%s direction=in address=%s feature_level=%u", member->name,
           sr_stream_peer_address(incoming->stream), hello->feature_level);
}

static void handle_hello(struct incoming *incoming, const Strongroom__Hello *hello)
{
    struct sr_peers *peers = incoming->peers;
    if (peers->events.respond != NULL) {
        link_delegate_hello(peers, incoming->stream, hello);
        incoming_close(incoming, false);
        return;
    }
    if (hello->purpose != STRONGROOM__HELLO__PURPOSE__LINK) {
        handle_bulk_hello(incoming, hello);
        return;
    }
    struct rejection rejection;
    struct member *member = link_check_hello(peers, hello, incoming->stream, &rejection);
    if (member == NULL) {
        if (rejection.code == STRONGROOM__HELLO__REJECTION__WRONG_MEMBER) {
            peers->mismatch_ms = sr_clock_monotonic_ms();
        }
        link_report_lineage(peers, hello, incoming->stream);
        reject_hello(incoming, hello, &rejection);
        return;
    }
    if (duplicate_reject(member, hello, sr_stream_peer_address(incoming->stream), &rejection)) {
        reject_hello(incoming, hello, &rejection);
        return;
    }
    if (member->current != NULL && member->current->sequence > incoming->sequence) {
        /* A member opens a new connection only after abandoning the old one. */
        link_reject(&rejection, STRONGROOM__HELLO__REJECTION__SUPERSEDED,
                    "superseded by a newer connection");
        reject_hello(incoming, hello, &rejection);
        return;
    }
    accept_link(incoming, member, hello);
    link_respond_hello(peers, incoming->stream, hello, &rejection);
    outgoing_connect_now(&member->outgoing);
}

static void send_pong(struct incoming *incoming, const Strongroom__Ping *ping)
{
    Strongroom__Pong pong = STRONGROOM__PONG__INIT;
    pong.sent_ns = ping->sent_ns;
    Strongroom__Envelope envelope = SR_ENVELOPE(PONG, pong, &pong);
    /* Drop pongs if the member is not reading them, so that the queue stays bounded. */
    struct sr_buf *out = sr_stream_write_buffer(incoming->stream);
    if (out != NULL && sr_stream_pending(incoming->stream) < HELLO_FRAME_BYTES_MAX) {
        sr_frame_append(out, &envelope, NULL, 0);
        sr_stream_flush(incoming->stream);
    }
}

static bool on_frame(void *arg, const struct sr_frame *frame)
{
    struct incoming *incoming = arg;
    struct sr_peers *peers = incoming->peers;
    Strongroom__Envelope__MessageCase kind = frame->envelope->message_case;
    bool is_hello = kind == STRONGROOM__ENVELOPE__MESSAGE_HELLO;
    if (is_hello != (incoming->member == NULL) || kind == STRONGROOM__ENVELOPE__MESSAGE_PONG) {
        close_with_warning(incoming, is_hello ? "duplicate hello" : "unexpected message type");
    } else if (is_hello) {
        handle_hello(incoming, frame->envelope->hello);
    } else if (kind == STRONGROOM__ENVELOPE__MESSAGE_PING) {
        send_pong(incoming, frame->envelope->ping);
    } else {
        sr_check(incoming->member->current == incoming); /* or messages could be reordered */
        peers->events.on_frame(peers->arg, incoming->member->id, frame);
    }
    return !incoming->is_closing;
}

static void on_open(void *arg, struct sr_stream *stream)
{
    (void)arg;
    (void)stream; /* the peer sends first */
}

static void on_data(void *arg, struct sr_stream *stream, const uint8_t *data, size_t size)
{
    struct incoming *incoming = arg;
    (void)stream;
    if (incoming->is_closing) {
        return;
    }
    struct sr_err err = {0};
    incoming->last_receive_ns = sr_clock_monotonic_ns();
    if (incoming->member != NULL) {
        sr_count(&incoming->member->metrics.received_bytes, size);
    }
    int status =
        link_input_feed(&incoming->input, (struct sr_bytes){data, size}, on_frame, incoming, &err);
    if (status != SR_OK && !incoming->is_closing) {
        sr_err_prefix(&err, "malformed frame");
        close_with_warning(incoming, err.text);
    }
}

static void on_close(void *arg, struct sr_stream *stream, const struct sr_err *reason)
{
    struct incoming *incoming = arg;
    struct sr_peers *peers = incoming->peers;
    if (!incoming->is_closing && incoming->member == NULL && reason->status != SR_OK) {
        log_unauthenticated(peers, sr_stream_peer_address(stream), reason->text);
    } else if (!incoming->is_closing && incoming->member != NULL) {
        sr_log(SR_LOG_INFO, "peer", "peer link closed", "member=%s direction=in reason=\"%s\"",
               incoming->member->name, reason->text);
    }
    stop_delivery(incoming);
    struct incoming **at = &peers->incoming;
    while (*at != incoming) {
        at = &(*at)->next;
    }
    *at = incoming->next;
    link_input_close(&incoming->input);
    sr_free(incoming);
    peers_unreference(peers);
}

static const struct sr_stream_events stream_events = {
    .on_open = on_open, .on_data = on_data, .on_close = on_close};

static void track_handshake(struct incoming *incoming, uv_os_sock_t fd, uint16_t host)
{
    incoming->handshake.fd = fd;
    incoming->handshake.host = host;
    incoming->is_member_host = members_has_host(incoming->peers, host);
    struct sr_handshake *victim = sr_handshakes_add(handshakes_of(incoming), &incoming->handshake);
    if (victim != NULL) {
        close_with_warning(sr_container(victim, struct incoming, handshake),
                           "too many pending handshakes");
    }
}

void incoming_accept(void *arg, uv_os_sock_t fd)
{
    struct sr_peers *peers = arg;
    struct incoming *incoming = sr_zalloc(sizeof(*incoming));
    struct sr_err err = {0};
    uint16_t host = sr_host_slot_of(fd);
    incoming->stream = sr_stream_accept(peers->loop, fd, peers->server_tls, SR_HANDSHAKE_TIMEOUT_MS,
                                        &stream_events, incoming, &err);
    if (incoming->stream == NULL) {
        log_unauthenticated(peers, "?", err.text);
        sr_free(incoming);
        return;
    }
    link_input_init(&incoming->input);
    incoming->peers = peers;
    incoming->sequence = ++peers->accepted;
    incoming->accepted_ns = sr_clock_monotonic_ns();
    incoming->last_receive_ns = incoming->accepted_ns;
    incoming->next = peers->incoming;
    peers->incoming = incoming;
    peers->references++;
    track_handshake(incoming, fd, host);
}

void incoming_tick(struct incoming *incoming, uint64_t now_ns)
{
    link_input_trim(&incoming->input);
    if (!incoming->is_closing && now_ns - incoming->last_receive_ns > LINK_IDLE_TIMEOUT_NS) {
        close_with_warning(incoming, "idle timeout");
    } else if (!incoming->is_closing &&
               migration_is_overdue(incoming->stream, &incoming->dropped_ca_ticks)) {
        close_with_warning(incoming, "its certificate is no longer trusted");
    } else if (incoming->handshake.is_pending &&
               now_ns - incoming->accepted_ns > SR_HANDSHAKE_TIMEOUT_MS * UINT64_C(1000000)) {
        close_with_warning(incoming,
                           "timed out waiting for the hello"); /* even if bytes trickle in */
    }
}
