/* SPDX-License-Identifier: Apache-2.0
 *
 * Reconciles the cluster: each round reads the membership, compares it with the desired state, and
 * proposes the changes that are due. The only state kept between rounds is retry times, the current
 * consistency check (consistency_check.h), and how long members have been healthy.
 */
#include "node/cluster/controller.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/cluster/backup_secret.h"
#include "node/cluster/consistency_check.h"
#include "node/cluster/history.h"
#include "node/cluster/zone_preference.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/lineage.h"
#include "proto/rpc.pb-c.h"

/* Minimum interval between changes. */
#define RETRY_MS UINT64_C(5000)

struct sr_controller {
    struct sr_controller_options options;
    atomic_uint feature_level;
    uint64_t change_after_ms; /* earliest time of the next membership change */
    struct sr_backup_secret_task backup_secret;
    struct sr_preference preference;
    struct sr_compactor compactor;
    bool quarantined;        /* as last logged */
    bool was_disk_full;      /* in the last round, or since */
    uint64_t alarm_after_ms; /* earliest time to raise or clear NOSPACE */
    struct sr_consistency_check consistency_check;
    _Atomic uint64_t transfers;
};

static const struct sr_controller_env *env_of(const struct sr_controller *controller)
{
    return &controller->options.env;
}

/* ---- Feature level ---- */

static unsigned feature_level_of(const struct sr_controller *controller, uint64_t member)
{
    return member == controller->options.self
               ? controller->options.feature_level
               : env_of(controller)->feature_level_of(env_of(controller)->arg, member);
}

/* Levels come from the membership or, before it exists, from the members' hellos. An unclaimed
 * member slot is ignored, because a node with a lower level cannot claim it. */
static unsigned lowest_feature_level(const struct sr_controller *controller,
                                     const Strongroom__Membership *membership)
{
    const Strongroom__Membership *from =
        membership->epoch > 0 ? membership : controller->options.initial_members;
    unsigned lowest = controller->options.feature_level;
    for (size_t i = 0; i < from->n_members; i++) {
        const Strongroom__MemberInfo *member = from->members[i];
        unsigned feature_level = membership->epoch > 0 ? member->feature_level
                                                       : feature_level_of(controller, member->id);
        if ((membership->epoch == 0 || feature_level > 0) && feature_level < lowest) {
            lowest = feature_level;
        }
    }
    return lowest;
}

/* ---- Bootstrap and publishing ---- */

static uint64_t incarnation_of(const struct sr_controller *controller, uint64_t member)
{
    return member == controller->options.self
               ? controller->options.incarnation
               : env_of(controller)->incarnation_of(env_of(controller)->arg, member);
}

static void propose_change(struct sr_controller *controller, uint64_t now_ms, const char *action,
                           const Strongroom__ClusterChange *change)
{
    enum sr_api_error error = env_of(controller)->change(env_of(controller)->arg, change);
    controller->change_after_ms = now_ms + RETRY_MS;
    if (error == SR_API_NONE) {
        sr_log(SR_LOG_INFO, "controller", action, "");
    } else if (error != SR_API_MEMBERSHIP_CHANGED && error != SR_API_STOPPED) {
        sr_log(SR_LOG_WARN, "controller", "proposal failed", "action=\"%s\" reason=\"%s\"", action,
               sr_api_error_text(error));
    }
}

static void init_membership(struct sr_controller *controller, uint64_t now_ms)
{
    const Strongroom__Membership *initial_members = controller->options.initial_members;
    Strongroom__Membership init = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__MemberInfo members[SR_MEMBERS_MAX];
    Strongroom__MemberInfo *pointers[SR_MEMBERS_MAX];
    for (size_t i = 0; i < initial_members->n_members; i++) {
        members[i] = *initial_members->members[i];
        members[i].feature_level = feature_level_of(controller, members[i].id);
        members[i].incarnation = incarnation_of(controller, members[i].id);
        pointers[i] = &members[i];
    }
    init.members = pointers;
    init.n_members = initial_members->n_members;
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(INIT, init, &init);
    propose_change(controller, now_ms, "initialized the cluster membership", &change);
}

