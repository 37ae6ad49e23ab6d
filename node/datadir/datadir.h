/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and checks a node's data directory. docs/architecture.md describes its files, and
 * proto/file_names.h names them.
 *
 * A new directory is created in this order: subdirectories, keyring, format file. The format file
 * records when the log has been started. From then on a missing file means data loss, and the node
 * does not start. It never reinitializes itself, because a node that loses its votes can violate
 * Raft's safety.
 *
 * The master key, which is stored elsewhere, wraps the data keys in the keyring. The lock keeps two
 * processes from using one directory. All functions block on the disk.
 */
#ifndef SR_NODE_DATADIR_DATADIR_H
#define SR_NODE_DATADIR_DATADIR_H

#include <limits.h>
#include <stdbool.h>

#include "node/config/config.h"
#include "node/datadir/bootstrap_file.h"
#include "node/datadir/lineage_file.h"
#include "storage/encryption/keyring.h"

struct sr_datadir {
    char path[PATH_MAX];
    char log_path[PATH_MAX];
    char state_path[PATH_MAX];
    char cluster_name[64]; /* only for messages */
    uint64_t
        cluster_id; /* the original one, to which files, snapshots, and the audit log are bound */
    uint64_t current_cluster_id; /* for peers, clients, and backups; differs after a promotion */
    uint64_t member_id;
    uint64_t compatible; /* optional features of the format; unknown ones are kept */
    /* A random number that identifies this instance of the directory. Peers reject a member that
     * returns with another one, because it has lost its votes and its log (decision 0024). */
    uint64_t incarnation;
    struct sr_incarnations initial; /* that bootstrapped the cluster; empty: this node joined */
    bool started;                   /* its log has been started before */
    bool removed;                   /* the cluster has removed its member: no node may run on it */
    int lock_fd;
    struct sr_keyring *keyring;
    /* The content of DIR/lineage, which lists the promotions that led to this cluster; owned. It is
     * not updated once consensus has started, because other threads then read this struct. */
    Strongroom__V1__LineageFile *lineage;
};

/* Creates the directory of @config if it is missing, takes its lock, and gets its bootstrap state,
 * which is durable on return, because the peers derive the cluster ID from it. The caller closes
 * *@ret_lock_fd if it was set, also after an error. SR_EXISTS (without @err): the node is part of a
 * cluster. Otherwise as sr_datadir_open. */
int sr_datadir_begin_bootstrap(const struct sr_config *config, int *ret_lock_fd,
                               struct sr_bootstrap_state *ret, struct sr_err *err);
/* Opens the directory of @config, takes its lock, and unlocks its keyring with the master key. A
 * new directory is initialized only after a join or a completed bootstrap. SR_REJECTED (in use, or
 * another cluster's or member's), SR_REMOVED, SR_FORMAT (an unsupported version, or not ours),
 * SR_KEY, SR_CORRUPT (a file is missing or corrupt), SR_IO, SR_NO_SPACE. */
int sr_datadir_open(const struct sr_config *config, struct sr_datadir *ret_dir, struct sr_err *err);
/* Checks the format file, the identity, and that no required file is missing, with the errors of
 * sr_datadir_open. It needs neither the lock nor a key, and does not read DIR/lineage. It only
 * reads, so it works while a node runs. @ret_dir needs no close. SR_NOT_FOUND: the directory is
 * new. */
int sr_datadir_check(const struct sr_config *config, struct sr_datadir *ret_dir,
                     struct sr_err *err);
/* Checks that the format file, the keyring, DIR/joined, and the lock of the open @dir are
 * unchanged. Without this, a node whose files are deleted would keep acknowledging writes (decision
 * 0070). Returns SR_CORRUPT if a file has changed, and SR_REJECTED if only the lock is lost. With
 * SR_IO or SR_NO_SPACE, the result is unknown. Any thread that may block; @err is not NULL. */
int sr_datadir_verify(const struct sr_datadir *dir, const struct sr_config *config,
                      struct sr_err *err);
/* Reads which cluster and member the directory @path belongs to, even if that member was removed,
 * because a recovery can still use its data. SR_INVALID (the path is too long), SR_NOT_FOUND,
 * SR_FORMAT, SR_CORRUPT, SR_IO. */
int sr_datadir_identity(const char *path, uint64_t *ret_cluster_id, uint64_t *ret_member_id,
                        struct sr_err *err);
/* Reads DIR/lineage into @dir, which sr_datadir_open does too. SR_CORRUPT, SR_IO. */
int sr_datadir_read_lineage(struct sr_datadir *dir, struct sr_err *err);
/* Durably replaces DIR/lineage, and then the copy in @dir, into which @file may point. Only while
 * no other thread uses @dir. SR_IO, SR_NO_SPACE. */
int sr_datadir_set_lineage(struct sr_datadir *dir, const Strongroom__V1__LineageFile *file,
                           struct sr_err *err);
/* Durably records in the format file that the log has been started. Call it once the vote and the
 * database exist, because every later start treats their absence as data loss. SR_IO,
 * SR_NO_SPACE. */
int sr_datadir_mark_started(struct sr_datadir *dir, struct sr_err *err);
/* Durably records in the format file that this member was removed, according to its own log.
 * Opening the directory then always fails with SR_REMOVED. */
int sr_datadir_mark_removed(struct sr_datadir *dir, struct sr_err *err);
/* Records in DIR/diverged the @reason why this node's log conflicts with the leader's. The
 * directory may hold the last copy of some data, so `strongroom node rebuild` then requires
 * confirmation. */
int sr_datadir_mark_diverged(const struct sr_datadir *dir, const char *reason, struct sr_err *err);
/* Records a removal or divergence, as above, if that is the @failure with which the node exits. An
 * error is only logged. */
void sr_datadir_record_failure(struct sr_datadir *dir, const struct sr_err *failure);
/* Releases the keyring and the lock. A @dir that was never opened must have a lock_fd of -1, or
 * this would close descriptor 0. */
void sr_datadir_close(struct sr_datadir *dir);

#endif
