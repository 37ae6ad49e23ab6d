/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts, stops, and crashes a simulated member, and runs its timers.
 */
#include "tests/simulation/member/member.h"
#include "node/consensus/core/internal.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "storage/state/state.h"
#include "tests/simulation/member/files.h"
#include "tests/simulation/member/keys.h"
#include "tests/simulation/world.h"

#define KEEP_FOREVER (UINT64_MAX / 2)

static uint64_t tick_ns(const struct world *world)
{
    return world->config.unstable.tick_interval_ms * WORLD_MS;
}

/* ---- Lifecycle ---- */

/* Picks sizes so small that events which normally occur once per gigabyte occur constantly. */
static void pick_sizes(struct member *member)
{
    struct world *world = member->world;
    member->sizes.segment_bytes = (size_t)world_skewed(world, 8192, 256 * 1024);
    member->sizes.snapshot_bytes = (size_t)world_skewed(world, 500, 200000);
    member->sizes.trailing_bytes = (size_t)world_skewed(world, 64, 50000);
    member->sizes.memtable_entries = (size_t)world_skewed(world, 4, 2000);
    member->sizes.unindexed_entries = (size_t)world_skewed(world, 4, 1000);
    member->sizes.keep_bytes = KEEP_FOREVER;
    member->sizes.keep_entries = KEEP_FOREVER;
    if (world->snapshots_wanted) {
        member->sizes.segment_bytes = (size_t)world_skewed(world, 8192, 20000);
        member->sizes.snapshot_bytes = (size_t)world_skewed(world, 500, 10000);
        member->sizes.trailing_bytes = (size_t)world_skewed(world, 64, 3000);
        member->sizes.keep_bytes = world_skewed(world, 0, 10000);
        member->sizes.keep_entries = world_skewed(world, 1, 200);
    }
}

void member_init(struct member *member, struct world *world, size_t at)
{
    *member = (struct member){.world = world, .at = at, .id = at + 1};
    snprintf(member->dir, sizeof(member->dir), "%.48s/n%zu", world->options.dir, at + 1);
    member->keyring = keys_of(world->options.dir, at);
    char path[80];
    files_make_dir(member->dir);
    snprintf(path, sizeof(path), "%s/state", member->dir);
    files_make_dir(path);
    disk_init(&member->disk, world, member->dir);
    member->clock_offset_ns = 1000 * WORLD_MS + world_random(world, (uint64_t)1 << 50);
    member->clock_drift_ppm = (int64_t)world_random(world, 10000) - 5000;
    member->pace = (struct member_pace){.write_min_ns = 20000,
                                        .write_max_ns = world_skewed(world, 100000, 8 * WORLD_MS),
                                        .apply_max_ns = world_skewed(world, 10000, 5 * WORLD_MS),
                                        .flush_max_ns = world_skewed(world, 100000, 60 * WORLD_MS),
                                        .wake_max_ns = world_skewed(world, 10000, 5 * WORLD_MS)};
    pick_sizes(member);
    member_snapshot_init(member);
    member_log_reset(member);
    member_state_reset(member);
}

/* Installs a staged snapshot, if any, then opens the log and the store. */
static bool open_storage(struct member *member, struct sr_raftlog_state *ret, struct sr_err *err)
{
    struct sr_raftlog_options log = {.dir = member->disk.dir,
                                     .keyring = member->keyring,
                                     .cluster_id = WORLD_CLUSTER,
                                     .member_id = member->id,
                                     .segment_bytes = member->sizes.segment_bytes,
                                     .disk = &member->disk.io};
    struct sr_store_options store = {.dir = member->place.state_path,
                                     .keyring = member->keyring,
                                     .cluster_id = WORLD_CLUSTER,
                                     .member_id = member->id,
                                     .map_bytes = MEMBER_MAP_BYTES,
                                     .memtable_entries_max = member->sizes.memtable_entries,
                                     .index_buffer_entries_max = member->sizes.unindexed_entries};
    return member_snapshot_install(member, &store, &log, err) == SR_OK &&
           sr_raftlog_open(&log, &member->log, ret, err) == SR_OK &&
           sr_store_open(&store, &member->store, err) == SR_OK;
}

