/* SPDX-License-Identifier: Apache-2.0
 *
 * A restore test while it runs.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_RESTORE_TEST_INTERNAL_H
#define SR_STORAGE_BACKUP_RESTORE_RESTORE_TEST_INTERNAL_H

#include <limits.h>

#include "storage/backup/restore/restore_test.h"
#include "storage/backup/restore/stage.h"

struct test_run {
    const struct sr_restore_test_options *options;
    struct sr_restore_test_result *result;
    struct sr_plan *plan;
    struct sr_fetch fetch;
    char fetched[PATH_MAX];
    char state[PATH_MAX];
    char keyring_path[PATH_MAX];
    struct sr_keyring *keyring;
    uint64_t cluster_id; /* of the scratch state */
    uint64_t member_id;
    bool is_known; /* the result identifies its archive */
};

/* ---- restore_test_workdir.c ---- */

/* Checks that the disk has space for the archives of the plan and their state. */
int sr_restore_test_check_space(struct test_run *test_run, struct sr_err *err);
/* Make the directories and the keyring of @test_run. */
int sr_restore_test_make_workdir(struct test_run *test_run, struct sr_err *err);

#endif
