/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the builder of the next membership, and the commands that edit it. Private to
 * cluster_command.c and the files below. A builder is discarded after an error, so a function may
 * reject its command after it has begun to edit.
 *
 *   membership_builder.c   finds and copies the members
 *   alarm_commands.c       raises and clears alarms
 *   member_commands.c      adds, changes, and removes members
 *   repair_commands.c      replaces a member that has lost its data
 */
#ifndef SR_STORAGE_STATE_CLUSTER_MEMBERSHIP_BUILDER_H
#define SR_STORAGE_STATE_CLUSTER_MEMBERSHIP_BUILDER_H

#include "proto/limits.h"
#include "storage/state/cluster/cluster_command.h"

/* The next membership. It points into the current one and the command, copies only the items that
 * the command edits, and lives until it is packed. */
struct sr_membership_builder {
    Strongroom__Membership membership;
    Strongroom__MemberInfo *members[SR_MEMBERS_MAX];
    Strongroom__AlarmInfo *alarms[SR_ALARMS_MAX];
    uint64_t removed[SR_REMOVED_MAX];
    Strongroom__MemberInfo *leaving[SR_MEMBERS_MAX];
    Strongroom__MemberInfo *reserved[SR_MEMBERS_MAX];
    Strongroom__MemberInfo member; /* the new version of the member that changes */
    Strongroom__MemberInfo switched[SR_MEMBERS_MAX]; /* those of a switchover */
    Strongroom__MemberInfo switched_slots[SR_MEMBERS_MAX];
    Strongroom__MemberInfo keyless[SR_MEMBERS_MAX]; /* those that lose their repair keys */
    Strongroom__Repair *repairs[SR_REPAIRS_MAX];    /* of `member` */
    Strongroom__Repair repair;                      /* the one of those that changes */
    Strongroom__AlarmInfo alarm;
    Strongroom__Rehearsal rehearsal;
    uint64_t index;
    /* If this stays false, the epoch does not advance, so a repeated command does not invalidate
     * the expected_epoch of others. */
    bool changed;
};

/* @membership must outlive @builder, and be within its bounds. @index is that of the log entry with
 * the change. */
void sr_membership_builder_init(struct sr_membership_builder *builder,
                                const Strongroom__Membership *membership, uint64_t index);
/* Returns the position of the member @id, or n_members if there is none. */
size_t sr_membership_position(const Strongroom__Membership *membership, uint64_t id);
/* Whether @id is among the last SR_REMOVED_MAX that were removed. */
bool sr_membership_has_removed(const Strongroom__Membership *membership, uint64_t id);
/* Copies the member @id to builder->member for editing. False: there is none. */
bool sr_membership_edit_member(struct sr_membership_builder *builder, uint64_t id);
/* Copies @member to builder->member, and inserts that by its ID. The list must have space. */
void sr_membership_insert_member(struct sr_membership_builder *builder,
                                 const Strongroom__MemberInfo *member);

/* Each of the rest applies one kind of ClusterChange (proto/cluster.proto), and returns the API
 * error with which to reject it. */

/* alarm_commands.c */
enum sr_api_error sr_alarm_apply_raise(struct sr_membership_builder *builder,
                                       const Strongroom__AlarmInfo *alarm);
enum sr_api_error sr_alarm_apply_clear(struct sr_membership_builder *builder,
                                       const Strongroom__AlarmInfo *alarm);

/* member_commands.c */
enum sr_api_error sr_member_apply_init(struct sr_membership_builder *builder,
                                       const Strongroom__Membership *init);
enum sr_api_error sr_member_apply_add(struct sr_membership_builder *builder,
                                      const Strongroom__MemberInfo *member);
enum sr_api_error sr_member_apply_remove(struct sr_membership_builder *builder, uint64_t id);
enum sr_api_error sr_member_apply_update(struct sr_membership_builder *builder,
                                         const Strongroom__MemberAddress *to);
enum sr_api_error sr_member_apply_promote(struct sr_membership_builder *builder, uint64_t id);
enum sr_api_error sr_member_apply_switchover(struct sr_membership_builder *builder,
                                             const char *region);
enum sr_api_error sr_member_apply_publish(struct sr_membership_builder *builder,
                                          const Strongroom__MemberInfo *reported);
enum sr_api_error sr_member_apply_claim(struct sr_membership_builder *builder,
                                        const Strongroom__MemberInfo *reported);

/* repair_commands.c */
enum sr_api_error sr_repair_apply_start(struct sr_membership_builder *builder,
                                        const Strongroom__MemberRepair *command);
enum sr_api_error sr_repair_apply_key(struct sr_membership_builder *builder,
                                      const Strongroom__MemberRepairKey *command);
enum sr_api_error sr_repair_apply_withdraw_keys(struct sr_membership_builder *builder);
enum sr_api_error sr_repair_apply_verified(struct sr_membership_builder *builder, uint64_t id);
enum sr_api_error sr_repair_apply_skipped(struct sr_membership_builder *builder,
                                          const Strongroom__MemberSkipped *command);

#endif
