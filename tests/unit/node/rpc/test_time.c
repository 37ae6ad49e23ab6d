/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the timeouts and budgets of a connection with a fake stream and simulated time.
 */
#include <string.h>
#include <zlib.h>

#include "tests/unit/cmocka.h"

#include "base/check.h"
#include "base/clock.h"
#include "fake_stream.h"
#include "node/rpc/internal.h"
#include "proto/budgets.h"
#include "tests/unit/clock.h"

static const uint8_t preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0";

static struct sr_rpc rpc;
static struct rpc_loop *const loop = &rpc.loops[0];

static size_t response_size; /* 0: no call is expected */

static void on_call(void *arg, struct sr_call *call)
{
    struct sr_buf reply = {0};
    (void)arg;
    assert_true(response_size > 0);
    memset(sr_buf_extend(&reply, response_size), 0, response_size);
    sr_call_reply(call, &reply);
    sr_buf_close(&reply);
}

static void on_msg(void *arg, struct sr_msg *list)
{
    (void)arg;
    (void)list;
}

static void on_tick(void *arg, uint64_t now_ns)
{
    (void)arg;
    (void)now_ns;
}

static int setup(void **state)
{
    struct sr_err err;
    (void)state;
    test_clock_reset();
    response_size = 0;
    memset(&rpc, 0, sizeof(rpc));
    atomic_store(&rpc.metrics.methods[0].path, "other");
    rpc.loop_count = 1;
    rpc.acceptor.fd = -1;
    rpc.acceptor.reserve_fd = -1;
    assert_int_equal(rpc_loop_init(loop, &rpc, &err), SR_OK);
    loop->drain_reported = true;
    loop->handshakes.slots = 1;
    rpc.connections_max = 1;
    rpc.message_bytes_max = SR_MESSAGE_BYTES_MAX;
    loop->handler = (struct sr_rpc_handler){
        .on_call = on_call, .on_cancel = on_call, .on_msg = on_msg, .on_tick = on_tick};
    rpc_connection_open(loop, -1, 0, false);
    return 0;
}

static int teardown(void **state)
{
    struct sr_err reason = {.status = SR_OK};
    (void)state;
    fake_stream.stuck = false;
    fake_stream.events->on_close(fake_stream.arg, &fake_stream, &reason);
    sr_buf_close(&fake_stream.out);
    rpc_loop_close(loop);
    rpc_metrics_close(&rpc.metrics);
    return 0;
}

static void receive(const void *data, size_t size)
{
    fake_stream.events->on_data(fake_stream.arg, &fake_stream, data, size);
    rpc_loop_flush(loop);
}

/* Advances the clock to @second of the test, and ticks the connection. */
static void tick_at(uint64_t second)
{
    assert_true(TEST_CLOCK_START_MS + second * 1000 >= test_clock_ms());
    test_clock_advance(TEST_CLOCK_START_MS + second * 1000 - test_clock_ms());
    uint64_t now_ns = sr_clock_monotonic_ns();
    rpc_budget_update_pressure(loop, now_ns);
    rpc_connection_tick(loop->connections, now_ns);
    rpc_loop_flush(loop);
}

static void idle_browser(void **state)
{
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    loop->connections->is_console = true;
    receive(preface, sizeof(preface));
    tick_at(59);
    assert_int_equal(loop->connections->drain, RPC_DRAIN_NONE);
    tick_at(61);
    assert_int_equal(loop->connections->drain, RPC_DRAIN_NOTIFIED);
    tick_at(63);
    assert_true(loop->connections->closing);
}

/* Leaves a connection whose final GOAWAY is queued behind data that the client does not read. */
static void drain_with_unsent_data(void)
{
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    fake_stream.stuck = true;
    rpc_connection_drain(loop->connections);
    tick_at(2);
    assert_int_equal(loop->connections->drain, RPC_DRAIN_FINAL);
    tick_at(30);
    assert_false(fake_stream.closed);
}

static void a_drained_connection_closes_once_everything_is_sent(void **state)
{
    (void)state;
    drain_with_unsent_data();
    sr_buf_clear(&fake_stream.out); /* no event shows that the kernel has sent its buffer */
    tick_at(31);
    assert_true(fake_stream.closed);
}

static void a_drained_connection_does_not_wait_for_a_dead_client(void **state)
{
    (void)state;
    drain_with_unsent_data();
    tick_at(61); /* this notices what was sent before the client stopped */
    tick_at(182);
    assert_true(fake_stream.closed);
}

