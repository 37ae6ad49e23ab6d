/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the data directory of the first member of a new cluster. The caller builds the state in
 * between, from a recovery source (from_recovery_source.h) or from backups (storage/backup).
 *
 *   begin: identity, keyring, directories ──► the caller: state ──► finish: log, installation
 *
 * Everything is built in a work directory on the destination's file system, and is moved into place
 * at the end (destination.h). So a failure or crash before that leaves no partial data directory.
 *
 * A restore and a recovery are takeovers: the new cluster gets a higher generation than the old
 * one, and announces that at the backup targets, which stops the old one. It also merges the
 * control rows of those targets, which are the facts that must not go back in time, such as users
 * and holds.
 */
#ifndef SR_NODE_DATADIR_CREATE_H
#define SR_NODE_DATADIR_CREATE_H

#include <limits.h>

#include "base/buf.h"
#include "node/config/config.h"
#include "node/datadir/datadir.h"
#include "node/datadir/destination.h"
#include "proto/cluster.pb-c.h"
#include "storage/encryption/archive_key.h"
#include "storage/mvcc/store.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/audit/audit_offline.h"
#include "storage/state/backup/predecessor.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/takeover/install.h"

/* For how long the other configured members can join without a token (decision 0121). The time is
 * limited, because a listed machine may have been stolen. */
#define SR_RESERVED_HOURS 24
/* A format, whose argument is the peer address of the new node. The other configurations may be
 * older than that node, and then do not name it. */
#define SR_CREATE_JOIN_HINT                                                                        \
    "the other nodes join it if they start with an empty data_dir within 24 hours, and have "      \
    "%s in their cluster.members or cluster.join.peers"

/* The records that the new cluster has. */
struct sr_create_history {
    struct sr_store *store;
    int64_t revision;   /* the last of the old cluster; the store has skipped ahead from it */
    uint64_t commit_ms; /* of that revision */
};

/* What the backup targets have after the announcement. The old cluster can store changes until
 * then, so they are read again. All is borrowed. */
struct sr_create_inheritance {
    struct sr_bytes later_rows; /* that have arrived since the plan; a merged list */
    /* The backups that were read. The new cluster keeps all others, which may have more. */
    const struct sr_inherited *inherited;
    /* A target could not be read, so the new cluster must check its targets for legal holds before
     * it erases anything. */
    bool has_missed_sources;
    const struct sr_config_backup *backup; /* of the old cluster's last policy; NULL: unknown */
};

/* The takeover for which the directory is created (decision 0200). All is borrowed. */
struct sr_create_takeover {
    /* The signed generation, which has the new cluster's ID. It is NULL for an import or a
     * rehearsal, which replace no cluster. */
    Strongroom__SignedGeneration *generation;
    /* The secret whose signing key the generation names. It is NULL if the generation is. */
    const struct sr_backup_secret *backup_secret;
    /* The clusters that this takeover gives up. Their disks still have subject keys. */
    uint64_t *abandoned_clusters;
    size_t abandoned_count;
    /* The highest revision that any source shows. The new cluster continues above it, even if the
     * clock is wrong (decision 0382). It is below INT64_MAX / 2. */
    int64_t shown_revision;
    /* Called once the state is complete, and before the directory is installed. So a takeover that
     * fails in the long part stops no cluster, and none serves before it is announced. Set together
     * with the generation. */
    int (*announce)(void *arg, const struct sr_create_history *history,
                    struct sr_create_inheritance *ret, struct sr_err *err);
    void *arg;
};

/* The cluster that the state comes from. */
struct sr_create_source {
    uint64_t cluster_id;                      /* as in its state or its backups; 0: it is etcd */
    const Strongroom__Membership *membership; /* NULL: unknown */
    struct sr_create_takeover takeover;
};

struct sr_create {
    struct sr_config *config;
    const struct sr_destination *dest; /* borrowed */
    char path[PATH_MAX];               /* the work directory where it is made */
    uint64_t cluster_id;               /* random */
    uint64_t member_id;                /* random */
    struct sr_audit_origin origin;     /* a "restore" by this process; the caller may amend it */
    struct sr_create_takeover takeover;
    /* Makes sr_create_finish skip ahead to sr_first_revision, so that no revision of the old
     * cluster is issued again. The caller sets it, unless it skips while it builds the state. */
    bool skips_revisions;
    /* The rows of other sources, which sr_create_finish installs. The caller may set this to a
     * borrowed merged list. */
    struct sr_bytes control_rows;
    /* As in struct sr_create_history; the caller of a takeover sets them. */
    int64_t old_revision;
    uint64_t old_commit_ms;
    uint64_t old_term; /* with skips_revisions: of the last entry that the source has applied */
    /* The backups that are part of that history, which the caller may add. It borrows from them. */
    struct sr_predecessors predecessors;
    struct sr_control_installed merged; /* finish adds what it installs */
    struct sr_datadir dir;
    struct sr_buf configuration; /* with this member as the only voter, as libraft encodes it */
    struct sr_buf membership;    /* packed; it reserves slots for the other configured members */
};

/* The new cluster gets the level cluster.max_feature_level. Returns SR_REJECTED if that is below
 * @level, which is that of its source, or below what the control rows @rows need. An earlier
 * version could otherwise open a state whose rules it does not enforce. */
int sr_create_check_level(const struct sr_config *config, unsigned level, struct sr_bytes rows,
                          struct sr_err *err);

/* Starts building in dest->work/new, which must not exist. The IDs and members of @config are
 * replaced by those of the new cluster. @dest must outlive @create. Always close @create, also
 * after an error. Returns the errors of sr_destination_check and of
 * sr_datadir_open. */
int sr_create_begin(struct sr_create *create, struct sr_config *config,
                    const struct sr_destination *dest, struct sr_create_source from,
                    struct sr_err *err);
/* The options for the writer of the state. */
struct sr_snapshot_writer_options sr_create_writer_options(const struct sr_create *create);
/* Call this once the state is complete. Records its origin in the audit log, installs the control
 * rows, announces the takeover, adds a matching Raft log, and moves the directory to its
 * destination. @ret_point: where the node will start, without the configuration. Fails as the
 * storage, the announce callback, and sr_destination_install do. After a failure, the announcement
 * may already have stopped the old cluster. */
int sr_create_finish(struct sr_create *create, struct sr_store_point *ret_point,
                     struct sr_err *err);
/* Releases @create. An unfinished directory is left in dest->work. */
void sr_create_close(struct sr_create *create);

#endif
