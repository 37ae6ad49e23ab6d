/* SPDX-License-Identifier: Apache-2.0
 *
 * Group commit: when commands wait for each other (decision 0051). An entry costs as much as
 * twenty-five puts. Clients that were answered together mostly come back together, so the first of
 * them waits a moment for the rest. Under a light load nobody waits.
 */
#ifndef SR_NODE_CONSENSUS_CORE_GROUP_COMMIT_H
#define SR_NODE_CONSENSUS_CORE_GROUP_COMMIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* It begins as zeros, but for delay_ns. */
struct sr_group_commit {
    uint64_t delay_ns; /* the longest wait; 0: nobody waits */
    uint64_t deadline_ns;
    uint64_t committed_ns;
    size_t in_flight; /* commands that have left, and are not committed */
    size_t expected;  /* answered, and not back yet */
    size_t waiting;
    size_t waiting_bytes;
};

/* @count commands of @bytes together have come. */
void sr_group_commit_add(struct sr_group_commit *group_commit, size_t count, size_t bytes,
                         uint64_t now_ns);
/* All that waited have left: into the log, or to the leader. */
void sr_group_commit_submitted(struct sr_group_commit *group_commit);
/* @count commands that left here are committed. */
void sr_group_commit_committed(struct sr_group_commit *group_commit, size_t count, uint64_t now_ns);
/* For how many more the waiting ones wait. 0: they may leave, as always from deadline_ns on. */
size_t sr_group_commit_missing(const struct sr_group_commit *group_commit, uint64_t now_ns);

#endif
