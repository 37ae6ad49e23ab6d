/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the data directory of the first member of a new cluster. The caller builds the state in
 * between, from a recovery source (from_recovery_source.h) or from backups (storage/backup).
 *
 *   begin: identity, keyring, directories ──► the caller: state ──► finish: log, one rename
 *
 * Everything is built in a work directory next to the destination, so a failure or crash leaves the
 * destination untouched.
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
#include "storage/state/backup/remainder.h"
#include "storage/state/control/install.h"

/* How long the slots of the other configured members stay reserved (decision 0121). */
#define SR_RESERVED_HOURS 24
#define SR_CREATE_JOIN_HINT                                                                        \
    "the other nodes of cluster.members join it if they start with an empty data_dir within 24 "   \
    "hours"

/* The records that the new cluster has. */
struct sr_create_history {
    struct sr_store *store;
    int64_t revision;   /* the last of the old cluster; the store has skipped ahead from it */
    uint64_t commit_ms; /* of that revision */
};

/* What the sources of a takeover have once it is announced. All is borrowed. */
struct sr_create_inheritance {
    struct sr_bytes later_rows; /* that have arrived since the plan; a merged list */
    const struct sr_inherited *inherited;
    bool has_missed_sources;               /* as in the catalog */
    const struct sr_config_backup *backup; /* of the old cluster's last policy; NULL: unknown */
};

/* The takeover for which the directory is created (decision 0200). All is borrowed. */
struct sr_create_takeover {
    /* It has the new cluster's ID. NULL for an import or a rehearsal, which start another store. */
    Strongroom__SignedGeneration *generation;
    const struct sr_backup_secret *backup_secret; /* whose signing key that names; likewise NULL */
    uint64_t *abandoned_clusters;                 /* as in Membership */
    size_t abandoned_count;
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
    bool skips_revisions; /* finish skips to sr_first_revision; the caller may set it */
    /* Finish installs these rows of other sources, a borrowed merged list; the caller may set it.
     */
    struct sr_bytes control_rows;
    /* As in struct sr_create_history; the caller of a takeover sets them. */
    int64_t old_revision;
    uint64_t old_commit_ms;
    struct sr_control_installed merged; /* finish adds what it installs */
    struct sr_datadir dir;
    struct sr_buf configuration; /* with this member as the only voter, as libraft encodes it */
    struct sr_buf membership;    /* packed; it reserves slots for the other configured members */
};

/* Starts building in dest->work/new, which must not exist. The IDs and members of @config are
 * replaced. @dest must outlive
 * @create. Always close @create, also after an error. */
int sr_create_begin(struct sr_create *create, struct sr_config *config,
                    const struct sr_destination *dest, struct sr_create_source from,
                    struct sr_err *err);
/* The options for the writer of the state. */
struct sr_snapshot_writer_options sr_create_writer_options(const struct sr_create *create);
/* Call this once the state is complete. Records its origin in the audit log, installs the control
 * rows, announces the takeover, adds a matching Raft log, and moves the directory to its
 * destination. @ret_point: where the node will start, without the configuration. */
int sr_create_finish(struct sr_create *create, struct sr_store_point *ret_point,
                     struct sr_err *err);
/* Releases @create. An unfinished directory is left in dest->work. */
void sr_create_close(struct sr_create *create);

#endif
