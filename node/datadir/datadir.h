/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and checks a node's data directory. docs/architecture.md describes its files, and
 * proto/file_names.h names them.
 *
 * A new directory is created in this order: subdirectories, keyring, format file. The format file
 * records when the log has been started. From then on a missing file means data loss, and the node
 * does not start. It never reinitializes itself, because a node that loses its votes can violate
 * Raft's safety.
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
    uint64_t compatible;            /* optional features of the format; unknown ones are kept */
    uint64_t incarnation;           /* random; identifies this instance of the directory */
    struct sr_incarnations initial; /* that bootstrapped the cluster; empty: this node joined */
    bool started;                   /* its log has been started before */
    bool removed;                   /* the cluster has removed its member: no node may run on it */
    int lock_fd;
    struct sr_keyring *keyring;
    Strongroom__V1__LineageFile *lineage; /* as of the start of consensus; owned */
};

/* Creates the directory of @config if it is missing, takes its lock, and gets its bootstrap state,
 * which is durable on return. The caller closes *@ret_lock_fd if it was set, also after an error.
 * SR_EXISTS (without @err): the node is part of a cluster. Otherwise as sr_datadir_open. */
int sr_datadir_begin_bootstrap(const struct sr_config *config, int *ret_lock_fd,
                               struct sr_bootstrap_state *ret, struct sr_err *err);
/* Opens the directory of @config, takes its lock, and unlocks its keyring with the master key. A
 * new directory is initialized only after a join or a completed bootstrap. SR_REJECTED (in use, or
 * another cluster's or member's), SR_REMOVED, SR_FORMAT (newer, or not ours), SR_KEY, SR_CORRUPT (a
 * file is missing), SR_IO. */
int sr_datadir_open(const struct sr_config *config, struct sr_datadir *ret_dir, struct sr_err *err);
/* The checks of sr_datadir_open that need neither lock nor key, with its errors. Only reads.
 * @ret_dir needs no close. SR_NOT_FOUND: the directory is new. */
int sr_datadir_check(const struct sr_config *config, struct sr_datadir *ret_dir,
                     struct sr_err *err);
/* Check that the format file, the keyring, DIR/joined, and the lock of the open @dir are unchanged.
 * SR_CORRUPT; SR_REJECTED: only the lock is lost; SR_IO, SR_NO_SPACE: unknown. Any thread that may
 * block; @err is not NULL. */
int sr_datadir_verify(const struct sr_datadir *dir, const struct sr_config *config,
                      struct sr_err *err);
/* Reads which cluster and member the directory @path belongs to, even if that member was removed.
 * SR_NOT_FOUND, SR_FORMAT, SR_CORRUPT, SR_IO. */
int sr_datadir_identity(const char *path, uint64_t *ret_cluster_id, uint64_t *ret_member_id,
                        struct sr_err *err);
/* Reads DIR/lineage into @dir, which sr_datadir_open does too. SR_CORRUPT, SR_IO. */
int sr_datadir_read_lineage(struct sr_datadir *dir, struct sr_err *err);
/* Durably replaces DIR/lineage, and then the copy in @dir, into which @file may point. Only while
 * no other thread uses @dir. SR_IO, SR_NO_SPACE. */
int sr_datadir_set_lineage(struct sr_datadir *dir, const Strongroom__V1__LineageFile *file,
                           struct sr_err *err);
/* Durably records in the format file that the log has been started. */
int sr_datadir_mark_started(struct sr_datadir *dir, struct sr_err *err);
/* Durably records in the format file that this member was removed, according to its own log.
 * Opening the directory then always fails with SR_REMOVED. */
int sr_datadir_mark_removed(struct sr_datadir *dir, struct sr_err *err);
/* Writes @reason to DIR/diverged. The directory may hold the last copy of some data, so `strongroom
 * node rebuild` requires confirmation. */
int sr_datadir_mark_diverged(const struct sr_datadir *dir, const char *reason, struct sr_err *err);
/* Records a removal or divergence, as above, if that is the @failure with which the node exits. An
 * error is only logged. */
void sr_datadir_record_failure(struct sr_datadir *dir, const struct sr_err *failure);
void sr_datadir_close(struct sr_datadir *dir);

#endif
