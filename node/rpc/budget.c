/* SPDX-License-Identifier: Apache-2.0
 *
 * Bounds the memory that requests, responses, and open calls use across all connections.
 *
 * Large requests are delayed, not rejected. A message that fits a stream's initial window arrives
 * immediately; a larger one gets the rest of its window when its connection has capacity. Under
 * global memory pressure, each connection may send one large message at a time.
 *
 * Slow clients are aborted. A request must always arrive at a minimum rate that any link achieves;
 * a response must be read at that rate only under memory pressure. The rate is averaged over the
 * entire message, so a short pause is harmless. While the pressure lasts, the required rate doubles
 * each second up to a limit, so the slowest clients are aborted first and fast ones never.
 *
 * A request's bytes are counted in one place at a time: as arriving until its dispatch, and then as
 * served or as read. A call records what it has added to each total, and takes back exactly that
 * when it ends. The totals are shared by all loops, and are checked before they are changed without
 * a lock, so the loops together can exceed a limit slightly.
 */
#include "base/check.h"
#include "base/clock.h"
#include "node/rpc/http1.h"
#include "node/rpc/internal.h"
#include "proto/budgets.h"

#define SECOND_NS UINT64_C(1000000000)
/* Messages up to this size are dispatched without waiting. Their number is bounded anyway. */
#define FREE_BYTES ((size_t)4096)
/* Messages up to this size are never rejected for lack of memory. */
#define TINY_BYTES ((size_t)1024)
/* Grace periods before the rate of a body is checked, normally and under memory pressure. */
#define BODY_GRACE_NS     (30 * SECOND_NS)
#define PRESSURE_GRACE_NS (5 * SECOND_NS)
/* A client that reaches this rate, in bytes per second, is never aborted. */
#define PRESSURE_RATE_MAX (16 * SR_BODY_RATE_MIN)

static struct sr_rpc_metrics *metrics_of(const struct rpc_call *call)
{
    return &call->connection->loop->rpc->metrics;
}

static size_t held(const struct sr_gauge *gauge)
{
    return (size_t)sr_gauge_read(gauge);
}

/* ---- Accounts of identities ---- */

static struct sr_rpc_account *account_of(const struct rpc_loop *loop, const struct sr_call *call)
{
    const struct sr_rpc_handler *handler = &loop->handler;
    return handler->account_of != NULL ? handler->account_of(handler->arg, call) : NULL;
}

void rpc_budget_close_connection(struct rpc_connection *connection)
{
    if (connection->account != NULL) {
        connection->account->connections->used--;
    }
}

static void move_connection(struct rpc_connection *connection, struct sr_rpc_account *account)
{
    rpc_budget_close_connection(connection);
    connection->account = account;
    connection->exceeds_share = account->connections->used++ > account->connections->limit;
    if (connection->exceeds_share) {
        sr_count(&connection->loop->rpc->metrics.rejected, 1);
        (void)account->report(account, account->connections);
    }
}

void rpc_budget_open_connection(struct rpc_connection *connection)
{
    const struct sr_call call = {.actor = connection->actor, .token = ""};
    struct sr_rpc_account *account =
        connection->is_anonymous ? NULL : account_of(connection->loop, &call);
    if (account != NULL) {
        move_connection(connection, account);
    }
}

/* Applications with passwords may share a certificate, so a connection moves to its first user. */
static void assign_account(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    struct sr_rpc_account *user =
        call->call.token[0] != 0 ? account_of(connection->loop, &call->call) : NULL;
    call->account = user != NULL ? user : connection->account;
    if (user != NULL && user != connection->account && !connection->has_user_account) {
        connection->has_user_account = true;
        move_connection(connection, user);
    }
}

/* ---- Flow control for large messages ---- */

static bool is_large(const struct rpc_call *call)
{
    return GRPC_PREFIX_BYTES + call->body_expected > RPC_STREAM_WINDOW_BYTES;
}

