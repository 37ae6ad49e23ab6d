/* SPDX-License-Identifier: Apache-2.0
 *
 * Exchanges the data directory of a machine. The record of what a directory has stored moves with
 * it, so that the checks of votes and entries still apply when it returns.
 */
#include <limits.h>
#include <stdio.h>

#include "base/check.h"
#include "tests/simulation/member/files.h"
#include "tests/simulation/world.h"

static void path_of(const struct world *world, uint64_t id, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%s/volume-%u", world->options.dir, (unsigned)id);
}

/* Moves @volume from @path to the member's directory, or creates an empty one there. */
static void attach(struct member *member, struct repair_volume *volume, const char *path)
{
    if (volume->exists) {
        sr_check(rename(path, member->dir) == 0);
    } else {
        files_make_dir(member->dir);
        files_make_dir(member->place.state_path);
        files_make_dir(member->disk.dir);
        files_make_dir(member->disk.trash);
    }
    disk_replaced(&member->disk);
    member->has_copy = volume->has_copy;
    member->world->check.members[member->at] = volume->check;
    *volume = (struct repair_volume){0};
}

void volumes_mount(struct member *member, uint64_t id)
{
    struct world *world = member->world;
    char path[PATH_MAX];
    sr_check(!member->alive && id <= MEMBERSHIP_ID_MAX && world_machine_of(id) == member->at);
    disk_replaced(&member->disk); /* completes the pending deletions while their files exist */
    path_of(world, member->id, path);
    sr_check(rename(member->dir, path) == 0);
    world->repairs.volumes[member->id] = (struct repair_volume){
        .exists = true, .has_copy = member->has_copy, .check = world->check.members[member->at]};
    member->id = member->place.member_id = id;
    path_of(world, id, path);
    attach(member, &world->repairs.volumes[id], path);
}

void volumes_wipe(struct member *member)
{
    sr_check(!member->alive);
    disk_replaced(&member->disk);
    files_remove_tree(member->dir);
    attach(member, &(struct repair_volume){0}, "");
}

void volumes_close(struct world *world)
{
    char path[PATH_MAX];
    for (uint64_t id = 1; id <= MEMBERSHIP_ID_MAX; id++) {
        if (world->repairs.volumes[id].exists) {
            path_of(world, id, path);
            files_remove_tree(path);
        }
    }
}
