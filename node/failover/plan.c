/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the rules of a promotion. Two rules prevent two clusters in one region: each quorum of
 * the new voters is a majority of the region's members, and a member follows only one successor of
 * its cluster.
 */
#include "node/failover/plan.h"

#include <string.h>

#include "node/failover/position.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster_command.h"

/* Members report a lost leader for two election timeouts. */
#define LEADER_WAIT_MS 5000
/* For an election that the region may be able to hold. Longer than the default rollback timeout. */
#define ELECTION_WAIT_MS 15000
/* For a member that responds, but cannot detach, as with a full disk. */
#define DETACH_WAIT_MS 5000

/* The region's members that responded. */
struct region {
    const char *name;
    const sr_failover_status *newest; /* of the latest cluster, with its latest membership */
    const sr_failover_status *members[SR_MEMBERS_MAX]; /* those in that cluster */
    size_t count;
    bool has_followers; /* some are in a predecessor, and will follow or stop */
};

static const Strongroom__MemberInfo *member_in(const char *region, const sr_failover_status *status,
                                               uint64_t id)
{
    const Strongroom__MemberInfo *member = sr_cluster_member(status->membership, id);
    return member != NULL && strcmp(member->region, region) == 0 ? member : NULL;
}

static bool can_take_part(const char *region, const sr_failover_status *status, uint64_t id)
{
    const Strongroom__MemberInfo *member = member_in(region, status, id);
    return member != NULL && (member->voter || member->standby) && member->feature_level > 0 &&
           member->token_hash.len == 0;
}

static bool is_newer(const sr_failover_status *a, const sr_failover_status *b)
{
    uint64_t a_term = sr_lineage_term(a->lineage);
    uint64_t b_term = sr_lineage_term(b->lineage);
    return a_term > b_term || (a_term == b_term && a->membership->epoch > b->membership->epoch);
}

static size_t count_in_cluster(const struct sr_failover_survey *survey, uint64_t cluster_id)
{
    size_t count = 0;
    for (size_t i = 0; i < survey->count; i++) {
        const sr_failover_status *status = survey->statuses[i];
        count += status->header->cluster_id == cluster_id &&
                 member_in(survey->region, status, status->header->member_id) != NULL;
    }
    return count;
}

/* Two sources can have started two successors of one cluster. Only the one with more members in
 * the region can have a quorum. */
static bool is_preferred(const struct sr_failover_survey *survey, const sr_failover_status *a,
                         const sr_failover_status *b)
{
    uint64_t a_id = a->header->cluster_id;
    uint64_t b_id = b->header->cluster_id;
    bool are_related = a_id == b_id || sr_lineage_successor(a->lineage, b_id) != NULL ||
                       sr_lineage_successor(b->lineage, a_id) != NULL;
    return are_related ? is_newer(a, b)
                       : count_in_cluster(survey, a_id) > count_in_cluster(survey, b_id);
}

static struct region region_of(const struct sr_failover_survey *survey)
{
    struct region region = {.name = survey->region};
    for (size_t i = 0; i < survey->count; i++) {
        const sr_failover_status *status = survey->statuses[i];
        if (member_in(region.name, status, status->header->member_id) != NULL &&
            (region.newest == NULL || is_preferred(survey, status, region.newest))) {
            region.newest = status;
        }
    }
    for (size_t i = 0; region.newest != NULL && i < survey->count; i++) {
        const sr_failover_status *status = survey->statuses[i];
        uint64_t cluster_id = status->header->cluster_id;
        if (!can_take_part(region.name, region.newest, status->header->member_id)) {
            continue;
        }
        if (cluster_id == region.newest->header->cluster_id) {
            region.members[region.count++] = status;
        }
        region.has_followers |= sr_lineage_successor(region.newest->lineage, cluster_id) != NULL;
    }
    return region;
}

static struct sr_failover_step step_of(enum sr_failover_action action, const char *reason)
{
    return (struct sr_failover_step){.action = action, .reason = reason};
}

/* ---- The region has a leader ---- */

static const sr_failover_status *find_leader(const struct region *region)
{
    for (size_t i = 0; i < region->count; i++) {
        if (region->members[i]->leader == region->members[i]->header->member_id) {
            return region->members[i];
        }
    }
    return NULL;
}

static struct sr_failover_step finish(const struct region *region, const sr_failover_status *leader)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(leader->lineage);
    if (promotion == NULL || strcmp(promotion->region, region->name) != 0) {
        return step_of(SR_FAILOVER_REJECT, "this region is the primary, and has a leader");
    }
    if (sr_lineage_term(leader->membership->lineage) < promotion->term) {
        return step_of(SR_FAILOVER_WAIT, "a majority of the new voters has not caught up");
    }
    /* A run that found no leader in time has begun to promote the new cluster again. */
    for (size_t i = 0; i < region->count; i++) {
        if (region->members[i]->detached) {
            return step_of(SR_FAILOVER_REJECT,
                           "the new cluster serves, and clients can move to it, but one of its "
                           "members is detached: run the command with --cancel to attach it");
        }
    }
    if (region->has_followers || leader->voters_ready < region->count) {
        return step_of(SR_FAILOVER_WAIT, "the new cluster serves, and clients can move to it, but "
                                         "not all of its voters have caught up");
    }
    return (struct sr_failover_step){.action = SR_FAILOVER_DONE, .members = {leader}, .count = 1};
}

/* ---- It has none ---- */

static bool is_leader_active(const struct sr_failover_survey *survey, const struct region *region)
{
    for (size_t i = 0; i < survey->count; i++) {
        const sr_failover_status *status = survey->statuses[i];
        if (status->leader != 0 &&
            sr_lineage_successor(region->newest->lineage, status->header->cluster_id) == NULL) {
            return true;
        }
    }
    return false;
}

