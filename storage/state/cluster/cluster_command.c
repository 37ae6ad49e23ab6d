/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies member and alarm commands to the membership, the replicated list of the desired members
 * (decision 0009). The leader later adjusts the Raft configuration to it. A member is a voter, a
 * learner, which only receives the log, or a standby, which is a learner in another region.
 *
 * A member joins in three commands. An administrator adds its slot. A node then claims the slot,
 * before it has a data directory. Once it runs, it publishes its attributes and its incarnation,
 * the random number that identifies its directory. So feature_level is 0 until the claim, and
 * token_hash is empty after the publication.
 *
 * Every node must reach the same result, so nothing here depends on which members are reachable.
 * The proposer checks that. Commands keep the members sorted by ID, their names and addresses
 * unique, and at least one voter. They edit a builder, which is discarded after an error, so a
 * function may reject a command after it has begun to edit.
 */
#include "storage/state/cluster/cluster_command.h"

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/message.h"
#include "proto/rpc.pb-c.h"
#include "storage/state/cluster/cluster.h"

/* The next membership. It points into the current one and the command, copies only the items that
 * the command edits, and lives until it is packed. */
struct membership_builder {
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

/* protobuf-c has NULL for an empty array, which memmove must not get. */
static void copy_list(void *to, const void *from, size_t size)
{
    memmove(to, size > 0 ? from : to, size);
}

/* @membership must outlive @builder, and be within its bounds. @index is that of the log entry with
 * the change. */
static void builder_init(struct membership_builder *builder,
                         const Strongroom__Membership *membership, uint64_t index)
{
    sr_check(membership->n_members <= SR_MEMBERS_MAX && membership->n_removed <= SR_REMOVED_MAX &&
             membership->n_alarms <= SR_ALARMS_MAX && membership->n_leaving <= SR_MEMBERS_MAX);
    builder->membership = *membership;
    builder->membership.members = builder->members;
    builder->membership.alarms = builder->alarms;
    builder->membership.removed = builder->removed;
    builder->membership.leaving = builder->leaving;
    copy_list(builder->members, membership->members,
              membership->n_members * sizeof(builder->members[0]));
    copy_list(builder->alarms, membership->alarms,
              membership->n_alarms * sizeof(builder->alarms[0]));
    copy_list(builder->removed, membership->removed,
              membership->n_removed * sizeof(builder->removed[0]));
    copy_list(builder->leaving, membership->leaving,
              membership->n_leaving * sizeof(builder->leaving[0]));
    strongroom__member_info__init(&builder->member);
    strongroom__alarm_info__init(&builder->alarm);
    builder->index = index;
    builder->changed = false;
}

/* ---- Alarms, which are sorted and unique ---- */

static size_t find_alarm(const Strongroom__Membership *membership,
                         const Strongroom__AlarmInfo *alarm)
{
    size_t at = 0;
    while (at < membership->n_alarms && (membership->alarms[at]->member_id != alarm->member_id ||
                                         membership->alarms[at]->alarm != alarm->alarm)) {
        at++;
    }
    return at;
}

bool sr_cluster_is_alarm(uint32_t alarm)
{
    return alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE || alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT;
}

bool sr_cluster_alarm_is_before(const Strongroom__AlarmInfo *a, const Strongroom__AlarmInfo *b)
{
    return a->member_id < b->member_id || (a->member_id == b->member_id && a->alarm < b->alarm);
}

static enum sr_api_error raise_alarm(struct membership_builder *builder,
                                     const Strongroom__AlarmInfo *alarm)
{
    if (!sr_cluster_is_alarm(alarm->alarm)) {
        return SR_API_ALARM_INVALID;
    }
    /* ID 0 raises the alarm for the entire cluster. */
    if (alarm->member_id != 0 &&
        sr_cluster_member(&builder->membership, alarm->member_id) == NULL) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (find_alarm(&builder->membership, alarm) < builder->membership.n_alarms) {
        return SR_API_NONE;
    }
    sr_check(builder->membership.n_alarms < SR_ALARMS_MAX); /* there are no duplicates */
    builder->alarm = *alarm;
    /* An alarm can name the log entry that it is about, so that the status shows at which entry a
     * consistency check found a divergence. Otherwise it gets the one that raises it. */
    if (builder->alarm.index == 0) {
        builder->alarm.index = builder->index;
    }
    /* A membership with unsorted alarms is invalid, because membership_check.c relies on their
     * order to exclude duplicates. */
    size_t at = builder->membership.n_alarms++;
    for (; at > 0 && sr_cluster_alarm_is_before(alarm, builder->alarms[at - 1]); at--) {
        builder->alarms[at] = builder->alarms[at - 1];
    }
    builder->alarms[at] = &builder->alarm;
    builder->changed = true;
    return SR_API_NONE;
}

static enum sr_api_error clear_alarm(struct membership_builder *builder,
                                     const Strongroom__AlarmInfo *alarm)
{
    if (!sr_cluster_is_alarm(alarm->alarm)) {
        return SR_API_ALARM_INVALID;
    }
    size_t at = find_alarm(&builder->membership, alarm);
    if (at == builder->membership.n_alarms) {
        return SR_API_NONE;
    }
    builder->membership.n_alarms--;
    for (; at < builder->membership.n_alarms; at++) {
        builder->alarms[at] = builder->alarms[at + 1];
    }
    builder->changed = true;
    return SR_API_NONE;
}

/* ---- Lookups ---- */

static size_t position_of(const Strongroom__Membership *membership, uint64_t id)
{
    size_t at = 0;
    while (at < membership->n_members && membership->members[at]->id != id) {
        at++;
    }
    return at;
}

bool sr_cluster_is_standby(const Strongroom__Membership *membership, uint64_t id)
{
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    return member != NULL && member->standby;
}

static bool is_removed(const Strongroom__Membership *membership, uint64_t id)
{
    for (size_t i = 0; i < membership->n_removed; i++) {
        if (membership->removed[i] == id) {
            return true;
        }
    }
    return false;
}

/* Whether a member other than @id has this name or address. An empty name never matches. */
static bool has_name(const Strongroom__Membership *membership, uint64_t id, const char *name)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->id != id && name[0] != 0 &&
            strcmp(membership->members[i]->name, name) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_address(const Strongroom__Membership *membership, uint64_t id, const char *address)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->id != id &&
            strcmp(membership->members[i]->peer_address, address) == 0) {
            return true;
        }
    }
    return false;
}