/* Stream 1: POST / of application/grpc. */
static void begin_request(bool whole)
{
    static const uint8_t headers[] = "\x83\x87\x84\x0f\x10\x10"
                                     "application/grpc";
    uint8_t frame[9 + sizeof(headers) - 1] = {0, 0, sizeof(headers) - 1, NGHTTP2_HEADERS};
    frame[4] = whole ? NGHTTP2_FLAG_END_HEADERS : 0;
    frame[8] = 1;
    memcpy(frame + 9, headers, sizeof(headers) - 1);
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    receive(frame, sizeof(frame));
}

/* The first @size bytes of a message of @expected. */
static void begin_message(uint32_t expected, size_t size)
{
    static uint8_t frame[9 + 16384];
    memset(frame, 0, sizeof(frame));
    sr_put_u32(frame + 9 + 1, expected);
    for (size_t left = size + 5; left > 0;) {
        size_t now = left < 16384 ? left : 16384;
        frame[1] = (uint8_t)(now >> 8);
        frame[2] = (uint8_t)now;
        frame[8] = 1;
        receive(frame, 9 + now);
        memset(frame + 9, 0, 5);
        left -= now;
    }
}

/* The GOAWAY waits behind a full stream, so the client cannot know of it yet. It will take any
 * later call for one that had no effect, and repeat it on another node. */
static void no_call_is_served_after_a_queued_goaway(void **state)
{
    /* HEADERS of stream 1, as in begin_request, and DATA with an empty message */
    static const uint8_t request[] = "\0\0\x16\1\4\0\0\0\1"
                                     "\x83\x87\x84\x0f\x10\x10"
                                     "application/grpc"
                                     "\0\0\5\0\1\0\0\0\1"
                                     "\0\0\0\0\0";
    const size_t backlog_bytes = 1024 * 1024;
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    fake_stream.stuck = true;
    memset(sr_buf_extend(&fake_stream.out, backlog_bytes), 0, backlog_bytes);
    rpc_connection_drain(loop->connections);
    tick_at(2);
    assert_int_equal(loop->connections->drain, RPC_DRAIN_FINAL);

    receive(request, sizeof(request) - 1); /* on_call would fail the test */
    fake_stream.stuck = false;
    sr_buf_clear(&fake_stream.out);
    fake_stream.events->on_drain(fake_stream.arg, &fake_stream);
    tick_at(3);
    assert_true(fake_stream.closed);
}

static void http1_gets_503_after_a_queued_goaway(void **state)
{
    static const char request[] = "GET / HTTP/1.1\r\n\r\n";
    static const char status[] = "HTTP/1.1 503 ";
    const size_t backlog_bytes = 1024 * 1024;
    (void)state;
    fake_stream.is_undecided = true;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(request, strlen(request));
    fake_stream.is_undecided = false;
    fake_stream.stuck = true;
    memset(sr_buf_extend(&fake_stream.out, backlog_bytes), 0, backlog_bytes);
    rpc_connection_drain(loop->connections);
    tick_at(2);

    receive(request, strlen(request));
    sr_buf_clear(&fake_stream.out);
    fake_stream.events->on_drain(fake_stream.arg, &fake_stream);
    rpc_loop_flush(loop);
    assert_true(fake_stream.out.size > strlen(status));
    assert_memory_equal(fake_stream.out.data, status, strlen(status));
}

static bool is_body_open(void)
{
    const struct rpc_call *call = loop->connections->first_call;
    return call != NULL && call->state == RPC_CALL_BODY;
}

static void no_preface(void **state)
{
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, 20);
    tick_at(9);
    assert_false(fake_stream.closed);
    tick_at(11);
    assert_true(fake_stream.closed);
}

static void silent_client(void **state)
{
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    uint64_t sent = fake_stream.sent;
    tick_at(59);
    assert_int_equal(fake_stream.sent, sent);
    tick_at(61); /* notices that the initial frames were read */
    tick_at(122);
    assert_int_equal(fake_stream.sent, sent + 17); /* a PING */
    tick_at(123);
    tick_at(242);
    assert_false(fake_stream.closed);
    tick_at(244);
    assert_true(fake_stream.closed);
}

/* A client that acknowledges the PING stays connected. */
static void responsive_client(void **state)
{
    static const uint8_t pong[17] = {0, 0, 8, NGHTTP2_PING, NGHTTP2_FLAG_ACK};
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    tick_at(61);
    tick_at(122);
    receive(pong, sizeof(pong));
    tick_at(122 + 59);
    assert_false(fake_stream.closed);
}

/* The ping after the shutdown notice is never acknowledged. */
static void drain_without_pong(void **state)
{
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    rpc_connection_drain(loop->connections);
    rpc_loop_flush(loop);
    tick_at(0);
    assert_false(fake_stream.closed);
    tick_at(2);
    assert_true(fake_stream.closed);
}

