/* SPDX-License-Identifier: Apache-2.0
 *
 * A server for the tests of node/rpc, with certificates, one or two loops, and these methods:
 *
 *    /test.S/Echo   responds immediately with the request
 *    /test.S/Hold   blocks until test_server_release
 *    /test.S/Big    responds with the number of bytes in the request (32 bits)
 *    /test.S/Fail   NOT_FOUND with the request as its message
 *    /test.S/Who    "actor|has_leader|request id in hex or -"
 *    /test.S/Count  streams the number of messages in the first byte; then OK, or an error if
 *                   the second byte is "!"
 *    /test.S/Feed   streams for as long as the client reads
 *    /test.S/Chat   echoes each message, and sends "bye" on half-close; defers "later" once
 *    etcd's         see etcd.h
 *    others         UNIMPLEMENTED
 */
#ifndef SR_TESTS_UNIT_NODE_RPC_SERVER_H
#define SR_TESTS_UNIT_NODE_RPC_SERVER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "node/rpc/rpc.h"
#include "tests/unit/clock.h"

struct test_server {
    char dir[64];
    struct sr_rpc *rpc;
    unsigned port;
    unsigned loop_count;
    struct test_loop *loops;
    atomic_uint calls;     /* on_call so far */
    atomic_uint cancelled; /* on_cancel so far */
    atomic_uint messages;  /* on_msg so far */
    atomic_uint ticks;
    atomic_uint sends; /* of /test.S/Feed */
    atomic_uint rejected_sends;
    atomic_uint rejected_messages; /* of /test.S/Chat */
};

/* Starts the server, or fails the test. @connections_max 0 selects the default. */
void test_server_start(struct test_server *server, unsigned loop_count, size_t connections_max);
/* Responds to all held calls with their own request. */
void test_server_release(struct test_server *server);
void test_server_stop(struct test_server *server);

#endif