static size_t count_voters(const Strongroom__Membership *membership)
{
    size_t count = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        count += membership->members[i]->voter;
    }
    return count;
}

static bool is_learner(const Strongroom__MemberInfo *member)
{
    return !member->voter && !member->standby;
}

static size_t count_learners(const Strongroom__Membership *membership)
{
    size_t count = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        count += is_learner(membership->members[i]);
    }
    return count;
}

/* ---- Members ---- */

/* Copies the member @id to builder->member for editing. */
static bool edit_member(struct membership_builder *builder, uint64_t id)
{
    size_t at = position_of(&builder->membership, id);
    if (at == builder->membership.n_members) {
        return false;
    }
    builder->member = *builder->members[at];
    builder->members[at] = &builder->member;
    return true;
}

/* Cancels the reserved slots that have the name or the address of @member. A reserved slot lets a
 * configured node join a restored cluster without a token (decision 0121). If it stayed, it could
 * be claimed again after the member's removal. */
static void cancel_reserved(struct membership_builder *builder,
                            const Strongroom__MemberInfo *member)
{
    Strongroom__Membership *membership = &builder->membership;
    size_t kept = 0;
    for (size_t i = 0; i < membership->n_reserved; i++) {
        Strongroom__MemberInfo *slot = membership->reserved[i];
        if (strcmp(slot->name, member->name) != 0 &&
            strcmp(slot->peer_address, member->peer_address) != 0) {
            builder->reserved[kept++] = slot;
        }
    }
    membership->reserved = builder->reserved;
    membership->n_reserved = kept;
}

static void insert_member(struct membership_builder *builder, const Strongroom__MemberInfo *member)
{
    sr_check(builder->membership.n_members < SR_MEMBERS_MAX);
    size_t at = builder->membership.n_members++;
    builder->member = *member;
    while (at > 0 && builder->members[at - 1]->id > member->id) {
        builder->members[at] = builder->members[at - 1];
        at--;
    }
    builder->members[at] = &builder->member;
    builder->changed = true;
}

/* Whether @init can be the first membership: unique members sorted by ID, and at least one
 * voter. */
