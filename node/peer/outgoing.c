/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the connection that this node opens to a member and sends on. Only the hello response and
 * pongs are received on it. peers_internal.h has the state diagram.
 */
#include <string.h>
#include <sys/random.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/net/address.h"
#include "node/peer/frame.h"
#include "node/peer/peers_internal.h"

static uint64_t random_u64(void)
{
    uint64_t number = 0;
    sr_check(getrandom(&number, sizeof(number), 0) == (ssize_t)sizeof(number));
    return number;
}

/* Publishes why the last attempt was rejected. @text is empty if it was not. */
static void set_rejection(struct outgoing *outgoing, const char *text)
{
    struct sr_peer_metrics *metrics = &outgoing->member->metrics;
    pthread_mutex_lock(outgoing->peers->metrics_mutex);
    link_copy_printable(metrics->rejection, sizeof(metrics->rejection), text);
    metrics->is_waiting = outgoing->is_member_waiting;
    pthread_mutex_unlock(outgoing->peers->metrics_mutex);
    outgoing->is_member_waiting = false;
}

/* Logs a failure only when its reason changes, not on every attempt. */
static void report_problem(struct outgoing *outgoing, const struct sr_err *reason)
{
    char text[REASON_MAX];
    link_copy_printable(text, sizeof(text),
                        reason->status == SR_OK ? "the member closed the link" : reason->text);
    if (reason->status == SR_REJECTED) {
        sr_count(&outgoing->member->metrics.rejected_links, 1);
    }
    set_rejection(outgoing, reason->status == SR_REJECTED ? text : "");
    if (strcmp(text, outgoing->reported) == 0) {
        return;
    }
    memcpy(outgoing->reported, text, sizeof(text));
    sr_log(SR_LOG_WARN, "peer",
           reason->status == SR_REJECTED ? "peer connection rejected" : "peer link down",
           "member=%s direction=out reason=\"%s\"", outgoing->member->name, text);
}

static void on_timer(uv_timer_t *timer);

/* Schedules the next attempt after the backoff. */
static void back_off(struct outgoing *outgoing)
{
    /* Wait between half and all of the backoff, so that members that lost the same peer do not
     * reconnect simultaneously. */
    uint64_t delay_ms = outgoing->backoff_ms / 2 + random_u64() % (outgoing->backoff_ms / 2 + 1);
    outgoing->backoff_ms *= 2;
    if (outgoing->backoff_ms > BACKOFF_MAX_MS) {
        outgoing->backoff_ms = BACKOFF_MAX_MS;
    }
    outgoing->state = OUTGOING_WAITING;
    uv_timer_start(&outgoing->timer, on_timer, delay_ms, 0);
}

/* Logs @reason if it is new, and schedules the next attempt. */
static void retry_later(struct outgoing *outgoing, const struct sr_err *reason)
{
    sr_check(outgoing->stream == NULL);
    report_problem(outgoing, reason);
    back_off(outgoing);
}

/* Closes the connection for a reason that the stream is unaware of. on_close does the rest. */
static void drop_link(struct outgoing *outgoing, const struct sr_err *reason)
{
    sr_check(outgoing->stream != NULL && outgoing->state != OUTGOING_CLOSING);
    bool was_up = outgoing->state == OUTGOING_UP;
    outgoing->state = OUTGOING_CLOSING;
    outgoing->problem = *reason;
    migration_cancel(outgoing);
    uv_timer_stop(&outgoing->timer);
    sr_stream_close(outgoing->stream, true);
    if (was_up) {
        sr_gauge_set(&outgoing->member->metrics.up, 0);
        outgoing->peers->events.on_link(outgoing->peers->arg, outgoing->member->id, false);
    }
}

static void on_open(void *arg, struct sr_stream *stream)
{
    struct outgoing *outgoing = arg;
    sr_check(outgoing->state == OUTGOING_CONNECTING);
    outgoing->state = OUTGOING_HELLO_SENT;
    outgoing->session = (uint64_t)outgoing->peers->process << 32 | (random_u64() >> 32);
    outgoing->hello_sent_ns = sr_clock_monotonic_ns();
    uv_timer_start(&outgoing->timer, on_timer, HELLO_TIMEOUT_MS / 10, HELLO_TIMEOUT_MS / 10);
    link_send_hello(outgoing->peers, stream, outgoing->member->id, outgoing->session);
}

void outgoing_ping(struct outgoing *outgoing, uint64_t now_ns)
{
    Strongroom__Ping ping = STRONGROOM__PING__INIT;
    ping.sent_ns = now_ns;
    Strongroom__Envelope envelope = SR_ENVELOPE(PING, ping, &ping);
    struct sr_buf *out = sr_stream_write_buffer(outgoing->stream);
    if (out == NULL) {
        return;
    }
    sr_frame_append(out, &envelope, NULL, 0);
    sr_stream_flush(outgoing->stream);
    outgoing->ping_ns = now_ns;
    outgoing->sent_bytes_at_ping = sr_stream_sent(outgoing->stream);
    outgoing->has_backlog_at_ping = sr_stream_pending(outgoing->stream) > 0;
    outgoing->pings_outstanding++;
}

