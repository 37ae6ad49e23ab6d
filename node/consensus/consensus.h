/* SPDX-License-Identifier: Apache-2.0
 *
 * The node's interface to consensus: proposes commands, obtains read indexes, and reports the
 * leader. It hides the consensus loop, which runs libraft and the peer links, and the threads that
 * write the log. docs/architecture.md shows how they interact.
 *
 * A command has one of three outcomes: this node applies it, and the storage thread posts the
 * result; it is rejected here, and is never applied; or its outcome is unknown.
 *
 * Results go to the mailbox of the request's *origin* (result.h). The *membership* is the
 * replicated list of members. A *standby* is a learner in another region, and a *promotion* makes
 * such standbys a new cluster. A cluster that has taken over from this one is its *successor*.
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
struct sr_worker;

struct sr_consensus_member {
    uint64_t id;
    const char *name;
    const char *zone; /* consensus does not read it */
    const char *peer_address;
    bool standby; /* it is not a voter in the first configuration */
};

/* A member's peer address, as overridden by the operator. A stored address can be changed only
 * through the log, so this is the remedy when wrong addresses prevent a quorum. */
struct sr_consensus_address_override {
    const char *name;
    const char *address;
};

struct sr_consensus_options {
    uint64_t cluster_id;
    /* The promotions that led to that cluster. Members do not vote for a log that ends before the
     * last one, because that leader would continue the old cluster's log. It may be NULL, and is
     * borrowed. */
    const Strongroom__Lineage *lineage;
    /* Starts as after sr_consensus_detach, so that a restart during a promotion does not let the
     * log change. */
    bool is_detached;
    uint64_t self;
    /* Each initial member builds entry 1 of its log from this list, so the order must be the same
     * on all of them. */
    const struct sr_consensus_member *members; /* the initial cluster, sorted by id; copied */
    size_t member_count;
    struct sr_consensus_address_override overrides[SR_MEMBERS_MAX]; /* beat stored addresses */
    size_t override_count;
    /* The node joins an existing cluster. It gets its log from the leader, and must not build an
     * entry 1 that could differ from the cluster's. */
    bool joins;
    const char *peer_listen;
    const struct sr_tls_files *peer_tls;
    unsigned election_timeout_ms; /* 150 .. 60000 */
    /* How long a starting node waits for all voters to confirm that its disk has lost nothing
     * (core/rollback.c). A node whose disk was rolled back could otherwise vote twice in a term, or
     * for a log that lacks committed entries. With 0, it waits indefinitely. */
    unsigned rollback_timeout_ms;
    /* How long a command may wait, under load, to share a log entry with others. */
    unsigned commit_delay_ms;
    unsigned tick_ms; /* 5 .. 1000, at most a third of the election timeout */
    /* The log, the store, and the origins are borrowed until sr_consensus_stop returns. */
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state; /* as found on disk; Raft resumes from it */
    struct sr_store *store;
    struct sr_origins *origins;
    struct sr_wait_clocks *wait_clocks; /* borrowed likewise; may be NULL */
    /* The highest version of the replicated commands and formats that this node supports. Peers are
     * informed, because the cluster may use only what all members can apply. */
    uint32_t feature_level;
    /* The random ID of its data directory. Peers reject a member that returns with another one,
     * because it has lost its votes and entries. */
    uint64_t incarnation;
    /* Those of the initial members; borrowed. They are reported to probes, so that a late initial
     * member can complete its bootstrap. */
    uint64_t *initial_incarnations;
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
     * then they wait, as for a slow disk. This keeps an old quorum that is powered on again from
     * serving before it has checked for a successor. Called on the consensus loop in each
     * iteration. NULL means always. @has_seen_service is true if this node has followed a leader
     * that served. That leader has made the check, so a rolling restart need not wait for it
     * again. */
    bool (*may_serve)(void *arg, bool has_seen_service);
    /* Handles an incoming bulk connection on a dedicated thread; see struct sr_peer_events. May be
     * NULL. Such a connection carries a transfer outside the Raft messages, such as a snapshot. */
    void (*on_bulk)(void *arg, struct sr_bulk *bulk, Strongroom__Hello__Purpose purpose,
                    uint64_t member);
    /* Reports that this node needs a snapshot from the leader, @member. Called on the consensus
     * loop every second until the node has restarted from a snapshot. May be NULL. */
    void (*on_snapshot_needed)(void *arg, uint64_t member);
    void *arg;
};

