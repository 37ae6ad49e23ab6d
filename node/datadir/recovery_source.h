/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens a recovery source: the data directory of a member of a cluster that has permanently lost
 * quorum. Even opening a directory can modify it, so it is read through a copy.
 */
#ifndef SR_NODE_DATADIR_RECOVERY_SOURCE_H
#define SR_NODE_DATADIR_RECOVERY_SOURCE_H

#include <limits.h>

#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

struct sr_recovery_source {
    const char *dir;                        /* its data directory; borrowed */
    struct sr_master_key_source master_key; /* its master key; borrowed */
    int lock_fd;                            /* the lock of the original, which we hold; -1: none */
    char copy[PATH_MAX];
    struct sr_keyring *keyring;
    struct sr_store *store; /* of the copy; so is the log */
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state;

    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t stored_index; /* the durable applied index of its state */
    uint64_t last_term;    /* of the last entry of its log */
    uint64_t written_ms;   /* time of the last client write, in ms since 1970; 0: unknown */
    uint64_t changed_ms;   /* when one of its files last changed */
};

/* Lock @dir, so that no node starts on it. Copy it to @copy, which must not exist, and open the
 * copy. Close @ret in any case, also after an error. SR_REJECTED: a node runs on it. SR_KEY,
 * SR_CORRUPT, SR_IO, SR_NO_SPACE. */
int sr_recovery_source_open(const char *dir, struct sr_master_key_source master_key,
                            const char *copy, struct sr_recovery_source *ret, struct sr_err *err);
/* The same without a copy. Like a node's startup, this truncates a torn tail of the log. */
int sr_recovery_source_open_in_place(const char *dir, struct sr_master_key_source master_key,
                                     struct sr_recovery_source *ret, struct sr_err *err);
/* Closes the recovery source. The copy stays on disk. */
void sr_recovery_source_close(struct sr_recovery_source *source);

/* Returns the source whose log would win an election: the highest last term, then the longest
 * log. */
const struct sr_recovery_source *sr_recovery_source_best(const struct sr_recovery_source *sources,
                                                         size_t count);

/* Durably applies all log entries that the state does not have yet. Which of them were committed is
 * unknown, but any may have been acknowledged. */
int sr_recovery_source_replay(struct sr_recovery_source *source, struct sr_err *err);

#endif
