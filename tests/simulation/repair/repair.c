/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes disks fail, and decides whether the cluster must recover by itself.
 *
 * A machine is *unhealthy* from its failure until its repair is verified. In most runs, disks fail
 * in turn, so that only a minority is unhealthy, and no operator may be needed. In the others, a
 * majority can fail. The cluster may then stop, but must lose nothing. To show that, an operator
 * finally brings back the newest disk of each machine, as if it had only been unmounted.
 */
#include "node/cluster/repair/rules.h"
#include "proto/command.h"
#include "proto/member.h"
#include "proto/rpc.pb-c.h"
#include "tests/simulation/world.h"

#define POLL_NS (100 * WORLD_MS)
/* Longer than two rollback timeouts, so that a cluster without a quorum has time to go wrong. */
#define HELP_AFTER_NS (25000 * WORLD_MS)
/* No machine fails once an ID is above this. The rest is for the repairs that are still due. */
#define FAILING_ID_MAX (MEMBERSHIP_ID_MAX - 5 * WORLD_MEMBERS_MAX)

void repairs_init(struct world *world)
{
    world->repairs.may_overlap = world->options.repairs && world_chance(world, 3);
}

/* ---- Health ---- */

static bool is_unhealthy(const struct member *member)
{
    const struct world *world = member->world;
    const struct membership_view *latest = &world->membership.latest;
    uint64_t sound = latest->members & ~latest->quarantined & ~latest->under_repair;
    return world->repairs.nodes[member->at].cause != REPAIR_CAUSE(UNKNOWN) ||
           (sound & membership_bit(member->id)) == 0;
}

/* Whether a quorum is left without the unhealthy machines, and without the machine @also. */
static bool has_sound_quorum(const struct world *world, size_t also)
{
    size_t sound = 0;
    for (size_t i = 0; i < world->count; i++) {
        sound += i != also && !is_unhealthy(&world->members[i]);
    }
    return sound > world->count / 2;
}

bool repairs_are_done(struct world *world)
{
    for (size_t i = 0; world->options.repairs && i < world->count; i++) {
        if (is_unhealthy(&world->members[i]) || world->repairs.nodes[i].attempt.arrives_ns != 0) {
            return false;
        }
    }
    return true;
}

/* ---- Failures ---- */

static void propose_alarm(struct world *world, uint64_t id, bool is_raised)
{
    size_t leader = world_leader(world);
    if (leader == WORLD_MEMBERS_MAX || !member_serves(&world->members[leader])) {
        return;
    }
    Strongroom__AlarmInfo alarm = STRONGROOM__ALARM_INFO__INIT;
    alarm.member_id = id;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    Strongroom__ClusterChange raise = SR_CLUSTER_CHANGE(RAISE, raise, &alarm);
    Strongroom__ClusterChange clear = SR_CLUSTER_CHANGE(CLEAR, clear, &alarm);
    raise.expected_epoch = world->membership.latest.epoch;
    world_trace(world, "CORRUPT alarm of ID %u: %d", (unsigned)id, is_raised);
    membership_propose(&world->members[leader], is_raised ? &raise : &clear);
}

/* Mounts another disk that the machine has had. Returns false if the chosen one does not exist. */
static bool return_disk(struct member *member)
{
    struct repairs *repairs = &member->world->repairs;
    uint64_t disks = repairs->nodes[member->at].newest_id / WORLD_MEMBERS_MAX + 1;
    uint64_t id = member->at + 1 + WORLD_MEMBERS_MAX * world_random(member->world, disks);
    if (!repairs->volumes[id].exists) {
        return false;
    }
    repairs->counts.returned++;
    requester_start_as(member, id);
    return true;
}

static void fail_disk(struct member *member)
{
    struct world *world = member->world;
    struct repair_node *node = &world->repairs.nodes[member->at];
    size_t alarms = (size_t)__builtin_popcountll(world->membership.latest.quarantined);
    uint64_t kind = world_random(world, 6);
    world->repairs.counts.failures++;
    if (world_chance(world, 2) && return_disk(member)) {
        return;
    }
    /* Only a minority gets alarms, so the model expects every write to be applied. */
    if (kind < 2 && alarms < (world->count - 1) / 2) {
        propose_alarm(world, member->id, true);
    } else if (kind < 4 && node->cause == REPAIR_CAUSE(UNKNOWN)) {
        requester_begin(member, kind == 2 ? REPAIR_CAUSE(REQUESTED) : REPAIR_CAUSE(CORRUPT));
    } else {
        requester_begin(member, REPAIR_CAUSE(EMPTY));
    }
}