/* Whether the member reports that this node was removed. TLS has authenticated the member; the
 * response must also match this cluster, node, and session. */
static bool reports_removal(const struct outgoing *outgoing, const Strongroom__Hello *hello)
{
    return hello->rejection_code == STRONGROOM__HELLO__REJECTION__REMOVED &&
           hello->cluster_id == outgoing->peers->cluster_id &&
           hello->member_id == outgoing->member->id && hello->target_id == outgoing->peers->self &&
           hello->session == outgoing->session;
}

bool outgoing_check_response(const struct outgoing *outgoing, const struct sr_stream *stream,
                             const Strongroom__Hello *hello, struct sr_err *err)
{
    if (hello->rejection[0] != '\0') {
        sr_err_set(err, SR_REJECTED, "rejected by the member: %.200s", hello->rejection);
        return false;
    }
    struct rejection rejection;
    struct member *member = link_check_hello(outgoing->peers, hello, stream, &rejection);
    if (member == NULL) {
        sr_err_set(err, SR_REJECTED, "%s", rejection.text);
        return false;
    }
    if (member != outgoing->member || hello->session != outgoing->session) {
        sr_err_set(err, SR_REJECTED, "hello response is from a different member or session");
        return false;
    }
    return true;
}

static void set_up(struct outgoing *outgoing, const Strongroom__Hello *hello)
{
    outgoing->state = OUTGOING_UP;
    outgoing->input.frame_bytes_max = HELLO_FRAME_BYTES_MAX; /* pongs are small too */
    outgoing->up_since_ns = sr_clock_monotonic_ns();
    outgoing->pings_outstanding = 0;
    uv_timer_stop(&outgoing->timer);
    sr_gauge_set(&outgoing->member->metrics.up, 1);
    set_rejection(outgoing, "");
    link_record_hello(outgoing->peers, outgoing->member, hello);
    sr_log(SR_LOG_INFO, "peer", "peer link up",
           "member=%s direction=out address=%s feature_level=%u", outgoing->member->name,
           sr_stream_peer_address(outgoing->stream), hello->feature_level);
    outgoing->peers->events.on_link(outgoing->peers->arg, outgoing->member->id, true);
    if (outgoing->state == OUTGOING_UP) {
        outgoing_ping(outgoing, sr_clock_monotonic_ns());
    }
}

static void handle_pong(struct outgoing *outgoing, const Strongroom__Pong *pong)
{
    if (pong->sent_ns < outgoing->up_since_ns || pong->sent_ns > outgoing->ping_ns) {
        return; /* not for a ping on this connection */
    }
    sr_histogram_observe(&outgoing->member->metrics.round_trip,
                         sr_clock_monotonic_ns() - pong->sent_ns);
    outgoing->pings_outstanding = 0;
    /* Only a pong shows that the link works; a flapping link keeps its backoff. */
    outgoing->backoff_ms = BACKOFF_MIN_MS;
    outgoing->reported[0] = '\0';
    if (pong->sent_ns == outgoing->ping_ns) {
        migration_drained(outgoing);
    }
}

static void on_hello_response(struct outgoing *outgoing, const Strongroom__Hello *hello)
{
    struct sr_peers *peers = outgoing->peers;
    struct sr_err err = {0};
    if (outgoing_check_response(outgoing, outgoing->stream, hello, &err)) {
        set_up(outgoing, hello);
        return;
    }
    bool is_removed = reports_removal(outgoing, hello);
    /* Only a node without data is too busy for a link (node/cluster/bootstrap_port.c). */
    outgoing->is_member_waiting = hello->rejection_code == STRONGROOM__HELLO__REJECTION__BUSY;
    if (hello->rejection_code == STRONGROOM__HELLO__REJECTION__REUSED_ID) {
        peers->mismatch_ms = sr_clock_monotonic_ms();
    }
    link_report_lineage(peers, hello, outgoing->stream);
    drop_link(outgoing, &err);
    if (is_removed && peers->events.on_removed != NULL) {
        peers->events.on_removed(peers->arg, outgoing->member->id);
    }
}

