/* SPDX-License-Identifier: Apache-2.0
 *
 * How the consensus loop and the storage thread answer a client loop.
 *
 * Each client loop draws a random origin at its start. Commands and reads carry this origin and a
 * sequence number. Whoever knows the outcome posts a struct sr_result to the mailbox of that
 * origin. If the call was given up in the meantime, nobody knows the sequence number any more, and
 * the answer is dropped.
 */
#ifndef SR_NODE_CONSENSUS_RESULT_H
#define SR_NODE_CONSENSUS_RESULT_H

#include "base/buf.h"
#include "base/mailbox.h"
#include "node/consensus/core/proposal.h"
#include "proto/api_error.h"

struct sr_result {
    struct sr_msg msg;
    uint64_t sequence;
    enum sr_api_error error;
    int64_t revision; /* commands: for the header */
    uint64_t term;
    uint64_t index;               /* reads: storage has applied at least this */
    struct sr_buf body;           /* commands: the packed response without its header */
    struct sr_read_lease *leases; /* reads: what they asked about leases */
    size_t lease_count;
    /* A thread of this node has found it out. No other member can make such an answer, as it can by
     * committing a command with any sequence. */
    bool is_local;
};

void sr_result_free(struct sr_result *result); /* NULL is fine */

#define SR_ORIGINS_MAX 16

/* Filled before threads start, read-only afterwards. */
struct sr_origins {
    size_t count;
    struct {
        uint64_t origin;
        struct sr_mailbox *mailbox;
    } entries[SR_ORIGINS_MAX];
};

/* Draw an origin for the loop behind @mailbox. */
uint64_t sr_origins_add(struct sr_origins *origins, struct sr_mailbox *mailbox);
/* NULL when the origin belongs to another node, or to an earlier run of this one. */
struct sr_mailbox *sr_origins_find(const struct sr_origins *origins, uint64_t origin);
/* Post an answer without a body to @origin, if it is ours. */
void sr_origins_post_result(const struct sr_origins *origins, uint64_t origin, uint64_t sequence,
                            enum sr_api_error error, uint64_t index);
/* Answer @read, and free it. */
void sr_origins_complete_read(const struct sr_origins *origins, struct sr_read *read,
                              enum sr_api_error error);

#endif