static bool has_space(const struct rpc_call *call)
{
    const struct rpc_connection *connection = call->connection;
    bool under_pressure = held(&metrics_of(call)->arriving_bytes) > sr_budget(SR_BUDGET_BODIES) / 2;
    size_t allowed = under_pressure ? 0 : sr_budget(SR_BUDGET_CONNECTION_BODIES);
    /* One message is always admitted, or one above the limit would wait forever. */
    return connection->large_bytes == 0 || connection->large_bytes + call->body_expected <= allowed;
}

/* Opens the rest of the window of @call, so that the client can send the entire message. */
static void admit_body(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    sr_check(call->large_bytes == 0 && is_large(call));
    size_t missing = GRPC_PREFIX_BYTES + call->body_expected - RPC_STREAM_WINDOW_BYTES;
    call->large_bytes = call->body_expected;
    connection->large_bytes += call->large_bytes;
    /* The wait for the window was not the client's fault, so its rate is measured from here. */
    call->transfer_started_ns = sr_clock_monotonic_ns();
    call->received_before = connection->received_bytes;
    nghttp2_submit_window_update(connection->session, NGHTTP2_FLAG_NONE, call->stream_id,
                                 (int32_t)missing);
    rpc_connection_mark_dirty(connection);
}

void rpc_budget_expect(struct rpc_call *call)
{
    if (!is_large(call)) {
        return;
    }
    /* A message must not overtake those that wait already. */
    if (call->connection->unadmitted_count == 0 && has_space(call)) {
        admit_body(call);
        return;
    }
    call->unadmitted = true;
    call->connection->unadmitted_count++;
}

void rpc_budget_admit(struct rpc_connection *connection)
{
    for (struct rpc_call *call = connection->first_call;
         call != NULL && connection->unadmitted_count > 0; call = call->next) {
        if (call->unadmitted && !has_space(call)) {
            return; /* admit in order, or smaller messages could starve this one */
        }
        if (call->unadmitted) {
            call->unadmitted = false;
            connection->unadmitted_count--;
            admit_body(call);
        }
    }
}

/* ---- Accounting ---- */

void rpc_budget_arrived(struct rpc_call *call, size_t size)
{
    rpc_budget_set_buffered(call, call->arriving_bytes + size);
}

/* Flow control cannot limit a stream's initial window or the one large message per connection, so
 * there is a hard limit above the budget. Unauthenticated clients stop at half of the budget,
 * before other clients are affected. */
bool rpc_budget_overflows(const struct rpc_call *call, size_t size)
{
    bool is_incremental = call->is_stream || call->call.http != NULL;
    bool is_arriving =
        call->state == RPC_CALL_BODY || (is_incremental && call->state == RPC_CALL_DISPATCHED);
    size_t half = sr_budget(SR_BUDGET_BODIES) / 2;
    size_t limit = rpc_is_unauthenticated(call->connection) ? half : 3 * half;
    if (!is_arriving || call->arriving_bytes + size <= TINY_BYTES) {
        return false;
    }
    if (call->account != NULL && sr_quota_is_exceeded(call->account->arriving_bytes)) {
        (void)call->account->report(call->account, call->account->arriving_bytes);
        return true;
    }
    return held(&metrics_of(call)->arriving_bytes) + size > limit;
}

bool rpc_budget_can_dispatch(const struct rpc_call *call)
{
    const struct rpc_loop *loop = call->connection->loop;
    /* A compressed message can expand to the maximum size. Decoding it, or JSON, takes time. */
    bool is_compressed = call->prefix[0] == 1;
    bool needs_decoding = is_compressed || call->json != NULL;
    size_t size = is_compressed ? loop->rpc->message_bytes_max : call->body.size;
    size_t served = held(&loop->rpc->metrics.served_bytes);
    size_t limit = sr_budget(SR_BUDGET_SERVED) / (rpc_is_unauthenticated(call->connection) ? 2 : 1);
    /* With nothing else in service, any message is dispatched. inflated_bytes limits the decoding
     * in one iteration of the loop, so that other connections get their turn. */
    return (size <= FREE_BYTES || served == 0 || served + size <= limit) &&
           (!needs_decoding || loop->inflated_bytes < SR_MESSAGE_BYTES_MAX);
}

