/* SPDX-License-Identifier: Apache-2.0
 *
 * Routes results from the consensus loop and the storage thread to the client loops.
 *
 * Each client loop generates a random origin at startup. Commands and reads carry that origin and a
 * sequence number. The thread that determines the outcome posts a struct sr_result to the origin's
 * mailbox. If the call was canceled in the meantime, its sequence number is unknown and the result
 * is dropped.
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
    struct sr_read_lease *leases; /* reads: the results of their lease queries */
    size_t lease_count;
    /* Produced by a thread of this node. Another member cannot forge such a result, whereas it can
     * commit a command with any sequence number. */
    bool is_local;
};

void sr_result_free(struct sr_result *result); /* accepts NULL */

#define SR_ORIGINS_MAX 16

/* Filled before threads start, read-only afterward. */
struct sr_origins {
    size_t count;
    struct {
        uint64_t origin;
        struct sr_mailbox *mailbox;
    } entries[SR_ORIGINS_MAX];
};

/* Generates an origin for the loop that owns @mailbox. */
uint64_t sr_origins_add(struct sr_origins *origins, struct sr_mailbox *mailbox);
/* NULL when the origin belongs to another node, or to an earlier run of this one. */
struct sr_mailbox *sr_origins_find(const struct sr_origins *origins, uint64_t origin);
/* Posts a result without a body to @origin, if it is local. */
void sr_origins_post_result(const struct sr_origins *origins, uint64_t origin, uint64_t sequence,
                            enum sr_api_error error, uint64_t index);
/* Posts the result of @read, and frees it. */
void sr_origins_complete_read(const struct sr_origins *origins, struct sr_read *read,
                              enum sr_api_error error);

#endif
