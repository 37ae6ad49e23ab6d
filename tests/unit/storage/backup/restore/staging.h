/* SPDX-License-Identifier: Apache-2.0
 *
 * Test helpers that download backups and restore them into a new store.
 */
#ifndef SR_TESTS_UNIT_STORAGE_BACKUP_RESTORE_STAGING_H
#define SR_TESTS_UNIT_STORAGE_BACKUP_RESTORE_STAGING_H

#include "tests/unit/storage/backup/uploaded.h"

struct staging {
    struct sr_plan *plan;
    struct sr_target *target;
    char dir[64];
    struct sr_fetch fetch;
    struct fixture to;
    struct sr_archive_keyring keys;
    struct sr_stage stage;
};

static inline void staging_open(struct staging *staging, const struct world *world,
                                const struct sr_restore_options *options)
{
    struct sr_err err = {0};
    *staging = (struct staging){.plan = uploaded_plan_ok(world, options)};
    staging->target = uploaded_target(world);
    test_directory_create(staging->dir);
    staging->fetch = (struct sr_fetch){.target = staging->target, .dir = staging->dir};
    for (size_t i = 0; i < staging->plan->step_count; i++) {
        fixture_ok(sr_fetch_archive(&staging->fetch, staging->plan->steps[i], &err), &err);
    }
    fixture_init(&staging->to);
    staging->keys = (struct sr_archive_keyring){.recovery_private = world->recovery};
    staging->stage = (struct sr_stage){.plan = staging->plan,
                                       .fetch = &staging->fetch,
                                       .keys = &staging->keys,
                                       .staged = archive_staged_options(&staging->to)};
    staging->stage.staged.from_cluster_id = 0; /* taken from the plan */
}

static inline void staging_close(struct staging *staging)
{
    sr_plan_free(staging->plan);
    sr_target_close(staging->target);
    test_directory_remove(staging->dir);
    fixture_close(&staging->to);
}

static inline struct sr_stage_result staging_run(struct staging *staging)
{
    struct sr_stage_result result = {0};
    struct sr_err err = {0};
    fixture_ok(sr_stage_run(&staging->stage, &result, &err), &err);
    staging->to.options.cluster_id = ARCHIVE_NEW_CLUSTER;
    staging->to.options.member_id = ARCHIVE_NEW_MEMBER;
    fixture_open(&staging->to);
    return result;
}

#endif
