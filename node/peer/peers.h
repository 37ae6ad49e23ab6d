/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the links to the other members. Each pair of members has two connections, one opened by
 * each side. A member sends only on the one that it opened:
 *
 *   member a ── opened by a: messages of a ──► member b
 *            ◄── opened by b: messages of b ──
 *
 * Messages in each direction therefore stay in order, which libraft requires: its PROBE state hangs
 * on reordered messages. Once a member opens a new connection, the old one delivers nothing more.
 *
 * A link is up when both certificates are verified, each is valid for the name of the member that
 * it claims to be, and the hellos agree on cluster, IDs, and format. Otherwise it is rejected and
 * retried with backoff and jitter. The reason is logged only when it changes.
 *
 * A member may not reconnect with a different data directory, because it would have lost its votes
 * and acknowledged entries (decision 0024). The membership records each member's incarnation. If it
 * has none, the last one seen applies until this process exits.
 *
 * Runs on the consensus loop. It is independent of Raft, and only moves envelopes by member ID.
 */
#ifndef SR_NODE_PEER_PEERS_H
#define SR_NODE_PEER_PEERS_H

#include <uv.h>

#include "base/metrics.h"
#include "node/net/tls.h"
#include "node/peer/frame.h"
#include "proto/limits.h"

#define SR_VERSION_BYTES 32

struct sr_peers;
struct sr_bulk;

struct sr_peer_member {
    uint64_t id;
    const char *name;    /* which its certificate must identify */
    const char *address; /* host:port */
    /* The incarnation of its data directory in the membership; no other is accepted. 0: unknown. */
    uint64_t incarnation;
    bool is_batched; /* see sr_peers_flush_due */
};

/* The IDs of removed members. */
struct sr_peer_removed {
    const uint64_t *ids;
    size_t count;
};

struct sr_peer_events {
    /* Delivers a frame from the authenticated @member. @frame is valid during the call. */
    void (*on_frame)(void *arg, uint64_t member, const struct sr_frame *frame);
    /* The link for sending to @member went up, or went down and may have lost frames. */
    void (*on_link)(void *arg, uint64_t member, bool up);
    /* A connection to @member failed with ECONNREFUSED, and none from it is open, so its process
     * has probably exited. Called after each such attempt. May be NULL. */
    void (*on_port_closed)(void *arg, uint64_t member);
    /* The authenticated @member reports that this node was removed from the cluster. May be called
     * more than once. */
    void (*on_removed)(void *arg, uint64_t member);
    /* A node of another cluster, whose certificate has the name of @member, reports @lineage. With
     * any other name, @member is 0, and @lineage has only a restore or a recovery. It is not
     * validated, and is valid during the call. May be NULL. */
    void (*on_lineage)(void *arg, uint64_t member, const Strongroom__Lineage *lineage);
    /* Handles a bulk connection from @member, which is 0 for a joining node, of which only the
     * certificate is known. Called on a dedicated thread, which it may block until
     * sr_bulk_is_stopped. @bulk is closed on return. If NULL, all bulk connections are rejected. */
    void (*on_bulk)(void *arg, struct sr_bulk *bulk, Strongroom__Hello__Purpose purpose,
                    uint64_t member);
    /* Set by a node that is not part of a cluster yet, instead of the other events. Completes the
     * @response to each hello, which came from @address. The connection is then closed. */
    void (*respond)(void *arg, const char *address, const Strongroom__Hello *request,
                    Strongroom__Hello *response);
};

struct sr_peers_options {
    uv_loop_t *loop;
    uint64_t cluster_id;
    const Strongroom__Lineage *lineage;   /* sent in each hello; may be NULL; borrowed */
    uint64_t self;                        /* one of members */
    const struct sr_peer_member *members; /* copied */
    size_t member_count;
    struct sr_peer_removed removed; /* copied */
    const char *listen;             /* host:port */
    const struct sr_tls_files *tls;
    uint32_t feature_level;
    uint64_t incarnation; /* of this node's data directory; 0: unknown */
    /* Reported to probes, so that a late initial member can complete its bootstrap. Borrowed. */
    uint64_t *initial_incarnations;
    size_t initial_incarnation_count;
    struct sr_peer_events events;
    void *arg;
};