/* A PING flood from a client that reads no acknowledgments is a known attack. */
static void ping_flood(void **state)
{
    uint8_t pings[17 * 100] = {0};
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    for (size_t i = 0; i < 100; i++) {
        pings[17 * i + 2] = 8;
        pings[17 * i + 3] = NGHTTP2_PING;
    }
    fake_stream.stuck = true;
    for (unsigned i = 0; i < 1000 && !fake_stream.closed; i++) {
        receive(pings, sizeof(pings));
    }
    assert_true(fake_stream.closed);
}

/* Calls that are reset immediately (CVE-2023-44487). */
static void reset_flood(void **state)
{
    /* :method POST, :scheme https, :path / */
    uint8_t frames[12 + 13] = {0,
                               0,
                               3,
                               NGHTTP2_HEADERS,
                               4,
                               0,
                               0,
                               0,
                               0,
                               0x83,
                               0x87,
                               0x84,
                               0,
                               0,
                               4,
                               NGHTTP2_RST_STREAM,
                               0,
                               0,
                               0,
                               0,
                               0,
                               0,
                               0,
                               0,
                               NGHTTP2_CANCEL};
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    for (uint32_t id = 1; !fake_stream.closed; id += 2) {
        assert_true(id < 2 * 1000 * 1000);
        sr_put_u32(frames + 5, id);
        sr_put_u32(frames + 17, id);
        receive(frames, sizeof(frames));
    }
    assert_int_equal(loop->open_calls, 0);
}

/* Appends the HEADERS of begin_request for the stream @id, and then a frame of @type whose payload
 * is @size zeros. */
static void append_call(struct sr_buf *out, uint32_t id, uint8_t type, uint8_t size)
{
    static const uint8_t headers[] = "\x83\x87\x84\x0f\x10\x10"
                                     "application/grpc";
    sr_buf_append(out, (uint8_t[]){0, 0, sizeof(headers) - 1, NGHTTP2_HEADERS, 4}, 5);
    sr_buf_append_u32(out, id);
    sr_buf_append(out, headers, sizeof(headers) - 1);
    sr_buf_append(out, (uint8_t[]){0, 0, size, type, 0}, 5);
    sr_buf_append_u32(out, id);
    memset(sr_buf_extend(out, size), 0, size);
}

/* The resets and the call arrive in one read, so the GOAWAY is still queued. */
static void no_call_is_served_after_too_many_resets(void **state)
{
    SR_AUTO(sr_buf_close) struct sr_buf input = {0};
    uint32_t id = 1;
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    for (unsigned resets = 0; resets < 8400; resets++, id += 2) {
        append_call(&input, id, NGHTTP2_RST_STREAM, 4);
    }
    append_call(&input, id, NGHTTP2_DATA, 5); /* an empty message */
    receive(input.data, input.size);          /* on_call would fail the test */
    assert_true(fake_stream.closed);
}

static void resets_at_the_permitted_rate_keep_the_connection(void **state)
{
    SR_AUTO(sr_buf_close) struct sr_buf input = {0};
    uint32_t id = 1;
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    for (unsigned second = 1; second <= 6; second++) {
        sr_buf_clear(&input);
        for (unsigned resets = 0; resets < (second == 1 ? 4096 : 1024); resets++, id += 2) {
            append_call(&input, id, NGHTTP2_RST_STREAM, 4);
        }
        receive(input.data, input.size);
        tick_at(second);
        assert_false(fake_stream.closed);
    }
}

/* A call that was on its way when the limit was reached is still served. */
static void the_limit_of_resets_begins_with_a_notice(void **state)
{
    SR_AUTO(sr_buf_close) struct sr_buf input = {0};
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    for (uint32_t resets = 0; resets < 6000; resets++) {
        append_call(&input, 2 * resets + 1, NGHTTP2_RST_STREAM, 4);
    }
    receive(input.data, input.size);
    assert_int_equal(loop->connections->drain, RPC_DRAIN_NOTIFIED);
    tick_at(2);
    assert_true(fake_stream.closed);
}

/* One iteration of the loop can read megabytes, and sends far less. So invalid requests can arrive
 * faster than their errors leave, even if the client reads everything. */
static void client_that_sends_faster_than_the_node_responds(void **state)
{
    uint8_t request[] = {0, 0, 3, NGHTTP2_HEADERS, 5, 0, 0, 0, 0, 0x83, 0x87, 0x84};
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    for (uint32_t id = 1; !fake_stream.paused; id += 2) {
        sr_put_u32(request + 5, id);
        fake_stream.events->on_data(fake_stream.arg, &fake_stream, request, sizeof(request));
        assert_true(loop->connections->call_count < 5000);
    }
    while (loop->dirty != NULL) {
        rpc_loop_flush(loop);
    }
    assert_int_equal(nghttp2_session_get_outbound_queue_size(loop->connections->session), 0);
    assert_false(fake_stream.paused);
}