static bool is_valid_initial(const Strongroom__Membership *init)
{
    if (init->n_members > SR_MEMBERS_MAX || init->n_removed > 0 || init->n_alarms > 0 ||
        init->n_leaving > 0 || count_voters(init) == 0) {
        return false;
    }
    for (size_t i = 0; i < init->n_members; i++) {
        const Strongroom__MemberInfo *member = init->members[i];
        if (!sr_is_member(member, false) || has_name(init, member->id, member->name) ||
            has_address(init, member->id, member->peer_address) ||
            (i > 0 && init->members[i - 1]->id >= member->id)) {
            return false;
        }
    }
    return true;
}

static enum sr_api_error apply_init(struct membership_builder *builder,
                                    const Strongroom__Membership *init)
{
    /* Only the first Init in the log counts, because a later one would undo all changes since. */
    if (builder->membership.epoch > 0) {
        return SR_API_MEMBERSHIP_CHANGED;
    }
    if (!is_valid_initial(init)) {
        return SR_API_MEMBER_INVALID;
    }
    for (size_t i = 0; i < init->n_members; i++) {
        builder->members[i] = init->members[i];
    }
    builder->membership.n_members = init->n_members;
    builder->changed = true;
    return SR_API_NONE;
}

static enum sr_api_error apply_add(struct membership_builder *builder,
                                   const Strongroom__MemberInfo *member)
{
    const Strongroom__Membership *membership = &builder->membership;
    /* Only the node itself reports these fields. With a feature level, the slot would count as
     * claimed. */
    if (!sr_is_member(member, true) || member->feature_level != 0 || member->incarnation != 0 ||
        member->repair_key.len > 0 || member->n_repairs > 0 || member->was_skipped) {
        return SR_API_MEMBER_INVALID;
    }
    /* The last SR_REMOVED_MAX removed IDs cannot be reused, because the removed node may still run,
     * and would be accepted again. */
    if (is_removed(membership, member->id)) {
        return SR_API_MEMBER_REMOVED;
    }
    if (sr_cluster_member(membership, member->id) != NULL) {
        return SR_API_MEMBER_EXISTS;
    }
    if (has_address(membership, member->id, member->peer_address)) {
        return SR_API_PEER_URL_EXISTS;
    }
    if (has_name(membership, member->id, member->name)) {
        return SR_API_MEMBER_NAME_EXISTS;
    }
    if (membership->n_members == SR_MEMBERS_MAX) {
        return SR_API_TOO_MANY_MEMBERS;
    }
    /* This is etcd's limit. Each learner costs the leader a full copy of its replication
     * traffic. */
    if (is_learner(member) && count_learners(membership) >= SR_LEARNERS_MAX) {
        return SR_API_TOO_MANY_LEARNERS;
    }
    cancel_reserved(builder, member);
    insert_member(builder, member);
    return SR_API_NONE;
}

static void drop_alarms(struct membership_builder *builder, uint64_t member_id)
{
    size_t kept = 0;
    for (size_t i = 0; i < builder->membership.n_alarms; i++) {
        if (builder->alarms[i]->member_id != member_id) {
            builder->alarms[kept++] = builder->alarms[i];
        }
    }
    builder->membership.n_alarms = kept;
}

/* The list lets the members notify a removed node of its removal. A full list drops its oldest ID,
 * whose node is then rejected as unknown. */
static void record_removed(struct membership_builder *builder, uint64_t id)
{
    if (builder->membership.n_removed == SR_REMOVED_MAX) {
        memmove(builder->removed, builder->removed + 1,
                sizeof(builder->removed) - sizeof(uint64_t));
        builder->membership.n_removed--;
    }
    builder->removed[builder->membership.n_removed++] = id;
}

/* Keeps a removed member in `leaving`, so that a member that starts now can still reach it. Its
 * vote may be needed until it has left the Raft configuration. A member without a feature level is
 * omitted because it is not known to have started. One with a token hash has not published itself,
 * and is not made a Raft voter until then. */
static void add_leaving(struct membership_builder *builder, Strongroom__MemberInfo *member)
{
    if (member->feature_level == 0 || member->token_hash.len > 0) {
        return;
    }
    if (builder->membership.n_leaving == SR_MEMBERS_MAX) {
        memmove(builder->leaving, builder->leaving + 1,
                sizeof(builder->leaving) - sizeof(builder->leaving[0]));
        builder->membership.n_leaving--;
    }
    builder->leaving[builder->membership.n_leaving++] = member;
}