void rpc_budget_inflated(struct rpc_call *call, size_t size)
{
    struct rpc_connection *connection = call->connection;
    size_t large = size > RPC_STREAM_WINDOW_BYTES ? size : 0;
    connection->loop->inflated_bytes += size;
    connection->large_bytes -= call->large_bytes;
    connection->large_bytes += large;
    call->large_bytes = large;
    /* A message can be complete while it still waits for its window, if the client has ignored flow
     * control or overstated Content-Length. Admitting it later would count it a second time. */
    connection->unadmitted_count -= call->unadmitted;
    call->unadmitted = false;
}

void rpc_budget_dispatch(struct rpc_call *call)
{
    sr_check(call->served_bytes == 0 && call->read_bytes == 0);
    rpc_budget_set_buffered(call, 0);
    call->served_bytes = call->body.size;
    sr_gauge_add(&metrics_of(call)->served_bytes, (int64_t)call->served_bytes);
}

void rpc_budget_set_buffered(struct rpc_call *call, size_t size)
{
    int64_t added = (int64_t)size - (int64_t)call->arriving_bytes;
    sr_gauge_add(&metrics_of(call)->arriving_bytes, added);
    if (call->account != NULL && added != 0) {
        call->account->arriving_bytes->used += added;
    }
    call->arriving_bytes = size;
}

bool rpc_call_read(struct sr_call *public_call)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    struct sr_rpc_metrics *metrics = metrics_of(call);
    size_t size = call->served_bytes;
    if (size > FREE_BYTES && held(&metrics->read_bytes) + size > sr_budget(SR_BUDGET_SERVED)) {
        return false;
    }
    sr_gauge_add(&metrics->served_bytes, -(int64_t)size);
    sr_gauge_add(&metrics->read_bytes, (int64_t)size);
    call->read_bytes += size;
    call->served_bytes = 0;
    return true;
}

void rpc_budget_release(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    sr_check(connection->large_bytes >= call->large_bytes);
    sr_check(connection->unadmitted_count >= call->unadmitted);
    rpc_budget_set_buffered(call, 0);
    sr_gauge_add(&metrics_of(call)->served_bytes, -(int64_t)call->served_bytes);
    sr_gauge_add(&metrics_of(call)->read_bytes, -(int64_t)call->read_bytes);
    connection->large_bytes -= call->large_bytes;
    connection->unadmitted_count -= call->unadmitted;
    call->served_bytes = 0;
    call->read_bytes = 0;
    call->large_bytes = 0;
    call->unadmitted = false;
    /* The flush admits the messages that now fit. */
    if (connection->unadmitted_count > 0) {
        rpc_connection_mark_dirty(connection);
    }
}

void rpc_budget_set_response(struct rpc_call *call, size_t size)
{
    sr_gauge_add(&metrics_of(call)->response_bytes, (int64_t)size - (int64_t)call->response_bytes);
    /* The quota changes only while nothing is counted, so bytes return to the one that was
     * charged. */
    if (call->response_bytes == 0) {
        call->quota = call->call.responses;
    }
    if (call->quota != NULL) {
        call->quota->used += (int64_t)size - (int64_t)call->response_bytes;
    }
    call->response_bytes = size;
}

/* A response that is larger than all others of its quota together may exceed it, so one finishes.
 */
static bool fits_quota(const struct rpc_call *call, size_t size)
{
    const struct sr_quota *quota = call->call.responses;
    int64_t others = quota != NULL ? quota->used - (int64_t)call->response_bytes : 0;
    return quota == NULL || others < (int64_t)size || others <= quota->limit;
}

/* A response may use more of the budget the larger it already is, so that new responses back off
 * and nearly complete ones finish. */
bool rpc_call_reserve(struct sr_call *public_call, size_t size)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    size_t half = sr_budget(SR_BUDGET_RESPONSES) / 2;
    size += call->streams ? call->reply.size : 0; /* its earlier messages, until they are sent */
    size_t others = held(&metrics_of(call)->response_bytes) - call->response_bytes;
    bool fits = size <= call->response_bytes ||
                (others + size <= half + (size < half ? size : half) && fits_quota(call, size));
    if (fits) {
        rpc_budget_set_response(call, size);
    }
    return fits;
}

