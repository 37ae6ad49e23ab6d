/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements some etcd methods for the test server, so that the JSON gateway can reach them.
 *
 * - KV/Range returns one key with a value of `limit` bytes. Without a key, it uses the call's token
 *   as the key.
 * - Lock/Lock blocks until test_server_release, like /test.S/Hold.
 * - Lease/LeaseKeepAlive returns a TTL of 60 for each message, and finishes on half-close. It
 *   defers lease 7 once.
 * - Watch/Watch returns an event with a value of start_revision bytes for each message, and stays
 *   open.
 * - Election/Observe streams for as long as the client reads.
 */
#ifndef SR_TESTS_UNIT_NODE_RPC_ETCD_H
#define SR_TESTS_UNIT_NODE_RPC_ETCD_H

#include "node/rpc/call.h"

#define TEST_RANGE      "/etcdserverpb.KV/Range"
#define TEST_LOCK       "/v3lockpb.Lock/Lock"
#define TEST_KEEP_ALIVE "/etcdserverpb.Lease/LeaseKeepAlive"
#define TEST_WATCH      "/etcdserverpb.Watch/Watch"
#define TEST_OBSERVE    "/v3electionpb.Election/Observe"

void test_range(struct sr_call *call);
/* Handles the next message of the stream. Returns false to defer it. */
bool test_keep_alive(struct sr_call *call, bool takes_seven);
void test_watch(struct sr_call *call);
/* Sends a response of @size bytes. Returns false if the client must read first. */
bool test_observe(struct sr_call *call, size_t size);

#endif
