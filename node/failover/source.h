/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts the log of a promoted cluster on its source, the standby whose log it continues (decision
 * 0119).
 *
 * The old voters are lost, so no leader can commit a change of the membership. Instead, the source
 * appends two entries itself, while consensus is stopped: the promotion, and a Raft configuration
 * of the new voters. That is safe because the standbys have agreed on one source, and the entries
 * have a term far above the old cluster's, so they cannot be confused with its entries. The first
 * must be written only once, but the rest must be repeatable after a crash, so there are two
 * functions. Both block.
 */
#ifndef SR_NODE_FAILOVER_SOURCE_H
#define SR_NODE_FAILOVER_SOURCE_H

#include "node/failover/later_rows.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

/* A node's open state and log. The functions keep log_state up to date. It was read when the log
 * was opened, and the rest of the node's start takes the term and the last index from it. */
struct sr_failover_storage {
    struct sr_store *store;
    struct sr_raftlog *log;
    struct sr_raftlog_state *log_state;
};

/* Appends and syncs the last promotion of @lineage, the list of promotions that lead to the new
 * cluster. The log must end at that promotion's last_index, because apply would reject it at any
 * other position. The same entry installs the changes of access in @later, unless that is NULL, so
 * the new cluster never serves without them, and it continues above later->shown_revision. The
 * store must have applied the log. @client describes the operator's connection for the audit log,
 * as in a Command. Returns the errors of the log. After an error, the entry may or may not be
 * stored, and log_state may count it anyway, so the log must be reopened before another attempt. */
int sr_source_begin(const struct sr_failover_storage *storage, Strongroom__Lineage *lineage,
                    ProtobufCBinaryData client, struct sr_later_rows *later, struct sr_err *err);
/* If the log ends with a promotion of the cluster @cluster_id by the member @self, adds its Raft
 * configuration, applies the predecessor's entries, and returns the new lineage, which the caller
 * frees. Otherwise *@ret is NULL. The entries are applied now, because the lineage must have the
 * predecessor's last revision and members. Other nodes need those to decide whether they follow,
 * and to find the lost writes. Can be repeated after a crash. Fails as the log and the store. The
 * two IDs are compared because the log can also end with an earlier promotion, which must not be
 * carried out again. */
int sr_source_finish(const struct sr_failover_storage *storage, uint64_t self, uint64_t cluster_id,
                     Strongroom__Lineage **ret, struct sr_err *err);

#endif