bool rpc_budget_responses_full(const struct rpc_loop *loop)
{
    return held(&loop->rpc->metrics.response_bytes) > sr_budget(SR_BUDGET_RESPONSES);
}

/* ---- Slow clients ---- */

static bool is_slower(uint64_t bytes, uint64_t elapsed_ns, uint64_t grace_ns, uint64_t rate)
{
    return elapsed_ns > grace_ns && bytes < (elapsed_ns - grace_ns) / 1000000 * rate / 1000;
}

/* Updates the required rate: none without pressure, and doubling each second under pressure. */
static void set_rate(struct rpc_pressure *pressure, bool needed, uint64_t now_ns)
{
    if (!needed) {
        *pressure = (struct rpc_pressure){0};
    } else if (pressure->rate == 0 || now_ns - pressure->since_ns >= SECOND_NS) {
        pressure->rate = pressure->rate == 0 ? SR_BODY_RATE_MIN : 2 * pressure->rate;
        pressure->rate = pressure->rate < PRESSURE_RATE_MAX ? pressure->rate : PRESSURE_RATE_MAX;
        pressure->since_ns = now_ns;
    }
}

void rpc_budget_update_pressure(struct rpc_loop *loop, uint64_t now_ns)
{
    const struct sr_rpc_metrics *metrics = &loop->rpc->metrics;
    set_rate(&loop->bodies, held(&metrics->arriving_bytes) > sr_budget(SR_BUDGET_BODIES), now_ns);
    set_rate(&loop->responses, held(&metrics->response_bytes) > sr_budget(SR_BUDGET_RESPONSES) / 2,
             now_ns);
}

/* Bodies share a connection, so normally all bytes received on it count for each body. Under memory
 * pressure, each body must reach the rate on its own. */
static bool is_body_too_slow(const struct rpc_call *call, uint64_t now_ns)
{
    uint64_t elapsed_ns = now_ns - call->transfer_started_ns;
    uint64_t connection_bytes = call->connection->received_bytes - call->received_before;
    uint64_t rate = call->connection->loop->bodies.rate;
    bool has_started = !call->is_stream || call->body.size > 0;
    bool is_awaited = call->state == RPC_CALL_BODY || call->is_discarding ||
                      (call->state == RPC_CALL_DISPATCHED && call->awaits_chunk);
    return is_awaited && has_started && !call->unadmitted &&
           (is_slower(connection_bytes, elapsed_ns, BODY_GRACE_NS, SR_BODY_RATE_MIN) ||
            (rate > 0 && is_slower(call->body.size, elapsed_ns, PRESSURE_GRACE_NS, rate)));
}

static bool is_response_too_slow(const struct rpc_call *call, uint64_t now_ns)
{
    uint64_t rate = call->quota != NULL && sr_quota_is_exceeded(call->quota)
                        ? PRESSURE_RATE_MAX
                        : call->connection->loop->responses.rate;
    bool is_sending = call->state == RPC_CALL_RESPONDED || (call->streams && call->reply_left > 0);
    return rate > 0 && is_sending && call->response_bytes > 0 &&
           is_slower(call->reply_offset, now_ns - call->transfer_started_ns, PRESSURE_GRACE_NS,
                     rate);
}

static enum sr_api_error idle_stream_error(const struct rpc_call *call, uint64_t now_ns)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    bool is_idle = call->is_stream && call->state == RPC_CALL_BODY;
    return is_idle && handler->on_idle_stream != NULL
               ? handler->on_idle_stream(handler->arg, &call->call, now_ns)
               : SR_API_NONE;
}

