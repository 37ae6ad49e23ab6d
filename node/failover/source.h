/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts the log of a promoted cluster on its source, while consensus is stopped (decision 0119).
 * The functions block.
 */
#ifndef SR_NODE_FAILOVER_SOURCE_H
#define SR_NODE_FAILOVER_SOURCE_H

#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "proto/member.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

/* A node's open state and log. The functions keep log_state up to date. */
struct sr_failover_storage {
    struct sr_store *store;
    struct sr_raftlog *log;
    struct sr_raftlog_state *log_state;
};

struct sr_promotion_request {
    uint64_t cluster_id;             /* of the new cluster; random. 0: there is no request */
    uint64_t voters[SR_MEMBERS_MAX]; /* distinct; the first is the source */
    size_t voter_count;
    char region[SR_NAME_BYTES_MAX + 1];
    uint64_t time_ms; /* since 1970 */
    /* For the audit log, as in a Command. */
    bool force;
    char actor[256];
    uint8_t client[256];
    size_t client_size;
};

/* Appends the promotion to the log of a member of the cluster @cluster_id, which has @lineage. Once
 * that entry is durable, the promotion is decided. Fails as the log. */
int sr_source_begin(const struct sr_failover_storage *storage, uint64_t cluster_id,
                    const Strongroom__Lineage *lineage, const struct sr_promotion_request *request,
                    struct sr_err *err);
/* If the log ends with a promotion of the cluster @cluster_id by the member @self, adds its Raft
 * configuration, applies the predecessor's entries, and returns the new lineage, which the caller
 * frees. Otherwise *@ret is NULL. Can be repeated after a crash. Fails as the log and the store. */
int sr_source_finish(const struct sr_failover_storage *storage, uint64_t self, uint64_t cluster_id,
                     Strongroom__Lineage **ret, struct sr_err *err);

#endif