/* Starts the loop and its threads. An empty log gets the initial configuration, unless this node is
 * joining; any other log is replayed. Returns SR_CORRUPT or SR_FORMAT if the log is invalid or does
 * not fit the store's durable index, SR_SUPERSEDED if this node was the only voter of a superseded
 * cluster, and SR_LIMIT without file descriptors. Errors of the disk, and of opening the peer port,
 * are passed on. */
int sr_consensus_start(const struct sr_consensus_options *options, struct sr_consensus **ret,
                       struct sr_err *err);

/* Makes this node avoid leadership while it keeps serving. Whenever it is the leader, now or later,
 * it transfers leadership to an up-to-date voter. Blocks for up to @timeout_ms, and returns true
 * once another member is known to be the leader. Any thread except an event loop. A shutdown calls
 * this first, so that clients wait only for the transfer, and not for an election. */
bool sr_consensus_yield(struct sr_consensus *consensus, unsigned timeout_ms);
/* Rejects proposals from now on and, on the leader, transfers leadership to an up-to-date voter.
 * Blocks for up to @timeout_ms, and returns true once this node is not the leader. Any thread
 * except an event loop. Reads are rejected too. Neither this nor sr_consensus_yield can be undone.
 * A shutdown calls this last, after it has drained the clients. */
bool sr_consensus_step_down(struct sr_consensus *consensus, unsigned timeout_ms);
/* On the leader, transfers leadership to voter @member as soon as it is reachable, trying for up to
 * SR_REQUEST_TIMEOUT_MS. A later call replaces an earlier one. There is no result: poll
 * sr_consensus_info. Any thread. */
void sr_consensus_move_leader(struct sr_consensus *consensus, uint64_t member);
/* Starts flushing the state up to the applied entry @index, which would otherwise happen within
 * SR_FLUSH_INTERVAL_MS. Does not wait: poll sr_store_durable_index. It is for callers that read the
 * database itself, or that need a change there at the next start, such as a new policy. */
void sr_consensus_flush(struct sr_consensus *consensus, uint64_t index);
/* Removes all entries up to @index from this node's log, on disk and in libraft's memory. This
 * completes some seconds after @index is applied, even on an idle cluster. It takes longer while
 * the log is held for a member that is receiving a snapshot, or by sr_consensus_hold. A member that
 * is down and lacks these entries will need a snapshot. Returns whether they are removed: call it
 * until they are, and again after a restart. Does not block. Any thread.
 *
 * Erasure and key rotation use this, because old entries contain or need the key to be destroyed.
 * It also frees space on a full disk. */
bool sr_consensus_truncate_log(struct sr_consensus *consensus, uint64_t index);
/* Retains the entries from @index onward on disk, starting with the next tick. 0 releases the hold.
 * There is only one such hold. Any thread. Re-encryption uses it, because its copy of the state
 * catches up from the log. */
void sr_consensus_hold(struct sr_consensus *consensus, uint64_t index);
/* Sets whether this node ignores its peers, for a promotion (decision 0119). Does not wait: poll
 * sr_consensus_info. Any thread. The log must stop changing, so that the most advanced standby can
 * be chosen. */
void sr_consensus_detach(struct sr_consensus *consensus, bool is_detached);
/* Fails this node with SR_SUPERSEDED, and notifies its peers, if @lineage has a successor of its
 * cluster that on_successor accepts. @lineage is copied. Any thread. It is for a successor that was
 * found outside the peer links, as at a backup target. If this cluster kept running, both would
 * accept writes. */