static bool is_published(const Strongroom__MemberInfo *own, const Strongroom__MemberInfo *stored)
{
    bool same = strcmp(own->name, stored->name) == 0 && strcmp(own->zone, stored->zone) == 0 &&
                (own->region[0] == 0 || strcmp(own->region, stored->region) == 0) &&
                own->feature_level == stored->feature_level && stored->token_hash.len == 0 &&
                (own->incarnation == 0 || stored->incarnation != 0) &&
                own->n_client_urls == stored->n_client_urls;
    for (size_t i = 0; same && i < own->n_client_urls; i++) {
        same = strcmp(own->client_urls[i], stored->client_urls[i]) == 0;
    }
    return same;
}

static void publish_member(struct sr_controller *controller, uint64_t now_ms,
                           const Strongroom__Membership *membership)
{
    const Strongroom__MemberInfo *configured =
        sr_cluster_member(controller->options.initial_members, controller->options.self);
    const Strongroom__MemberInfo *stored = sr_cluster_member(membership, controller->options.self);
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    if (configured == NULL || stored == NULL) {
        return; /* not a member, or its addition is not applied yet */
    }
    Strongroom__MemberInfo own = *configured;
    own.feature_level = controller->options.feature_level;
    own.token_hash = (ProtobufCBinaryData){0};
    own.standby = false; /* a member does not publish its role */
    own.incarnation = incarnation_of(controller, own.id);
    if (!is_published(&own, stored)) {
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_PUBLISH;
        change.publish = &own;
        propose_change(controller, now_ms, "published this member's attributes", &change);
    }
}

/* Ends the measurement of a rehearsal's recovery time. */
static void record_serving(struct sr_controller *controller, uint64_t now_ms)
{
    Strongroom__ClusterChange change =
        SR_CLUSTER_CHANGE(REHEARSAL_SERVING, rehearsal_serving, sr_clock_wall_ms());
    propose_change(controller, now_ms, "recorded that the rehearsal serves", &change);
}

static void reconcile_membership(struct sr_controller *controller, uint64_t now_ms, bool is_leader,
                                 const Strongroom__Membership *membership)
{
    if (is_leader && membership->rehearsal != NULL && membership->rehearsal->serving_ms == 0) {
        record_serving(controller, now_ms);
    }
    /* The membership is created only after every initial member has reported its level. */
    if (now_ms < controller->change_after_ms || atomic_load(&controller->feature_level) == 0) {
        return;
    }
    if (membership->epoch > 0) {
        publish_member(controller, now_ms, membership);
    } else if (is_leader) {
        init_membership(controller, now_ms);
    }
}

/* ---- Disk space ---- */

