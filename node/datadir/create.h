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
#include "storage/mvcc/store.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/audit/audit_offline.h"

struct sr_create {
    struct sr_config *config;
    const struct sr_destination *dest; /* borrowed */
    char path[PATH_MAX];               /* the work directory where it is made */
    uint64_t cluster_id;               /* random */
    uint64_t member_id;                /* random */
    struct sr_audit_origin origin;     /* a "restore" by this process; the caller may amend it */
    struct sr_datadir dir;
    struct sr_buf configuration; /* with this member as the only voter, as libraft encodes it */
    struct sr_buf membership;    /* packed; empty: the first leader creates it */
};

/* Starts building in dest->work/new, which must not exist. @previous is the membership of the old
 * cluster, or NULL if unknown. The IDs and members of @config are replaced. @dest must outlive
 * @create. Always close @create, also after an error. */
int sr_create_begin(struct sr_create *create, struct sr_config *config,
                    const struct sr_destination *dest, const Strongroom__Membership *previous,
                    struct sr_err *err);
/* The options for the writer of the state. */
struct sr_snapshot_writer_options sr_create_writer_options(const struct sr_create *create);
/* Call this once the state is complete. Records its origin in the audit log, adds a matching Raft
 * log, and moves the directory to its destination. @ret_point: where the node will start, without
 * the configuration. */
int sr_create_finish(struct sr_create *create, struct sr_store_point *ret_point,
                     struct sr_err *err);
/* Releases @create. An unfinished directory is left in dest->work. */
void sr_create_close(struct sr_create *create);

#endif