static bool on_frame(void *arg, const struct sr_frame *frame)
{
    struct outgoing *outgoing = arg;
    Strongroom__Envelope__MessageCase kind = frame->envelope->message_case;
    if (outgoing->state == OUTGOING_HELLO_SENT && kind == STRONGROOM__ENVELOPE__MESSAGE_HELLO) {
        on_hello_response(outgoing, frame->envelope->hello);
    } else if (outgoing->state == OUTGOING_UP && kind == STRONGROOM__ENVELOPE__MESSAGE_PONG) {
        handle_pong(outgoing, frame->envelope->pong);
    } else {
        struct sr_err err;
        sr_err_set(&err, SR_INVALID, "unexpected message type %d", (int)kind);
        drop_link(outgoing, &err);
    }
    return outgoing->state == OUTGOING_HELLO_SENT || outgoing->state == OUTGOING_UP;
}

static void on_data(void *arg, struct sr_stream *stream, const uint8_t *data, size_t size)
{
    struct outgoing *outgoing = arg;
    (void)stream;
    if (outgoing->state == OUTGOING_CLOSING) {
        return;
    }
    struct sr_err err = {0};
    int status =
        link_input_feed(&outgoing->input, (struct sr_bytes){data, size}, on_frame, outgoing, &err);
    if (status != SR_OK && outgoing->state != OUTGOING_CLOSING) {
        sr_err_prefix(&err, "malformed frame");
        drop_link(outgoing, &err);
    }
}

static void on_close(void *arg, struct sr_stream *stream, const struct sr_err *reason)
{
    struct outgoing *outgoing = arg;
    struct sr_peers *peers = outgoing->peers;
    bool was_up = outgoing->state == OUTGOING_UP;
    struct sr_err cause = outgoing->problem.status == SR_OK ? *reason : outgoing->problem;
    outgoing->problem = (struct sr_err){0};
    migration_cancel(outgoing);
    outgoing->dropped_ca_ticks = 0;
    outgoing->stream = NULL;
    link_input_close(&outgoing->input);
    if (!peers->is_closing && !outgoing->member->is_leaving) {
        uv_timer_stop(&outgoing->timer);
        if (was_up && sr_clock_monotonic_ns() - outgoing->up_since_ns >= STABLE_LINK_NS) {
            outgoing->backoff_ms = BACKOFF_STABLE_MS;
        }
        retry_later(outgoing, &cause);
        if (was_up) {
            sr_gauge_set(&outgoing->member->metrics.up, 0);
            peers->events.on_link(peers->arg, outgoing->member->id, false);
        } else if (sr_stream_found_port_closed(stream) && outgoing->member->current == NULL &&
                   peers->events.on_port_closed != NULL) {
            peers->events.on_port_closed(peers->arg, outgoing->member->id);
        }
    }
    members_unreference(outgoing->member);
}

const struct sr_stream_events outgoing_events = {
    .on_open = on_open, .on_data = on_data, .on_close = on_close};

/* Connects to @address, or retries later. */
static void connect_to(struct outgoing *outgoing, const struct sockaddr *address)
{
    struct sr_err err = {0};
    struct sr_peers *peers = outgoing->peers;
    struct sr_stream_target target = {address, outgoing->member->name};
    outgoing->stream = sr_stream_connect(peers->loop, &target, peers->client_tls,
                                         CONNECT_TIMEOUT_MS, &outgoing_events, outgoing, &err);
    if (outgoing->stream == NULL) {
        retry_later(outgoing, &err);
        return;
    }
    outgoing->state = OUTGOING_CONNECTING;
    outgoing->member->references++;
    link_input_init(&outgoing->input);
}

/* A name may have several addresses; each attempt uses the next one. */
static const struct sockaddr *choose_address(const struct addrinfo *found, unsigned attempt)
{
    unsigned count = 0;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        count++;
    }
    sr_check(count > 0);
    for (unsigned skip = attempt % count; skip > 0; skip--) {
        found = found->ai_next;
    }
    return found->ai_addr;
}

/* Discards the result if the member has moved or been removed in the meantime. */
static void on_resolved(uv_getaddrinfo_t *lookup, int status, struct addrinfo *found)
{
    struct outgoing *outgoing = lookup->data;
    struct sr_peers *peers = outgoing->peers;
    bool is_wanted = !peers->is_closing && !outgoing->member->is_leaving;
    if (is_wanted && outgoing->is_moved) {
        back_off(outgoing);
    } else if (is_wanted && status == 0) {
        const struct sockaddr *address = choose_address(found, outgoing->attempts);
        outgoing->member->host_reached = sr_host_slot(address);
        connect_to(outgoing, address);
    } else if (is_wanted) {
        struct sr_err err;
        sr_err_set(&err, SR_NETWORK, "failed to resolve %.255s: %s", outgoing->member->address,
                   uv_strerror(status));
        retry_later(outgoing, &err);
    }
    uv_freeaddrinfo(found);
    members_unreference(outgoing->member);
}