/* A client that sends invalid requests and reads no responses. */
static void client_that_does_not_read(void **state)
{
    /* :method GET, :scheme https, :path / from HPACK's static table, and gRPC's content-type */
    static const uint8_t headers[] = "\x82\x87\x84\x0f\x10\x10"
                                     "application/grpc";
    uint8_t request[9 + sizeof(headers) - 1] = {0, 0, sizeof(headers) - 1, NGHTTP2_HEADERS, 5};
    size_t fed = 0;
    (void)state;
    memcpy(request + 9, headers, sizeof(headers) - 1);
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    fake_stream.stuck = true;
    for (uint32_t id = 1; !fake_stream.paused && !fake_stream.closed; id += 2) {
        sr_put_u32(request + 5, id);
        receive(request, sizeof(request));
        fed += sizeof(request);
        assert_true(fed < (size_t)1024 * 1024);
    }
    assert_true(fake_stream.paused);
    assert_true(loop->open_calls <= 4096);
    assert_true(fake_stream.out.size < (size_t)512 * 1024);

    /* Once the client reads, all errors are sent and reading resumes. */
    fake_stream.stuck = false;
    for (unsigned i = 0; i < 100 && loop->open_calls > 0; i++) {
        sr_buf_clear(&fake_stream.out);
        fake_stream.events->on_drain(fake_stream.arg, &fake_stream);
        rpc_loop_flush(loop);
    }
    assert_int_equal(loop->open_calls, 0);
    assert_false(fake_stream.paused);
    assert_false(fake_stream.closed);
}

/* The request headers arrive one byte at a time. */
static void slow_head(void **state)
{
    (void)state;
    begin_request(false);
    tick_at(9);
    assert_false(fake_stream.closed);
    tick_at(11);
    assert_true(fake_stream.closed);
}

/* The same over HTTP/1.1, where each request has its own header timeout. */
static void slow_head_of_http1(void **state)
{
    static const char request[] = "GET / HTTP/1.1\r\n\r\n";
    (void)state;
    fake_stream.is_undecided = true;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(request, strlen(request));
    tick_at(1000);
    assert_false(fake_stream.closed);
    receive(request, 5);
    tick_at(1009);
    assert_false(fake_stream.closed);
    tick_at(1011);
    assert_true(fake_stream.closed);
    fake_stream.is_undecided = false;
}

/* The head has ended with its rejection, so its timeout must not cut off the responses. */
static void a_rejected_head_of_http1_does_not_time_out(void **state)
{
    static const char requests[] = "GET / HTTP/1.1\r\n\r\nGET / HTTP/1.1\r\nno header\r\n\r\n";
    (void)state;
    fake_stream.is_undecided = fake_stream.stuck = true;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(requests, strlen(requests));
    fake_stream.is_undecided = false;
    tick_at(30);
    assert_false(fake_stream.closed);
    sr_buf_clear(&fake_stream.out);
    tick_at(31);
    assert_true(fake_stream.closed);
}

/* A body must arrive at the minimum rate. */
static void slow_body(void **state)
{
    (void)state;
    begin_request(true);
    begin_message(60000, 40000);
    tick_at(10); /* with memory pressure, it would be aborted by now */
    tick_at(34);
    assert_true(is_body_open());
    tick_at(36);
    assert_false(is_body_open());
    assert_false(fake_stream.closed);
    assert_int_equal(sr_gauge_read(&rpc.metrics.arriving_bytes), 0);
}

/* Stream 1: a JSON call that is rejected at its first bytes for its @length of seven digits. */
static void begin_oversized_json(const char *length)
{
    static const uint8_t headers[] = "\x83\x87\x04\x0a/v3/kv/put\x0f\x0d\x07";
    uint8_t frame[9 + sizeof(headers) - 1 + 7] = {
        [2] = sizeof(headers) - 1 + 7, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, [8] = 1};
    memcpy(frame + 9, headers, sizeof(headers) - 1);
    memcpy(frame + sizeof(frame) - 7, length, 7);
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    receive(frame, sizeof(frame));
    begin_message(0, 0);
    assert_false(is_body_open());
}

