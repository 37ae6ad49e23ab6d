/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks the progress of a consistency check:
 *
 *   proposed ──► every member records its state hash at that index, and reports it ──► compared
 *                                └── too few reports after 20 s ──► aborted
 *
 * A new leader does not have the earlier reports, so it starts a new check.
 */
#include "node/cluster/consistency_check.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/log.h"
#include "node/cluster/repair/rules.h"
#include "proto/command.h"
#include "proto/rpc.pb-c.h"

/* How long to wait for the members' reports. */
#define REPORT_TIMEOUT_MS UINT64_C(20000)
/* The interval of checks while a repaired member waits for one. */
#define REPAIR_INTERVAL_MS UINT64_C(2000)

static void quarantine(const struct sr_controller_options *options, uint64_t member, uint64_t index)
{
    Strongroom__AlarmInfo alarm = STRONGROOM__ALARM_INFO__INIT;
    alarm.member_id = member;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    alarm.index = index;
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(RAISE, raise, &alarm);
    sr_log(SR_LOG_ERROR, "controller", "consistency check failed: a member's state has diverged",
           "member=%016" PRIx64 " index=%" PRIu64, member, index);
    enum sr_api_error error = options->env.change(options->env.arg, &change);
    if (error != SR_API_NONE) {
        sr_log(SR_LOG_ERROR, "controller",
               "failed to raise the CORRUPT alarm; will retry at the next consistency check",
               "reason=\"%s\"", sr_api_error_text(error));
    }
}

static bool is_down(const struct sr_controller_options *options, uint64_t member)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = options->env.progress(options->env.arg, progress, &age_ms);
    for (size_t i = 0; i < count; i++) {
        if (progress[i].id == member) {
            return !progress[i].up;
        }
    }
    return false;
}

static bool awaits_check(const struct sr_controller_options *options,
                         const Strongroom__MemberInfo *member)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = options->env.progress(options->env.arg, progress, &age_ms);
    return sr_repair_awaits_check(member, progress, count);
}

static bool has_repair_to_verify(const struct sr_controller_options *options,
                                 const Strongroom__Membership *membership)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (awaits_check(options, member) &&
            !sr_cluster_has_alarm(membership, member->id, ETCDSERVERPB__ALARM_TYPE__CORRUPT)) {
            return true;
        }
    }
    return false;
}

static uint64_t interval_ms(const struct sr_controller_options *options,
                            const Strongroom__Membership *membership)
{
    return options->check_interval_ms > REPAIR_INTERVAL_MS &&
                   has_repair_to_verify(options, membership)
               ? REPAIR_INTERVAL_MS
               : options->check_interval_ms;
}

/* Ends the repair of @member, if it has one, unless it is among the @count @diverged members. The
 * next check retries a failure. */
static void verify_repair(const struct sr_controller_options *options,
                          const Strongroom__MemberInfo *member, const uint64_t *diverged,
                          size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (diverged[i] == member->id) {
            return;
        }
    }
    Strongroom__ClusterChange change =
        SR_CLUSTER_CHANGE(REPAIR_VERIFIED, repair_verified, member->id);
    if (awaits_check(options, member) &&
        options->env.change(options->env.arg, &change) == SR_API_NONE) {
        sr_log(SR_LOG_INFO, "repair", "a repaired member has passed the consistency check",
               "name=%s member=%016" PRIx64, member->name, member->id);
    }
}

static void compare_hashes(struct sr_consistency_check *check,
                           const struct sr_controller_options *options, uint64_t now_ms,
                           const Strongroom__Membership *membership)
{
    struct sr_hash_report reports[SR_MEMBERS_MAX];
    uint64_t diverged[SR_MEMBERS_MAX];
    size_t diverged_count = 0;
    size_t count = options->env.reports(options->env.arg, reports);
    bool timed_out = now_ms - check->checking_since_ms >= REPORT_TIMEOUT_MS;
    /* A member that is down may be waiting for its turn to be repaired. */
    bool is_urgent = has_repair_to_verify(options, membership);
    bool complete = true;
    for (size_t i = 0; i < membership->n_members && !timed_out; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        complete = complete && (member->feature_level == 0 ||
                                ((member->standby || is_urgent) && is_down(options, member->id)) ||
                                sr_consistency_report_of(reports, count, check->checking_index,
                                                         member->id) != NULL);
    }
    enum sr_consistency_result found = sr_consistency_compare(
        reports, count, check->checking_index, membership, complete, diverged, &diverged_count);
    if (found == SR_CONSISTENCY_PENDING && !timed_out) {
        return;
    }
    if (found == SR_CONSISTENCY_EQUAL) {
        atomic_fetch_add(&check->checks, 1);
        sr_log(SR_LOG_DEBUG, "controller", "consistency check passed", "index=%" PRIu64,
               check->checking_index);
    } else if (found == SR_CONSISTENCY_INCONCLUSIVE) {
        atomic_fetch_add(&check->inconclusive, 1);
        sr_log(SR_LOG_ERROR, "controller",
               "consistency check inconclusive: replicas differ, and no state has a majority",
               "index=%" PRIu64, check->checking_index);
    } else if (found == SR_CONSISTENCY_PENDING) {
        sr_log(SR_LOG_WARN, "controller", "consistency check timed out: too few members reported",
               "index=%" PRIu64 " reports=%zu", check->checking_index, count);
    }
    if (found != SR_CONSISTENCY_PENDING) {
        check->is_inconclusive = found == SR_CONSISTENCY_INCONCLUSIVE;
    }
    atomic_fetch_add(&check->diverged, diverged_count);
    for (size_t i = 0; i < diverged_count; i++) {
        quarantine(options, diverged[i], check->checking_index);
    }
    bool has_majority = found == SR_CONSISTENCY_EQUAL || found == SR_CONSISTENCY_DIVERGED;
    for (size_t i = 0; has_majority && i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (sr_consistency_report_of(reports, count, check->checking_index, member->id) != NULL) {
            verify_repair(options, member, diverged, diverged_count);
        }
    }
    check->checking_index = 0;
}

static void propose_check(struct sr_consistency_check *check,
                          const struct sr_controller_options *options, uint64_t now_ms)
{
    Strongroom__ConsistencyCheck message = STRONGROOM__CONSISTENCY_CHECK__INIT;
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(CHECK, check, &message);
    check->checked_at_ms = now_ms;
    if (options->env.change(options->env.arg, &change) == SR_API_NONE) {
        struct sr_store_check ours;
        sr_store_last_check(options->store, &ours);
        check->checking_index = ours.index;
        check->checking_since_ms = now_ms;
    }
}

void sr_consistency_check_tick(struct sr_consistency_check *check,
                               const struct sr_controller_options *options, uint64_t now_ms,
                               bool is_leader, const Strongroom__Membership *membership)
{
    sr_check(membership->epoch > 0);
    struct sr_store_check ours;
    if (!is_leader || check->checked_at_ms == 0) {
        check->checking_index = 0;
        check->is_inconclusive = false;
        check->checked_at_ms = now_ms; /* a new leader waits one interval before checking */
    } else if (check->checking_index == 0 &&
               now_ms - check->checked_at_ms >= interval_ms(options, membership)) {
        propose_check(check, options, now_ms);
    }
    sr_store_last_check(options->store, &ours);
    if (ours.index != check->reported_index) {
        check->reported_index = ours.index;
        options->env.report(options->env.arg, &ours);
    }
    if (is_leader && check->checking_index != 0) {
        compare_hashes(check, options, now_ms, membership);
    }
}
