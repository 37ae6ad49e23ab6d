/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens a recovery source: the data directory of a member of a cluster that has permanently lost
 * quorum. Even opening a directory can modify it, so it is read through a copy.
 *
 * The original may be the last copy of the data, and must stay usable for another attempt. A
 * recovery opens all surviving directories, chooses the best, replays its log, and creates a new
 * cluster from its state (decision 0012). The functions block.
 */
#ifndef SR_NODE_DATADIR_RECOVERY_SOURCE_H
#define SR_NODE_DATADIR_RECOVERY_SOURCE_H

#include <limits.h>

#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

struct sr_recovery_source {
    const char *dir;                        /* its data directory; borrowed */
    struct sr_master_key_source master_key; /* its master key; borrowed */
    /* The lock of the original, which keeps a node from starting on it; -1: none. */
    int lock_fd;
    char copy[PATH_MAX];
    struct sr_keyring *keyring;
    struct sr_store *store; /* of the copy; so is the log */
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state;

    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t stored_index; /* the durable applied index of its state */
    uint64_t last_term;    /* of the last entry of its log */
    uint64_t written_ms;   /* time of the last command, in ms since 1970; 0: unknown */
    /* When its log or state was last modified, in ms since 1970; 0 without a copy. A recent time
     * shows that the old cluster may still be running. */
    uint64_t changed_ms;
};

/* Locks @dir, so that no node starts on it. Copies it to @copy, which must not exist, and opens the
 * copy. Close @ret in any case, also after an error. SR_REJECTED: a node runs on it. SR_NOT_FOUND:
 * it is no data directory. Other errors include SR_FORMAT, SR_KEY, SR_CORRUPT, SR_IO, and
 * SR_NO_SPACE. */
int sr_recovery_source_open(const char *dir, struct sr_master_key_source master_key,
                            const char *copy, struct sr_recovery_source *ret, struct sr_err *err);
/* The same without a copy, for commands that examine a stopped member, such as `node check`. Like a
 * node's startup, this truncates a torn tail of the log, and can create a segment. A caller that
 * runs as root must give that to the node's user. */
int sr_recovery_source_open_in_place(const char *dir, struct sr_master_key_source master_key,
                                     struct sr_recovery_source *ret, struct sr_err *err);
/* Closes the recovery source. The copy stays on disk. */
void sr_recovery_source_close(struct sr_recovery_source *source);

/* Returns the source whose log would win an election: the highest last term, then the longest log.
 * A longer log of an earlier term can end in entries that a later leader has replaced. @count must
 * not be 0. */
const struct sr_recovery_source *sr_recovery_source_best(const struct sr_recovery_source *sources,
                                                         size_t count);

/* Durably applies all log entries that the state does not have yet. Which of them were committed is
 * unknown, but any may have been acknowledged. Applying cannot be undone, so a member that was
 * opened in place must not serve afterward. Fails as the log and the store. */
int sr_recovery_source_replay(struct sr_recovery_source *source, struct sr_err *err);

#endif
