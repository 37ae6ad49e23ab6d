/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes a member's reports. Each compares what the node knows with the membership, and proposes
 * only the difference, so a caller can repeat it until it has succeeded.
 */
#include "node/cluster/repair/reports.h"

#include "node/cluster/member_health.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"

#define CHANGE_TIMEOUT_MS 3000

/* ---- Repair keys ---- */

void sr_repair_register_key(const struct sr_repair_task_options *node)
{
    uint8_t key[SR_REPAIR_KEY_BYTES];
    struct sr_consensus_info info;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    const Strongroom__MemberInfo *self = sr_cluster_member(membership, node->dir->member_id);
    sr_consensus_info(node->consensus, &info);
    if (self == NULL || self->feature_level == 0 || info.leader == 0 || info.is_detached ||
        info.log_full || sr_cluster_feature_level(membership) < SR_LEVEL_REPAIRS) {
        return;
    }
    Strongroom__MemberRepairKey wanted = STRONGROOM__MEMBER_REPAIR_KEY__INIT;
    sr_keyring_repair_key(node->dir->keyring, key);
    wanted.id = self->id;
    wanted.repair_key = (ProtobufCBinaryData){sizeof(key), key};
    if (!sr_bytes_equal(sr_bytes_from(self->repair_key), sr_bytes_from(wanted.repair_key))) {
        Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(REPAIR_KEY, repair_key, &wanted);
        (void)sr_proposer_propose(node->proposer, SR_COMMAND(CLUSTER, cluster, &change), node->name,
                                  CHANGE_TIMEOUT_MS);
    }
}

bool sr_repair_withdraw_keys(const struct sr_repair_task_options *node)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    /* A standby may not change other members, and the voters can serve without its unseal. */
    if (sr_cluster_feature_level(membership) < SR_LEVEL_REPAIRS ||
        sr_cluster_is_standby(membership, node->dir->member_id)) {
        return true;
    }
    Strongroom__RepairKeyWithdrawal withdrawal = STRONGROOM__REPAIR_KEY_WITHDRAWAL__INIT;
    Strongroom__ClusterChange change =
        SR_CLUSTER_CHANGE(WITHDRAW_REPAIR_KEYS, withdraw_repair_keys, &withdrawal);
    return sr_proposer_propose(node->proposer, SR_COMMAND(CLUSTER, cluster, &change), node->name,
                               CHANGE_TIMEOUT_MS) == SR_API_NONE;
}

/* ---- Voters that a rollback check has skipped ---- */

static bool propose_skipped(const struct sr_repair_task_options *node, uint64_t id,
                            bool was_skipped)
{
    Strongroom__MemberSkipped skipped = STRONGROOM__MEMBER_SKIPPED__INIT;
    skipped.id = id;
    skipped.was_skipped = was_skipped;
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(SKIPPED, skipped, &skipped);
    return sr_proposer_propose(node->proposer, SR_COMMAND(CLUSTER, cluster, &change), node->name,
                               CHANGE_TIMEOUT_MS) == SR_API_NONE;
}

/* Whether @id is a member, or one that a repair has replaced, and is not yet marked as skipped. */
static bool lacks_mark(const Strongroom__Membership *membership, uint64_t id)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__Repair *repair = sr_member_find_repair(membership->members[i], id);
        if (repair != NULL) {
            return !repair->was_skipped;
        }
    }
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    return member != NULL && !member->was_skipped;
}

/* If only this node cannot reach a member, the two would set and clear its mark forever. */
static bool follows_leader(const struct sr_repair_task_options *node, uint64_t id)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = sr_consensus_progress(node->consensus, progress, &(uint64_t){0});
    const struct sr_member_progress *one = sr_member_progress_find(progress, count, id);
    return one != NULL && one->up;
}

bool sr_repair_report_skips(const struct sr_repair_task_options *node)
{
    struct sr_consensus_info info;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    const Strongroom__MemberInfo *self = sr_cluster_member(membership, node->dir->member_id);
    sr_consensus_info(node->consensus, &info);
    if (self == NULL || sr_cluster_feature_level(membership) < SR_LEVEL_REPAIRS) {
        return true;
    }
    bool can_propose = self->voter && info.leader != 0 && !info.is_detached && !info.log_full;
    bool is_recorded = true;
    for (size_t i = 0; i < sizeof(info.skipped_voters) / sizeof(info.skipped_voters[0]); i++) {
        uint64_t id = info.skipped_voters[i];
        if (id != 0 && lacks_mark(membership, id) && !follows_leader(node, id)) {
            is_recorded = can_propose && propose_skipped(node, id, true) && is_recorded;
        }
    }
    /* This node has applied its own mark, so its log now follows the leader's. With a committed
     * entry that the leader lacks, it would have exited instead. A standby may propose no such
     * change, so it keeps its mark, which only keeps its old data after a repair. */
    if (self->was_skipped && can_propose) {
        (void)propose_skipped(node, self->id, false);
    }
    return is_recorded || !self->voter;
}
