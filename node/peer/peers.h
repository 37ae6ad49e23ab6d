/* SPDX-License-Identifier: Apache-2.0
 *
 * The links to the other members. Each pair of members has two connections, because each side opens
 * one. A member sends only on its own and receives only on the other's:
 *
 *   member a ── opened by a: messages of a ──► member b
 *            ◄── opened by b: messages of b ──
 *
 * So the messages of each direction stay in order, which libraft needs: its PROBE state hangs when
 * messages change places. When a member opens a new connection, the old one delivers nothing more.
 *
 * A link is up when both certificates are verified, each has the name of the member that it claims
 * to be, and the hellos agree on cluster, ids and format. Otherwise the link is refused and tried
 * again, with back-off and jitter. The reason is logged once, and again only when it changes.
 *
 * A member may not come back with another data directory: it would have forgotten its votes and
 * what it acknowledged (decision 0024). The cluster's record says which directory a member has.
 * When the record does not say it, the directory that came last counts, until this process ends.
 *
 * Runs on the consensus loop. It knows nothing of Raft: it moves envelopes by member id.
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
    const char *name;    /* the DNS name in its certificate's SAN */
    const char *address; /* host:port */
    /* The number of its data directory, as the cluster's record says; no other is accepted. 0: the
     * record does not say. */
    uint64_t incarnation;
};

/* The ids of former members. */
struct sr_peer_removed {
    const uint64_t *ids;
    size_t count;
};

struct sr_peer_events {
    /* A frame from @member, whose identity its certificate proved. Valid during the call. */
    void (*on_frame)(void *arg, uint64_t member, const struct sr_frame *frame);
    /* We can send to @member, or no longer can: what was sent may be lost. */
    void (*on_link)(void *arg, uint64_t member, bool up);
    /* @member, whose identity its certificate proved, says that we were removed from the cluster.
     * May come more than once. */
    void (*on_removed)(void *arg, uint64_t member);
    /* A bulk connection from @member has come. @member is 0 for a node that wants to join: then
     * only its certificate is known. Called on a thread of its own, which it may block until
     * sr_bulk_is_stopped. @bulk is closed when it returns. May be NULL: then all are refused. */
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
    uint64_t self;                        /* one of members */
    const struct sr_peer_member *members; /* copied */
    size_t member_count;
    struct sr_peer_removed removed; /* copied */
    const char *listen;             /* host:port */
    const struct sr_tls_files *tls;
    uint32_t feature_level;
    uint64_t incarnation; /* of this node's own data directory; 0: not known */
    /* Reported to probes, so that a late initial member can complete its bootstrap. Borrowed. */
    uint64_t *initial_incarnations;
    size_t initial_incarnation_count;
    struct sr_peer_events events;
    void *arg;
};

/* Listen and start to connect. SR_NETWORK when the address is taken, SR_INVALID, TLS errors. */
int sr_peers_open(const struct sr_peers_options *options, struct sr_peers **ret,
                  struct sr_err *err);
/* From now on exactly these are the members (copied):
 * - New ones are connected to, and so are those whose address has changed.
 * - Links to members that are gone are closed when what was queued for them has left.
 * - A member without a name, or with a malformed address, gets no link.
 * - Nodes in @removed that are no members are told so when they connect.
 * Our own entry may be missing. on_link may be called from inside, for links that go down. */
void sr_peers_set_members(struct sr_peers *peers, const struct sr_peer_member *members,
                          size_t member_count, struct sr_peer_removed removed);
/* Close all links, free everything, and call @done from the loop. What is queued gets half a second
 * to leave. It may be called from within an event. After it only on_bulk can still come; its
 * threads are waited for. */
void sr_peers_close(struct sr_peers *peers, void (*done)(void *arg), void *arg);

/* Queue a frame for @member; it leaves with the next sr_peers_flush. False when it was dropped, as
 * on any network: the link is down, or SR_PEER_WRITE_BYTES_MAX wait already. */
bool sr_peers_send(struct sr_peers *peers, uint64_t member, const Strongroom__Envelope *envelope,
                   const struct sr_bytes *payload, size_t payload_count);
/* Send what is queued on all links; once a loop turn. */
void sr_peers_flush(struct sr_peers *peers);
bool sr_peers_is_up(const struct sr_peers *peers, uint64_t member);
/* Any thread: the incarnation of the data directory that @member came with; 0: not known. */
uint64_t sr_peers_incarnation(const struct sr_peers *peers, uint64_t member);

/* Longest name and address of a member, with the 0. */
#define SR_PEER_NAME_MAX    256
#define SR_PEER_ADDRESS_MAX 272
/* Any thread: name and address of @member. False when it is no member, or one without a link. */
bool sr_peers_locate(const struct sr_peers *peers, uint64_t member, char ret_name[SR_PEER_NAME_MAX],
                     char ret_address[SR_PEER_ADDRESS_MAX]);

/* Per member; readable on any thread. */
struct sr_peer_metrics {
    uint64_t member;
    const char *name;
    struct sr_gauge up;
    struct sr_gauge feature_level;  /* as its last hello said; 0: not yet heard */
    char version[SR_VERSION_BYTES]; /* likewise; empty: not known */
    struct sr_counter sent_bytes;
    struct sr_counter received_bytes;
    struct sr_counter dropped_messages;
    struct sr_counter rejected_links;
    struct sr_histogram round_trip; /* pings, each second */
};
/* Any thread: the metrics of all other members, in no order; returns how many. They stay valid
 * until sr_peers_metrics_done. Call that soon: the loop waits for it when the members change. */
size_t sr_peers_metrics(const struct sr_peers *peers,
                        const struct sr_peer_metrics *ret[SR_PEERS_MAX]);
void sr_peers_metrics_done(const struct sr_peers *peers);
/* Any thread: the version of @member, which may be this node. Empty: it is not known. */
void sr_peers_version(const struct sr_peers *peers, uint64_t member, char ret[SR_VERSION_BYTES]);

#endif