static enum sr_api_error apply_remove(struct membership_builder *builder, uint64_t id)
{
    size_t at = position_of(&builder->membership, id);
    if (at == builder->membership.n_members) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    /* Without a voter, no further command could be committed. */
    if (builder->members[at]->voter && count_voters(&builder->membership) == 1) {
        return SR_API_NOT_ENOUGH_STARTED;
    }
    add_leaving(builder, builder->members[at]);
    builder->membership.n_members--;
    for (; at < builder->membership.n_members; at++) {
        builder->members[at] = builder->members[at + 1];
    }
    /* A valid membership has alarms only for its members. */
    drop_alarms(builder, id);
    record_removed(builder, id);
    builder->changed = true;
    return SR_API_NONE;
}

static enum sr_api_error apply_update(struct membership_builder *builder,
                                      const Strongroom__MemberAddress *to)
{
    if (!edit_member(builder, to->id)) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (!sr_is_address(to->peer_address)) {
        return SR_API_MEMBER_URLS_INVALID;
    }
    if (has_address(&builder->membership, to->id, to->peer_address)) {
        return SR_API_PEER_URL_EXISTS;
    }
    builder->changed = strcmp(builder->member.peer_address, to->peer_address) != 0;
    builder->member.peer_address = to->peer_address;
    return SR_API_NONE;
}

static enum sr_api_error apply_promote(struct membership_builder *builder, uint64_t id)
{
    if (!edit_member(builder, id)) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (builder->member.voter) {
        return SR_API_NOT_A_LEARNER;
    }
    /* A single voter in another region would add its round trip to writes whenever a local voter is
     * slow. Standbys become voters only together, in a switchover or a promotion of their
     * region. */
    if (builder->member.standby) {
        return SR_API_MEMBER_IS_STANDBY;
    }
    builder->member.voter = true;
    builder->changed = true;
    return SR_API_NONE;
}

/* Makes the standbys of @region voters, and the voters of other regions standbys (decision 0118).
 */
static enum sr_api_error apply_switchover(struct membership_builder *builder, const char *region)
{
    bool has_standby = false;
    for (size_t i = 0; i < builder->membership.n_members; i++) {
        Strongroom__MemberInfo *member = &builder->switched[i];
        *member = *builder->members[i];
        /* An ordinary learner keeps its role. It becomes a voter only by its own promotion. */
        if (is_learner(member)) {
            continue;
        }
        if (member->region[0] == 0) {
            return SR_API_MEMBER_NO_REGION; /* it could not become a standby */
        }
        bool votes = strcmp(member->region, region) == 0;
        has_standby = has_standby || (votes && member->standby);
        builder->changed = builder->changed || votes != member->voter;
        member->voter = votes;
        member->standby = !votes;
        builder->members[i] = member;
    }
    /* A node that claims its slot later must get the role that its region has now. */
    for (size_t i = 0; i < builder->membership.n_reserved; i++) {
        Strongroom__MemberInfo *slot = &builder->switched_slots[i];
        *slot = *builder->membership.reserved[i];
        slot->standby = slot->region[0] != 0 && strcmp(slot->region, region) != 0;
        slot->voter = !slot->standby;
        builder->reserved[i] = slot;
    }
    builder->membership.reserved = builder->reserved;
    /* Repeating a finished switchover succeeds, although the region no longer has a standby. */
    return has_standby || !builder->changed ? SR_API_NONE : SR_API_REGION_NO_STANDBY;
}

static bool same_urls(const Strongroom__MemberInfo *a, const Strongroom__MemberInfo *b)
{
    if (a->n_client_urls != b->n_client_urls) {
        return false;
    }
    for (size_t i = 0; i < a->n_client_urls; i++) {
        if (strcmp(a->client_urls[i], b->client_urls[i]) != 0) {
            return false;
        }
    }
    return true;
}

/* Whether @reported comes from a different data directory than the member's. Such a directory lacks
 * the member's Raft votes and acknowledged entries. If it voted as that member, a leader without
 * committed writes could be elected (decision 0024). */
static bool is_other_directory(const Strongroom__MemberInfo *member,
                               const Strongroom__MemberInfo *reported)
{
    return member->incarnation != 0 && reported->incarnation != 0 &&
           member->incarnation != reported->incarnation;
}

/* Returns the lowest level, because every member must be able to apply each command. A member that
 * has never started has level 0, and is skipped, or adding one would lower the cluster's level to
 * 0. */
