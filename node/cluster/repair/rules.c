/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the rules for repairs. Everything that they need is in the membership and in the
 * leader's progress report, so a new leader reaches the same decisions.
 */
#include "node/cluster/repair/rules.h"

#include <inttypes.h>

#include "node/cluster/restart_lock.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lineage.h"
#include "proto/rpc.pb-c.h"
#include "storage/state/cluster/cluster.h"

#define DAY_MS UINT64_C(86400000)
/* How long a node may take from its admission until the leader reports it as up. */
#define START_MS UINT64_C(30000)
/* How long it may then take to catch up, unless it is receiving or installing a snapshot. */
#define CATCH_UP_MS UINT64_C(600000)

/* A time far in the future is not recent. Otherwise one wrong clock could block repairs for
 * years. */
static bool is_within(const Strongroom__Repair *repair, uint64_t period_ms, uint64_t now_ms)
{
    uint64_t time_ms = repair->time_ms;
    return (time_ms < now_ms ? now_ms - time_ms : time_ms - now_ms) < period_ms;
}

unsigned sr_repair_count_recent(const Strongroom__MemberInfo *member, uint64_t now_ms)
{
    unsigned count = 0;
    for (size_t i = 0; i < member->n_repairs; i++) {
        count += is_within(member->repairs[i], DAY_MS, now_ms);
    }
    return count;
}

static unsigned count_failures(const Strongroom__MemberInfo *member)
{
    unsigned count = 0;
    for (size_t i = member->n_repairs; i > 0 && !member->repairs[i - 1]->is_verified; i--) {
        count++;
    }
    return count;
}

static bool is_quarantined(const Strongroom__Membership *membership,
                           const Strongroom__MemberInfo *member)
{
    return sr_cluster_has_alarm(membership, member->id, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
}

static bool is_in_every_quorum(const Strongroom__Membership *membership,
                               const Strongroom__MemberInfo *member)
{
    unsigned voters = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        voters += membership->members[i]->voter;
    }
    return member->voter && voters < 3;
}

static unsigned count_started(const Strongroom__Membership *membership)
{
    unsigned count = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        count += membership->members[i]->feature_level > 0;
    }
    return count;
}

int sr_repair_check_allowed(const Strongroom__Membership *membership,
                            const Strongroom__MemberInfo *member, unsigned per_day, uint64_t now_ms,
                            struct sr_err *err)
{
    if (sr_cluster_feature_level(membership) < SR_LEVEL_REPAIRS) {
        return sr_err_set(err, SR_REJECTED, "repairs need feature level %d", SR_LEVEL_REPAIRS);
    }
    if (per_day == 0) {
        return sr_err_set(err, SR_REJECTED, "the policy turns repairs off");
    }
    if (is_in_every_quorum(membership, member)) {
        return sr_err_set(err, SR_REJECTED, "the other voters are too few for a quorum");
    }
    /* The node trusts no single member (node/cluster/join.c), so it would never take its new ID. */
    if (count_started(membership) < 3) {
        return sr_err_set(err, SR_REJECTED, "two other members must confirm a repair");
    }
    if (member->repair_key.len == 0) {
        return sr_err_set(err, SR_REJECTED,
                          "the member is sealed, was down at an unseal, or has never caught up");
    }
    if (count_failures(member) >= SR_REPAIR_FAILURES_MAX) {
        return sr_err_set(err, SR_REJECTED, "the member's last %d repairs have failed",
                          SR_REPAIR_FAILURES_MAX);
    }
    if (sr_repair_count_recent(member, now_ms) >= per_day) {
        return sr_err_set(err, SR_AGAIN, "the member has reached repair.max_per_day (%u)", per_day);
    }
    return SR_OK;
}

int sr_repair_check_space(uint64_t free_bytes, uint64_t copy_bytes, struct sr_err *err)
{
    return free_bytes == 0 || free_bytes > copy_bytes
               ? SR_OK
               : sr_err_set(err, SR_AGAIN,
                            "the node's data_dir needs %" PRIu64
                            " MiB of free space for a second copy",
                            (copy_bytes >> 20) + 1);
}

uint64_t sr_repair_cluster_id(const Strongroom__Membership *membership, uint64_t original_id)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(membership->lineage);
    return promotion != NULL ? promotion->cluster_id : original_id;
}

