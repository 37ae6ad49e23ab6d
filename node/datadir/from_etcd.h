/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the data directory of a new cluster from an etcd snapshot (storage/etcd/import.h).
 *
 * That is the file of `etcdctl snapshot save`. The directory is built in a work directory, and
 * moved into place when it is complete (create.h). Unlike a restore, an import stops no other
 * cluster.
 */
#ifndef SR_NODE_DATADIR_FROM_ETCD_H
#define SR_NODE_DATADIR_FROM_ETCD_H

#include "node/config/config.h"
#include "node/datadir/destination.h"
#include "storage/etcd/import.h"

struct sr_from_etcd {
    uint64_t cluster_id; /* new */
    uint64_t member_id;  /* new */
    struct sr_staged_result result;
};

/* Creates the data directory of @config, which must be missing or empty, from the file @fd.
 * dest->work must exist. The IDs and members of @config are replaced by those of the new cluster.
 *
 * @without_digest accepts a file without the trailing SHA-256, which only `snapshot save` writes.
 * @skips_revisions continues above any revision that etcd may have issued after the snapshot. It
 * also marks the earlier ones as compacted, so that watchers get an error, and drop their caches.
 *
 * Blocks. Returns SR_EXISTS, or the errors of sr_import_run, sr_create_begin, and
 * sr_create_finish. */
int sr_from_etcd_create(struct sr_config *config, const struct sr_destination *dest, int fd,
                        bool without_digest, bool skips_revisions, struct sr_from_etcd *ret,
                        struct sr_err *err);

#endif
