/* SPDX-License-Identifier: Apache-2.0
 *
 * Sets up a simulated cluster, runs its event loop, then heals it and runs the final checks.
 */
#include "tests/simulation/world.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/alloc.h"
#include "base/check.h"

/* Virtual time that a healed cluster may take to serve requests and converge. */
#define SETTLE_MS 120000

/* ---- Random numbers, trace, and violations ---- */

uint64_t world_random(struct world *world, uint64_t below)
{
    /* splitmix64 */
    world->random += 0x9e3779b97f4a7c15u;
    uint64_t z = world->random;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return below == 0 ? 0 : (z ^ (z >> 31)) % below;
}

bool world_chance(struct world *world, uint64_t times)
{
    return world_random(world, times) == 0;
}

uint64_t world_skewed(struct world *world, uint64_t least, uint64_t most)
{
    uint64_t range = most - least;
    for (uint64_t halvings = world_random(world, 6); halvings > 0; halvings--) {
        range /= 2;
    }
    return least + world_random(world, range + 1);
}

void world_trace(struct world *world, const char *format, ...)
{
    char line[256];
    if (world->options.skips_trace) {
        return;
    }
    int head = snprintf(line, sizeof(line), "%llu.%06llu %s",
                        (unsigned long long)(world->now_ns / WORLD_MS),
                        (unsigned long long)(world->now_ns % WORLD_MS),
                        world->production != world ? "rehearsal: " : "");
    world = world->production;
    va_list args;
    va_start(args, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it is, one line above */
    vsnprintf(line + head, sizeof(line) - (size_t)head, format, args);
    va_end(args);
    world->trace_hash = check_hash(world->trace_hash, line, strlen(line));
    world->trace_lines++;
    if (world->options.trace) {
        puts(line);
    }
}

void world_violate(struct world *world, const char *format, ...)
{
    world = world->production;
    if (world_is_broken(world)) {
        return;
    }
    world->is_excused = member_rollback_may_lose_writes(world);
    va_list args;
    va_start(args, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it is, one line above */
    vsnprintf(world->violation, sizeof(world->violation), format, args);
    va_end(args);
}

/* ---- Scheduling ---- */

static uint64_t workloads_next(struct world *world)
{
    uint64_t next = rpcs_next(world);
    world_earlier(&next, clients_next(world));
    world_earlier(&next, locks_next(world));
    world_earlier(&next, watchers_next(world));
    world_earlier(&next, audit_next(world));
    world_earlier(&next, indexes_next(world));
    world_earlier(&next, blobs_next(world));
    world_earlier(&next, leases_next(world));
    world_earlier(&next, users_next(world));
    return next;
}

static void workloads_step(struct world *world)
{
    rpcs_step(world);
    clients_step(world);
    locks_step(world);
    audit_step(world);
    indexes_step(world);
    blobs_step(world);
    leases_step(world);
    users_step(world);
    watchers_step(world);
}

static uint64_t machines_next(struct world *world)
{
    uint64_t next = network_next(world);
    for (size_t i = 0; i < world->count; i++) {
        world_earlier(&next, member_next(&world->members[i]));
    }
    world_earlier(&next, world_forks(world) ? failover_next(world) : WORLD_NEVER);
    return next;
}

static void machines_step(struct world *world)
{
    network_step(world);
    for (size_t i = 0; i < world->count; i++) {
        member_step(&world->members[i]);
    }
    if (world_forks(world)) {
        failover_step(world);
    }
}

static void step(struct world *world, uint64_t end_ns)
{
    struct world *rehearsal = world->failover.rehearsal;
    uint64_t rehearsal_ns = rehearsal != NULL ? machines_next(rehearsal) : WORLD_NEVER;
    uint64_t next = machines_next(world);
    world_earlier(&next, rehearsal_ns);
    world_earlier(&next, workloads_next(world));
    world_earlier(&next, faults_next(world));
    world_earlier(&next, membership_next(world));
    world_earlier(&next, repairs_next(world));
    if (next > end_ns) {
        world->now_ns = end_ns;
        return;
    }
    world->now_ns = next > world->now_ns ? next : world->now_ns;
    if (rehearsal != NULL && rehearsal_ns <= world->now_ns) {
        rehearsal->now_ns = world->now_ns;
        machines_step(rehearsal);
    }
    machines_step(world);
    workloads_step(world);
    if (world_forks(world)) {
        backup_step(world);
    }
    faults_step(world);
    membership_step(world);
    repairs_step(world);
}

bool world_run_until(struct world *world, unsigned ms, bool (*done)(struct world *world))
{
    uint64_t end_ns = world->now_ns + ms * WORLD_MS;
    while (world->now_ns < end_ns && !world_is_broken(world)) {
        if (done != NULL && done(world)) {
            return true;
        }
        step(world, end_ns);
    }
    return !world_is_broken(world) && (done == NULL || done(world));
}

size_t world_any_member(struct world *world)
{
    size_t at = world_random(world, world->count);
    while (!world_has_member(world, at)) {
        at = world_random(world, world->count);
    }
    return at;
}

size_t world_leader(struct world *world)
{
    size_t leader = WORLD_MEMBERS_MAX;
    uint64_t term = 0;
    for (size_t i = 0; i < world->count; i++) {
        struct sr_consensus_info info;
        if (member_has_clients(&world->members[i]) && member_info(&world->members[i], &info) &&
            info.is_leader && info.term > term) {
            leader = i;
            term = info.term;
        }
    }
    return leader;
}

/* ---- One run ---- */

static void configure(struct world *world)
{
    sr_config_set_defaults(&world->config);
    world->config.policy.erasure.grace_period_ms = 0;
    if (world_chance(world, 2)) { /* by default, no run would see a progress notification */
        world->config.client.watch_progress_interval_ms = (unsigned)world_skewed(world, 100, 3000);
    }
    if (world_chance(world, 3)) {
        world->config.raft.rollback_timeout_ms = 0; /* never */
    }
    if (world->options.seed % 4 >= 2) { /* the clients' values are smaller than the default */
        world->config.storage.compression_min_bytes = 64;
    }
    audit_init(world);
}

static void open_world(struct world *world, const struct world_options *options)
{
    sr_check(options->members >= 1 && options->members <= WORLD_MEMBERS_MAX);
    *world = (struct world){
        .options = *options,
        .random = options->seed * 0x2545f4914f6cdd1du + options->members,
        .now_ns = 1000 * WORLD_MS,
        .count = options->members,
        .cluster_id = WORLD_CLUSTER,
        .production = world,
        .model = {.revision = 1},
        .users = {.active = options->users},
    };
    member_hooks_set_world(world);
    configure(world);
    network_init(world);
    rpcs_init(world);
    clients_init(world);
    faults_init(world);
    membership_init(world);
    repairs_init(world);
    world->snapshots_wanted = world_chance(world, 2);
    world->rollback_member = world_random(world, 2 * world->count);
    if (world_forks(world)) {
        world->config.raft.rollback_timeout_ms = SR_ROLLBACK_TIMEOUT_MS;
        /* These runs have more members and threads. */
        world->clients.think_ns += world->clients.count * 60 * WORLD_MS;
        world->config.unstable.tick_interval_ms = 200;
    }
    /* P1 does not cover the rollback of a sole voter, and the checks of forks cover none. */
    if (world_forks(world) || (options->regions != WORLD_ONE_REGION && world->count < 6)) {
        world->rollback_member = world->count;
    }
    for (size_t i = 0; i < world->count; i++) {
        member_init(&world->members[i], world, i);
        world->members[i].start_at_ns = membership_has(world, i)
                                            ? world->now_ns + world_random(world, 500 * WORLD_MS)
                                            : WORLD_NEVER;
    }
    if (world_forks(world)) {
        backup_init(world);
    }
}

static void close_world(struct world *world)
{
    rehearsal_stop(world);
    for (size_t i = 0; i < world->count; i++) {
        member_close(&world->members[i]);
    }
    volumes_close(world);
    failover_close(world);
    backup_close(world);
    network_close(world);
    rpcs_close(world);
    leases_close(&world->leases);
    sr_free(world->config.admin.listen);
    member_hooks_set_world(NULL);
    history_close(&world->history);
    model_close(&world->model);
    users_close(&world->users);
    check_close(&world->check);
}

static bool at_rest(struct world *world)
{
    return clients_rest(world) && leases_rest(world) && locks_rest(world);
}

/* Whether a current member is up and has applied its entire log, which must end at *last. The first
 * member sets *last. */
static bool agrees(const struct member *member, uint64_t *last)
{
    struct sr_consensus_info info;
    if (!member_info(member, &info)) {
        return false;
    }
    *last = *last == 0 ? info.last_index : *last;
    return info.last_index == *last && sr_store_applied_index(member->store) == *last;
}

/* Whether all members are up, hold the same log, have applied all of it, and match the
 * membership. */
static bool agreed(struct world *world)
{
    uint64_t last = 0;
    for (size_t i = 0; i < world->count; i++) {
        if (world_has_member(world, i) && !agrees(&world->members[i], &last)) {
            return false;
        }
    }
    return world_leader(world) != WORLD_MEMBERS_MAX && last >= world->check.last &&
           membership_is_done(world) && repairs_are_done(world);
}

/* Runs until @done. A starting member may wait for a removed or failed voter that never returns. If
 * rollback detection has no timeout, the operator sets one and restarts the nodes, as in
 * docs/operations/rollback.md. With a fixed membership, this is neither needed nor done. */
static bool recovers(struct world *world, bool (*done)(struct world *world))
{
    if (world->config.raft.rollback_timeout_ms == 0 && world->membership.changes &&
        !world_run_until(world, SETTLE_MS / 4, done) && !world_is_broken(world) &&
        (world->membership.latest.removed != 0 || world->repairs.counts.failures > 0)) {
        world_trace(world, "operator sets a rollback timeout");
        world->config.raft.rollback_timeout_ms = SR_ROLLBACK_TIMEOUT_MS;
        faults_blackout(world);
    }
    return world_run_until(world, SETTLE_MS, done);
}

/* After healing, the cluster must serve every client and converge. It must converge again after a
 * total power failure. */
static void settle(struct world *world)
{
    faults_end(world);
    world->membership.leaving = true;
    world->clients.leaving = true;
    world->leases.leaving = true;
    world->watchers.leaving = true;
    world->users.active = false;
    if (!recovers(world, repairs_have_ended) && !world_is_broken(world)) {
        world_violate(world, "a member of a healed cluster is not repaired");
        world->is_excused = false;
    }
    if (world->repairs.counts.recoveries > 0) {
        return;
    }
    if (!recovers(world, at_rest) && !world_is_broken(world)) {
        world_violate(world,
                      "clients get no responses from a healed cluster, or leases do not expire");
        world->is_excused = false; /* a timeout excuses a loss, but not an outage */
    }
    if (world_forks(world)) {
        backup_settle(world);
    }
    if (!recovers(world, agreed)) {
        world_violate(world, "the members do not converge");
    }
    if (!world_run_until(world, SETTLE_MS, watchers_rest)) {
        world_violate(world, "a watcher does not receive its last events");
    }
    if (!world_is_broken(world)) {
        faults_blackout(world);
    }
    if (!recovers(world, agreed)) {
        world_violate(world, "the members do not converge after a blackout");
    }
    if (!world_is_broken(world)) {
        watchers_read_history(world);
    }
    if (!world_run_until(world, SETTLE_MS, watchers_rest) || !recovers(world, agreed)) {
        world_violate(world, "the history of a member cannot be watched");
    }
}

static void check_all(struct world *world)
{
    void (*const checks[])(struct world * world) = {check_durable, audit_check, check_order,
                                                    check_once};
    /* The others read the final state, which a cluster that awaits a recovery does not have. */
    if (world->repairs.counts.recoveries > 0) {
        check_order(world);
        return;
    }
    for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]) && !world_is_broken(world); i++) {
        checks[i](world);
    }
}

