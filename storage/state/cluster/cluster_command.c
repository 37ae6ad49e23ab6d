/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies a command to the membership, the replicated list of the desired members and their alarms
 * (decision 0009). The leader later adjusts the Raft configuration to it.
 *
 * This file checks the command's epoch, and passes it to its function (membership_builder.h). Every
 * node must reach the same result, so nothing there depends on which members are reachable. The
 * proposer checks that.
 */
#include "storage/state/cluster/cluster_command.h"

#include "base/check.h"
#include "proto/message.h"
#include "storage/state/cluster/membership_builder.h"

/* Records when a rehearsal, a cluster that was created as an exercise, first committed a write.
 * That measures the duration of the takeover, so a later leader's report must not replace it. */
static enum sr_api_error apply_rehearsal_serving(struct sr_membership_builder *builder,
                                                 uint64_t time_ms)
{
    const Strongroom__Rehearsal *rehearsal = builder->membership.rehearsal;
    if (rehearsal != NULL && rehearsal->serving_ms == 0) {
        builder->rehearsal = *rehearsal;
        builder->rehearsal.serving_ms = time_ms;
        builder->membership.rehearsal = &builder->rehearsal;
        builder->changed = true;
    }
    return SR_API_NONE;
}

static enum sr_api_error apply_to_builder(struct sr_membership_builder *builder,
                                          const Strongroom__ClusterChange *command)
{
    switch (command->change_case) {
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT:
        return sr_member_apply_init(builder, command->init);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD:
        return sr_member_apply_add(builder, command->add);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE:
        return sr_member_apply_remove(builder, command->remove);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE:
        return sr_member_apply_update(builder, command->update);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE:
        return sr_member_apply_promote(builder, command->promote);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_SWITCHOVER:
        return sr_member_apply_switchover(builder, command->switchover);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PUBLISH:
        return sr_member_apply_publish(builder, command->publish);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLAIM:
        return sr_member_apply_claim(builder, command->claim);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR:
        return sr_repair_apply_start(builder, command->repair);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR_KEY:
        return sr_repair_apply_key(builder, command->repair_key);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR_VERIFIED:
        return sr_repair_apply_verified(builder, command->repair_verified);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_WITHDRAW_REPAIR_KEYS:
        return sr_repair_apply_withdraw_keys(builder);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_SKIPPED:
        return sr_repair_apply_skipped(builder, command->skipped);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE:
        return sr_alarm_apply_raise(builder, command->raise);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLEAR:
        return sr_alarm_apply_clear(builder, command->clear);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REHEARSAL_SERVING:
        return apply_rehearsal_serving(builder, command->rehearsal_serving);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING:
        /* This is the restart lock, which allows one planned stop at a time (decision 0074). The
         * command's expected_epoch excludes a concurrent request. Acquiring the lock again starts a
         * new epoch, so that a delayed release has no effect. */
        builder->changed = builder->membership.restarting != 0 || command->restarting != 0;
        builder->membership.restarting = command->restarting;
        return SR_API_NONE;
    default:
        return SR_API_NONE; /* a Check changes nothing here */
    }
}

enum sr_api_error sr_cluster_execute(const Strongroom__Membership *membership,
                                     const Strongroom__ClusterChange *command, uint64_t index,
                                     struct sr_buf *ret_packed)
{
    sr_check(ret_packed->size == 0);
    /* The proposer has checked at this epoch that the change is safe. Without the comparison, two
     * removals that are each safe alone could together cost the quorum. */
    if (command->expected_epoch != 0 && command->expected_epoch != membership->epoch) {
        return SR_API_MEMBERSHIP_CHANGED;
    }
    /* Only Init may create the first membership. A consistency check changes nothing in it, and so
     * needs none. */
    if (membership->epoch == 0 && command->change_case != STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT &&
        command->change_case != STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK) {
        return SR_API_MEMBERSHIP_UNKNOWN;
    }
    struct sr_membership_builder builder;
    sr_membership_builder_init(&builder, membership, index);
    enum sr_api_error error = apply_to_builder(&builder, command);
    if (error == SR_API_NONE && builder.changed) {
        builder.membership.epoch++;
        sr_message_append(ret_packed, &builder.membership.base);
    }
    return error;
}
