/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the threads and connections of node/snapshot/snapshots.c. A follower that the leader's
 * log cannot catch up stages a snapshot of the leader's state, and restarts to install it.
 *
 * Reading, staging, and installation use the real code. A transfer is instantaneous, or is
 * interrupted and resumed by the next attempt.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "storage/snapshot/snapshot.h"
#include "tests/simulation/member/files.h"
#include "tests/simulation/world.h"

static void env_snapshot_needed(void *arg, uint64_t leader)
{
    struct member *member = arg;
    if (member->snapshot_at_ns == WORLD_NEVER) {
        member->snapshot_from = world_machine_of(leader);
        member->snapshot_at_ns =
            member->world->now_ns + world_random(member->world, 300 * WORLD_MS);
    }
}

void member_snapshot_env(struct sr_core_env *env)
{
    env->snapshot_needed = env_snapshot_needed;
}

void member_snapshot_init(struct member *member)
{
    struct sr_datadir *place = &member->place;
    snprintf(place->path, sizeof(place->path), "%s", member->dir);
    snprintf(place->log_path, sizeof(place->log_path), "%s", member->disk.dir);
    snprintf(place->state_path, sizeof(place->state_path), "%s/state", member->dir);
    place->cluster_id = WORLD_CLUSTER;
    place->member_id = member->id;
    place->keyring = member->keyring;
    sr_check(sr_datadir_read_lineage(place, NULL) == SR_OK);
}

void member_snapshot_close(struct member *member)
{
    char path[80];
    struct sr_err err;
    sr_lineage_file_free(member->place.lineage);
    sr_check(sr_incoming_discard(&member->place, &err) == SR_OK);
    snprintf(path, sizeof(path), "%s/replaced", member->dir);
    if (access(path, F_OK) == 0) {
        files_remove_dir(path);
    }
}

static bool reachable(const struct member *member)
{
    const struct member *from = &member->world->members[member->snapshot_from];
    const struct network *network = &member->world->network;
    return from->alive && !from->paused && !from->failed && !from->disk.cut_came &&
           network->links[member->at][from->at].up && network->links[from->at][member->at].up;
}

/* Copies chunks from @reader to @writer, from the writer's position. May stop early to simulate an
 * interruption. */
static int transfer(struct member *member, struct sr_snapshot_reader *reader,
                    struct sr_snapshot_writer *writer, bool cut_off, struct sr_err *err)
{
    struct sr_snapshot_position position;
    struct sr_snapshot_chunk chunk;
    uint64_t left = cut_off ? world_random(member->world, 3) : UINT64_MAX;
    sr_snapshot_writer_position(writer, &position);
    int status = sr_snapshot_reader_seek(reader, &position, err);
    if (status == SR_NOT_FOUND) {
        return SR_REJECTED; /* the staged data belongs to another snapshot */
    }
    while (status == SR_OK && left-- > 0) {
        status = sr_snapshot_reader_next(reader, &chunk, err);
        if (status == SR_OK) {
            status = sr_snapshot_writer_put(writer, &chunk, err);
        }
    }
    if (status == SR_OK) {
        return SR_AGAIN;
    }
    return status == SR_NOT_FOUND ? sr_snapshot_writer_finish(writer, err) : status;
}

static int stage(struct member *member, struct sr_snapshot_reader *reader, struct sr_err *err)
{
    char path[PATH_MAX];
    struct sr_snapshot_writer *writer = NULL;
    int status = sr_incoming_open(&member->place, path, err);
    if (status == SR_OK) {
        struct sr_snapshot_writer_options options = {.dir = path,
                                                     .keyring = member->keyring,
                                                     .cluster_id = WORLD_CLUSTER,
                                                     .member_id = member->id,
                                                     .map_bytes = MEMBER_MAP_BYTES,
                                                     .staged_entries_max = 50};
        status = sr_snapshot_writer_open(&options, &writer, err);
    }
    if (status == SR_OK) {
        status = transfer(member, reader, writer, world_chance(member->world, 4), err);
    }
    sr_snapshot_writer_close(writer);
    return status == SR_OK ? sr_incoming_complete(&member->place, err) : status;
}

void member_snapshot_fetch(struct member *member)
{
    struct sr_snapshot_reader *reader = NULL;
    struct sr_err err = {0};
    struct world *world = member->world;
    member->snapshot_at_ns = WORLD_NEVER;
    if (!reachable(member)) {
        return; /* the leader will offer it again */
    }
    int status =
        sr_snapshot_reader_open(world->members[member->snapshot_from].store, &reader, &err);
    if (status == SR_OK) {
        status = stage(member, reader, &err);
        sr_snapshot_reader_close(reader);
    }
    world_trace(world, "member %zu fetches a snapshot from member %zu: %d", member->at + 1,
                member->snapshot_from + 1, status);
    member->interrupted_ns = status == SR_OK ? 0 : world->now_ns;
    if (status == SR_OK) {
        member->snapshot_due = true;
        faults_aim(&world->members[member->snapshot_from], STEP_SNAPSHOT_SENT);
    } else if (status == SR_REJECTED) {
        sr_check(sr_incoming_discard(&member->place, &err) == SR_OK);
    } else if (status != SR_AGAIN && status != SR_NOT_FOUND && status != SR_LIMIT) {
        world_violate(world, "member %zu failed to fetch a snapshot: %.300s", member->at + 1,
                      err.text);
    }
}

void member_snapshot_tick(struct member *member)
{
    if (member->interrupted_ns != 0 &&
        member->world->now_ns - member->interrupted_ns > 60000 * WORLD_MS) {
        member->interrupted_ns = 0;
        sr_check(sr_incoming_discard(&member->place, &(struct sr_err){0}) == SR_OK);
    }
}

int member_snapshot_install(struct member *member, const struct sr_store_options *store,
                            const struct sr_raftlog_options *log, struct sr_err *err)
{
    struct sr_install_options options = {.store = *store, .log = *log};
    bool waits = sr_incoming_is_complete(&member->place);
    int status = sr_install(&member->place, &options, err);
    if (waits) {
        world_trace(member->world, "member %zu installs a snapshot: %d", member->at + 1, status);
        member->world->snapshots += status == SR_OK;
        check_storage_installs(member);
    }
    return status;
}
