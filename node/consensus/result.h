/* SPDX-License-Identifier: Apache-2.0
 *
 * Routes results from the consensus loop and the storage thread to the client loops.
 *
 * Each client loop generates a random origin at startup. Commands and reads carry that origin and a
 * sequence number. The thread that determines the outcome posts a struct sr_result to the origin's
 * mailbox. If the call was canceled in the meantime, its sequence number is unknown and the result
 * is dropped.
 *
 * Every node applies every command, and applies it again when it replays the log. Only the process
 * that proposed a command has a mailbox for its origin, so only that one responds. With fixed
 * origins, an old command could complete a new call that has the same sequence number.
 */
#ifndef SR_NODE_CONSENSUS_RESULT_H
#define SR_NODE_CONSENSUS_RESULT_H

#include "base/buf.h"
#include "base/mailbox.h"
#include "node/consensus/core/proposal.h"
#include "proto/api_error.h"

/* The receiver owns a result, with its body and leases, and frees it with sr_result_free. */
struct sr_result {
    struct sr_msg msg;
    uint64_t sequence;
    enum sr_api_error error;
    bool is_stored;     /* commands: as in struct sr_outcome */
    bool wrote_nothing; /* likewise */
    /* For commands: the revision and the term for the response's header, which the client loop
     * adds. They are those of the command, because the store may have advanced by then. */
    int64_t revision;
    uint64_t term;
    uint64_t index;               /* reads: storage has applied at least this */
    struct sr_buf body;           /* commands: the packed response without its header */
    struct sr_read_lease *leases; /* reads: the results of their lease queries */
    size_t lease_count;
    /* Set by local work outside consensus, such as a password check. Another member cannot forge
     * such a result, whereas it can commit a command with any sequence number. A call that waits
     * for local work therefore accepts no other result. */
    bool is_local;
    /* When a command was applied, or a read index was reached. Other results have no reading. */
    struct sr_wait_reading finished;
};

void sr_result_free(struct sr_result *result); /* accepts NULL */

/* A node needs up to 14: one for each of at most 8 client loops, for 2 proposers (proposer.h), and
 * for 4 concurrent joins. Exceeding this aborts the node. */
#define SR_ORIGINS_MAX 16

/* Filled before threads start, read-only afterward. That is why it needs no lock. The mailboxes
 * must outlive consensus, which posts results until it has stopped. */
struct sr_origins {
    size_t count;
    struct {
        uint64_t origin;
        struct sr_mailbox *mailbox;
    } entries[SR_ORIGINS_MAX];
};

/* Generates an origin for the loop that owns @mailbox. It is never 0, which marks the commands that
 * the consensus core proposes itself. */
uint64_t sr_origins_add(struct sr_origins *origins, struct sr_mailbox *mailbox);
/* NULL when the origin belongs to another node, or to an earlier run of this one. */
struct sr_mailbox *sr_origins_find(const struct sr_origins *origins, uint64_t origin);
/* Posts a result without a body to @origin, if it is local. Consensus uses this for a command that
 * was rejected or has timed out, since apply may never produce a result for it. It passes 0 as
 * @index. */
void sr_origins_post_result(const struct sr_origins *origins, uint64_t origin, uint64_t sequence,
                            enum sr_api_error error, uint64_t index);
/* Posts the result of @read, and frees it. Its leases move to the result. It is freed even if its
 * origin is unknown. */
void sr_origins_complete_read(const struct sr_origins *origins, struct sr_read *read,
                              enum sr_api_error error);

#endif
