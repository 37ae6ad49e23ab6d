/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the data directory of a new cluster from an etcd snapshot (storage/etcd/import.h).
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
 * @without_digest and @skips_revisions: see struct sr_import and struct sr_staged_options; with the
 * latter, all earlier revisions are compacted. dest->work must exist. The IDs and members of
 * @config are replaced. Blocks. SR_EXISTS, and the errors of sr_import_run. */
int sr_from_etcd_create(struct sr_config *config, const struct sr_destination *dest, int fd,
                        bool without_digest, bool skips_revisions, struct sr_from_etcd *ret,
                        struct sr_err *err);

#endif
