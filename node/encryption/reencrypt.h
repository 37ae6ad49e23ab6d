/* SPDX-License-Identifier: Apache-2.0
 *
 * Re-encrypts the node's state: builds a copy under the active data key, which replaces the state
 * at shutdown (decision 0064).
 *
 *   state ─snapshot─► DIR/reencrypt ─log replay─► same index and hash ─► directories exchanged
 *
 * The exchange is one atomic rename, and the log is unchanged. Anything in DIR/reencrypt at startup
 * is therefore garbage: an unfinished copy, or the old state.
 *
 * All functions block. One thread at a time.
 */
#ifndef SR_NODE_ENCRYPTION_REENCRYPT_H
#define SR_NODE_ENCRYPTION_REENCRYPT_H

#include "node/consensus/consensus.h"
#include "node/datadir/datadir.h"

/* The owner sets the first five fields, and zeroes the others. */
struct sr_reencrypt {
    const struct sr_datadir *dir;
    struct sr_store *store;
    struct sr_raftlog *log;
    struct sr_consensus *consensus;
    const atomic_bool *stop; /* once true, long operations fail with SR_CLOSED */

    bool may_use_reserve;    /* the next copy frees disk space, so it may use the disk's reserve */
    struct sr_store *copy;   /* NULL: there is none yet */
    uint64_t started_copies; /* how many were granted their disk space */
    double sleep_share;      /* of its time, the last copy waited this much for its rate: 0 to 1 */
    uint64_t flushed_ns;
    uint64_t ready_ms;   /* monotonic: when the copy first caught up; 0: not yet */
    atomic_uint percent; /* any thread may read it */
};

/* Makes the copy, and holds back log truncation for it. SR_NO_SPACE: a second state does not fit on
 * the disk. SR_AGAIN: another copy has the space. After an error from this or the next function,
 * discard the copy. */
int sr_reencrypt_copy(struct sr_reencrypt *reencrypt, const struct sr_config *config,
                      struct sr_err *err);
/* Applies the log to the copy until it has nearly caught up with the state. */
int sr_reencrypt_catch_up(struct sr_reencrypt *reencrypt, struct sr_err *err);
/* Deletes DIR/reencrypt, if it exists, and releases its disk space and the hold on the log. */
int sr_reencrypt_discard(struct sr_reencrypt *reencrypt, struct sr_err *err);
/* After consensus has stopped: apply the rest, and exchange the directories. From then on the store
 * can only be closed. SR_CORRUPT: the copy differs, and the state stays. */
int sr_reencrypt_install(struct sr_reencrypt *reencrypt, struct sr_err *err);

#endif