/* What the cluster knows about the disk of @member. */
static enum sr_disk_state published_space(const Strongroom__Membership *membership, uint64_t member)
{
    const Strongroom__AlarmInfo *alarm =
        sr_cluster_alarm(membership, member, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    if (alarm == NULL) {
        return SR_SPACE_FOR_PUTS;
    }
    return alarm->has_space_for_reads ? SR_SPACE_FOR_READS : SR_SPACE_NONE;
}

/* What this node has space for, as far as the cluster's alarms can express it. */
static enum sr_disk_state own_space(const struct sr_controller *controller,
                                    const Strongroom__Membership *membership)
{
    enum sr_disk_state space = env_of(controller)->space(env_of(controller)->arg);
    /* An alarm of 0.9.0 cannot express the difference between the two kinds of shortage. */
    return space == SR_SPACE_FOR_READS &&
                   sr_cluster_feature_level(membership) < SR_LEVEL_SPACE_FOR_READS
               ? SR_SPACE_NONE
               : space;
}

/* Raises, updates, or clears this node's NOSPACE alarm, unless it already shows @space. */
static void publish_space(struct sr_controller *controller, uint64_t now_ms,
                          const Strongroom__Membership *membership, enum sr_disk_state space)
{
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    Strongroom__AlarmInfo alarm = STRONGROOM__ALARM_INFO__INIT;
    bool is_full = space != SR_SPACE_FOR_PUTS;
    if (now_ms < controller->alarm_after_ms ||
        sr_cluster_member(membership, controller->options.self) == NULL ||
        space == published_space(membership, controller->options.self)) {
        return;
    }
    alarm.member_id = controller->options.self;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    alarm.has_space_for_reads = space == SR_SPACE_FOR_READS;
    change.change_case = is_full ? STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE
                                 : STRONGROOM__CLUSTER_CHANGE__CHANGE_CLEAR;
    if (is_full) {
        change.raise = &alarm;
    } else {
        change.clear = &alarm;
    }
    enum sr_api_error error = env_of(controller)->change(env_of(controller)->arg, &change);
    if (error == SR_API_NONE) {
        sr_log(is_full ? SR_LOG_WARN : SR_LOG_INFO, "controller",
               is_full ? "NOSPACE alarm raised: low disk space"
                       : "NOSPACE alarm cleared: disk space available again",
               "audited_reads=%s", space == SR_SPACE_NONE ? "rejected" : "accepted");
    } else { /* if the log is full, the outcome is unknown until there is space */
        controller->alarm_after_ms = now_ms + RETRY_MS;
    }
}

/* Raises the alarm without any delay. Until then, members with larger disks accept puts, and a few
 * seconds of an import can use up this node's reserve. */
static void raise_space_alarm(struct sr_controller *controller, uint64_t now_ms,
                              const Strongroom__Membership *membership)
{
    enum sr_disk_state space = own_space(controller, membership);
    if (space != SR_SPACE_FOR_PUTS &&
        published_space(membership, controller->options.self) == SR_SPACE_FOR_PUTS) {
        controller->was_disk_full = true;
        publish_space(controller, now_ms, membership, space);
    }
}

/* Clears the alarm only after two rounds with space, so that a disk at its limit does not change
 * the membership with each flush. The kind of a shortage is updated once in a round. */
static void update_space_alarm(struct sr_controller *controller, uint64_t now_ms,
                               const Strongroom__Membership *membership)
{
    enum sr_disk_state space = own_space(controller, membership);
    bool is_full = space != SR_SPACE_FOR_PUTS;
    if (is_full || !controller->was_disk_full) {
        publish_space(controller, now_ms, membership, space);
    }
    controller->was_disk_full = is_full;
}

/* ---- Leadership ---- */

/* A member with diverged state or a full disk should not be the leader. */
static bool has_any_alarm(const Strongroom__Membership *membership, uint64_t member)
{
    return sr_cluster_has_alarm(membership, member, ETCDSERVERPB__ALARM_TYPE__CORRUPT) ||
           sr_cluster_has_alarm(membership, member, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
}

/* Lists the members with their health as reported by the leader; none if that report is stale. A
 * voter that is becoming a standby does not count as a voter, so that it does not lead again. */
static size_t collect_members(const struct sr_controller *controller,
                              const Strongroom__Membership *membership,
                              struct sr_zone_member out[SR_MEMBERS_MAX])
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t progress_count =
        env_of(controller)->progress(env_of(controller)->arg, progress, &age_ms);
    size_t count = 0;
    if (age_ms > SR_PROGRESS_AGE_MS_MAX) {
        return 0;
    }
    for (size_t i = 0; i < progress_count; i++) {
        const Strongroom__MemberInfo *member = sr_cluster_member(membership, progress[i].id);
        if (member != NULL) {
            out[count++] =
                (struct sr_zone_member){.id = member->id,
                                        .name = member->name,
                                        .zone = member->zone,
                                        .voter = progress[i].role == SR_ROLE_VOTER && member->voter,
                                        .healthy = progress[i].up && progress[i].caught_up &&
                                                   !has_any_alarm(membership, member->id)};
        }
    }
    return count;
}

static bool is_needed_as_leader(const struct sr_controller *controller)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = env_of(controller)->progress(env_of(controller)->arg, progress, &age_ms);
    return sr_progress_needs_leader(progress, count) != 0;
}

static void transfer_leadership(struct sr_controller *controller, uint64_t to, const char *reason)
{
    sr_log(SR_LOG_INFO, "controller", "requesting leadership transfer",
           "to=%016" PRIx64 " reason=\"%s\"", to, reason);
    env_of(controller)->move_leader(env_of(controller)->arg, to);
}

