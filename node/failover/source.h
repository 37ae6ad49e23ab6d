/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts the log of a promoted cluster on its source, while consensus is stopped (decision 0119).
 * The functions block.
 */
#ifndef SR_NODE_FAILOVER_SOURCE_H
#define SR_NODE_FAILOVER_SOURCE_H

#include "node/failover/later_rows.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

/* A node's open state and log. The functions keep log_state up to date. */
struct sr_failover_storage {
    struct sr_store *store;
    struct sr_raftlog *log;
    struct sr_raftlog_state *log_state;
};

/* Appends the last promotion of @lineage to the log, which ends at its last_index. The same entry
 * installs @later, unless that is NULL. @client is as in a Command. Fails as the log. */
int sr_source_begin(const struct sr_failover_storage *storage, Strongroom__Lineage *lineage,
                    ProtobufCBinaryData client, struct sr_later_rows *later, struct sr_err *err);
/* If the log ends with a promotion of the cluster @cluster_id by the member @self, adds its Raft
 * configuration, applies the predecessor's entries, and returns the new lineage, which the caller
 * frees. Otherwise *@ret is NULL. Can be repeated after a crash. Fails as the log and the store. */
int sr_source_finish(const struct sr_failover_storage *storage, uint64_t self, uint64_t cluster_id,
                     Strongroom__Lineage **ret, struct sr_err *err);

#endif
