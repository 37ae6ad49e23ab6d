/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which pending handshake is evicted when the table is full.
 */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "node/net/handshakes.h"
#include "tests/unit/cmocka.h"

#define PLACES 8

static struct sr_handshakes handshakes;
static struct sr_handshake visitors[32];
static int ends[32][2]; /* ours, and the other side's */
static int listener;
static struct sockaddr_in address;

static int set_up(void **state)
{
    socklen_t size = sizeof(address);
    (void)state;
    memset(&handshakes, 0, sizeof(handshakes));
    memset(visitors, 0, sizeof(visitors));
    handshakes.slots = PLACES;
    address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x7f000001)};
    listener = socket(AF_INET, SOCK_STREAM, 0);
    return bind(listener, (struct sockaddr *)&address, size) != 0 || listen(listener, 32) != 0 ||
           getsockname(listener, (struct sockaddr *)&address, &size) != 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (size_t i = 0; i < 32; i++) {
        if (ends[i][0] > 0) {
            close(ends[i][0]);
            close(ends[i][1]);
            ends[i][0] = 0;
        }
    }
    return close(listener);
}

/* Adds connection @i from 127.0.0.@host. Returns the evicted connection, or -1. */
static long enter(size_t i, uint8_t host, bool speaks)
{
    struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x7f000000u + host)};
    ends[i][1] = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(ends[i][1], (struct sockaddr *)&from, sizeof(from)), 0);
    assert_int_equal(connect(ends[i][1], (struct sockaddr *)&address, sizeof(address)), 0);
    ends[i][0] = accept(listener, NULL, NULL);
    assert_true(ends[i][0] > 0);
    if (speaks) {
        char byte = 0;
        assert_int_equal(send(ends[i][1], "x", 1, 0), 1);
        assert_int_equal(recv(ends[i][0], &byte, 1, MSG_PEEK), 1); /* it has arrived */
    }
    visitors[i].fd = ends[i][0];
    visitors[i].host = sr_host_slot_of(ends[i][0]);
    struct sr_handshake *leaving = sr_handshakes_add(&handshakes, &visitors[i]);
    assert_true(leaving == NULL || !leaving->is_pending);
    return leaving == NULL ? -1 : leaving - visitors;
}

static void the_host_with_the_most_handshakes_is_evicted_first(void **state)
{
    (void)state;
    assert_int_equal(enter(0, 1, false), -1); /* older, and silent */
    for (size_t i = 1; i < PLACES; i++) {
        assert_int_equal(enter(i, 2, true), -1);
    }
    assert_int_equal(enter(8, 3, true), 1);
    assert_int_equal(enter(9, 3, true), 2);
    assert_int_equal(handshakes.count, PLACES);
}

static void silent_connections_are_evicted_before_active_ones(void **state)
{
    (void)state;
    for (size_t i = 0; i < PLACES; i++) {
        assert_int_equal(enter(i, 1, i % 2 == 0), -1);
    }
    assert_int_equal(enter(8, 1, true), 1);
    assert_int_equal(enter(9, 1, true), 3);
    assert_int_equal(enter(10, 1, true), 5);
    assert_int_equal(enter(11, 1, true), 7);
    assert_int_equal(enter(12, 1, true), 0); /* no silent connection is left */
}

/* A connection that was just accepted has not had time to send anything. */
static void the_newest_are_not_evicted(void **state)
{
    (void)state;
    for (size_t i = 0; i < PLACES; i++) {
        assert_int_equal(enter(i, 1, true), -1);
    }
    assert_int_equal(enter(8, 1, false), 0);
    assert_int_equal(enter(9, 1, true), 1);
    assert_int_equal(enter(10, 1, true), 2);
    assert_int_equal(enter(11, 1, true), 8); /* still silent after three more connections */
}

static void a_finished_handshake_frees_its_slot(void **state)
{
    (void)state;
    for (size_t i = 0; i < PLACES; i++) {
        assert_int_equal(enter(i, 1, true), -1);
    }
    sr_handshakes_remove(&handshakes, &visitors[3]);
    sr_handshakes_remove(&handshakes, &visitors[3]);
    assert_int_equal(handshakes.count, PLACES - 1);
    assert_int_equal(handshakes.held[visitors[3].host], PLACES - 1);
    assert_int_equal(enter(8, 1, true), -1);
}

int main(void)
{
#define WITH_LISTENER(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        WITH_LISTENER(the_host_with_the_most_handshakes_is_evicted_first),
        WITH_LISTENER(silent_connections_are_evicted_before_active_ones),
        WITH_LISTENER(the_newest_are_not_evicted),
        WITH_LISTENER(a_finished_handshake_frees_its_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
