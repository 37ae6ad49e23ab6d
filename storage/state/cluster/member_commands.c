/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds, changes, and removes members. A member is a voter, a learner, which only receives the log,
 * or a standby, which is a learner in another region.
 *
 * A member joins in three commands. An administrator adds its slot. A node then claims the slot,
 * before it has a data directory. Once it runs, it publishes its attributes and its incarnation,
 * the random number that identifies its directory. So feature_level is 0 until the claim, and
 * token_hash is empty after the publication.
 *
 * These commands keep the members sorted by ID, their names and addresses unique, and at least one
 * voter.
 */
#include "storage/state/cluster/membership_builder.h"

#include <string.h>

#include "storage/state/cluster/cluster.h"

/* ---- Lookups ---- */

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

/* ---- Commands ---- */

/* Cancels the reserved slots that have the name or the address of @member. A reserved slot lets a
 * configured node join a restored cluster without a token (decision 0121). If it stayed, it could
 * be claimed again after the member's removal. */
static void cancel_reserved(struct sr_membership_builder *builder,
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

enum sr_api_error sr_member_apply_init(struct sr_membership_builder *builder,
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

enum sr_api_error sr_member_apply_add(struct sr_membership_builder *builder,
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
    if (sr_membership_has_removed(membership, member->id)) {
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
    sr_membership_insert_member(builder, member);
    return SR_API_NONE;
}

static void drop_alarms(struct sr_membership_builder *builder, uint64_t member_id)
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
static void record_removed(struct sr_membership_builder *builder, uint64_t id)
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
static void add_leaving(struct sr_membership_builder *builder, Strongroom__MemberInfo *member)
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

enum sr_api_error sr_member_apply_remove(struct sr_membership_builder *builder, uint64_t id)
{
    size_t at = sr_membership_position(&builder->membership, id);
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

enum sr_api_error sr_member_apply_update(struct sr_membership_builder *builder,
                                         const Strongroom__MemberAddress *to)
{
    if (!sr_membership_edit_member(builder, to->id)) {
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

enum sr_api_error sr_member_apply_promote(struct sr_membership_builder *builder, uint64_t id)
{
    if (!sr_membership_edit_member(builder, id)) {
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
enum sr_api_error sr_member_apply_switchover(struct sr_membership_builder *builder,
                                             const char *region)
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

/* Applies the attributes that a node reports about itself. Its name never changes, because its
 * certificate is issued for it. Neither does the region of a standby, which was checked against
 * the allowed regions when it was added. A report without a region keeps the stored one. */
static enum sr_api_error apply_attributes(struct sr_membership_builder *builder,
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

enum sr_api_error sr_member_apply_publish(struct sr_membership_builder *builder,
                                          const Strongroom__MemberInfo *reported)
{
    return sr_membership_edit_member(builder, reported->id) ? apply_attributes(builder, reported)
                                                            : SR_API_MEMBER_NOT_FOUND;
}

static bool same_claim(const Strongroom__MemberInfo *a, const Strongroom__MemberInfo *b)
{
    return a->token_hash.len > 0 && a->token_hash.len == b->token_hash.len &&
           memcmp(a->token_hash.data, b->token_hash.data, a->token_hash.len) == 0;
}

/* Adds the member @id if a slot is reserved for it (decision 0121). */
static enum sr_api_error add_if_reserved(struct sr_membership_builder *builder, uint64_t id)
{
    for (size_t i = 0; i < builder->membership.n_reserved; i++) {
        if (builder->membership.reserved[i]->id == id) {
            return sr_member_apply_add(builder, builder->membership.reserved[i]);
        }
    }
    return SR_API_NONE;
}

/* Assigns the slot of an added member to one joining node. Until that node has published itself, it
 * may repeat the request, in case the response was lost. */
enum sr_api_error sr_member_apply_claim(struct sr_membership_builder *builder,
                                        const Strongroom__MemberInfo *reported)
{
    enum sr_api_error error = add_if_reserved(builder, reported->id);
    if (error != SR_API_NONE) {
        return error;
    }
    if (!sr_membership_edit_member(builder, reported->id)) {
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
