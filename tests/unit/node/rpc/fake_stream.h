/* SPDX-License-Identifier: Apache-2.0
 *
 * A single fake stream that replaces node/net at link time, so that tests control a connection's
 * input and time.
 */
#ifndef SR_TESTS_UNIT_NODE_RPC_FAKE_STREAM_H
#define SR_TESTS_UNIT_NODE_RPC_FAKE_STREAM_H

#include "node/net/stream.h"

struct sr_stream {
    const struct sr_stream_events *events;
    void *arg;
    struct sr_buf out; /* written, but not read by the client */
    uint64_t sent;
    bool stuck; /* the client does not read */
    bool paused;
    bool closed;
    bool is_undecided; /* no protocol was negotiated by ALPN */
};

extern struct sr_stream fake_stream;

#endif
