/* SPDX-License-Identifier: Apache-2.0
 *
 * Rehearses a promotion on copies of the standbys' disks. They run in a world of their own, which
 * shares only the time and the target with production.
 */
#include <stdio.h>

#include "base/alloc.h"
#include "tests/simulation/member/files.h"
#include "tests/simulation/world.h"

static void copy_disk(const struct member *from, struct member *to)
{
    files_copy(from->disk.dir, to->disk.dir);
    files_copy(from->place.state_path, to->place.state_path);
    disk_replaced(&to->disk);
    to->start_at_ns = to->world->now_ns;
}

void rehearsal_start(struct world *world, const char *region)
{
    struct world *rehearsal = world->failover.rehearsal = sr_zalloc(sizeof(*rehearsal));
    char *dir = world->failover.rehearsal_dir;
    (void)snprintf(dir, sizeof(world->failover.rehearsal_dir), "%s/r", world->options.dir);
    files_make_dir(dir);
    rehearsal->production = world;
    rehearsal->options = world->options;
    rehearsal->options.dir = dir;
    rehearsal->config = world->config;
    rehearsal->random = world_random(world, UINT64_MAX);
    rehearsal->now_ns = world->now_ns;
    rehearsal->count = rehearsal->rollback_member = world->count;
    rehearsal->membership = world->membership;
    network_init(rehearsal);
    rpcs_init(rehearsal);
    for (size_t i = 0; i < world->count; i++) {
        member_init(&rehearsal->members[i], rehearsal, i);
        rehearsal->members[i].start_at_ns = WORLD_NEVER;
        if (strcmp(membership_region(i), region) == 0 &&
            !sr_incoming_is_complete(&world->members[i].place)) {
            copy_disk(&world->members[i], &rehearsal->members[i]);
        }
    }
    operator_start(rehearsal, rehearsal->failover.operators, "rehearser", region);
    rehearsal->failover.operators[0].run.is_rehearsal =
        !world_has_bug(world, WORLD_BUG_REAL_REHEARSAL);
}

void rehearsal_stop(struct world *world)
{
    struct world *rehearsal = world->failover.rehearsal;
    if (rehearsal == NULL) {
        return;
    }
    world->failover.counts.rehearsals += rehearsal->failover.operators[0].is_finished;
    for (size_t i = 0; i < rehearsal->count; i++) {
        member_close(&rehearsal->members[i]);
    }
    failover_close(rehearsal);
    network_close(rehearsal);
    history_close(&rehearsal->history);
    files_remove_dir(rehearsal->options.dir);
    sr_free(rehearsal);
    world->failover.rehearsal = NULL;
}
