/* SPDX-License-Identifier: Apache-2.0
 *
 * A copy of the node's state under the active data key, which takes the place of the state at a
 * stop (decision 0064).
 *
 *   state ─snapshot─► DIR/reencrypt ─follows the log─► same index, same hash ─► directories
 * exchanged
 *
 * The exchange is one atomic rename, and the log stays as it is. So whatever a start finds in
 * DIR/reencrypt is of no use: an unfinished copy, or the old state.
 *
 * All functions block. One thread at a time.
 */
#ifndef SR_NODE_ENCRYPTION_REENCRYPT_H
#define SR_NODE_ENCRYPTION_REENCRYPT_H

#include "node/consensus/consensus.h"
#include "node/datadir/datadir.h"

/* Its owner sets the first five fields. The others begin as zeros. */
struct sr_reencrypt {
    const struct sr_datadir *dir;
    struct sr_store *store;
    struct sr_raftlog *log;
    struct sr_consensus *consensus;
    const atomic_bool *stop; /* once true, long work ends with SR_CLOSED */

    bool may_use_reserve;  /* the next copy frees disk space, so it may use the disk's reserve */
    struct sr_store *copy; /* NULL: there is none yet */
    uint64_t flushed_ns;
    atomic_uint percent; /* any thread may read it */
};

/* Make the copy, and hold the log for it. SR_NO_SPACE: the disk has no room for a second state.
 * After an error of this or the next function, discard the copy. */
int sr_reencrypt_copy(struct sr_reencrypt *reencrypt, const struct sr_config *config,
                      struct sr_err *err);
/* Apply the log to the copy, until it is close behind the state. */
int sr_reencrypt_catch_up(struct sr_reencrypt *reencrypt, struct sr_err *err);
/* Remove DIR/reencrypt, if it is there, and hold the log no longer. */
int sr_reencrypt_discard(struct sr_reencrypt *reencrypt, struct sr_err *err);
/* After consensus has stopped: apply the rest, and exchange the directories. From then on the store
 * can only be closed. SR_CORRUPT: the copy differs, and the state stays. */
int sr_reencrypt_install(struct sr_reencrypt *reencrypt, struct sr_err *err);

#endif