static void close_storage(struct member *member)
{
    sr_store_close(member->store);
    sr_raftlog_close(member->log);
    member->store = NULL;
    member->log = NULL;
}

/* A failed start is a violation unless the disk is currently full or faulty. */
static void rejected(struct member *member, const struct sr_err *err)
{
    struct world *world = member->world;
    close_storage(member);
    world_trace(world, "member %zu does not start: status %d", member->at + 1, err->status);
    if (member->disk.cut_came) {
        disk_cut(&member->disk);
    } else if (member->is_fenced) {
        member->start_at_ns = WORLD_NEVER;
        return;
    } else if (err->status != SR_NO_SPACE) {
        world_violate(world, "member %zu does not start: %.300s", member->at + 1, err->text);
    }
    member->start_at_ns = world->now_ns + 200 * WORLD_MS + world_random(world, 1000 * WORLD_MS);
}

bool member_start(struct member *member)
{
    struct world *world = member->world;
    struct sr_raftlog_state state = {0};
    struct sr_err err = {0};
    sr_check(!member->alive);
    disk_revive(&member->disk);
    member->failed = false;
    member->stopping = false;
    member->snapshot_due = false;
    member->snapshot_at_ns = WORLD_NEVER;
    member->paused = false;
    member->runs++;
    member->record = (struct membership_view){0};
    member->hint = (struct membership_view){0};
    member->builds_all_responses = world_chance(world, 2);
    member_log_reset(member);
    member_state_reset(member);
    bool good =
        open_storage(member, &state, &err) && failover_member_starts(member, &state, &err) == SR_OK;
    if (good) {
        cutover_if_promoted(member, &state);
        check_storage_opened(member, &state);
        good = member_core_start(member, &state, &err);
    }
    if (!good) {
        rejected(member, &err);
        return false;
    }
    member->alive = true;
    member->access = sr_access_new();
    member->tick_at_ns = world->now_ns + world_random(world, tick_ns(world));
    member_api_start(member);
    member_backups_start(member);
    faults_aim(member, STEP_STARTED);
    world_trace(
        world, "member %zu starts: entries %llu to %llu, state at %llu, term %llu", member->at + 1,
        (unsigned long long)state.first_index, (unsigned long long)state.last_index,
        (unsigned long long)sr_store_durable_index(member->store), (unsigned long long)state.term);
    membership_applied(member);
    sr_core_step(member->core);
    return true;
}

/* Discards all in-memory state of the process. */
static void discard_process(struct member *member)
{
    struct world *world = member->world;
    member->alive = false; /* first, so that further output of the core is discarded */
    acceptor_abort(member);
    member_backups_stop(member);
    member_api_stop(member);
    sr_access_free(member->access);
    member_log_crash(member);
    sr_core_stop(member->core);
    member->core = NULL;
    member_state_crash(member);
    network_leave(world, member->at);
    close_storage(member);
    /* Some outages are longer than every timeout. */
    uint64_t longest = (world->snapshots_wanted ? 12000 : 4000) * WORLD_MS;
    member->start_at_ns = world->now_ns + world_skewed(world, 50 * WORLD_MS, longest);
    member->start_at_ns += world->faults.on && world_chance(world, 12) ? WORLD_OUTAGE_NS : 0;
}

void member_crash(struct member *member, bool power)
{
    struct world *world = member->world;
    sr_check(member->alive);
    power = power || member->disk.cut_came;
    world_trace(world, "member %zu %s", member->at + 1, power ? "loses power" : "is killed");
    /* The disk may have completed a write that the core has not been notified of. */
    if (member->group != NULL && !member->disk.dead && world_chance(world, 3)) {
        member_log_write(member, false);
        power = power || member->disk.cut_came;
    }
    discard_process(member);
    if (power) {
        disk_cut(&member->disk);
    }
    for (size_t other = 0; !power && other < world->count; other++) {
        network_close_port(world, other, member->at);
    }
    member_rollback_crashed(member);
}

