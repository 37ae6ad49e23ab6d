/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that on_drain follows every flush that leaves data pending. An owner that has more to send
 * waits for it, so a missing call stalls the connection.
 *
 * That depends on how much the socket accepts of each write, which a test cannot otherwise control.
 * So this program replaces uv_try_write.
 */
#include "stream_pair.h"

#define MESSAGE       "ten bytes."
#define MESSAGE_BYTES (sizeof(MESSAGE) - 1)

/* How many of the next writes the socket rejects. libuv then sends them, from the loop. */
static unsigned writes_to_reject;

int uv_try_write(uv_stream_t *handle, const uv_buf_t bufs[], unsigned int nbufs)
{
    if (writes_to_reject > 0) {
        writes_to_reject--;
        return UV_EAGAIN;
    }
    return uv_try_write2(handle, bufs, nbufs, NULL);
}

static void send_message(struct sr_stream *stream)
{
    sr_stream_write(stream, MESSAGE, MESSAGE_BYTES);
    sr_stream_flush(stream);
}

/* Sends one more message at the first call, as an owner with a long response does. */
static void on_drain(void *arg, struct sr_stream *stream)
{
    struct side *side = arg;
    if (++side->drains == 1) {
        send_message(stream);
        assert_true(sr_stream_pending(stream) >= MESSAGE_BYTES); /* the flush was deferred */
    }
}

static void on_close(void *arg, struct sr_stream *stream, const struct sr_err *reason)
{
    (void)stream;
    (void)reason;
    ((struct side *)arg)->is_closed = true;
}

static bool has_three_messages(void *arg)
{
    struct fixture *fixture = arg;
    return fixture->accepted[0].received.size == 3 * MESSAGE_BYTES;
}

static void on_drain_follows_a_deferred_flush_that_the_socket_accepts(void **state)
{
    (void)state;
    struct fixture fixture;
    struct side side = {0};
    fixture_open(&fixture, NULL, false);
    struct sr_tls *tls = fixture_client_tls("node-2", "ca", NULL);
    side_connect(&fixture, &side, tls, "node-1");
    fixture_run(&fixture, side_is_open, &side);
    fixture_run(&fixture, side_is_open, &fixture.accepted[0]);
    sr_stream_redirect(side.stream,
                       &(struct sr_stream_events){.on_drain = on_drain, .on_close = on_close});

    /* The second message waits for the first. It is small, so on_drain is called while it is still
     * being written. The third, from that call, waits in turn, and the socket accepts all of it. */
    writes_to_reject = 2;
    send_message(side.stream);
    send_message(side.stream);
    fixture_run(&fixture, has_three_messages, &fixture);
    unsigned drains = side.drains;

    sr_stream_close(side.stream, true);
    fixture_close(&fixture);
    sr_tls_free(tls);
    assert_int_equal(drains, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(on_drain_follows_a_deferred_flush_that_the_socket_accepts),
    };
    return cmocka_run_group_tests(tests, fixture_make_pki, NULL);
}
