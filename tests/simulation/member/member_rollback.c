/* SPDX-License-Identifier: Apache-2.0
 *
 * Rolls back the data directory of one member per run (struct world.rollback_member) to an older
 * copy. An empty directory has a new incarnation, which the peer layer rejects, so it needs a
 * repair (repair/repair.h).
 */
#include <limits.h>
#include <stdio.h>

#include "base/check.h"
#include "tests/simulation/member/files.h"
#include "tests/simulation/world.h"

static void path_of(const struct member *member, const char *name, char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/%s", member->dir, name);
}

void member_rollback_take(struct member *member)
{
    char log[PATH_MAX];
    char state[PATH_MAX];
    if (member->has_copy || member->runs == 0 || sr_incoming_is_complete(&member->place)) {
        return;
    }
    path_of(member, "old-log", log);
    path_of(member, "old-state", state);
    files_make_dir(log);
    files_make_dir(state);
    files_copy(member->disk.dir, log);
    files_copy(member->place.state_path, state);
    member->has_copy = true;
    member->was_sole_voter = false;
    world_trace(member->world, "member %zu is copied", member->at + 1);
}

static void drop_copy(struct member *member)
{
    char path[PATH_MAX];
    path_of(member, "old-log", path);
    files_remove_dir(path);
    path_of(member, "old-state", path);
    files_remove_dir(path);
    member->has_copy = false;
}

static void put_back(struct member *member)
{
    char path[PATH_MAX];
    struct sr_err err;
    sr_check(sr_incoming_discard(&member->place, &err) == SR_OK);
    files_remove_dir(member->disk.dir);
    files_remove_dir(member->place.state_path);
    files_make_dir(member->disk.dir);
    files_make_dir(member->place.state_path);
    path_of(member, "old-log", path);
    files_copy(path, member->disk.dir);
    path_of(member, "old-state", path);
    files_copy(path, member->place.state_path);
    disk_replaced(&member->disk);
    uint64_t written = member->world->check.members[member->at].written;
    if (written > member->world->written_before_rollback) {
        member->world->written_before_rollback = written;
    }
    check_storage_rolled_back(member);
    if (member->world->rollbacks++ == 0) {
        member->world->timeouts_before = sr_counter_read(&member->metrics.rollback_timeouts);
    }
    world_trace(member->world, "member %zu is rolled back", member->at + 1);
}

void member_rollback_crashed(struct member *member)
{
    struct world *world = member->world;
    if (world->rollback_member != member->at || !world->faults.on ||
        sr_incoming_is_complete(&member->place)) {
        return;
    }
    /* Changes of the membership can leave a single voter for a while. No other disk need have what
     * it has committed then, so P1 does not cover its rollback. */
    if (member->has_copy && member->was_sole_voter) {
        drop_copy(member);
    }
    if (!member->has_copy) {
        member_rollback_take(member);
        return;
    }
    put_back(member);
    if (world_chance(world, 2)) {
        drop_copy(member);
    }
}

bool member_rollback_may_lose_writes(const struct world *world)
{
    return world->rollbacks > 0 &&
           sr_counter_read(&world->members[world->rollback_member].metrics.rollback_timeouts) >
               world->timeouts_before;
}

void member_rollback_close(struct member *member)
{
    if (member->has_copy) {
        drop_copy(member);
    }
}
