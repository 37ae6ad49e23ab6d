/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives a test a loopback network of its own, in which it can listen on fixed ports.
 *
 * A random choice alone is not enough: among the thousands of choices of a run, two tests that run
 * at the same time now and then make the same one. So a test also claims its network, by binding an
 * abstract socket of that name. The kernel releases the claim when the process exits.
 */
#ifndef SR_TESTS_UNIT_LOOPBACK_H
#define SR_TESTS_UNIT_LOOPBACK_H

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "tests/unit/cmocka.h"

#define TEST_NETWORK_CHARS 12

/* Writes the first three numbers of a network that no other test has, such as "127.20.7". */
static inline void test_loopback_claim(char out[TEST_NETWORK_CHARS])
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0); /* stays open, as the claim */
    assert_true(fd >= 0);
    for (;;) {
        struct sockaddr_un name = {.sun_family = AF_UNIX};
        uint8_t numbers[2];
        assert_int_equal(getrandom(numbers, sizeof(numbers), 0), sizeof(numbers));
        snprintf(out, TEST_NETWORK_CHARS, "127.%d.%d", numbers[0] % 200 + 20, numbers[1]);
        snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "strongroom-test/%s", out);
        if (bind(fd, (struct sockaddr *)&name, sizeof(name)) == 0) {
            return;
        }
        assert_int_equal(errno, EADDRINUSE);
    }
}

#endif
