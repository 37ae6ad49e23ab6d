/* SPDX-License-Identifier: Apache-2.0
 *
 * Delays commands briefly so that they share a log entry (decision 0051). An entry costs as much as
 * 25 puts. Clients that receive their responses together usually send their next commands together,
 * so the first waits for the rest. There is no delay under light load.
 */
#ifndef SR_NODE_CONSENSUS_CORE_GROUP_COMMIT_H
#define SR_NODE_CONSENSUS_CORE_GROUP_COMMIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Initialize to zero, except for delay_ns. */
struct sr_group_commit {
    uint64_t delay_ns; /* maximum delay; 0: disabled */
    uint64_t deadline_ns;
    uint64_t committed_ns;
    size_t in_flight; /* commands submitted but not committed */
    size_t expected;  /* clients that got a response and have not sent again */
    size_t waiting;
    size_t waiting_bytes;
};

/* Records the arrival of @count commands with a total size of @bytes. */
void sr_group_commit_add(struct sr_group_commit *group_commit, size_t count, size_t bytes,
                         uint64_t now_ns);
/* Records that all waiting commands were appended, or forwarded to the leader. */
void sr_group_commit_submitted(struct sr_group_commit *group_commit);
/* Records that @count submitted commands are committed. */
void sr_group_commit_committed(struct sr_group_commit *group_commit, size_t count, uint64_t now_ns);
/* Returns how many more commands to wait for. 0, as always from deadline_ns on: submit now. */
size_t sr_group_commit_missing(const struct sr_group_commit *group_commit, uint64_t now_ns);

#endif
