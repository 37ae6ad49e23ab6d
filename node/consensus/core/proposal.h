/* SPDX-License-Identifier: Apache-2.0
 *
 * What callers ask of consensus: to propose a command, or to find an index to read at. Each request
 * is one allocation that goes from mailbox to list, and its owner changes with it.
 */
#ifndef SR_NODE_CONSENSUS_CORE_PROPOSAL_H
#define SR_NODE_CONSENSUS_CORE_PROPOSAL_H

#include <stdbool.h>
#include <stdint.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/mailbox.h"

/* A command to be proposed. If propose succeeds, consensus owns it. */
struct sr_proposal {
    struct sr_msg msg;
    uint64_t origin;
    uint64_t sequence;
    struct sr_buf command; /* packed strongroom.Command */
    uint64_t deadline_ms;  /* consensus fills it in */
};
static inline void sr_proposal_free(struct sr_proposal *proposal) /* NULL is fine */
{
    if (proposal != NULL) {
        sr_buf_close(&proposal->command);
        sr_free(proposal);
    }
}

/* A question about a lease, and the leader's answer. */
struct sr_read_lease {
    int64_t id;
    uint64_t left_ms; /* see sr_lease_remaining_ms in storage/mvcc/lease/leases.h */
};

/* A linearizable read that needs an index. It can ask the leader about leases, too. */
struct sr_read {
    struct sr_msg msg;
    uint64_t origin;
    uint64_t sequence;
    uint64_t deadline_ms; /* this and the next: consensus fills them in */
    uint64_t index;
    struct sr_read_lease *leases; /* owned */
    size_t lease_count;           /* at most SR_LEASE_QUERIES_MAX */
    bool renews;                  /* let them begin anew, unless they have run out */
    size_t position;              /* consensus fills it in: of the first one in its question */
};
static inline void sr_read_free(struct sr_read *read) /* NULL is fine */
{
    if (read != NULL) {
        sr_free(read->leases);
        sr_free(read);
    }
}
#endif