/* Whether the region has voters, by its membership or by a promotion that is not applied yet. */
static bool may_elect_leader(const struct region *region)
{
    const sr_failover_status *newest = region->newest;
    const Strongroom__Promotion *promotion = sr_lineage_last(newest->lineage);
    if (promotion != NULL && promotion->term > sr_lineage_term(newest->membership->lineage)) {
        return strcmp(promotion->region, region->name) == 0;
    }
    return sr_cluster_member(newest->membership, newest->header->member_id)->voter;
}

/* A majority is not enough: of five members, two sets of three voters can have disjoint quorums. */
static bool are_enough(const struct region *region)
{
    const Strongroom__Membership *membership = region->newest->membership;
    size_t all = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        all += can_take_part(region->name, region->newest, membership->members[i]->id);
    }
    return region->count / 2 + 1 > all / 2;
}

static struct sr_position position_of(const sr_failover_status *status)
{
    return (struct sr_position){status->term, status->last_index, status->last_term,
                                status->applied_index, status->applied_term};
}

static bool contains_all(const struct region *region, const struct sr_position *source)
{
    for (size_t i = 0; i < region->count; i++) {
        struct sr_position member = position_of(region->members[i]);
        if (!sr_position_contains(source, &member)) {
            return false;
        }
    }
    return true;
}

/* The member that has applied the most contains all others, so there always is a source. */
static struct sr_failover_step choose_source(const struct region *region)
{
    struct sr_failover_step step = {.action = SR_FAILOVER_PROMOTE, .count = region->count};
    struct sr_position best = {0};
    size_t source = region->count;
    for (size_t i = 0; i < region->count; i++) {
        struct sr_position position = position_of(region->members[i]);
        bool is_better = source == region->count || sr_position_is_ahead(&position, &best);
        if (is_better && contains_all(region, &position)) {
            best = position;
            source = i;
        }
    }
    for (size_t i = 0; i < region->count; i++) {
        step.members[i] = region->members[(source + i) % region->count];
    }
    return step;
}

/* A member that does not detach in time is treated like one that does not respond. */
static struct sr_failover_step detach_or_promote(const struct sr_failover_survey *survey,
                                                 const struct region *region)
{
    struct sr_failover_step step =
        step_of(SR_FAILOVER_DETACH, "a standby has not detached; check its disk");
    struct region detached = {.name = region->name, .newest = region->newest};
    for (size_t i = 0; i < region->count; i++) {
        if (region->members[i]->detached) {
            detached.members[detached.count++] = region->members[i];
        } else {
            step.members[step.count++] = region->members[i];
        }
    }
    bool can_start = detached.count > 0 && (survey->allows_minority || are_enough(&detached));
    return step.count == 0 || (can_start && survey->detaching_ms >= DETACH_WAIT_MS)
               ? choose_source(&detached)
               : step;
}

struct sr_failover_step sr_failover_plan(const struct sr_failover_survey *survey)
{
    struct region region = region_of(survey);
    const sr_failover_status *leader = find_leader(&region);
    if (leader != NULL) {
        return finish(&region, leader);
    }
    if (survey->has_promoted || region.count == 0 || region.has_followers ||
        (may_elect_leader(&region) && survey->waited_ms < ELECTION_WAIT_MS)) {
        return step_of(SR_FAILOVER_WAIT, region.count == 0 ? "no standby of the region responds"
                                                           : "the region has not elected a leader");
    }
    if (region.newest->membership->epoch == 0) {
        return step_of(SR_FAILOVER_REJECT, "no standby has stored the cluster's membership yet");
    }
    if (!survey->force && is_leader_active(survey, &region)) {
        return step_of(survey->waited_ms < LEADER_WAIT_MS ? SR_FAILOVER_WAIT : SR_FAILOVER_REJECT,
                       "the primary region still has a quorum: use `strongroom cluster "
                       "switchover`, or --force to stop it and lose its latest writes");
    }
    if (!survey->allows_minority && !are_enough(&region)) {
        return step_of(
            survey->waited_ms < LEADER_WAIT_MS ? SR_FAILOVER_WAIT : SR_FAILOVER_REJECT,
            may_elect_leader(&region)
                ? "this region has the voters, but no majority: to fail over to another region, "
                  "name it with --region"
                : "too few standbys respond to make the new quorum a majority of the region: start "
                  "the others, or make sure that they can never run again and use "
                  "--i-know-they-are-gone");
    }
    return detach_or_promote(survey, &region);
}

/* ---- Canceling ---- */

struct sr_failover_step sr_failover_plan_cancel(const struct sr_failover_survey *survey)
{
    struct region region = region_of(survey);
    const sr_failover_status *leader = find_leader(&region);
    struct sr_failover_step step = step_of(SR_FAILOVER_ATTACH, NULL);
    for (size_t i = 0; i < survey->count; i++) {
        const sr_failover_status *status = survey->statuses[i];
        uint64_t cluster_id = (leader != NULL ? leader : survey->statuses[0])->header->cluster_id;
        bool is_member = status->header->cluster_id == cluster_id;
        if (is_member && status->detached) {
            step.members[step.count++] = status;
        }
        /* If the region has a leader, members of a predecessor or a sibling are ignored. */
        if (!is_member &&
            (leader == NULL || sr_lineage_successor(status->lineage, cluster_id) != NULL)) {
            return step_of(SR_FAILOVER_REJECT,
                           "the new cluster already exists: run the command without --cancel");
        }
    }
    return step;
}
