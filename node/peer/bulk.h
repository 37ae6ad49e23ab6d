/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides connections between members for bulk data. Like a link, a bulk connection starts with a
 * hello; it then leaves the consensus loop, so that it cannot delay heartbeats. Each side is owned
 * by a thread that may block. The client sends first, and the protocol depends on the purpose
 * (node/snapshot, node/cluster/join.h, node/api/review/peer_query.h).
 */
#ifndef SR_NODE_PEER_BULK_H
#define SR_NODE_PEER_BULK_H

#include <stdatomic.h>

#include "node/net/blocking.h"
#include "node/peer/frame.h"

struct sr_bulk;

/* The target member and the purpose. A joining node has no IDs yet: they are 0, target_name is
 * NULL, and the server's certificate must be valid for the host of the address. */
struct sr_bulk_options {
    uint64_t cluster_id;
    uint64_t self;
    uint64_t target;
    const char *target_name;
    const char *address; /* host:port */
    Strongroom__Hello__Purpose purpose;
    uint32_t feature_level;
    unsigned connect_ms; /* timeout until TLS is up; 0: ten seconds */
    const struct sr_tls_files *tls;
    const atomic_bool *stop; /* see node/net/blocking.h */
};

/* Connects and exchanges hellos. Errors as for sr_blocking_connect; SR_REMOVED if the peer reports
 * that this node was removed, SR_LIMIT if it is busy, SR_REJECTED with its reason. */
int sr_bulk_connect(const struct sr_bulk_options *options, struct sr_bulk **ret,
                    struct sr_err *err);
/* After connecting: returns the peer's hello, which is valid until the next sr_bulk_receive. */
const Strongroom__Hello *sr_bulk_hello(const struct sr_bulk *bulk);
/* After connecting: gets a lower bound on how far the local wall clock is ahead of the peer's
 * (negative: behind). Network delay never inflates it. False: the peer did not report its time. */
bool sr_bulk_clock_offset(const struct sr_bulk *bulk, int64_t *ret_ms);
/* Creates the server side. Takes ownership of @blocking, whose hello the loop has already read. */
struct sr_bulk *sr_bulk_accept(struct sr_blocking *blocking, const atomic_bool *stop);
void sr_bulk_close(struct sr_bulk *bulk); /* shuts down gracefully; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_bulk_close, struct sr_bulk *);

/* As sr_blocking_write. */
int sr_bulk_send(struct sr_bulk *bulk, const Strongroom__Envelope *envelope,
                 struct sr_bytes payload, struct sr_err *err);
/* Reads the next frame, which is valid until the next call. Errors as for sr_blocking_read;
 * SR_INVALID or SR_LIMIT if the frame is malformed. */
int sr_bulk_receive(struct sr_bulk *bulk, struct sr_frame *ret_frame, struct sr_err *err);

/* For a purpose whose messages are no envelopes: these transfer a length (u32) and that many bytes,
 * with the errors above. Receiving waits @timeout_ms for each of the two, and replaces @out. */
int sr_bulk_send_bytes(struct sr_bulk *bulk, struct sr_bytes bytes, struct sr_err *err);
int sr_bulk_receive_bytes(struct sr_bulk *bulk, size_t size_max, unsigned timeout_ms,
                          struct sr_buf *out, struct sr_err *err);
/* Returns the flag that sr_bulk_is_stopped reads. */
const atomic_bool *sr_bulk_stop_flag(const struct sr_bulk *bulk);

bool sr_bulk_peer_is_member(const struct sr_bulk *bulk, const char *name);
const char *sr_bulk_address(const struct sr_bulk *bulk);
/* As sr_blocking_peer_key. */
bool sr_bulk_peer_key(const struct sr_bulk *bulk, uint8_t ret_key[32]);
/* As sr_blocking_channel_binding. */
int sr_bulk_channel_binding(const struct sr_bulk *bulk, uint8_t ret[SR_CHANNEL_BINDING_BYTES],
                            struct sr_err *err);
/* Whether the node is stopping, in which case the thread must exit. */
bool sr_bulk_is_stopped(const struct sr_bulk *bulk);

#endif