int sr_repair_check_request(const Strongroom__Membership *membership,
                            const Strongroom__MemberInfo *member, uint64_t cluster_id,
                            const Strongroom__RepairRequest *request,
                            Strongroom__Repair__Cause *ret_cause, struct sr_err *err)
{
    bool has_other_id = request->member_id != 0 && request->member_id != member->id;
    if (request->nonce == 0 || request->cause < STRONGROOM__REPAIR__CAUSE__EMPTY ||
        request->cause > STRONGROOM__REPAIR__CAUSE__REQUESTED) {
        return sr_err_set(err, SR_REJECTED, "the repair request is invalid");
    }
    /* The data of another cluster can have writes that this one lacks. So can that of a standby
     * that has not followed a promotion. */
    if (request->cluster_id != 0 &&
        request->cluster_id != sr_repair_cluster_id(membership, cluster_id)) {
        return sr_err_set(
            err, SR_REJECTED,
            "the node's data belongs to another cluster, or its file lineage is corrupt");
    }
    /* An ID that a repair has replaced returns with a volume that is mounted late. Any other was
     * removed by an administrator or a promotion. */
    const Strongroom__Repair *earlier = sr_member_find_repair(member, request->member_id);
    if (has_other_id && earlier == NULL) {
        return sr_err_set(err, SR_REJECTED, "the node's data belongs to a removed member");
    }
    /* The node may have applied an alarm that has been cleared since. */
    if (request->cause == STRONGROOM__REPAIR__CAUSE__DIVERGED && !has_other_id &&
        !is_quarantined(membership, member)) {
        return sr_err_set(err, SR_REJECTED, "the member has no CORRUPT alarm");
    }
    *ret_cause = request->cause;
    if (has_other_id) {
        /* A diverged node that has missed its reply still has the data that must be kept. */
        bool has_diverged = earlier->cause == STRONGROOM__REPAIR__CAUSE__DIVERGED;
        *ret_cause = has_diverged ? earlier->cause : STRONGROOM__REPAIR__CAUSE__OUTDATED;
    } else if (request->cause != STRONGROOM__REPAIR__CAUSE__EMPTY &&
               is_quarantined(membership, member)) {
        /* A diverged state can also fail a check, and must be kept for examination then too. */
        *ret_cause = STRONGROOM__REPAIR__CAUSE__DIVERGED;
    }
    return SR_OK;
}

/* Whether @member is still copying the data. A node that has died, is stuck, or has diverged again
 * must not block the repairs of other members. Neither must one that only awaits its check, which
 * may need those members. */
static bool has_active_repair(const Strongroom__Membership *membership,
                              const Strongroom__MemberInfo *member,
                              const struct sr_member_progress *progress, uint64_t now_ms)
{
    if (!sr_member_is_under_repair(member) || is_quarantined(membership, member)) {
        return false;
    }
    const Strongroom__Repair *repair = sr_member_last_repair(member);
    if (progress == NULL || !progress->up || sr_repair_awaits_check(member, progress, 1)) {
        return is_within(repair, START_MS, now_ms);
    }
    return progress->snapshot_total > 0 || is_within(repair, CATCH_UP_MS, now_ms);
}

/* The copy of a member under repair may come from a diverged leader. If a second member gave up its
 * data for such a copy, the only correct state could be gone, and all would agree. */
static int check_verified_quorum(const Strongroom__Membership *membership,
                                 struct sr_zone_member health[SR_MEMBERS_MAX], struct sr_err *err)
{
    const char *unverified = NULL;
    for (size_t i = 0; i < membership->n_members; i++) {
        if (health[i].healthy && health[i].voter &&
            sr_member_is_under_repair(membership->members[i])) {
            health[i].healthy = false;
            unverified = membership->members[i]->name;
        }
    }
    return unverified == NULL || sr_zones_survivable(health, membership->n_members) >= 0
               ? SR_OK
               : sr_err_set(err, SR_AGAIN, "the new copy of %s is not verified", unverified);
}

/* The old ID is removed before the node seeks its confirmation (node/cluster/join.c), so it must be
 * able to get one. */
static int check_confirmers(const struct sr_zone_member *health, size_t count, struct sr_err *err)
{
    size_t healthy = 0;
    for (size_t i = 0; i < count; i++) {
        healthy += health[i].healthy;
    }
    return healthy >= 2 ? SR_OK
                        : sr_err_set(err, SR_AGAIN, "no second member is up to confirm the repair");
}

int sr_repair_check_others(const Strongroom__Membership *membership,
                           const Strongroom__MemberInfo *member,
                           const struct sr_member_progress *progress, size_t count, uint64_t now_ms,
                           struct sr_err *err)
{
    struct sr_zone_member health[SR_MEMBERS_MAX];
    sr_restart_lock_health(membership, progress, count, member->id, health);
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *other = membership->members[i];
        const struct sr_member_progress *one = sr_member_progress_find(progress, count, other->id);
        if (other == member) {
            health[i].healthy = false;
            continue;
        }
        /* A voter does not wait for a standby, whose copy may take hours, and adds nothing to the
         * quorum. */
        if ((other->voter || !member->voter) && has_active_repair(membership, other, one, now_ms)) {
            return sr_err_set(err, SR_AGAIN, "%s is being repaired first", other->name);
        }
    }
    if (sr_removal_is_pending(membership, progress, count)) {
        return sr_err_set(err, SR_AGAIN, "the removal of a voter is not complete");
    }
    if (sr_zones_survivable(health, membership->n_members) < 0) {
        return sr_err_set(err, SR_AGAIN, "the other voters are not a healthy quorum");
    }
    SR_TRY(check_confirmers(health, membership->n_members, err));
    /* A standby's data does not count in a consistency check, so nothing is lost with it. */
    return member->voter ? check_verified_quorum(membership, health, err) : SR_OK;
}

bool sr_repair_awaits_check(const Strongroom__MemberInfo *member,
                            const struct sr_member_progress *progress, size_t count)
{
    const struct sr_member_progress *own = sr_member_progress_find(progress, count, member->id);
    return sr_member_is_under_repair(member) && member->token_hash.len == 0 && own != NULL &&
           own->caught_up && (own->role == SR_ROLE_VOTER || !member->voter);
}
