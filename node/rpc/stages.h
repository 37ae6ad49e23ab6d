/* SPDX-License-Identifier: Apache-2.0
 *
 * Divides the duration of a call into stages, for the slow-call log
 * (docs/operations/slow-calls.md).
 *
 * A call is in exactly one stage at a time, so the stages add up to its duration. It starts in the
 * queue, and can enter a stage repeatedly. The transitions reuse times that the loop has read for
 * other purposes, so that fast calls do not pay for the measurement.
 */
#ifndef SR_NODE_RPC_STAGES_H
#define SR_NODE_RPC_STAGES_H

#include "base/metrics.h"

enum sr_call_stage {
    SR_STAGE_QUEUE,       /* arriving, being prepared, or waiting for its loop or for memory */
    SR_STAGE_SHARE,       /* delayed because its identity exceeds a share */
    SR_STAGE_REPLICATION, /* waiting for other members */
    SR_STAGE_SYNC,        /* waiting for this node's Raft log */
    SR_STAGE_APPLY,       /* waiting for this node's storage thread */
    SR_STAGE_READ,        /* reading the state, and building the response */
    SR_STAGES
};

/* As in logs and metrics. */
static inline const char *sr_stage_name(enum sr_call_stage stage)
{
    static const char *const names[SR_STAGES] = {"queue", "share", "replication",
                                                 "sync",  "apply", "read"};
    return names[stage];
}

/* Initialize to zero. Use it only on the loop of its call. */
struct sr_stages {
    enum sr_call_stage current;
    uint64_t total_ns; /* the sum of spent_ns, and so the call's age at the last transition */
    uint64_t spent_ns[SR_STAGES];
};

/* Ends the current stage at the call's age @age_ns, and starts @next. An age before the last
 * transition adds nothing. */
static inline void sr_stages_enter(struct sr_stages *stages, enum sr_call_stage next,
                                   uint64_t age_ns)
{
    if (age_ns > stages->total_ns) {
        stages->spent_ns[stages->current] += age_ns - stages->total_ns;
        stages->total_ns = age_ns;
    }
    stages->current = next;
}

struct sr_stage_metrics {
    struct sr_counter slow_calls[SR_STAGES]; /* by their slowest stage */
};

#endif