unsigned sr_cluster_feature_level(const Strongroom__Membership *membership)
{
    unsigned level = UINT_MAX;
    for (size_t i = 0; i < membership->n_members; i++) {
        unsigned one = membership->members[i]->feature_level;
        level = one > 0 && one < level ? one : level;
    }
    return level == UINT_MAX ? 0 : level;
}

/* Applies the attributes that a node reports about itself. Its name never changes, because its
 * certificate has the same name. Neither does the region of a standby, which was checked against
 * the allowed regions when it was added. A report without a region keeps the stored one. */
static enum sr_api_error apply_attributes(struct membership_builder *builder,
                                          const Strongroom__MemberInfo *reported)
{
    Strongroom__MemberInfo *member = &builder->member;
    /* With the feature level 0, the slot would count as unclaimed, and another node could claim
     * it. */
    if (!sr_is_member(reported, false) || reported->feature_level == 0 ||
        (member->name[0] != 0 && strcmp(member->name, reported->name) != 0)) {
        return SR_API_MEMBER_INVALID;
    }
    /* A node that was downgraded while it was down may not know that the level has risen. The state
     * may already use the higher level, which must keep earlier versions from opening it. */
    if (reported->feature_level < sr_cluster_feature_level(&builder->membership)) {
        return SR_API_MEMBER_INVALID;
    }
    if (has_name(&builder->membership, reported->id, reported->name)) {
        return SR_API_MEMBER_NAME_EXISTS;
    }
    if (is_other_directory(member, reported)) {
        return SR_API_MEMBER_CLAIMED;
    }
    char *region = reported->region[0] != 0 ? reported->region : member->region;
    bool is_moved = strcmp(member->region, region) != 0;
    if (is_moved && member->standby) {
        return SR_API_REGION_NOT_ALLOWED;
    }
    bool is_first_publish = member->incarnation == 0 && reported->incarnation != 0;
    builder->changed = is_first_publish || is_moved || strcmp(member->name, reported->name) != 0 ||
                       strcmp(member->zone, reported->zone) != 0 ||
                       member->feature_level != reported->feature_level ||
                       member->token_hash.len > 0 || !same_urls(member, reported);
    member->name = reported->name;
    member->zone = reported->zone;
    member->region = region;
    member->n_client_urls = reported->n_client_urls;
    member->client_urls = reported->client_urls;
    member->feature_level = reported->feature_level;
    /* After a publication, no request can match the hash and repeat the claim. */
    member->token_hash = (ProtobufCBinaryData){0};
    cancel_reserved(builder, member);
    member->incarnation = is_first_publish ? reported->incarnation : member->incarnation;
    return SR_API_NONE;
}

static enum sr_api_error apply_publish(struct membership_builder *builder,
                                       const Strongroom__MemberInfo *reported)
{
    return edit_member(builder, reported->id) ? apply_attributes(builder, reported)
                                              : SR_API_MEMBER_NOT_FOUND;
}

static bool same_claim(const Strongroom__MemberInfo *a, const Strongroom__MemberInfo *b)
{
    return a->token_hash.len > 0 && a->token_hash.len == b->token_hash.len &&
           memcmp(a->token_hash.data, b->token_hash.data, a->token_hash.len) == 0;
}

/* Adds the member @id if a slot is reserved for it (decision 0121). */
static enum sr_api_error add_if_reserved(struct membership_builder *builder, uint64_t id)
{
    for (size_t i = 0; i < builder->membership.n_reserved; i++) {
        if (builder->membership.reserved[i]->id == id) {
            return apply_add(builder, builder->membership.reserved[i]);
        }
    }
    return SR_API_NONE;
}

/* Assigns the slot of an added member to one joining node. Until that node has published itself, it
 * may repeat the request, in case the response was lost. */
static enum sr_api_error apply_claim(struct membership_builder *builder,
                                     const Strongroom__MemberInfo *reported)
{
    enum sr_api_error error = add_if_reserved(builder, reported->id);
    if (error != SR_API_NONE) {
        return error;
    }
    if (!edit_member(builder, reported->id)) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    if (reported->incarnation != 0) {
        return SR_API_MEMBER_INVALID; /* a node without a data directory has none */
    }
    if (builder->member.feature_level > 0) {
        return same_claim(&builder->member, reported) ? SR_API_NONE : SR_API_MEMBER_CLAIMED;
    }
    error = apply_attributes(builder, reported);
    /* apply_attributes has cleared the hash, but same_claim needs it until the node publishes. */
    builder->member.token_hash = reported->token_hash;
    return error;
}

