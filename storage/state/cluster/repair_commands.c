/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands of a repair, in which a node that has lost its data returns under a new ID
 * (docs/operations/repair.md).
 *
 * 1. A healthy member records its repair key, with which its node can later prove its identity.
 * 2. The repair replaces that member by a successor, which does not vote until it has published.
 * 3. The repair is marked as verified once the successor's copy agrees with the others. Only then
 * may the node destroy its old data.
 *
 * A member that a rollback check has skipped is marked too, because its old data may have the last
 * copy of a write. Each member keeps its last SR_REPAIRS_MAX repairs.
 */
#include "storage/state/cluster/membership_builder.h"

#include <string.h>

#include "base/check.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/state/cluster/cluster.h"

/* Gives builder->member the @count repairs of @earlier that still fit, followed by @last. */
static void set_repairs(struct sr_membership_builder *builder, Strongroom__Repair *const *earlier,
                        size_t count, const Strongroom__Repair *last)
{
    size_t kept = 0;
    for (size_t i = count < SR_REPAIRS_MAX ? 0 : 1; i < count; i++) {
        builder->repairs[kept++] = earlier[i];
    }
    builder->repair = *last;
    builder->repairs[kept++] = &builder->repair;
    builder->member.repairs = builder->repairs;
    builder->member.n_repairs = kept;
}

/* Removes a member, and adds and claims its successor. As separate commands, an interruption could
 * leave the node without a member, and so without the right to return. */
enum sr_api_error sr_repair_apply_start(struct sr_membership_builder *builder,
                                        const Strongroom__MemberRepair *command)
{
    const Strongroom__Membership *membership = &builder->membership;
    if (command->repair == NULL || command->repair->is_verified || command->id == 0 ||
        command->token_hash.len != SR_TOKEN_HASH_BYTES) {
        return SR_API_MEMBER_INVALID;
    }
    const Strongroom__MemberInfo *old = sr_cluster_member(membership, command->repair->removed);
    if (old == NULL) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (old->repair_key.len == 0 || strcmp(old->name, command->name) != 0) {
        return SR_API_MEMBER_INVALID;
    }
    if (sr_membership_has_removed(membership, command->id) ||
        sr_cluster_member(membership, command->id) != NULL) {
        return SR_API_MEMBER_EXISTS;
    }
    enum sr_api_error error = sr_member_apply_remove(builder, old->id);
    if (error != SR_API_NONE) {
        return error;
    }
    Strongroom__MemberInfo successor = *old;
    successor.id = command->id;
    successor.incarnation = 0;
    successor.was_skipped = false;
    successor.token_hash = command->token_hash; /* keeps it from voting until it has published */
    /* The node may run an older version than the member did. It publishes its own level. */
    unsigned level = sr_cluster_feature_level(membership);
    successor.feature_level = level > 0 && level < old->feature_level ? level : old->feature_level;
    sr_membership_insert_member(builder, &successor);
    set_repairs(builder, old->repairs, old->n_repairs, command->repair);
    builder->repair.was_skipped = old->was_skipped;
    return SR_API_NONE;
}

enum sr_api_error sr_repair_apply_key(struct sr_membership_builder *builder,
                                      const Strongroom__MemberRepairKey *command)
{
    size_t size = command->repair_key.len;
    if (sr_cluster_feature_level(&builder->membership) < SR_LEVEL_REPAIRS ||
        (size != 0 && size != SR_REPAIR_KEY_BYTES)) {
        return SR_API_MEMBER_INVALID;
    }
    if (!sr_membership_edit_member(builder, command->id) || builder->member.feature_level == 0) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    builder->changed = !sr_bytes_equal(sr_bytes_from(builder->member.repair_key),
                                       sr_bytes_from(command->repair_key));
    builder->member.repair_key = command->repair_key;
    return SR_API_NONE;
}

enum sr_api_error sr_repair_apply_withdraw_keys(struct sr_membership_builder *builder)
{
    for (size_t i = 0; i < builder->membership.n_members; i++) {
        if (builder->members[i]->repair_key.len > 0) {
            builder->keyless[i] = *builder->members[i];
            builder->keyless[i].repair_key = (ProtobufCBinaryData){0};
            builder->members[i] = &builder->keyless[i];
            builder->changed = true;
        }
    }
    return SR_API_NONE;
}

enum sr_api_error sr_repair_apply_verified(struct sr_membership_builder *builder, uint64_t id)
{
    const Strongroom__MemberInfo *member = &builder->member;
    if (!sr_membership_edit_member(builder, id)) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (sr_member_is_under_repair(member)) {
        set_repairs(builder, member->repairs, member->n_repairs - 1, sr_member_last_repair(member));
        builder->repair.is_verified = true;
        builder->changed = true;
    }
    return SR_API_NONE;
}

/* The report of a skip can arrive after the repair of the skipped member. */
static void mark_repair_skipped(struct sr_membership_builder *builder, uint64_t removed)
{
    for (size_t i = 0; i < builder->membership.n_members; i++) {
        const Strongroom__MemberInfo *member = builder->members[i];
        const Strongroom__Repair *repair = sr_member_find_repair(member, removed);
        if (repair == NULL || repair->was_skipped) {
            continue;
        }
        builder->repair = *repair;
        builder->repair.was_skipped = true;
        for (size_t k = 0; k < member->n_repairs; k++) {
            builder->repairs[k] =
                member->repairs[k] == repair ? &builder->repair : member->repairs[k];
        }
        sr_check(sr_membership_edit_member(builder, member->id));
        builder->member.repairs = builder->repairs;
        builder->changed = true;
        return;
    }
}

enum sr_api_error sr_repair_apply_skipped(struct sr_membership_builder *builder,
                                          const Strongroom__MemberSkipped *command)
{
    if (sr_cluster_feature_level(&builder->membership) < SR_LEVEL_REPAIRS) {
        return SR_API_MEMBER_INVALID;
    }
    if (sr_membership_edit_member(builder, command->id)) {
        builder->changed = builder->member.was_skipped != command->was_skipped;
        builder->member.was_skipped = command->was_skipped;
    } else if (command->was_skipped) {
        mark_repair_skipped(builder, command->id);
    }
    return SR_API_NONE;
}