static void rejected_json_is_discarded(void **state)
{
    static const uint8_t end[9] = {[4] = NGHTTP2_FLAG_END_STREAM, [8] = 1};
    (void)state;
    begin_oversized_json("3000010");
    begin_message(0, 3000000);
    assert_int_equal(loop->open_calls, 1);
    assert_int_equal(sr_gauge_read(&rpc.metrics.arriving_bytes), 0);
    receive(end, sizeof(end));
    assert_int_equal(loop->open_calls, 0);
    assert_false(fake_stream.closed);
}

static void discarding_is_bounded_in_time(void **state)
{
    (void)state;
    begin_oversized_json("3000000");
    tick_at(29);
    assert_int_equal(loop->open_calls, 1);
    tick_at(31);
    assert_int_equal(loop->open_calls, 0);
    assert_false(fake_stream.closed);
}

static void discarding_is_bounded_in_size(void **state)
{
    (void)state;
    begin_oversized_json("8000000");
    assert_int_equal(loop->open_calls, 0);
    assert_false(fake_stream.closed);
}

/* Under memory pressure, the slowest bodies are aborted first. */
static void stalled_bodies_are_aborted(void **state)
{
    (void)state;
    begin_request(true);
    begin_message(60000, 40000);
    sr_gauge_add(&rpc.metrics.arriving_bytes, (int64_t)SR_BODY_BYTES_MAX);
    tick_at(6); /* 40,000 bytes in 6 s are not slow yet */
    assert_true(is_body_open());
    for (uint64_t second = 7; second < 12; second++) {
        tick_at(second);
    }
    assert_false(is_body_open());
    sr_gauge_add(&rpc.metrics.arriving_bytes, -(int64_t)SR_BODY_BYTES_MAX);
    assert_int_equal(sr_gauge_read(&rpc.metrics.arriving_bytes), 0);
}

/* The same applies to unread responses. */
static void unread_responses_are_aborted(void **state)
{
    (void)state;
    response_size = (size_t)10 * 1024 * 1024;
    begin_request(true);
    begin_message(1, 1);
    assert_int_equal(sr_gauge_read(&rpc.metrics.response_bytes), response_size);
    tick_at(30);
    assert_false(fake_stream.closed);
    sr_gauge_add(&rpc.metrics.response_bytes, (int64_t)SR_RESPONSE_BYTES_TOTAL_MAX);
    for (uint64_t second = 31; second < 42; second++) {
        tick_at(second);
    }
    assert_true(fake_stream.closed);
    assert_int_equal(sr_gauge_read(&rpc.metrics.response_bytes), SR_RESPONSE_BYTES_TOTAL_MAX);
}

/* Small messages bypass flow control, so they are rejected far above the budget. */
static void bodies_have_a_hard_limit(void **state)
{
    (void)state;
    begin_request(true);
    sr_gauge_add(&rpc.metrics.arriving_bytes, 2 * (int64_t)SR_BODY_BYTES_MAX);
    begin_message(60000, 40000);
    assert_false(is_body_open());
    assert_false(fake_stream.closed);
    assert_int_equal(sr_gauge_read(&rpc.metrics.arriving_bytes), 2 * SR_BODY_BYTES_MAX);
}

/* A padded login stays in memory until its password is checked. */
static void unauthenticated_requests_leave_half_of_the_served_bytes(void **state)
{
    (void)state;
    begin_request(true);
    loop->connections->is_anonymous = true;
    response_size = 1;
    sr_gauge_add(&rpc.metrics.served_bytes, (int64_t)SR_BODY_BYTES_SERVED_MAX / 2);
    begin_message(10000, 10000);
    assert_int_equal(loop->connections->ready_count, 1);
    loop->connections->has_logged_in = true;
    tick_at(0);
    assert_int_equal(loop->connections->ready_count, 0);
}

static bool opens_streams;

static bool is_stream_path(void *arg, const char *path)
{
    (void)arg;
    (void)path;
    return opens_streams;
}

/* Starts @count more calls. Returns how many of them stay open. */
static size_t open_calls(uint32_t *id, size_t count)
{
    static const uint8_t headers[] = "\x83\x87\x84\x0f\x10\x10"
                                     "application/grpc";
    uint8_t frame[9 + sizeof(headers) - 1] = {
        [2] = sizeof(headers) - 1, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS};
    size_t before = loop->open_calls;
    memcpy(frame + 9, headers, sizeof(headers) - 1);
    for (size_t i = 0; i < count; i++) {
        sr_put_u32(frame + 5, *id += 2);
        sr_buf_clear(&fake_stream.out);
        receive(frame, sizeof(frame));
    }
    return loop->open_calls - before;
}

