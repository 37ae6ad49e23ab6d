/* SPDX-License-Identifier: Apache-2.0
 *
 * The node's interface to consensus: proposes commands, obtains read indexes, and reports the
 * leader. It hides the consensus loop, which runs libraft and the peer links, and the threads that
 * write the log. docs/architecture.md shows how they interact.
 *
 * A command has one of three outcomes: this node applies it, and the storage thread posts the
 * result; it is rejected here, and is never applied; or its outcome is unknown.
 */
#ifndef SR_NODE_CONSENSUS_CONSENSUS_H
#define SR_NODE_CONSENSUS_CONSENSUS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/clock.h"
#include "base/mailbox.h"
#include "node/consensus/applier.h"
#include "node/consensus/core/info.h"
#include "node/consensus/core/progress.h"
#include "node/consensus/core/proposal.h"
#include "node/peer/peers.h"
#include "proto/limits.h"
#include "storage/raftlog/raftlog.h"

struct sr_consensus;

struct sr_consensus_member {
    uint64_t id;
    const char *name;
    const char *zone;
    const char *peer_address;
    bool standby; /* no voter in the first configuration */
};

/* A member's peer address, as overridden by the operator. */
struct sr_consensus_address_override {
    const char *name;
    const char *address;
};

struct sr_consensus_options {
    uint64_t cluster_id;
    const Strongroom__Lineage *lineage; /* of that cluster; may be NULL; borrowed */
    bool is_detached;                   /* see sr_consensus_detach */
    uint64_t self;
    const struct sr_consensus_member *members; /* the initial cluster, sorted by id; copied */
    size_t member_count;
    struct sr_consensus_address_override overrides[SR_MEMBERS_MAX]; /* beat stored addresses */
    size_t override_count;
    bool joins; /* joins an existing cluster: the log is copied from the leader */
    const char *peer_listen;
    const struct sr_tls_files *peer_tls;
    unsigned election_timeout_ms; /* 150 .. 60000 */
    unsigned rollback_timeout_ms; /* see core/rollback.c; 0: never */
    unsigned commit_delay_ms;     /* see core/group_commit.h */
    unsigned tick_ms;             /* 5 .. 1000, at most a third of the election timeout */
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state;
    struct sr_store *store;
    struct sr_origins *origins;
    uint32_t feature_level;         /* the highest that this node offers */
    uint64_t incarnation;           /* of its data directory */
    uint64_t *initial_incarnations; /* as in struct sr_peers_options */
    size_t initial_incarnation_count;
    uint64_t log_retention_bytes;   /* flushed log retained for lagging followers */
    uint64_t log_retention_entries; /* the same limit in entries; 0: unlimited */
    /* Reports a fatal error: the node must stop. Called once, on any thread. SR_REMOVED: this node
     * was permanently removed from the cluster. */
    void (*on_failure)(void *arg, const struct sr_err *err);
    /* Verifies a successor that @member reports; 0: a backup target. True causes the failure
     * SR_SUPERSEDED. Called on the consensus loop. @lineage is valid during the call. */
    bool (*on_successor)(void *arg, uint64_t member, const Strongroom__Lineage *lineage);
    /* Returns whether this node may commit commands and confirm reads if it is the leader. Until
     * then they wait, as for a slow disk. Called on the consensus loop in each iteration. NULL:
     * always. @has_seen_service: it has followed a leader that served. */
    bool (*may_serve)(void *arg, bool has_seen_service);
    /* Handles an incoming bulk connection on a dedicated thread; see struct sr_peer_events. May be
     * NULL. */
    void (*on_bulk)(void *arg, struct sr_bulk *bulk, Strongroom__Hello__Purpose purpose,
                    uint64_t member);
    /* Reports that this node needs a snapshot from the leader, @member. Called on the consensus
     * loop every second until the node has restarted from a snapshot. May be NULL. */
    void (*on_snapshot_needed)(void *arg, uint64_t member);
    void *arg;
};

/* Starts the loop and its threads. An empty log gets the initial configuration, unless this node is
 * joining; any other log is replayed. SR_CORRUPT: the log is behind the store's durable index. */
int sr_consensus_start(const struct sr_consensus_options *options, struct sr_consensus **ret,
                       struct sr_err *err);

/* Makes this node avoid leadership while it keeps serving. Whenever it is the leader, now or later,
 * it transfers leadership to an up-to-date voter. Blocks for up to @timeout_ms, and returns true
 * once another member is known to be the leader. Any thread except an event loop. */
bool sr_consensus_yield(struct sr_consensus *consensus, unsigned timeout_ms);
/* Rejects proposals from now on and, on the leader, transfers leadership to an up-to-date voter.
 * Blocks for up to @timeout_ms, and returns true once this node is not the leader. Any thread
 * except an event loop. */
