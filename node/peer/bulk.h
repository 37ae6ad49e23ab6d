/* SPDX-License-Identifier: Apache-2.0
 *
 * A connection between members for large amounts of data. It begins with a hello, as links do. Then
 * it leaves the consensus loop, so that it delays no heartbeat. Each end belongs to a thread that
 * may block. The end that connects speaks first; what follows depends on the purpose
 * (node/snapshot, node/cluster/join.h).
 */
#ifndef SR_NODE_PEER_BULK_H
#define SR_NODE_PEER_BULK_H

#include <stdatomic.h>

#include "node/net/blocking.h"
#include "node/peer/frame.h"

struct sr_bulk;

/* Which member to connect to, and what for. A node that wants to join knows no ids yet: they are 0,
 * and target_name is NULL. Then the certificate must have the host of the address. */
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

/* Connect, say hello and read the answer. Errors as for sr_blocking_connect; SR_REMOVED when the
 * other side says that we were removed, SR_LIMIT when it is busy, SR_REJECTED with its reason. */
int sr_bulk_connect(const struct sr_bulk_options *options, struct sr_bulk **ret,
                    struct sr_err *err);
/* After that: the other side's hello. It is valid until the next sr_bulk_receive. */
const Strongroom__Hello *sr_bulk_hello(const struct sr_bulk *bulk);
/* After that: by how much our wall clock is at least ahead of the other side's (behind: negative).
 * A slow network never adds to it. False: the other side did not tell its time. */
bool sr_bulk_clock_offset(const struct sr_bulk *bulk, int64_t *ret_ms);
/* The accepting end. Takes over @blocking; the loop has read its hello already. */
struct sr_bulk *sr_bulk_accept(struct sr_blocking *blocking, const atomic_bool *stop);
void sr_bulk_close(struct sr_bulk *bulk); /* says goodbye first; NULL is fine */

/* As sr_blocking_write. */
int sr_bulk_send(struct sr_bulk *bulk, const Strongroom__Envelope *envelope,
                 struct sr_bytes payload, struct sr_err *err);
/* Read the next frame, which is valid until the next call. Errors as for sr_blocking_read;
 * SR_INVALID or SR_LIMIT when the frame is malformed. */
int sr_bulk_receive(struct sr_bulk *bulk, struct sr_frame *ret_frame, struct sr_err *err);

bool sr_bulk_has_dns_name(const struct sr_bulk *bulk, const char *name);
const char *sr_bulk_address(const struct sr_bulk *bulk);
/* As sr_blocking_peer_key. */
bool sr_bulk_peer_key(const struct sr_bulk *bulk, uint8_t ret_key[32]);
/* Whether the node is stopping, so that the thread has to end. */
bool sr_bulk_is_stopped(const struct sr_bulk *bulk);

#endif
