/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when the leader proposes the next step of an index's build or drop, and how large that
 * is (decision 0294). It reads no clock and no state, so its results depend only on the samples
 * that it has been given. Used by one thread.
 */
#ifndef SR_NODE_CLUSTER_INDEX_PACER_H
#define SR_NODE_CLUSTER_INDEX_PACER_H

#include <stdbool.h>
#include <stdint.h>

/* How many steps a member may have left to apply. A follower reports its applied index when it
 * acknowledges a later entry, so even a fast one seems two steps behind. */
#define SR_INDEX_PACER_WINDOW 4

/* What the leader knows at one time. */
struct sr_index_sample {
    uint64_t now_ns; /* monotonic */
    uint64_t applied_index;
    uint64_t followers_applied_index; /* the lowest; UINT64_MAX: there is no follower */
    bool awaits_flush;                /* further steps would soon make apply wait for a flush */
};

/* A step that this node has proposed and applied. */
struct sr_index_step {
    uint32_t cost;
    uint64_t proposed_ns; /* monotonic */
    uint64_t apply_ns;    /* how long apply took for it */
};

/* Initialize to zero. */
struct sr_index_pacer {
    struct sr_index_step step; /* the last one */
    uint64_t step_end_ns;
    uint64_t pause_ns;  /* after it */
    uint64_t commit_ns; /* the moving average of a step's time outside apply */
    uint64_t step_indexes[SR_INDEX_PACER_WINDOW]; /* applied after the last steps, oldest first */
};

/* Exactly one member is not 0. */
struct sr_index_pace {
    uint32_t cost;    /* propose a step of this cost now; at most SR_INDEX_STEP_COST */
    uint64_t wait_ns; /* take another sample after this time */
};

/* Records @step, with the first @sample after it. */
void sr_index_pacer_record(struct sr_index_pacer *pacer, struct sr_index_step step,
                           struct sr_index_sample sample);
/* Returns what to do at the time of @sample. */
struct sr_index_pace sr_index_pacer_next(const struct sr_index_pacer *pacer,
                                         struct sr_index_sample sample);

#endif