void member_stop(struct member *member)
{
    world_trace(member->world, "member %zu starts a graceful shutdown", member->at + 1);
    member_api_drain(member);
    sr_core_step_down(member->core);
    sr_core_step(member->core);
    member->stopping = true;
    member->stop_at_ns =
        member->world->now_ns + 2 * WORLD_MS * member->world->config.raft.election_timeout_ms;
}

static void end_stop(struct member *member)
{
    world_trace(member->world, "member %zu stops", member->at + 1);
    /* As in consensus.c: stop the core first, then let the applier finish its queue. */
    member_state_flush_all(member);
    discard_process(member);
}

void member_close(struct member *member)
{
    char path[80];
    if (member->alive) {
        discard_process(member);
    }
    disk_close(&member->disk);
    member_snapshot_close(member);
    member_rollback_close(member);
    snprintf(path, sizeof(path), "%s/state", member->dir);
    files_remove_dir(path);
    files_remove_dir(member->dir);
}

/* ---- Scheduling ---- */

uint64_t member_next(const struct member *member)
{
    if (!member->alive) {
        return member->start_at_ns;
    }
    if (member->failed || member->disk.cut_came) {
        return member->world->now_ns;
    }
    if (member->paused) {
        return WORLD_NEVER;
    }
    uint64_t next = member->tick_at_ns;
    world_earlier(&next, member_api_next(member));
    world_earlier(&next, member->write_at_ns);
    world_earlier(&next, member->work_at_ns);
    world_earlier(&next, member->apply_at_ns);
    world_earlier(&next, member->freeze_at_ns);
    world_earlier(&next, member->flush_at_ns);
    world_earlier(&next, member->snapshot_at_ns);
    return next;
}

static void tick(struct member *member)
{
    /* As in libuv, a late timer fires only once. */
    member->tick_at_ns = member->world->now_ns + tick_ns(member->world);
    sr_core_tick(member->core);
    member_snapshot_tick(member);
}

static bool wants_end(const struct member *member)
{
    struct sr_consensus_info info;
    sr_core_info(member->core, &info);
    return member->snapshot_due ||
           (member->stopping && (!info.is_leader || member->stop_at_ns <= member->world->now_ns));
}

/* Stops a node that reported a fatal error. Only a disk fault or a successor may cause one. */
static void end_failed(struct member *member)
{
    if (!member->disk.cut_came && member->failure.status != SR_SUPERSEDED) {
        world_violate(member->world, "member %zu fails: %.300s", member->at + 1,
                      member->failure.text);
    }
    member_crash(member, true);
}

static void run_due(struct member *member)
{
    uint64_t now_ns = member->world->now_ns;
    member_api_step(member);
    if (member->tick_at_ns <= now_ns) {
        tick(member);
    }
    if (member->write_at_ns <= now_ns) {
        member_log_write(member, true);
    }
    if (member->work_at_ns <= now_ns) {
        member_log_work(member);
    }
    if (member->apply_at_ns <= now_ns) {
        member_state_apply(member);
    }
    if (member->freeze_at_ns <= now_ns) {
        member_state_freeze(member);
    }
    if (member->flush_at_ns <= now_ns) {
        member_state_flush(member);
    }
    if (member->snapshot_at_ns <= now_ns) {
        member_snapshot_fetch(member);
    }
}

void member_step(struct member *member)
{
    uint64_t now_ns = member->world->now_ns;
    if (!member->alive) {
        if (member->start_at_ns <= now_ns) {
            member_start(member);
        }
        return;
    }
    if (member->failed || member->disk.cut_came) {
        end_failed(member);
        return;
    }
    if (member->paused || member_next(member) > now_ns) {
        return;
    }
    run_due(member);
    sr_core_step(member->core);
    member->was_sole_voter |= sr_core_sole_voter(member->core);
    if (!member->failed && !member->disk.cut_came) {
        check_member(member);
        if (wants_end(member)) {
            end_stop(member);
        }
    }
}