/* Resolves the member's host, and then connects or retries later. */
static void resolve_host(struct outgoing *outgoing)
{
    char host[SR_HOST_TEXT_MAX];
    char port[6];
    sr_check(sr_address_split(outgoing->member->address, host, port, NULL) == SR_OK);
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    hints.ai_flags = AI_NUMERICSERV;
    outgoing->state = OUTGOING_RESOLVING;
    outgoing->is_moved = false;
    int failure =
        uv_getaddrinfo(outgoing->peers->loop, &outgoing->lookup, on_resolved, host, port, &hints);
    if (failure != 0) {
        struct sr_err err;
        sr_err_set(&err, SR_NETWORK, "failed to resolve %s: %s", host, uv_strerror(failure));
        retry_later(outgoing, &err);
        return;
    }
    outgoing->member->references++;
}

void outgoing_start(struct outgoing *outgoing)
{
    sr_check(outgoing->state == OUTGOING_WAITING && outgoing->stream == NULL);
    struct sockaddr_storage address;
    outgoing->attempts++;
    if (sr_address_numeric(outgoing->member->address, &address, NULL) == SR_OK) {
        connect_to(outgoing, (struct sockaddr *)&address);
    } else {
        resolve_host(outgoing);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct outgoing *outgoing = timer->data;
    if (outgoing->state == OUTGOING_WAITING) {
        outgoing_start(outgoing);
        return;
    }
    if (sr_clock_monotonic_ns() - outgoing->hello_sent_ns < HELLO_TIMEOUT_MS * UINT64_C(1000000)) {
        return;
    }
    struct sr_err err;
    sr_err_set(&err, SR_TIMEOUT, "timed out waiting for the hello response");
    drop_link(outgoing, &err);
}

void outgoing_connect_now(struct outgoing *outgoing)
{
    if (outgoing->state == OUTGOING_WAITING && !outgoing->peers->is_closing) {
        uv_timer_stop(&outgoing->timer);
        outgoing_start(outgoing);
    }
}

void outgoing_tick(struct outgoing *outgoing, uint64_t now_ns)
{
    if (outgoing->state != OUTGOING_UP) {
        return;
    }
    if (migration_is_overdue(outgoing->stream, &outgoing->dropped_ca_ticks)) {
        drop_link(outgoing, &(struct sr_err){.status = SR_NETWORK,
                                             .text = "its certificate is no longer trusted"});
        return;
    }
    migration_tick(outgoing);
    if (outgoing->migration.state >= MIGRATION_DRAINING) {
        return;
    }
    /* Pongs are late on a slow, busy link, so a link whose backlog is being sent counts as alive.
     * Without a backlog, sent bytes prove nothing: the kernel buffers them long after the peer is
     * gone. */
    bool is_moving = outgoing->has_backlog_at_ping &&
                     sr_stream_sent(outgoing->stream) != outgoing->sent_bytes_at_ping;
    if (outgoing->pings_outstanding >= PINGS_OUTSTANDING_MAX && !is_moving) {
        struct sr_err err;
        sr_err_set(&err, SR_TIMEOUT, "no response to %u pings", outgoing->pings_outstanding);
        drop_link(outgoing, &err);
        return;
    }
    outgoing_ping(outgoing, now_ns);
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct outgoing *outgoing = handle->data;
    members_unreference(outgoing->member);
}

void outgoing_init(struct outgoing *outgoing, struct sr_peers *peers, struct member *member)
{
    outgoing->peers = peers;
    outgoing->member = member;
    outgoing->backoff_ms = BACKOFF_MIN_MS;
    sr_check(uv_timer_init(peers->loop, &outgoing->timer) == 0);
    outgoing->timer.data = outgoing;
    outgoing->lookup.data = outgoing;
    member->references++;
}

void outgoing_move(struct outgoing *outgoing)
{
    outgoing->backoff_ms = BACKOFF_MIN_MS;
    if (outgoing->state == OUTGOING_WAITING) {
        outgoing_connect_now(outgoing);
    } else if (outgoing->state == OUTGOING_RESOLVING) {
        outgoing->is_moved = true;
    } else if (outgoing->state != OUTGOING_CLOSING) {
        struct sr_err err;
        sr_err_set(&err, SR_NETWORK, "the member's address has changed");
        drop_link(outgoing, &err);
    }
}

void outgoing_close(struct outgoing *outgoing, bool abort)
{
    if (!uv_is_closing((uv_handle_t *)&outgoing->timer)) {
        uv_close((uv_handle_t *)&outgoing->timer, on_timer_closed);
    }
    if (outgoing->state == OUTGOING_RESOLVING) {
        uv_cancel((uv_req_t *)&outgoing->lookup); /* on_resolved is called regardless */
    }
    if (outgoing->stream != NULL) {
        outgoing->state = OUTGOING_CLOSING;
        sr_gauge_set(&outgoing->member->metrics.up, 0);
        migration_cancel(outgoing);
        sr_stream_close(outgoing->stream, abort);
    }
}