void rpc_budget_check(struct rpc_connection *connection, uint64_t now_ns)
{
    const char *address = sr_stream_peer_address(connection->stream);
    uint64_t head_ns = connection->receiving != NULL ? connection->receiving->call.started_ns
                       : connection->http1 != NULL   ? connection->http1->head_ns
                                                     : 0;
    /* No other frame can arrive within a header block, so the entire connection is stuck. */
    if (head_ns != 0 && now_ns - head_ns > SR_HEAD_TIMEOUT_MS * UINT64_C(1000000)) {
        rpc_loop_log_client(connection->loop, "connection closed", address,
                            "timed out waiting for request headers");
        rpc_connection_close(connection, true);
        return;
    }
    struct rpc_call *next = NULL;
    for (struct rpc_call *call = connection->first_call; call != NULL; call = next) {
        next = call->next;
        enum sr_api_error error = idle_stream_error(call, now_ns);
        if (error != SR_API_NONE) {
            rpc_call_reject(call, error, NULL);
        } else if (call->is_discarding && is_body_too_slow(call, now_ns)) {
            call->is_discarding = false;
            nghttp2_submit_rst_stream(connection->session, NGHTTP2_FLAG_NONE, call->stream_id,
                                      NGHTTP2_NO_ERROR);
            rpc_connection_mark_dirty(connection);
        } else if (is_body_too_slow(call, now_ns) || rpc_stream_is_timed_out(call, now_ns)) {
            rpc_call_reject(call, SR_API_REQUEST_TOO_SLOW, NULL);
        } else if (is_response_too_slow(call, now_ns)) {
            rpc_loop_log_client(connection->loop, "connection closed", address,
                                "client reads responses too slowly under memory pressure");
            rpc_connection_close(connection, true);
            return;
        }
    }
}

/* ---- Open calls ----
 *
 * The number of open calls is bounded by their memory. A call over the budget is rejected rather
 * than queued, because the calls ahead of it may be watches, which never finish.
 *
 * One connection may use three quarters of the budget. Streaming calls stop an eighth below each
 * limit, so that a client with too many watches can still read and write. Unauthenticated clients
 * stop at an eighth of the budget, so that they cannot lock out the others; beyond that, each of
 * their connections can still log in. */

/* Memory per call in nghttp2, this module, and the service, excluding headers. */
#define CALL_BYTES ((size_t)3 * 1024)
/* Every connection may have this many calls, regardless of the budget, if they fit in this many
 * bytes. One call always does. */
#define CALLS_GUARANTEED 16
#define BYTES_GUARANTEED ((size_t)64 * 1024)
static_assert(CALL_BYTES + SR_HEADER_BYTES_MAX <= BYTES_GUARANTEED);
/* The guarantee before a login, in bytes: with large headers, 16 calls on each such connection
 * could exceed the budget of a small node. */
#define UNAUTHENTICATED_BYTES_GUARANTEED ((size_t)16 * 1024)

static bool fits_budget(const struct rpc_call *call, size_t size, bool is_stream)
{
    const struct rpc_connection *connection = call->connection;
    size_t total = (size_t)sr_gauge_read(&connection->loop->rpc->metrics.call_bytes);
    size_t limit = sr_budget(SR_BUDGET_CALLS);
    if (rpc_is_unauthenticated(connection)) {
        return connection->call_bytes + size <= UNAUTHENTICATED_BYTES_GUARANTEED ||
               total + size <= limit / 8;
    }
    limit -= is_stream ? limit / 8 : 0;
    return (connection->call_count <= CALLS_GUARANTEED &&
            connection->call_bytes + size <= BYTES_GUARANTEED) ||
           (total + size <= limit && connection->call_bytes + size <= limit / 4 * 3);
}

/* Returns why the identity of @call may not open it, or NULL. Unary calls may exceed the share a
 * little, and a connection can always have one call. */
static const char *check_share(const struct rpc_call *call, bool is_stream)
{
    const struct rpc_connection *connection = call->connection;
    if (connection->exceeds_share) {
        return connection->account->report(connection->account, connection->account->connections);
    }
    if (call->account == NULL || connection->call_count == 1) {
        return NULL;
    }
    const struct sr_quota *quota = call->account->call_bytes;
    int64_t used = quota->used;
    return used - (is_stream ? 0 : used / 8) > quota->limit
               ? call->account->report(call->account, quota)
               : NULL;
}

static void add_call_bytes(struct rpc_call *call, int64_t size)
{
    sr_gauge_add(&metrics_of(call)->call_bytes, size);
    if (call->account != NULL) {
        call->account->call_bytes->used += size;
    }
}

