/* SPDX-License-Identifier: Apache-2.0
 *
 * Does a running member's part in its own repairs (decision 0366), once a second, on its own
 * thread:
 *
 *   before   it keeps DIR/repair-peers current, because a corrupt node cannot read its membership
 *   start    it notices that the member has diverged or is outdated, or that a repair is requested
 *   after    it destroys the old data once the new copy is verified
 */
#ifndef SR_NODE_CLUSTER_REPAIR_TASK_H
#define SR_NODE_CLUSTER_REPAIR_TASK_H

#include "node/consensus/proposer.h"
#include "node/datadir/datadir.h"

/* What outlives a restart within the process. Initialize it to zero. It belongs to the task's
 * thread while that runs. */
struct sr_repair_memory {
    bool is_repairable;     /* like DIR/repair-peers, which can be lost with the data */
    bool has_lost_database; /* at the last failure, the open database was no longer in the directory
                             */
    uint64_t next_attempt_ms; /* the earliest time to stop for a repair; monotonic */
};

/* All pointers must outlive the task. */
struct sr_repair_task_options {
    const char *name; /* of this node */
    const struct sr_datadir *dir;
    struct sr_store *store;
    struct sr_consensus *consensus;
    struct sr_proposer *proposer;
    struct sr_repair_memory *memory;
    /* The node should stop, and request a repair. Called on the task's thread. */
    void (*on_needed)(void *arg, Strongroom__Repair__Cause cause);
    void *arg;
};

struct sr_repair_task;

struct sr_repair_task *sr_repair_task_start(const struct sr_repair_task_options *options);
/* Stops and frees @task. Call after sr_proposer_stop, and before consensus stops. Accepts NULL. */
void sr_repair_task_stop(struct sr_repair_task *task);

/* Makes the membership have the repair key of this node's master key, or none if @is_sealing.
 * Blocks for a commit if that is a change. The next call retries a failure. Any thread but an event
 * loop; it uses neither the callback nor the memory of @node. */
void sr_repair_register_key(const struct sr_repair_task_options *node, bool is_sealing);
/* Withdraws the repair keys of all members, after this node has been unsealed. A member that was
 * stopped or cut off could not announce its seal, and neither could the last ones of a sealed
 * cluster. So each member counts as sealed until it runs, and registers its key again.
 *
 * Returns false if the call must be repeated. Blocks and uses @node like the function above. */
bool sr_repair_withdraw_keys(const struct sr_repair_task_options *node);
/* Marks the voters that this node's rollback check has skipped, so that a repair keeps their data,
 * and clears this member's own mark. Blocks, retries, and uses @node like sr_repair_register_key.
 */
void sr_repair_report_skips(const struct sr_repair_task_options *node);

#endif
