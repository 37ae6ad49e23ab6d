/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the two requests to consensus: a proposal and a read index request. Each is allocated by
 * its caller and owns its buffers, and its ownership moves with it from mailbox to list.
 *
 * A request holds no pointer to its call, which may be canceled while consensus works on it.
 * Instead, its *origin* is the random ID of the mailbox that receives the result, and its
 * *sequence* identifies the call there (node/consensus/result.h). The embedded struct sr_msg links
 * it into one mailbox or list at a time.
 */
#ifndef SR_NODE_CONSENSUS_CORE_PROPOSAL_H
#define SR_NODE_CONSENSUS_CORE_PROPOSAL_H

#include <stdbool.h>
#include <stdint.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/mailbox.h"
#include "node/consensus/core/wait_clocks.h"

/* A command to propose. Consensus takes ownership if the propose call succeeds. */
struct sr_proposal {
    struct sr_msg msg;
    /* These repeat the fields in the packed command, so that consensus can report a failure without
     * unpacking it. Origin 0 is reserved for the core's own proposals, the expiries of leases,
     * which have no caller and are not counted among the pending proposals. */
    uint64_t origin;
    uint64_t sequence;
    /* The packed strongroom.Command. It is kept until its outcome is known, because it must be
     * proposed again if it is lost with a leader. */
    struct sr_buf command;
    /* When the proposal times out, on the monotonic clock. Consensus sets it. Without it, a
     * proposal would keep its caller waiting, and its memory, for as long as there is no quorum. A
     * command that has timed out may still be committed. */
    uint64_t deadline_ms;
    struct sr_wait_mark *mark; /* optional; it outlives both the call and consensus */
};
static inline void sr_proposal_free(struct sr_proposal *proposal) /* accepts NULL */
{
    if (proposal != NULL) {
        sr_buf_close(&proposal->command);
        sr_free(proposal);
    }
}

/* A lease query, and the leader's result. */
struct sr_read_lease {
    int64_t id;
    /* The remaining TTL. It is 0 if the leader can promise no time, and SR_LEASE_UNKNOWN if the
     * leader does not have the lease. A new leader promises no time until it has committed an
     * entry, because an earlier leader's expiry of the lease could still take effect. */
    uint64_t left_ms;
};

/* A request for the index of a linearizable read. It can also query or renew leases. Only the
 * leader tracks their TTLs, and it must prove that it still leads, just as for a read. A renewal
 * therefore needs no log entry. */
struct sr_read {
    struct sr_msg msg;
    uint64_t origin;
    uint64_t sequence;
    /* Set by consensus, like the index. It ends the wait if no leader or quorum responds. */
    uint64_t deadline_ms;
    /* The read completes once this node has applied this entry. The local state then has every
     * write that was acknowledged before the read began. */
    uint64_t index;
    struct sr_read_lease *leases; /* owned */
    size_t lease_count;           /* at most SR_LEASE_QUERIES_MAX, to fit in one message */
    bool renews;                  /* restart their TTL, unless they have expired */
    /* Set by consensus on a follower, which sends the leases of many reads in one message: the
     * offset of this read's first result in the leader's reply. */
    size_t position;
    struct sr_wait_mark *mark;       /* as in a proposal */
    struct sr_wait_reading finished; /* set by consensus if the read succeeds */
};
static inline void sr_read_free(struct sr_read *read) /* accepts NULL */
{
    if (read != NULL) {
        sr_free(read->leases);
        sr_free(read);
    }
}
#endif