static void open_calls_are_bounded_by_memory(void **state)
{
    uint32_t id = 1;
    (void)state;
    loop->handler.is_stream = is_stream_path;
    opens_streams = true;
    begin_request(true);
    sr_gauge_add(&rpc.metrics.call_bytes, (int64_t)SR_CALL_BYTES_MAX); /* of other connections */
    assert_int_equal(open_calls(&id, 20), 15);
    uint64_t rejected = 0;
    for (size_t i = 0; i < SR_RPC_METHODS_MAX; i++) {
        rejected += sr_counter_read(&rpc.metrics.methods[i].by_code[SR_GRPC_RESOURCE_EXHAUSTED]);
    }
    assert_int_equal(rejected, 5);
    sr_gauge_add(&rpc.metrics.call_bytes, -(int64_t)SR_CALL_BYTES_MAX / 8);
    assert_int_equal(open_calls(&id, 1), 0);
    opens_streams = false;
    assert_int_equal(open_calls(&id, 1), 1);
    sr_gauge_add(&rpc.metrics.call_bytes, -(int64_t)SR_CALL_BYTES_MAX / 8 * 7);
    opens_streams = true;
    assert_int_equal(open_calls(&id, 5000), 5000);
    rpc_connection_close(loop->connections, true);
    assert_int_equal(sr_gauge_read(&rpc.metrics.call_bytes), 0);
}

/* ---- Memory that the budget of a call does not count ---- */

/* Starts a call on the stream @id whose path has @size bytes, from 127 to 16,000, and does not
 * flush. It is a gRPC call, or else a GET. */
static void begin_with_long_path(uint32_t id, size_t size, bool is_grpc)
{
    static const uint8_t type[] = "\x0f\x10\x10"
                                  "application/grpc";
    SR_AUTO(sr_buf_close) struct sr_buf frame = {0};
    size_t rest = size - 127; /* an integer of HPACK with a prefix of 7 bits (RFC 7541, 5.1) */
    sr_buf_append(&frame, (uint8_t[]){0, 0, 0, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS}, 5);
    sr_buf_append_u32(&frame, id);
    sr_buf_append(&frame, (uint8_t[]){is_grpc ? 0x83 : 0x82, 0x87, 0x04, 0x7f}, 4);
    sr_buf_append(&frame, (uint8_t[]){(uint8_t)(rest | 0x80), (uint8_t)(rest >> 7)}, 2);
    memset(sr_buf_extend(&frame, size), '/', size);
    sr_buf_append(&frame, type, is_grpc ? sizeof(type) - 1 : 0);
    frame.data[1] = (uint8_t)((frame.size - 9) >> 8);
    frame.data[2] = (uint8_t)(frame.size - 9);
    fake_stream.events->on_data(fake_stream.arg, &fake_stream, frame.data, frame.size);
}

/* Opens the connection at a node whose budget of calls is used up by other connections. */
static void open_at_full_node(void)
{
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    sr_gauge_add(&rpc.metrics.call_bytes, (int64_t)SR_CALL_BYTES_MAX);
}

static void calls_with_large_headers_are_not_guaranteed_and_keep_none(void **state)
{
    (void)state;
    open_at_full_node();
    for (uint32_t id = 1; id < 2 * 16; id += 2) {
        begin_with_long_path(id, 15000, true);
    }
    assert_in_range(loop->connections->call_bytes, 15000, 64 * 1024);
    assert_int_equal(loop->connections->last_call->state, RPC_CALL_RESPONDED);
    assert_int_equal(loop->connections->last_call->path.capacity, 0);
}

static void a_backlog_is_counted_until_it_is_sent(void **state)
{
    (void)state;
    open_at_full_node();
    for (uint32_t id = 1; id < 2 * 1000; id += 2) {
        begin_with_long_path(id, 200, true);
    }
    assert_true(sr_gauge_read(&rpc.backlog_bytes) > 1000 * 1000);
    rpc_loop_flush(loop);
    assert_int_equal(sr_gauge_read(&rpc.backlog_bytes), 0);
    assert_false(fake_stream.closed);
}

static void only_the_smallest_share_is_left_at_twice_the_budget(void **state)
{
    (void)state;
    open_at_full_node();
    sr_gauge_add(&rpc.backlog_bytes, 2 * (int64_t)SR_CALL_BYTES_MAX); /* of other connections */
    rpc.connections_max = SR_CONNECTIONS_MAX;
    uint32_t count = 0;
    for (; !fake_stream.closed && count < 1000; count++) {
        begin_with_long_path(2 * count + 1, 200, true);
    }
    assert_in_range(count, 100, 150); /* the first 16 are admitted, and pay for 32 more frames */
}

/* Leaves the connection with @count unsent errors, at a node whose other 100 connections have just
 * exceeded the budget of the backlogs. */