/* Records when a rehearsal, a cluster that was created as an exercise, first committed a write.
 * That measures the duration of the takeover, so a later leader's report must not replace it. */
static enum sr_api_error apply_rehearsal_serving(struct membership_builder *builder,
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

/* ---- Repairs ---- */

/* Gives builder->member the @count repairs of @earlier that still fit, followed by @last. */
static void set_repairs(struct membership_builder *builder, Strongroom__Repair *const *earlier,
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
static enum sr_api_error apply_repair(struct membership_builder *builder,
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
    if (is_removed(membership, command->id) || sr_cluster_member(membership, command->id) != NULL) {
        return SR_API_MEMBER_EXISTS;
    }
    enum sr_api_error error = apply_remove(builder, old->id);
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
    insert_member(builder, &successor);
    set_repairs(builder, old->repairs, old->n_repairs, command->repair);
    builder->repair.was_skipped = old->was_skipped;
    return SR_API_NONE;
}

static enum sr_api_error apply_repair_key(struct membership_builder *builder,
                                          const Strongroom__MemberRepairKey *command)
{
    size_t size = command->repair_key.len;
    if (sr_cluster_feature_level(&builder->membership) < SR_LEVEL_REPAIRS ||
        (size != 0 && size != SR_REPAIR_KEY_BYTES)) {
        return SR_API_MEMBER_INVALID;
    }
    if (!edit_member(builder, command->id) || builder->member.feature_level == 0) {
        return SR_API_MEMBER_NOT_FOUND;
    }
    builder->changed = !sr_bytes_equal(sr_bytes_from(builder->member.repair_key),
                                       sr_bytes_from(command->repair_key));
    builder->member.repair_key = command->repair_key;
    return SR_API_NONE;
}

static enum sr_api_error apply_withdraw_repair_keys(struct membership_builder *builder)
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

static enum sr_api_error apply_repair_verified(struct membership_builder *builder, uint64_t id)
{
    const Strongroom__MemberInfo *member = &builder->member;
    if (!edit_member(builder, id)) {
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
static void mark_repair_skipped(struct membership_builder *builder, uint64_t removed)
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
        sr_check(edit_member(builder, member->id));
        builder->member.repairs = builder->repairs;
        builder->changed = true;
        return;
    }
}

static enum sr_api_error apply_skipped(struct membership_builder *builder,
                                       const Strongroom__MemberSkipped *command)
{
    if (sr_cluster_feature_level(&builder->membership) < SR_LEVEL_REPAIRS) {
        return SR_API_MEMBER_INVALID;
    }
    if (edit_member(builder, command->id)) {
        builder->changed = builder->member.was_skipped != command->was_skipped;
        builder->member.was_skipped = command->was_skipped;
    } else if (command->was_skipped) {
        mark_repair_skipped(builder, command->id);
    }
    return SR_API_NONE;
}

/* ---- Dispatch ---- */

static enum sr_api_error apply_to_builder(struct membership_builder *builder,
                                          const Strongroom__ClusterChange *command)
{
    switch (command->change_case) {
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT:
        return apply_init(builder, command->init);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD:
        return apply_add(builder, command->add);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE:
        return apply_remove(builder, command->remove);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE:
        return apply_update(builder, command->update);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE:
        return apply_promote(builder, command->promote);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_SWITCHOVER:
        return apply_switchover(builder, command->switchover);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PUBLISH:
        return apply_publish(builder, command->publish);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLAIM:
        return apply_claim(builder, command->claim);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR:
        return apply_repair(builder, command->repair);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR_KEY:
        return apply_repair_key(builder, command->repair_key);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR_VERIFIED:
        return apply_repair_verified(builder, command->repair_verified);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_WITHDRAW_REPAIR_KEYS:
        return apply_withdraw_repair_keys(builder);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_SKIPPED:
        return apply_skipped(builder, command->skipped);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE:
        return raise_alarm(builder, command->raise);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLEAR:
        return clear_alarm(builder, command->clear);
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
    struct membership_builder builder;
    builder_init(&builder, membership, index);
    enum sr_api_error error = apply_to_builder(&builder, command);
    if (error == SR_API_NONE && builder.changed) {
        builder.membership.epoch++;
        sr_message_append(ret_packed, &builder.membership.base);
    }
    return error;
}