bool sr_consensus_step_down(struct sr_consensus *consensus, unsigned timeout_ms);
/* On the leader, transfers leadership to voter @member as soon as it is reachable, trying for up to
 * SR_REQUEST_TIMEOUT_MS. A later call replaces an earlier one. There is no result: poll
 * sr_consensus_info. Any thread. */
void sr_consensus_move_leader(struct sr_consensus *consensus, uint64_t member);
/* Starts flushing the state up to the applied entry @index, which would otherwise happen within
 * SR_FLUSH_INTERVAL_MS. Does not wait: poll sr_store_durable_index. */
void sr_consensus_flush(struct sr_consensus *consensus, uint64_t index);
/* Removes all entries up to @index from this node's log, on disk and in libraft's memory. This
 * completes some seconds after @index is applied, even on an idle cluster. It takes longer while
 * the log is held for a member that is receiving a snapshot, or by sr_consensus_hold. A member that
 * is down and lacks these entries will need a snapshot. Returns whether they are removed: call it
 * until they are, and again after a restart. Does not block. Any thread. */
bool sr_consensus_truncate_log(struct sr_consensus *consensus, uint64_t index);
/* Retains the entries from @index onward on disk, starting with the next tick. 0 releases the hold.
 * There is only one such hold. Any thread. */
void sr_consensus_hold(struct sr_consensus *consensus, uint64_t index);
/* Sets whether this node ignores its peers, for a promotion (decision 0119). Does not wait: poll
 * sr_consensus_info. Any thread. */
void sr_consensus_detach(struct sr_consensus *consensus, bool is_detached);
/* Fails this node with SR_SUPERSEDED, and notifies its peers, if @lineage has a successor of its
 * cluster that on_successor accepts. @lineage is copied. Any thread. */
void sr_consensus_supersede(struct sr_consensus *consensus, const Strongroom__Lineage *lineage);
/* Stops everything in order, including the applier, and frees @consensus. Blocks. */
void sr_consensus_stop(struct sr_consensus *consensus);

/* Proposes a command. Any thread. Returns false if the queue is full (SR_PROPOSALS_WAITING_MAX,
 * SR_PROPOSAL_BYTES_WAITING_MAX): nothing was proposed, and the caller keeps the proposal and
 * responds with TOO_MANY_REQUESTS. Later failures are posted to the proposal's origin:
 *   NO_LEADER         not proposed: no leader for too long, or this node's disk is stalled
 *   TIMED_OUT_LEADER  forwarded to a leader that was lost: outcome unknown
 *   TIMED_OUT         in the log of a leader that cannot commit it: outcome unknown
 *   TOO_MANY_REQUESTS the leader is overloaded; not applied
 *   NO_SPACE          this node is the leader, and its disk is full; not applied
 *   REQUEST_TOO_LARGE does not fit in a log entry; not applied
 *   STOPPED           this node is stopping; not applied */
bool sr_consensus_propose(struct sr_consensus *consensus, struct sr_proposal *proposal);

/* Requests the index for a linearizable read. Returns false as above. The result, NONE and the
 * index, is posted once this node has applied everything that was acknowledged before the call.
 * Errors: NO_LEADER, TIMED_OUT, STOPPED. After a leader change, the request is retried with the new
 * leader. */
bool sr_consensus_read(struct sr_consensus *consensus, struct sr_read *read);

/* Returns the number of members in the membership or in libraft's configuration, and their progress
 * as last reported by the leader. @ret_age_ms is the age of that report, or UINT64_MAX if there is
 * none. Any thread of any node. */
size_t sr_consensus_progress(const struct sr_consensus *consensus,
                             struct sr_member_progress out[SR_MEMBERS_MAX], uint64_t *ret_age_ms);
/* Records that @member has received @bytes of @total of a snapshot from this node. Both 0: no
 * transfer is in progress. Any thread. */
void sr_consensus_snapshot_progress(struct sr_consensus *consensus, uint64_t member, uint64_t bytes,
                                    uint64_t total);

/* Returns this node's current consensus status. Any thread. */
void sr_consensus_info(const struct sr_consensus *consensus, struct sr_consensus_info *ret_info);

/* Sends this node's hash for a consistency check to the leader. Without a leader, the report is
 * dropped. Any thread. */
void sr_consensus_report_hash(struct sr_consensus *consensus, uint64_t index, int64_t revision,
                              const uint8_t hash[32]);
/* Copies the latest report of each member that this node received as the leader, and returns their
 * number. Any thread. */
size_t sr_consensus_hash_reports(const struct sr_consensus *consensus,
                                 struct sr_hash_report out[SR_MEMBERS_MAX]);

const struct sr_consensus_metrics *sr_consensus_metrics(const struct sr_consensus *consensus);
const struct sr_peers *sr_consensus_peers(const struct sr_consensus *consensus);

#endif
