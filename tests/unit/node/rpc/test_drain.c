/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests graceful and immediate shutdown.
 */
#include <pthread.h>

#include "tests/unit/cmocka.h"

#include "base/alloc.h"
#include "client.h"
#include "server.h"

struct fixture {
    struct test_server server;
    struct test_client client;
};

static int setup(void **state)
{
    struct fixture *fixture = sr_zalloc(sizeof(*fixture));
    test_server_start(&fixture->server, 2, 0);
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    test_server_stop(&fixture->server);
    sr_free(fixture);
    return 0;
}

static void open_client(struct fixture *fixture, uint32_t window)
{
    test_client_open(&fixture->client, fixture->server.port, fixture->server.dir, window);
}

static void wait_for_calls(struct fixture *fixture, unsigned count)
{
    WAIT_UNTIL(
        (test_client_pump(&fixture->client, 1), atomic_load(&fixture->server.calls) >= count));
}

static bool accepts_connections(struct fixture *fixture)
{
    struct test_client client = {0};
    bool is_connected = test_client_connect(&client, fixture->server.port, fixture->server.dir);
    test_client_close(&client);
    return is_connected;
}

static void *drain_thread(void *arg)
{
    struct fixture *fixture = arg;
    sr_rpc_drain(fixture->server.rpc, 20000);
    return NULL;
}

static void drain(void **state)
{
    struct fixture *fixture = *state;
    pthread_t thread;
    open_client(fixture, 0);
    int32_t id = test_client_call(&fixture->client, "/test.S/Hold", "x", 1);
    wait_for_calls(fixture, 1);
    assert_int_equal(pthread_create(&thread, NULL, drain_thread, fixture), 0);
    WAIT_UNTIL((test_client_pump(&fixture->client, 1), fixture->client.is_goaway));
    assert_false(test_client_response(&fixture->client, id)->closed);
    assert_false(accepts_connections(fixture));

    test_server_release(&fixture->server);
    assert_int_equal(test_client_finish(&fixture->client, id)->grpc_status, 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    test_client_finish(&fixture->client, 0); /* the server closes the connection */
    assert_int_equal(fixture->client.goaway_last_id, id);
    test_client_close(&fixture->client);
}

/* A call that was in flight when the shutdown notice was sent. */
static void drain_serves_calls_in_flight(void **state)
{
    struct fixture *fixture = *state;
    pthread_t thread;
    open_client(fixture, 0);
    assert_int_equal(pthread_create(&thread, NULL, drain_thread, fixture), 0);
    /* Once new connections fail, the notice has been sent. Start a call without reading it or
     * acknowledging the ping. */
    WAIT_UNTIL(!accepts_connections(fixture));
    int32_t id = test_client_call(&fixture->client, "/test.S/Echo", "x", 1);
    assert_int_equal(test_client_finish(&fixture->client, id)->grpc_status, 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    test_client_close(&fixture->client);
}

static void *drain_and_stop_thread(void *arg)
{
    struct fixture *fixture = arg;
    sr_rpc_drain(fixture->server.rpc, WAIT_TIMEOUT_MS);
    sr_rpc_stop(fixture->server.rpc);
    return NULL;
}

/* The response fits in the node's send buffer, so its call ends long before the client has it. */
static void drain_waits_for_a_slow_reader(void **state)
{
    const uint32_t size = 1000000;
    struct fixture *fixture = *state;
    pthread_t thread;
    uint8_t request[4];
    sr_put_u32(request, size);
    open_client(fixture, 2 * size);
    nghttp2_submit_window_update(fixture->client.session, NGHTTP2_FLAG_NONE, 0, (int32_t)size);
    int32_t id = test_client_call(&fixture->client, "/test.S/Big", request, sizeof(request));
    test_client_flush(&fixture->client);
    WAIT_UNTIL(atomic_load(&fixture->server.calls) == 1);
    assert_int_equal(pthread_create(&thread, NULL, drain_and_stop_thread, fixture), 0);
    uint64_t until_ms = test_clock_ms() + 5000;
    test_clock_run();
    WAIT_UNTIL(test_clock_ms() > until_ms);
    test_clock_stop();

    /* If the node has closed its socket, this causes a reset, which drops what it has not sent. */
    nghttp2_submit_ping(fixture->client.session, NGHTTP2_FLAG_NONE, NULL);
    test_client_flush(&fixture->client);
    struct test_response *response = test_client_finish(&fixture->client, id);
    assert_int_equal(response->grpc_status, 0);
    assert_int_equal(response->body.size, 5 + size);
    test_client_close(&fixture->client);
    assert_int_equal(pthread_join(thread, NULL), 0);
}

static void drain_times_out(void **state)
{
    struct fixture *fixture = *state;
    open_client(fixture, 0);
    test_client_call(&fixture->client, "/test.S/Hold", "x", 1);
    wait_for_calls(fixture, 1);
    test_clock_run();
    sr_rpc_drain(fixture->server.rpc, 30);
    assert_int_equal(atomic_load(&fixture->server.cancelled), 0);
    sr_rpc_stop(fixture->server.rpc);
    test_clock_stop();
    assert_int_equal(atomic_load(&fixture->server.cancelled), 1);
    test_client_finish(&fixture->client, 0);
    test_client_close(&fixture->client);
}

/* Messages may still arrive after the loops have stopped. */
static void late_messages(void **state)
{
    struct test_server server;
    (void)state;
    test_server_start(&server, 2, 0);
    sr_rpc_stop(server.rpc);
    assert_int_equal(atomic_load(&server.messages), 0);
    test_server_release(&server);
    test_server_stop(&server);
    assert_int_equal(atomic_load(&server.messages), 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(drain),
        TEST(drain_serves_calls_in_flight),
        TEST(drain_waits_for_a_slow_reader),
        TEST(drain_times_out),
        cmocka_unit_test(late_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
