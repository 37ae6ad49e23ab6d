/* SPDX-License-Identifier: Apache-2.0
 *
 * Delays commands briefly so that they share a log entry (decision 0051). An entry costs as much as
 * 25 puts. Clients that receive their responses together usually send their next commands together,
 * so the first waits for the rest. There is no delay for a small group, where it would cost more
 * than sharing saves.
 *
 * Each entry needs a sync on every member and a round of messages, however few commands it holds.
 * The group's size is estimated as the commands that are waiting, plus those in flight, plus the
 * clients that have just received a response. Submitting as soon as that many are waiting avoids
 * the full delay. A wrong estimate costs at most delay_ns on each node that a command passes
 * through, and never affects correctness.
 *
 * The struct only counts: the caller queues the commands. Use it from one thread, with times from
 * the monotonic clock.
 */
#ifndef SR_NODE_CONSENSUS_CORE_GROUP_COMMIT_H
#define SR_NODE_CONSENSUS_CORE_GROUP_COMMIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Initialize to zero, except for delay_ns. */
struct sr_group_commit {
    uint64_t delay_ns; /* maximum delay; 0: disabled */
    /* When the delay of the oldest waiting command ends. Later arrivals do not extend it. */
    uint64_t deadline_ns;
    /* The time of the last commit. Clients that stay silent for long after it are no longer
     * expected. */
    uint64_t committed_ns;
    size_t in_flight; /* commands submitted but not committed */
    size_t expected;  /* clients that got a response and have not sent again */
    /* The commands that are not submitted yet, and their size. A large group is submitted at once,
     * because a still larger entry would save little. */
    size_t waiting;
    size_t waiting_bytes;
};

/* Records the arrival of @count commands with a total size of @bytes. */
void sr_group_commit_add(struct sr_group_commit *group_commit, size_t count, size_t bytes,
                         uint64_t now_ns);
/* Records that the waiting commands were appended, or forwarded to the leader. All count as
 * submitted, even if some need a further entry. This resets the estimate, so that lost commands and
 * departed clients do not delay later groups. */
void sr_group_commit_submitted(struct sr_group_commit *group_commit);
/* Records that @count submitted commands are committed. Their clients now get responses, and are
 * expected to send again. */
void sr_group_commit_committed(struct sr_group_commit *group_commit, size_t count, uint64_t now_ns);
/* Returns how many more commands to wait for. 0 means to submit now, and is always the result from
 * deadline_ns on. A count, unlike a flag, lets the loop sleep until that many have arrived. */
size_t sr_group_commit_missing(const struct sr_group_commit *group_commit, uint64_t now_ns);

#endif
