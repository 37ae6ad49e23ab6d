/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts a snapshot of one cluster into the initial state of a new one, to recover from permanent
 * quorum loss (decision 0012). The new cluster inherits everything except the membership and the
 * backup catalog: it has its own backup secret and backups (decision 0018).
 */
#ifndef SR_STORAGE_SNAPSHOT_NEW_CLUSTER_H
#define SR_STORAGE_SNAPSHOT_NEW_CLUSTER_H

#include <string.h>

#include "base/check.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/system_records.h"

struct sr_snapshot_new_cluster {
    uint64_t from_cluster_id;
    struct sr_bytes configuration; /* of the new cluster, as libraft packs it; borrowed */
    struct sr_bytes membership;    /* packed; empty: the leader creates it */
};

/* Works as sr_snapshot_writer_open, but the directory must be empty. @new_cluster must outlive the
 * writer. @options has the id of the new cluster. */
int sr_snapshot_writer_open_new_cluster(const struct sr_snapshot_writer_options *options,
                                        const struct sr_snapshot_new_cluster *new_cluster,
                                        struct sr_snapshot_writer **ret, struct sr_err *err);

/* Change the header of the old snapshot into that of the new state. */
static inline void sr_snapshot_new_cluster_header(const struct sr_snapshot_new_cluster *new_cluster,
                                                  uint64_t cluster_id,
                                                  struct sr_snapshot_header *header)
{
    struct sr_state *state = &header->state;

    sr_check(new_cluster->configuration.size <= SR_CONFIGURATION_BYTES_MAX);
    header->cluster_id = cluster_id;
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        if (sr_system_record_types[id].is_cluster_local) {
            header->system_records[id] = (struct sr_snapshot_system_record){0};
        }
    }
    header->system_records[SR_SYSTEM_MEMBERSHIP].packed = new_cluster->membership;
    state->term = 1; /* the new cluster counts terms from 1, whatever the old one had reached */
    state->configuration_index = state->applied_index;
    state->configuration_size = (uint16_t)new_cluster->configuration.size;
    memset(state->configuration, 0, sizeof(state->configuration));
    memcpy(state->configuration, new_cluster->configuration.data, new_cluster->configuration.size);
}

#endif