static void apply_zone_preference(struct sr_controller *controller, uint64_t now_ms, bool is_leader,
                                  const Strongroom__Membership *membership)
{
    struct sr_zone_member members[SR_MEMBERS_MAX];
    size_t count = collect_members(controller, membership, members);
    /* The leader's zone matters less than a snapshot, which a transfer could make useless. */
    bool may_transfer = is_leader && !is_needed_as_leader(controller);
    uint64_t to = sr_preference_tick(&controller->preference, now_ms, controller->options.self,
                                     may_transfer, members, count);
    if (controller->quarantined && is_leader) {
        for (size_t i = 0; i < count; i++) {
            if (members[i].voter && members[i].healthy) {
                transfer_leadership(controller, members[i].id, "this node is quarantined");
                return;
            }
        }
    } else if (to != 0) {
        atomic_fetch_add(&controller->transfers, 1);
        transfer_leadership(controller, to, "the target is in a preferred zone");
    }
}

static void update_quarantine(struct sr_controller *controller)
{
    bool quarantined = sr_store_is_quarantined(controller->options.store);
    if (quarantined && !controller->quarantined) {
        sr_log(
            SR_LOG_ERROR, "controller",
            "node quarantined: its state has diverged from the other members; rejecting requests",
            "hint=\"if it does not repair itself, see docs/operations/repair.md\"");
    } else if (!quarantined && controller->quarantined) {
        sr_log(SR_LOG_WARN, "controller",
               "quarantine lifted: the CORRUPT alarm was cleared; serving requests again", "");
    }
    controller->quarantined = quarantined;
}

/* ---- Public interface ---- */

bool sr_controller_react(struct sr_controller *controller)
{
    const struct sr_controller_env *env = env_of(controller);
    uint64_t now_ms = sr_clock_monotonic_ms() + 1; /* above 0 */
    bool is_leader = env->is_leader(env->arg);
    SR_SHARED const Strongroom__Membership *membership =
        sr_store_membership(controller->options.store);
    atomic_store(&controller->feature_level, lowest_feature_level(controller, membership));
    update_quarantine(controller);
    raise_space_alarm(controller, now_ms, membership);
    reconcile_membership(controller, now_ms, is_leader, membership);
    sr_backup_secret_tick(&controller->backup_secret, &controller->options, is_leader, membership);
    return membership->epoch > 0;
}

void sr_controller_tick(struct sr_controller *controller)
{
    const struct sr_controller_env *env = env_of(controller);
    uint64_t now_ms = sr_clock_monotonic_ms() + 1; /* above 0 */
    bool is_leader = env->is_leader(env->arg);
    SR_SHARED const Strongroom__Membership *membership =
        sr_store_membership(controller->options.store);
    update_space_alarm(controller, now_ms, membership);
    if (membership->epoch > 0) {
        sr_consistency_check_tick(&controller->consistency_check, &controller->options, now_ms,
                                  is_leader, membership);
    }
    sr_history_tick(&controller->compactor, &controller->options, now_ms,
                    is_leader && !controller->quarantined);
    apply_zone_preference(controller, now_ms, is_leader, membership);
}

struct sr_controller *sr_controller_new(const struct sr_controller_options *options)
{
    sr_check(options->initial_members->n_members <= SR_MEMBERS_MAX);
    struct sr_controller *controller = sr_zalloc(sizeof(*controller));
    sr_controller_configure(controller, options);
    return controller;
}

void sr_controller_configure(struct sr_controller *controller,
                             const struct sr_controller_options *options)
{
    controller->options = *options;
    controller->compactor.retention_ms = options->history_retention_ms;
    controller->compactor.retention_revisions = options->history_retention_revisions;
    controller->preference.zones = options->preferred_zones;
    controller->preference.zone_count = options->preferred_zone_count;
}

void sr_controller_free(struct sr_controller *controller)
{
    sr_free(controller);
}

unsigned sr_controller_feature_level(const struct sr_controller *controller)
{
    return atomic_load(&controller->feature_level);
}

void sr_controller_counts(const struct sr_controller *controller, struct sr_controller_counts *ret)
{
    *ret = (struct sr_controller_counts){
        .checks = atomic_load(&controller->consistency_check.checks),
        .diverged = atomic_load(&controller->consistency_check.diverged),
        .inconclusive = atomic_load(&controller->consistency_check.inconclusive),
        .is_inconclusive = atomic_load(&controller->consistency_check.is_inconclusive),
        .transfers = atomic_load(&controller->transfers)};
}
