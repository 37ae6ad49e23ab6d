/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads member addresses from unapplied log entries at startup. The log has libraft's
 * configuration, but the applied state may not have the addresses of its members yet. Those entries
 * are applied only once there is a leader, and electing one may require the votes of those members.
 */
#include "base/alloc.h"
#include "base/log.h"
#include "node/consensus/loop.h"
#include "proto/batch.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "storage/state/entry.h"

static void learn(struct sr_consensus *consensus, const Strongroom__ClusterChange *change)
{
    switch (change->change_case) {
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT:
        for (size_t i = 0; i < change->init->n_members; i++) {
            sr_consensus_membership_learn(consensus, change->init->members[i]);
        }
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD:
        sr_consensus_membership_learn(consensus, change->add);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLAIM:
        sr_consensus_membership_learn(consensus, change->claim);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PUBLISH:
        sr_consensus_membership_learn(consensus, change->publish);
        break;
    default:
        break;
    }
}

/* An unreadable batch is ignored here, and reported when it is applied. */
static void read_batch(struct sr_consensus *consensus, struct sr_bytes data)
{
    struct sr_batch_reader batch;
    struct sr_bytes packed;
    if (sr_batch_open(&batch, data.data, data.size, NULL) != SR_OK) {
        return;
    }
    while (sr_batch_next(&batch, &packed)) {
        struct sr_arena arena;
        sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
        const Strongroom__Command *command = sr_command_unpack(&arena, packed, NULL);
        if (command != NULL && command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER) {
            learn(consensus, command->cluster);
        }
        sr_arena_close(&arena);
    }
}

void sr_consensus_unapplied_read(struct sr_consensus *consensus)
{
    struct sr_buf scratch = {0};
    struct sr_err err = {0};
    uint64_t index = sr_store_applied_index(consensus->options.store) + 1;
    for (; index <= consensus->options.log_state.last_index; index++) {
        struct sr_raftlog_entry entry;
        if (sr_raftlog_read(consensus->options.log, index, &scratch, &entry, &err) != SR_OK) {
            sr_log(SR_LOG_WARN, "consensus", "failed to read member addresses from the Raft log",
                   "reason=\"%s\"", err.text);
            break;
        }
        if (entry.type == SR_ENTRY_COMMAND) {
            read_batch(consensus, entry.data);
        }
    }
    sr_buf_close(&scratch);
}
