/* SPDX-License-Identifier: Apache-2.0
 *
 * Attends to the open requests for erasures (decision 0401), on the controller's thread. The leader
 * lets those expire that got no approval in time, and closes the complete ones that apply could
 * not. Any voter approves those that its configuration lists.
 */
#ifndef SR_NODE_CLUSTER_ERASURE_REQUESTS_H
#define SR_NODE_CLUSTER_ERASURE_REQUESTS_H

#include "node/cluster/controller_loop.h"

/* What a pass through all open requests has found so far. */
struct sr_request_pass {
    int64_t awaiting;         /* the requests that await an approval */
    uint64_t first_expiry_ms; /* of those, on the clock of the grace periods; 0: none is ahead */
    uint64_t spent_ms;        /* on reading */
};

/* Initialize to zero. */
struct sr_request_task {
    struct sr_buf position; /* the last subject ID of the current pass; empty: none is running */
    struct sr_request_pass pass;
    uint64_t first_expiry_ms; /* of the last complete pass, for sr_policy_task_tick */
    uint64_t next_pass_ms;    /* monotonic */
};

/* Continues the pass through all open requests, or starts one that is due. Call it once a second.
 * Blocks while it proposes. */
void sr_request_task_tick(struct sr_request_task *task,
                          const struct sr_controller_loop_options *node);
void sr_request_task_close(struct sr_request_task *task);

#endif
