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
    bool is_repairable;     /* as in DIR/repair-peers, which can be lost with the data */
    bool has_lost_database; /* at the last failure, the open database was no longer in the directory
                             */
    uint64_t next_attempt_ms;       /* the earliest time to stop for a repair; monotonic */
    atomic_bool is_blocked_by_disk; /* a needed repair cannot start; any thread may read it */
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

#endif