static void hold_backlog_beside_others(uint32_t count)
{
    const size_t unread_bytes = 1024 * 1024;
    open_at_full_node();
    fake_stream.stuck = true;
    memset(sr_buf_extend(&fake_stream.out, unread_bytes), 0, unread_bytes);
    for (uint32_t id = 1; id < 2 * count; id += 2) {
        begin_with_long_path(id, 200, true);
    }
    assert_false(fake_stream.closed);
    sr_gauge_add(&rpc.backlog_bytes, (int64_t)SR_CALL_BYTES_MAX);
    sr_gauge_add(&rpc.backlogs, 100);
}

static void a_backlog_within_its_share_keeps_the_connection(void **state)
{
    (void)state;
    hold_backlog_beside_others(500);
    begin_with_long_path(2001, 200, true);
    tick_at(1);
    assert_false(fake_stream.closed);
}

static void a_backlog_above_its_share_aborts_a_silent_connection(void **state)
{
    (void)state;
    hold_backlog_beside_others(4000);
    tick_at(1);
    assert_true(fake_stream.closed);
}

/* After a reload has lowered the maximum, more connections can be open than it permits. */
static void a_low_maximum_of_connections_does_not_enlarge_the_share(void **state)
{
    (void)state;
    hold_backlog_beside_others(4000);
    sr_gauge_add(&rpc.backlog_bytes, (int64_t)SR_CALL_BYTES_MAX);
    rpc.connections_max = 2;
    tick_at(1);
    assert_true(fake_stream.closed);
}

/* Otherwise one client's flood would end the connections of all others. */
static void the_responses_of_admitted_calls_are_no_backlog(void **state)
{
    SR_AUTO(sr_buf_close) struct sr_buf input = {0};
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    sr_gauge_add(&rpc.backlog_bytes, 2 * (int64_t)SR_CALL_BYTES_MAX + 1);
    response_size = 1;
    for (uint32_t id = 1; id < 2 * 1000; id += 2) {
        append_call(&input, id, NGHTTP2_DATA, 5);
    }
    receive(input.data, input.size);
    assert_false(fake_stream.closed);
}

static void a_call_with_large_buffers_is_not_reused(void **state)
{
    static const uint8_t reset[] = {0, 0, 4, NGHTTP2_RST_STREAM, 0, 0, 0, 0, 1, 0, 0, 0, 8};
    (void)state;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    begin_with_long_path(1, 15000, true);
    receive(reset, sizeof(reset));
    begin_with_long_path(3, 200, true);
    assert_true(loop->connections->last_call->path.capacity < 15000);
}

#define PAGE_BYTES ((size_t)100 * 1000)

static bool on_large_page(void *arg, struct sr_rpc_page *page)
{
    (void)arg;
    memset(sr_buf_extend(&page->body, PAGE_BYTES), 'x', PAGE_BYTES);
    return true;
}

static void a_page_needs_the_budget_of_the_responses(void **state)
{
    const int64_t others = (int64_t)sr_budget(SR_BUDGET_RESPONSES);
    (void)state;
    loop->handler.on_page = on_large_page;
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    receive(preface, sizeof(preface));
    begin_with_long_path(1, 200, false);
    assert_int_equal(sr_gauge_read(&rpc.metrics.response_bytes), PAGE_BYTES);
    sr_gauge_add(&rpc.metrics.response_bytes, others);
    begin_with_long_path(3, 200, false);
    assert_int_equal(sr_gauge_read(&rpc.metrics.response_bytes) - others, PAGE_BYTES);
}

/* ---- Clients that ignore flow control ----
 *
 * Some versions of nghttp2 deliver the frame that exceeds the window before they reset the stream,
 * and others close the connection. These tests accept both. */

static void hold_call(void *arg, struct sr_call *call)
{
    (void)arg;
    (void)call;
}

static bool defer_message(void *arg, struct sr_call *call)
{
    (void)arg;
    (void)call;
    return false;
}

static void a_paused_stream_may_exceed_its_window(void **state)
{
    (void)state;
    loop->handler.is_stream = is_stream_path;
    loop->handler.on_call = loop->handler.on_cancel = hold_call;
    loop->handler.on_message = defer_message;
    opens_streams = true;
    begin_request(true);
    begin_message(0, 0);
    assert_int_equal(loop->connections->first_call->state, RPC_CALL_DISPATCHED);
    /* The largest message gets extra window, and then stays in the body. */
    begin_message(SR_STREAM_MESSAGE_BYTES_MAX, 4 * RPC_STREAM_WINDOW_BYTES);
    assert_int_equal(loop->open_calls, 0);
    assert_int_equal(sr_gauge_read(&rpc.metrics.arriving_bytes), 0);
}

