/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the two requests to consensus: a proposal and a read index request. Each is one
 * allocation whose ownership moves with it from mailbox to list.
 */
#ifndef SR_NODE_CONSENSUS_CORE_PROPOSAL_H
#define SR_NODE_CONSENSUS_CORE_PROPOSAL_H

#include <stdbool.h>
#include <stdint.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/mailbox.h"

/* A command to propose. Consensus takes ownership if the propose call succeeds. */
struct sr_proposal {
    struct sr_msg msg;
    uint64_t origin;
    uint64_t sequence;
    struct sr_buf command; /* packed strongroom.Command */
    uint64_t deadline_ms;  /* set by consensus */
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
    uint64_t left_ms; /* see sr_lease_remaining_ms in storage/mvcc/lease/leases.h */
};

/* A request for the index of a linearizable read. It can also query or renew leases. */
struct sr_read {
    struct sr_msg msg;
    uint64_t origin;
    uint64_t sequence;
    uint64_t deadline_ms; /* this field and the next are set by consensus */
    uint64_t index;
    struct sr_read_lease *leases; /* owned */
    size_t lease_count;           /* at most SR_LEASE_QUERIES_MAX */
    bool renews;                  /* restart their TTL, unless they have expired */
    size_t position;              /* set by consensus: offset of its first lease in the round */
};
static inline void sr_read_free(struct sr_read *read) /* accepts NULL */
{
    if (read != NULL) {
        sr_free(read->leases);
        sr_free(read);
    }
}
#endif
