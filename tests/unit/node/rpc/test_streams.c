/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests streaming requests and responses through a real server, with TLS and HTTP/2.
 */
#include <string.h>

#include "tests/unit/cmocka.h"

#include "client.h"
#include "proto/limits.h"
#include "server.h"

static struct test_server server;

static int setup(void **state)
{
    (void)state;
    test_server_start(&server, 1, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    test_server_stop(&server);
    return 0;
}

/* Counts the messages of @response, which are "0", "1", and so on, each @size bytes long. */
static unsigned count_messages(const struct test_response *response, size_t size)
{
    unsigned count = 0;
    for (size_t at = 0; at < response->body.size; at += 5 + size) {
        assert_int_equal(response->body.data[at], 0);
        assert_int_equal(sr_get_u32(response->body.data + at + 1), size);
        assert_int_equal(response->body.data[at + 5], '0' + count % 10);
        count++;
    }
    return count;
}

/* "/test.S/Count" sends the requested number of messages, then OK, or an error for "!". */
static void messages_come_in_order_and_end(void **state)
{
    struct test_client client;
    (void)state;
    test_client_open(&client, server.port, server.dir, 0);
    int32_t id = test_client_call(&client, "/test.S/Count", "\003.", 2);
    const struct test_response *response = test_client_finish(&client, id);
    assert_int_equal(response->grpc_status, 0);
    assert_false(response->has_message);
    assert_int_equal(response->header_frames, 2);
    assert_int_equal(count_messages(response, 1), 3);

    id = test_client_call(&client, "/test.S/Count", "\002!", 2);
    response = test_client_finish(&client, id);
    assert_int_equal(response->grpc_status, SR_GRPC_NOT_FOUND);
    assert_string_equal(response->message, "no more");
    assert_int_equal(count_messages(response, 1), 2);

    id = test_client_call(&client, "/test.S/Count", "\0.", 2); /* none at all */
    response = test_client_finish(&client, id);
    assert_int_equal(response->grpc_status, 0);
    assert_int_equal(response->body.size, 0);
    test_client_close(&client);
}

/* "/test.S/Feed" sends 64 KiB per tick until its buffer is full. */
static void a_stream_pauses_for_a_client_that_does_not_read(void **state)
{
    struct test_client client;
    (void)state;
    test_client_open(&client, server.port, server.dir, 65535);
    int32_t id = test_client_call(&client, "/test.S/Feed", "", 0);
    while (atomic_load(&server.rejected_sends) == 0) {
        test_client_pump(&client, 10);
    }
    assert_true(sr_gauge_read(&sr_rpc_metrics(server.rpc)->response_bytes) <=
                (int64_t)(SR_STREAM_BYTES_WAITING_MAX + 128 * 1024));
    /* The stream resumes without a gap when the client reads. */
    unsigned sent = atomic_load(&server.sends);
    struct test_response *response = test_client_response(&client, id);
    size_t consumed = 0;
    while (atomic_load(&server.sends) < sent + 20) {
        size_t fresh = response->body.size - consumed;
        if (fresh > 0) {
            test_client_consume(&client, id, fresh);
            consumed += fresh;
        }
        test_client_pump(&client, 10);
    }
    assert_false(response->closed);
    unsigned cancelled = atomic_load(&server.cancelled);
    test_client_vanish(&client);
    WAIT_UNTIL(atomic_load(&server.cancelled) > cancelled);
    test_client_close(&client);
}

/* An application may have to make another call before it reads on. */
static void paused_streams_do_not_delay_other_calls(void **state)
{
    enum { COUNT = 4 * (SR_CONNECTION_WRITE_BYTES_MAX / SR_STREAM_BYTES_WAITING_MAX) };
    struct test_client client;
    (void)state;
    test_client_open(&client, server.port, server.dir, 10);
    for (unsigned i = 0; i < COUNT; i++) {
        test_client_call(&client, "/test.S/Feed", "", 0);
    }
    WAIT_UNTIL(
        (test_client_pump(&client, 10), sr_gauge_read(&sr_rpc_metrics(server.rpc)->response_bytes) >
                                            (int64_t)SR_CONNECTION_WRITE_BYTES_MAX * 3 / 2));
    int32_t id = test_client_call(&client, "/test.S/Echo", "a", 1);
    WAIT_UNTIL((test_client_pump(&client, 10), test_client_response(&client, id)->closed));
    assert_int_equal(test_client_response(&client, id)->grpc_status, 0);
    test_client_close(&client);
}

/* ---- Requests ---- */

static int32_t chat(struct test_client *client, const char *first)
{
    struct sr_buf body = {0};
    test_client_open(client, server.port, server.dir, 0);
    test_frame(&body, 0, first, strlen(first));
    struct test_request request = {
        .path = "/test.S/Chat", .body = body.data, .size = body.size, .open = true};
    int32_t id = test_client_send(client, &request);
    sr_buf_close(&body);
    return id;
}

static void assert_body(const struct test_response *response, const char *const *messages)
{
    struct sr_buf expected = {0};
    for (; *messages != NULL; messages++) {
        test_frame(&expected, 0, *messages, strlen(*messages));
    }
    assert_int_equal(response->body.size, expected.size);
    assert_memory_equal(response->body.data, expected.data, expected.size);
    sr_buf_close(&expected);
}

static void messages_are_delivered_one_by_one(void **state)
{
    struct test_client client;
    struct sr_buf body = {0};
    (void)state;
    int32_t id = chat(&client, "one");
    test_frame(&body, 0, "two", 3);
    test_frame(&body, 0, "", 0);
    test_frame(&body, 0, "four", 4);
    test_client_more(&client, id, body.data, body.size - 2, false); /* "four" is split in two */
    test_client_more(&client, id, body.data + body.size - 2, 2, true);
    const struct test_response *response = test_client_finish(&client, id);
    assert_int_equal(response->grpc_status, 0);
    assert_body(response, (const char *[]){"one", "two", "", "four", "bye", NULL});
    sr_buf_close(&body);
    test_client_close(&client);
}

static void a_deferred_message_is_delivered_again(void **state)
{
    struct test_client client;
    struct sr_buf body = {0};
    (void)state;
    int32_t id = chat(&client, "one");
    test_frame(&body, 0, "later", 5);
    test_frame(&body, 0, "last", 4);
    test_client_more(&client, id, body.data, body.size, true);
    const struct test_response *response = test_client_finish(&client, id);
    assert_int_equal(atomic_load(&server.rejected_messages), 1);
    assert_body(response, (const char *[]){"one", "later", "last", "bye", NULL});
    sr_buf_close(&body);
    test_client_close(&client);
}

/* The 64 KiB stream window is replenished as messages are consumed. */
static void a_client_may_send_indefinitely(void **state)
{
    enum { MESSAGES = 100, BYTES = 10000 };
    struct test_client client;
    struct sr_buf body = {0};
    static char message[BYTES];
    (void)state;
    memset(message, 'm', sizeof(message));
    int32_t id = chat(&client, "one");
    for (unsigned i = 0; i < MESSAGES; i++) {
        test_frame(&body, 0, message, sizeof(message));
    }
    test_client_more(&client, id, body.data, body.size, true);
    const struct test_response *response = test_client_finish(&client, id);
    assert_int_equal(response->grpc_status, 0);
    assert_int_equal(response->body.size, body.size + 2 * (5 + 3));
    sr_buf_close(&body);
    test_client_close(&client);
}

static void a_message_may_be_larger_than_the_window(void **state)
{
    static char message[SR_STREAM_MESSAGE_BYTES_MAX];
    struct test_client client;
    struct sr_buf body = {0};
    (void)state;
    memset(message, 'm', sizeof(message));
    int32_t id = chat(&client, "one");
    for (size_t i = 0; i < 6; i++) {
        test_frame(&body, 0, message, sizeof(message) - i % 3 * 9000);
    }
    test_client_more(&client, id, body.data, body.size, true);
    const struct test_response *response = test_client_finish(&client, id);
    assert_int_equal(response->grpc_status, 0);
    assert_int_equal(response->body.size, body.size + 2 * (5 + 3));
    sr_buf_close(&body);
    test_client_close(&client);
}

static void check_rejection(const void *data, size_t size, int status, const char *text)
{
    struct test_client client;
    unsigned cancelled = atomic_load(&server.cancelled);
    int32_t id = chat(&client, "one");
    test_client_more(&client, id, data, size, true);
    const struct test_response *response = test_client_finish(&client, id);
    assert_int_equal(response->grpc_status, status);
    assert_string_equal(response->message, text);
    assert_body(response, (const char *[]){"one", NULL});
    assert_int_equal(atomic_load(&server.cancelled), cancelled + 1);
    test_client_close(&client);
}

static void a_bad_message_ends_the_stream(void **state)
{
    (void)state;
    check_rejection("\0\0\0\0\5cut", 8, SR_GRPC_UNKNOWN, "unexpected EOF");
    check_rejection("\0\0\1\10\1", 5, SR_GRPC_RESOURCE_EXHAUSTED,
                    "grpc: received message larger than max (67585 vs. 67584)");
    check_rejection("\2\0\0\0\0", 5, SR_GRPC_INTERNAL,
                    "grpc: received unexpected payload format 2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(messages_come_in_order_and_end, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stream_pauses_for_a_client_that_does_not_read, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(paused_streams_do_not_delay_other_calls, setup, teardown),
        cmocka_unit_test_setup_teardown(messages_are_delivered_one_by_one, setup, teardown),
        cmocka_unit_test_setup_teardown(a_deferred_message_is_delivered_again, setup, teardown),
        cmocka_unit_test_setup_teardown(a_client_may_send_indefinitely, setup, teardown),
        cmocka_unit_test_setup_teardown(a_message_may_be_larger_than_the_window, setup, teardown),
        cmocka_unit_test_setup_teardown(a_bad_message_ends_the_stream, setup, teardown),
    };
    test_clock_run(); /* the server feeds and resumes streams when it ticks */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
