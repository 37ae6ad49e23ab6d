/* SPDX-License-Identifier: Apache-2.0
 *
 * What members say of themselves. The leader tells everybody each second how far each member is.
 * And each member reports what it found at a replica check.
 */
#ifndef SR_NODE_CONSENSUS_CORE_PROGRESS_H
#define SR_NODE_CONSENSUS_CORE_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

/* The leader tells the progress each second. After this long it says nothing about now. */
#define SR_PROGRESS_AGE_MS_MAX 10000

/* The role that a member has in libraft's configuration. The cluster record may want another. */
enum sr_role { SR_ROLE_NONE, SR_ROLE_LEARNER, SR_ROLE_VOTER };

struct sr_member_progress {
    uint64_t id;
    enum sr_role role;
    bool up;          /* the leader can talk to it */
    bool caught_up;   /* it has nearly all of the log, and is not impaired (decision 0074) */
    bool rolled_back; /* its log lacks what it once had: it has no vote until it has caught up */
    uint64_t match_index;    /* it certainly has the log up to here */
    uint64_t snapshot_bytes; /* of a snapshot that it is fetching */
    uint64_t snapshot_total; /* 0: it fetches none */
};

/* The state hash of a member at a replica check (storage/state/cluster/cluster.h). */
struct sr_hash_report {
    uint64_t member;
    uint64_t index;
    int64_t revision;
    uint8_t hash[32];
};

#endif