static void inject_failure(struct world *world)
{
    const struct membership_view *latest = &world->membership.latest;
    struct member *member = &world->members[world_random(world, world->count)];
    if (latest->epoch == 0 || latest->repairable != latest->members ||
        latest->members > membership_bit(FAILING_ID_MAX)) {
        return;
    }
    /* Most failures wait for the previous repair, or few repairs would ever finish. */
    bool is_in_turn = has_sound_quorum(world, member->at);
    if ((is_in_turn && !is_unhealthy(member)) ||
        ((is_in_turn || world->repairs.may_overlap) && world_chance(world, 60))) {
        fail_disk(member);
        world->repairs.failure_at_ns = world->now_ns + world_skewed(world, 500, 8000) * WORLD_MS;
    }
}

/* ---- The operator ---- */

static bool needs_operator(const struct world *world)
{
    /* A member that was rolled back is unhealthy too, until it has its entries again. */
    size_t rolled_back = world->count;
    if (world->rollbacks > 0 &&
        world->check.members[world->rollback_member].written < world->written_before_rollback) {
        rolled_back = world->rollback_member;
    }
    return !has_sound_quorum(world, rolled_back) ||
           world->membership.latest.failed_repairs >= SR_REPAIR_FAILURES_MAX;
}

static bool knows_no_other_member(const struct member *member)
{
    uint64_t known = member->record.members | member->hint.members;
    uint64_t others = member->world->membership.latest.members & ~membership_bit(member->id);
    return member->alive && member->at == member->world->rollback_member && (known & others) == 0;
}

/* A copy of a disk can predate all other members, and its node then needs a repair too. If another
 * repair has already removed an ID, no disk that the operator could bring back restores the quorum.
 */
static bool has_lost_quorum(struct world *world)
{
    size_t usable = 0;
    bool has_stranded = false;
    for (size_t i = 0; i < world->count; i++) {
        const struct member *member = &world->members[i];
        bool is_stranded = knows_no_other_member(member);
        has_stranded = has_stranded || is_stranded;
        usable += !is_stranded &&
                  (world->membership.latest.under_repair & membership_bit(member->id)) == 0;
    }
    return world->rollbacks > 0 && has_stranded && usable <= world->count / 2 &&
           world_leader(world) == WORLD_MEMBERS_MAX;
}

/* `strongroom takeover recover` continues the longest log, which must have every committed entry.
 */
static void check_recoverable(struct world *world)
{
    uint64_t longest = 0;
    bool are_all_running = true;
    for (size_t i = 0; i < world->count; i++) {
        struct sr_consensus_info info;
        if (member_info(&world->members[i], &info) && info.last_index > longest) {
            longest = info.last_index;
        }
        are_all_running = are_all_running && world->members[i].alive;
    }
    /* The log of a member that is restarting is not visible. If it never starts, the run does not
     * end, which is a violation too. */
    if (longest < world->check.last && !are_all_running) {
        return;
    }
    world_trace(world, "operator must recover the cluster");
    world->repairs.counts.recoveries = 1;
    if (longest < world->check.last) {
        world_violate(world, "no disk has all committed entries");
    }
}

bool repairs_have_ended(struct world *world)
{
    if (world->repairs.counts.helped > 0 && world->repairs.counts.recoveries == 0 &&
        has_lost_quorum(world)) {
        check_recoverable(world);
    }
    return world->repairs.counts.recoveries > 0 || repairs_are_done(world);
}

static void help(struct world *world)
{
    world_trace(world, "operator brings back the disks, and clears the alarms");
    world->repairs.counts.helped = 1;
    for (size_t i = 0; i < world->count; i++) {
        struct member *member = &world->members[i];
        struct repair_node *node = &world->repairs.nodes[i];
        uint64_t id = node->newest_id != 0 ? node->newest_id : i + 1;
        if (node->cause != REPAIR_CAUSE(UNKNOWN) || member->id != id) {
            requester_start_as(member, id);
        }
        node->retries_ns = world->now_ns + 2 * HELP_AFTER_NS;
        if ((world->membership.latest.quarantined & membership_bit(id)) != 0) {
            propose_alarm(world, id, false);
        }
    }
}

/* ---- Scheduling ---- */

uint64_t repairs_next(const struct world *world)
{
    return world->options.repairs ? world->repairs.poll_at_ns : WORLD_NEVER;
}

void repairs_step(struct world *world)
{
    struct repairs *repairs = &world->repairs;
    if (repairs_next(world) > world->now_ns) {
        return;
    }
    repairs->poll_at_ns = world->now_ns + 1 + world_random(world, POLL_NS);
    for (size_t i = 0; i < world->count; i++) {
        requester_poll(&world->members[i]);
        if (world->members[i].was_sole_voter) {
            world_violate(world, "repairs have left member %zu as the only voter", i + 1);
        }
    }
    if (world->faults.on) {
        repairs->help_at_ns = world->now_ns + HELP_AFTER_NS;
        if (repairs->failure_at_ns <= world->now_ns) {
            inject_failure(world);
        }
    } else if (repairs->help_at_ns <= world->now_ns && needs_operator(world)) {
        repairs->help_at_ns = world->now_ns + HELP_AFTER_NS;
        help(world);
    }
}
