/* SPDX-License-Identifier: Apache-2.0
 *
 * Consensus as the rest of the node sees it: propose a command, ask for a read index, know who
 * leads. Behind it are the consensus loop, with libraft and the links to other members, and the
 * threads that write the log. docs/architecture.md shows how they work together.
 *
 * A command has one of three outcomes. This node applies it, and the storage thread answers. Or it
 * is refused here: then it has not happened and never will. Or its outcome is unknown.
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
};

/* The address of a member, as an operator has set it by hand. */
struct sr_consensus_address_override {
    const char *name;
    const char *address;
};

struct sr_consensus_options {
    uint64_t cluster_id;
    uint64_t self;
    const struct sr_consensus_member *members; /* the initial cluster, sorted by id; copied */
    size_t member_count;
    struct sr_consensus_address_override overrides[SR_MEMBERS_MAX]; /* they win over any record */
    size_t override_count;
    bool joins; /* this node came later than the cluster: its log begins with the leader's */
    const char *peer_listen;
    const struct sr_tls_files *peer_tls;
    unsigned election_timeout_ms; /* 150 .. 60000 */
    unsigned rollback_timeout_ms; /* see core/rollback.c; 0: never */
    unsigned commit_delay_ms;     /* see core/gather.h */
    unsigned tick_ms;             /* 5 .. 1000, at most a third of the election timeout */
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state;
    struct sr_store *store;
    struct sr_origins *origins;
    uint32_t feature_level;         /* that this node offers */
    uint64_t incarnation;           /* of its data directory */
    uint64_t *initial_incarnations; /* as in struct sr_peers_options */
    size_t initial_incarnation_count;
    uint64_t log_retention_bytes;   /* flushed log that is kept for lagging followers */
    uint64_t log_retention_entries; /* but at most so many entries; 0: no bound */
    /* The node must stop, and @err says why. Called once, on any thread. SR_REMOVED: the cluster
     * has removed this node for good. */
    void (*on_failure)(void *arg, const struct sr_err *err);
    /* A bulk connection has come. Called on a thread of its own; see struct sr_peer_events. May be
     * NULL. */
    void (*on_bulk)(void *arg, struct sr_bulk *bulk, Strongroom__Hello__Purpose purpose,
                    uint64_t member);
    /* This node needs a snapshot from @member, the leader. Called on the consensus loop, each
     * second until the node has started from a snapshot. May be NULL. */
    void (*on_snapshot_needed)(void *arg, uint64_t member);
    void *arg;
};

/* Start the loop and its threads. An empty log gets the initial configuration, unless this node
 * joins; any other log is replayed. SR_CORRUPT: the log ends before what the store has durably. */
int sr_consensus_start(const struct sr_consensus_options *options, struct sr_consensus **ret,
                       struct sr_err *err);

/* Lead no more, but do everything else. If this node leads, now or later, it transfers leadership
 * to an up-to-date voter. Blocks until another member is known to lead, at most @timeout_ms. True
 * when one is. Any thread but a loop. */
bool sr_consensus_yield(struct sr_consensus *consensus, unsigned timeout_ms);
/* Take no proposals from now on, and transfer leadership to an up-to-date voter if this node leads.
 * Blocks until that is done, at most @timeout_ms. True when this node does not lead any more. Any
 * thread but a loop. */
bool sr_consensus_step_down(struct sr_consensus *consensus, unsigned timeout_ms);
/* If this node leads, transfer leadership to voter @member as soon as it is reachable. It stops
 * trying after SR_REQUEST_TIMEOUT_MS. A later call replaces an earlier one. There is no answer:
 * watch who leads. Any thread. */
void sr_consensus_move_leader(struct sr_consensus *consensus, uint64_t member);
/* Write the state to the disk now, up to @index, which has been applied. Otherwise that happens
 * within SR_FLUSH_INTERVAL_MS. Does not wait: sr_store_durable_index tells. */
void sr_consensus_flush(struct sr_consensus *consensus, uint64_t index);
/* Let this node's log forget all entries up to @index, on disk and in libraft's memory. That takes
 * some seconds after @index is applied, also on an idle cluster. It takes longer while the log is
 * held: for a member that fetches a snapshot, or by sr_consensus_hold. A member that is down and
 * lacks these entries will need a snapshot. Returns whether they are forgotten: ask until they are,
 * and again after a start. Does not block. Any thread. */
bool sr_consensus_truncate_log(struct sr_consensus *consensus, uint64_t index);
/* From the next tick on, keep the entries from @index on on disk. 0: no longer. There is one such
 * hold. Any thread. */
void sr_consensus_hold(struct sr_consensus *consensus, uint64_t index);
/* Stop everything in order, the applier too, and free it. Blocks. */
void sr_consensus_stop(struct sr_consensus *consensus);

/* Propose a command. Any thread. False when too much waits already (SR_PROPOSALS_WAITING_MAX,
 * SR_PROPOSAL_BYTES_WAITING_MAX): nothing happened, and the caller keeps the proposal and answers
 * TOO_MANY_REQUESTS. Later refusals come as answers to its origin:
 *   NO_LEADER         not proposed: no leader for too long, or this node's disk does not answer
 *   TIMED_OUT_LEADER  forwarded to a leader that was lost: outcome unknown
 *   TIMED_OUT         in the log of a leader that cannot commit it: outcome unknown
 *   TOO_MANY_REQUESTS the leader has too much to do; did not happen
 *   NO_SPACE          this node leads, and its disk is full; did not happen
 *   REQUEST_TOO_LARGE no log entry can hold it; did not happen
 *   STOPPED           this node is stopping; did not happen */
bool sr_consensus_propose(struct sr_consensus *consensus, struct sr_proposal *proposal);

/* Ask for the index of a linearizable read. False as above. The answer comes when this node has
 * applied everything that was acknowledged before the call: error NONE and the index. Otherwise it
 * is NO_LEADER, TIMED_OUT or STOPPED. If the leader changes in between, consensus asks the new one
 * by itself. */
bool sr_consensus_read(struct sr_consensus *consensus, struct sr_read *read);

/* What the leader last said of each member, in the cluster record or in libraft's configuration.
 * Returns how many there are. @ret_age_ms: how old that is; UINT64_MAX: nothing is known. Any
 * thread of any node. */
size_t sr_consensus_progress(const struct sr_consensus *consensus,
                             struct sr_member_progress out[SR_MEMBERS_MAX], uint64_t *ret_age_ms);
/* @member has fetched @bytes of a snapshot of this node, of @total. Both 0: it fetches none. Any
 * thread. */
void sr_consensus_snapshot_progress(struct sr_consensus *consensus, uint64_t member, uint64_t bytes,
                                    uint64_t total);

/* What this node knows now. Any thread. */
void sr_consensus_info(const struct sr_consensus *consensus, struct sr_consensus_info *ret_info);

/* Tell the leader what this node found at a replica check. Without a leader, the report is lost.
 * Any thread. */
void sr_consensus_report_hash(struct sr_consensus *consensus, uint64_t index, int64_t revision,
                              const uint8_t hash[32]);
/* The newest report of each member that this node received while it led. Returns how many there
 * are. Any thread. */
size_t sr_consensus_hash_reports(const struct sr_consensus *consensus,
                                 struct sr_hash_report out[SR_MEMBERS_MAX]);

const struct sr_consensus_metrics *sr_consensus_metrics(const struct sr_consensus *consensus);
const struct sr_peers *sr_consensus_peers(const struct sr_consensus *consensus);

#endif