bool rpc_budget_open_call(struct rpc_call *call, bool is_stream)
{
    struct rpc_connection *connection = call->connection;
    size_t size = CALL_BYTES + call->header_bytes;
    assign_account(call);
    const char *share_error = check_share(call, is_stream);
    if (share_error == NULL && fits_budget(call, size, is_stream)) {
        call->call_bytes = size;
        connection->call_bytes += size;
        add_call_bytes(call, (int64_t)size);
        return true;
    }
    rpc_loop_log_client(connection->loop, "call rejected",
                        sr_stream_peer_address(connection->stream),
                        "too many open calls for the memory budget");
    if (!connection->is_console && grpc_is_content_type(sr_buf_bytes(&call->content_type))) {
        rpc_call_reject(call, share_error != NULL ? SR_API_SHARE_EXCEEDED : SR_API_TOO_MANY_CALLS,
                        share_error);
    } else {
        /* A JSON error has a body, which the client could hold in memory through flow control. */
        rpc_response_reset(call, NGHTTP2_REFUSED_STREAM, SR_GRPC_RESOURCE_EXHAUSTED);
    }
    /* The call lives until its error is sent, and no budget would count its headers. */
    rpc_call_free_headers(call);
    return false;
}

void rpc_budget_close_call(struct rpc_call *call)
{
    sr_check(call->connection->call_bytes >= call->call_bytes);
    call->connection->call_bytes -= call->call_bytes;
    add_call_bytes(call, -(int64_t)call->call_bytes);
}

/* ---- Queued frames ----
 *
 * A rejection takes memory too, until it is sent. So does the response of a call that the client
 * has reset. Whatever the cause, such memory belongs to a frame in nghttp2's queue. The frames that
 * a connection's open calls do not pay for are its *backlog*, and the backlogs of all connections
 * have a budget as large as that of the calls (decision 0517).
 *
 * Nothing can be rejected here, because a rejection would add to the backlog. So above the budget,
 * the connections whose backlog exceeds an equal share of it are aborted, even if they are silent.
 * The others are kept, because an honest client on a slow link gets a small backlog from the calls
 * that it cancels. For unauthenticated connections, an eighth of the budget applies. */

/* Memory per queued frame, including a rejected call and its stream. */
#define FRAME_BYTES ((size_t)1536)
/* This many frames are never a backlog, such as acknowledgments and a few rejections. */
#define FRAMES_GUARANTEED 32

void rpc_budget_update_backlog(struct rpc_connection *connection)
{
    size_t frames = connection->session != NULL
                        ? nghttp2_session_get_outbound_queue_size(connection->session)
                        : 0;
    size_t paid = FRAMES_GUARANTEED * FRAME_BYTES + connection->call_bytes;
    size_t size = frames * FRAME_BYTES > paid ? frames * FRAME_BYTES - paid : 0;
    if (size != connection->backlog_bytes) {
        sr_gauge_add(&connection->loop->rpc->backlog_bytes,
                     (int64_t)size - (int64_t)connection->backlog_bytes);
        sr_gauge_add(&connection->loop->rpc->backlogs,
                     (size > 0) - (connection->backlog_bytes > 0));
        connection->backlog_bytes = size;
    }
}

bool rpc_budget_check_backlog(struct rpc_connection *connection)
{
    rpc_budget_update_backlog(connection);
    if (connection->backlog_bytes == 0) {
        return true;
    }
    size_t limit = sr_budget(SR_BUDGET_CALLS) / (rpc_is_unauthenticated(connection) ? 8 : 1);
    const struct sr_rpc *rpc = connection->loop->rpc;
    size_t total = held(&rpc->backlog_bytes);
    size_t share = limit / held(&rpc->backlogs); /* at least this connection has one */
    /* The shares shrink as more connections get a backlog, and those that are then above theirs are
     * aborted only at the next tick. So above twice the budget, the share is at once as small as it
     * can become. */
    if (total > 2 * limit) {
        size_t smallest = connection->admitted ? limit / rpc->connections_max : 0;
        /* After a reload, more connections can be open than the maximum permits. */
        share = smallest < share ? smallest : share;
    }
    if (total <= limit || connection->backlog_bytes <= share) {
        return true;
    }
    rpc_connection_reject(connection, "too many unsent errors for the memory budget");
    return false;
}