static void summarize(const struct world *world, struct world_summary *ret)
{
    *ret = (struct world_summary){
        .trace_hash = world->trace_hash,
        .trace_lines = world->trace_lines,
        .virtual_ms = world->now_ns / WORLD_MS,
        .acknowledged = world->clients.done,
        .reads = world->clients.reads,
        .unknown = world->clients.unknown,
        .leaders = world->check.reigns,
        .faults = world->faults.count,
        .aimed = world->faults.aimed,
        .preemptions = world->preemptions,
        .late_renewals = world->leases.renewed_late,
        .indexed = world->indexed,
        .compound_indexed = world->compound_indexed,
        .audited = world->audit.checked,
        .blobs_read = world->blobs.read,
        .locks = world->locks.counts,
        .snapshots = world->snapshots,
        .rollbacks = world->rollbacks,
        .excused = world->is_excused,
        .changes = world->membership.requested,
        .switchovers = world->membership.switchovers,
        .repairs = world->repairs.counts,
        .failover = world->failover.counts,
        .backup = world->backup.counts,
        .renewals = world->leases.renewed,
        .leases = world->leases.ended,
        .watched = world->watchers.counts,
        .calls = world->users.counts,
    };
    if (!world->is_excused) {
        memcpy(ret->violation, world->violation, sizeof(ret->violation));
    }
    for (size_t i = 0; i < world->count; i++) {
        ret->entries += world->members[i].entries_applied;
        ret->starts += world->members[i].runs;
        ret->rollback_timeouts += sr_counter_read(&world->members[i].metrics.rollback_timeouts);
    }
}

bool world_run(const struct world_options *options, struct world_summary *ret)
{
    struct world *world = sr_zalloc(sizeof(*world));
    (void)prctl(PR_SET_THP_DISABLE, 1, 0, 0,
                0); /* clearing huge pages for tiny memtables is slow */
    open_world(world, options);
    if (world_forks(world)) {
        disaster_run(world);
    } else {
        world_run_until(world, options->ms, NULL);
    }
    if (!world_is_broken(world)) {
        settle(world);
    }
    if (!world_is_broken(world)) {
        check_all(world);
    }
    world_trace(world, "ends: %s", world_is_broken(world) ? "an invariant was violated" : "well");
    if (world->is_excused) {
        world_trace(world, "the violation is permitted: the rollback timeout had expired");
    }
    summarize(world, ret);
    bool good = !world_is_broken(world) || world->is_excused;
    close_world(world);
    sr_free(world);
    return good;
}