/* Listens and starts connecting. SR_NETWORK if the address is in use, SR_INVALID, TLS errors. */
int sr_peers_open(const struct sr_peers_options *options, struct sr_peers **ret,
                  struct sr_err *err);
/* Replaces the set of members (copied):
 * - New members, and those whose address has changed, are connected to.
 * - Links to absent members are closed once their queued frames are sent.
 * - A member without a name, or with a malformed address, gets no link.
 * - Non-members in @removed are rejected as removed when they connect.
 *
 * This node's own entry is optional. May call on_link for links that go down. */
void sr_peers_set_members(struct sr_peers *peers, const struct sr_peer_member *members,
                          size_t member_count, struct sr_peer_removed removed);
/* Adds a copy of @restored, which may be NULL, to the lineage in each hello. */
void sr_peers_set_restored(struct sr_peers *peers, const Strongroom__SignedGeneration *restored);
/* Closes all links, frees everything, and calls @done from the loop. Queued frames get 500 ms to be
 * sent. May be called from an event. Afterward only on_bulk can still be called; its threads are
 * joined. */
void sr_peers_close(struct sr_peers *peers, void (*done)(void *arg), void *arg);

/* Queues a frame for @member, to be sent by the next sr_peers_flush. Returns false if it was
 * dropped because the link is down or SR_PEER_WRITE_BYTES_MAX are already queued. */
bool sr_peers_send(struct sr_peers *peers, uint64_t member, const Strongroom__Envelope *envelope,
                   const struct sr_bytes *payload, size_t payload_count);
/* Sends the queued frames of all links. */
void sr_peers_flush(struct sr_peers *peers);
/* Like sr_peers_flush, but sends small amounts to a batched member at most once per
 * SR_PEER_BATCH_MS. Call it once per loop iteration, with the loop's time. Returns the milliseconds
 * until it must be called again, or 0 if no frame is left. */
#define SR_PEER_BATCH_MS 10
unsigned sr_peers_flush_due(struct sr_peers *peers, uint64_t now_ms);
bool sr_peers_is_up(const struct sr_peers *peers, uint64_t member);
/* Returns the incarnation of @member's data directory, or 0 if unknown. Any thread. */
uint64_t sr_peers_incarnation(const struct sr_peers *peers, uint64_t member);
/* Returns the milliseconds since a link within this cluster last failed because the two ends
 * disagree on a member ID or on this node's incarnation; UINT64_MAX: never. Any thread. */
uint64_t sr_peers_mismatch_age_ms(const struct sr_peers *peers);

/* Maximum sizes of a member's name and address, including the NUL. */
#define SR_PEER_NAME_MAX    256
#define SR_PEER_ADDRESS_MAX 272
/* Gets the name and address of @member. False: it is unknown or has no link. Any thread. */
bool sr_peers_locate(const struct sr_peers *peers, uint64_t member, char ret_name[SR_PEER_NAME_MAX],
                     char ret_address[SR_PEER_ADDRESS_MAX]);

#define SR_PEER_REJECTION_BYTES 256

/* Per member; readable on any thread. */
struct sr_peer_metrics {
    uint64_t member;
    const char *name;
    struct sr_gauge up;
    struct sr_gauge feature_level;  /* from its last hello; 0: none received yet */
    char version[SR_VERSION_BYTES]; /* likewise; empty: unknown */
    /* Why the last connection to the member was rejected, by either side. Empty if it was not, as
     * when nothing listens at its address. */
    char rejection[SR_PEER_REJECTION_BYTES];
    bool is_waiting; /* the member has rejected it, because its node has no usable data */
    struct sr_counter sent_bytes;
    struct sr_counter received_bytes;
    struct sr_counter dropped_messages;
    struct sr_counter rejected_links;
    struct sr_histogram round_trip; /* of the pings sent every second */
};
/* Gets the metrics of all other members, unordered, and returns their number. They are valid until
 * sr_peers_metrics_done, which must follow promptly: the loop blocks on it to change the members.
 * Any thread. */
size_t sr_peers_metrics(const struct sr_peers *peers,
                        const struct sr_peer_metrics *ret[SR_PEERS_MAX]);
void sr_peers_metrics_done(const struct sr_peers *peers);
/* Gets the version of @member, which may be this node; empty if unknown. Any thread. */
void sr_peers_version(const struct sr_peers *peers, uint64_t member, char ret[SR_VERSION_BYTES]);

#endif