/* Sends @size bytes at @data on the stream @id, in frames of the @type with the @flags. */
static void send_frames(uint8_t id, uint8_t type, uint8_t flags, const uint8_t *data, size_t size)
{
    static uint8_t frame[9 + 16384];
    for (size_t at = 0; at < size; at += 16384) {
        size_t now = size - at < 16384 ? size - at : 16384;
        memcpy(frame, (uint8_t[9]){0, (uint8_t)(now >> 8), (uint8_t)now, type, flags, [8] = id}, 9);
        memcpy(frame + 9, data + at, now);
        receive(frame, 9 + now);
    }
}

static void a_compressed_message_may_complete_before_its_window_opens(void **state)
{
    static const uint8_t headers[] = "\x83\x87\x84\x0f\x10\x10"
                                     "application/grpc\x00\x0d"
                                     "grpc-encoding\x07"
                                     "deflate";
    static const uint8_t plain[RPC_STREAM_WINDOW_BYTES + 1000];
    static uint8_t message[sizeof(plain) + 1000] = {1};
    uLongf size = sizeof(message) - GRPC_PREFIX_BYTES;
    (void)state;
    assert_int_equal(compress2(message + GRPC_PREFIX_BYTES, &size, plain, sizeof(plain), 0), Z_OK);
    sr_put_u32(message + 1, (uint32_t)size);
    loop->handler.on_call = loop->handler.on_cancel = hold_call;

    /* Under pressure, the large message of stream 1 makes that of stream 3 wait. */
    sr_gauge_add(&rpc.metrics.arriving_bytes, (int64_t)SR_BODY_BYTES_MAX);
    begin_request(true);
    begin_message(100000, 0);
    send_frames(3, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, headers, sizeof(headers) - 1);
    send_frames(3, NGHTTP2_DATA, 0, message, RPC_STREAM_WINDOW_BYTES);
    assert_int_equal(loop->connections->unadmitted_count, 1);

    sr_gauge_add(&rpc.metrics.arriving_bytes, -(int64_t)SR_BODY_BYTES_MAX);
    send_frames(3, NGHTTP2_DATA, 0, message + RPC_STREAM_WINDOW_BYTES,
                GRPC_PREFIX_BYTES + size - RPC_STREAM_WINDOW_BYTES);
    assert_int_equal(loop->connections->unadmitted_count, 0);
    rpc_connection_close(loop->connections, true);
    assert_int_equal(loop->connections->large_bytes, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(no_preface),
        TEST(silent_client),
        TEST(responsive_client),
        TEST(drain_without_pong),
        TEST(idle_browser),
        TEST(ping_flood),
        TEST(reset_flood),
        TEST(no_call_is_served_after_too_many_resets),
        TEST(resets_at_the_permitted_rate_keep_the_connection),
        TEST(the_limit_of_resets_begins_with_a_notice),
        TEST(client_that_sends_faster_than_the_node_responds),
        TEST(client_that_does_not_read),
        TEST(a_drained_connection_closes_once_everything_is_sent),
        TEST(a_drained_connection_does_not_wait_for_a_dead_client),
        TEST(no_call_is_served_after_a_queued_goaway),
        TEST(http1_gets_503_after_a_queued_goaway),
        TEST(slow_head),
        TEST(slow_head_of_http1),
        TEST(a_rejected_head_of_http1_does_not_time_out),
        TEST(slow_body),
        TEST(rejected_json_is_discarded),
        TEST(discarding_is_bounded_in_time),
        TEST(discarding_is_bounded_in_size),
        TEST(stalled_bodies_are_aborted),
        TEST(bodies_have_a_hard_limit),
        TEST(unauthenticated_requests_leave_half_of_the_served_bytes),
        TEST(open_calls_are_bounded_by_memory),
        TEST(calls_with_large_headers_are_not_guaranteed_and_keep_none),
        TEST(a_backlog_is_counted_until_it_is_sent),
        TEST(only_the_smallest_share_is_left_at_twice_the_budget),
        TEST(a_backlog_within_its_share_keeps_the_connection),
        TEST(a_backlog_above_its_share_aborts_a_silent_connection),
        TEST(a_low_maximum_of_connections_does_not_enlarge_the_share),
        TEST(the_responses_of_admitted_calls_are_no_backlog),
        TEST(a_call_with_large_buffers_is_not_reused),
        TEST(a_page_needs_the_budget_of_the_responses),
        TEST(unread_responses_are_aborted),
        TEST(a_paused_stream_may_exceed_its_window),
        TEST(a_compressed_message_may_complete_before_its_window_opens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