void sr_consensus_supersede(struct sr_consensus *consensus, const Strongroom__Lineage *lineage);
/* Stops everything in order, including the applier, and frees @consensus. Blocks. No other thread
 * may use @consensus during or after the call. */
void sr_consensus_stop(struct sr_consensus *consensus);

/* Proposes a command. Any thread. Returns false if consensus is stopping, or if the pending
 * commands would exceed SR_PROPOSALS_WAITING_MAX or the memory budget for proposals: nothing was
 * proposed, and the caller keeps the proposal and responds with TOO_MANY_REQUESTS. Later failures
 * are posted to the proposal's origin:
 *   NO_LEADER         not proposed: no leader for too long, or this node's disk is stalled
 *   TIMED_OUT_LEADER  its leader was lost, or this node stopped: outcome unknown
 *   TIMED_OUT         appended or forwarded, but not committed in time: outcome unknown
 *   TOO_MANY_REQUESTS the leader is overloaded, or found the batch invalid; not applied
 *   NO_SPACE          timed out in the queue while this node's log was full; not applied
 *   NOT_FROM_STANDBY  a standby may not propose this command; not applied
 *   REQUEST_TOO_LARGE does not fit in a log entry; not applied
 *   STOPPED           this node is stopping; not applied */
bool sr_consensus_propose(struct sr_consensus *consensus, struct sr_proposal *proposal);

/* Requests the index for a linearizable read. Returns false if consensus is stopping, or
 * SR_READS_WAITING_MAX reads are pending; the caller then keeps @read. The result, NONE and the
 * index, is posted once this node has applied everything that was acknowledged before the call.
 * Errors: NO_LEADER, TIMED_OUT, STOPPED. After a leader change, the request is retried with the new
 * leader. */
bool sr_consensus_read(struct sr_consensus *consensus, struct sr_read *read);

/* Returns the number of members in the membership or in libraft's configuration, and their progress
 * as last reported by the leader. @ret_age_ms is the age of that report, or UINT64_MAX if there is
 * none. Any thread of any node. The last report stays when the leader is lost, so check its age
 * before concluding that a restart is safe. */
size_t sr_consensus_progress(const struct sr_consensus *consensus,
                             struct sr_member_progress out[SR_MEMBERS_MAX], uint64_t *ret_age_ms);
/* Records that @member has received @bytes of @total of a snapshot from this node. They are equal
 * once the transfer is complete, and both 0 if it has failed. Any thread. They go into the progress
 * report, and extend the hold of the log for that member. */
void sr_consensus_snapshot_progress(struct sr_consensus *consensus, uint64_t member, uint64_t bytes,
                                    uint64_t total);

/* Returns this node's current consensus status. Any thread. */
void sr_consensus_info(const struct sr_consensus *consensus, struct sr_consensus_info *ret_info);
/* Wakes @worker whenever the leader changes, an applied entry has changed a system record, or the
 * store runs out of space for puts. It replaces any earlier observer, which may be freed once this
 * returns. NULL: none. Any thread. */
void sr_consensus_set_observer(struct sr_consensus *consensus, struct sr_worker *worker);

/* Sends this node's state hash at the consistency check @index to all connected members. A report
 * that is lost is not sent again. Any thread. Comparing the hashes reveals a member whose state has
 * diverged, which Raft itself cannot detect. */
void sr_consensus_report_hash(struct sr_consensus *consensus, uint64_t index, int64_t revision,
                              const uint8_t hash[32]);
/* Copies the latest report of each member, including this node, and returns their number. Only
 * reports with the same index are comparable. Any thread. */
size_t sr_consensus_hash_reports(const struct sr_consensus *consensus,
                                 struct sr_hash_report out[SR_MEMBERS_MAX]);

/* The results of these two are borrowed until sr_consensus_stop. The peer links show what members
 * have reported on connecting, such as their versions and incarnations. */
const struct sr_consensus_metrics *sr_consensus_metrics(const struct sr_consensus *consensus);
const struct sr_peers *sr_consensus_peers(const struct sr_consensus *consensus);

#endif
