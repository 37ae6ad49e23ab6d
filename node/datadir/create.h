/* SPDX-License-Identifier: Apache-2.0
 *
 * Create the data directory of the first member of a new cluster. The caller makes the state in
 * between: from a survivor (from_recovery_source.h), or from archives (storage/backup).
 *
 *   begin: identity, keyring, directories ──► the caller: state ──► end: log, one rename
 *
 * Everything is made in a work directory beside the final place. So a failure or a crash leaves
 * nothing in the final place.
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
    const struct sr_destination *dest; /* its final place */
    char path[PATH_MAX];               /* the work directory where it is made */
    uint64_t cluster_id;               /* drawn */
    uint64_t member_id;                /* likewise */
    struct sr_audit_origin origin;     /* a "restore" by this process; the caller may amend it */
    struct sr_datadir dir;
    struct sr_buf configuration; /* with this member as the only voter, as libraft encodes it */
    struct sr_buf membership;    /* the cluster record, packed; empty: the first leader makes it */
};

/* Begin in place->work/new, which must not exist. @previous is the record of the old cluster; NULL:
 * it is not known. The ids and members of @config are replaced. @dest must outlive @create. Close
 * @create in any case, also after an error. */
int sr_create_begin(struct sr_create *create, struct sr_config *config,
                    const struct sr_destination *dest, const Strongroom__Membership *previous,
                    struct sr_err *err);
/* The options for the writer of the state. */
struct sr_snapshot_writer_options sr_create_writer_options(const struct sr_create *create);
/* The state is complete: record its origin in the audit log, add a log that fits it, and move all
 * of it into place. @ret_point: where the node will start, without the configuration. */
int sr_create_finish(struct sr_create *create, struct sr_store_point *ret_point,
                     struct sr_err *err);
/* If it is unfinished, it stays in place->work. */
void sr_create_close(struct sr_create *create);

#endif
