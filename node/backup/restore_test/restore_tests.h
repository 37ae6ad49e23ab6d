/* SPDX-License-Identifier: Apache-2.0
 *
 * The restore tests of a node. Each test downloads a backup, restores it below the data directory,
 * and compares it with its manifest. The result is signed, stored beside the manifest, and entered
 * into the backup catalogue (decision 0022). All of this runs on one thread of low priority.
 *
 * The newest full backup of each target is tested once. The member that made it also tests it; if
 * that takes too long, another member does. If two test the same backup, the later result simply
 * repeats the earlier one.
 *
 * A test that could not run, because the target is away or the disk is full, says nothing about
 * the backup. It is tried again, after longer and longer pauses.
 *
 * Other machines can run tests too (`strongroom drill`) and sign the results with a recovery key.
 * Nodes enter these results into the catalogue, even if they run no tests themselves.
 */
#ifndef SR_NODE_BACKUP_RESTORE_TEST_RESTORE_TESTS_H
#define SR_NODE_BACKUP_RESTORE_TEST_RESTORE_TESTS_H

#include "node/backup/context.h"
#include "node/backup/scheduler.h"

struct sr_restore_tests;

struct sr_restore_tests_options {
    const struct sr_config_backup *config; /* must outlive the object, as must everything here */
    const char *member_name;
    uint64_t cluster_id;
    uint64_t member_id;
    struct sr_store *store;
    const char *data_dir;        /* tests use the directory "restore-test" in it */
    uint64_t disk_reserve_bytes; /* to keep free */
    bool is_successor;           /* at a reload: the work directory may be in use until the start */
    struct sr_backup_env env;    /* its function `shipped` is not called */
};

/* Read the recovery keys and open the targets without connecting to them. Remove what an earlier
 * test left in the data directory. SR_INVALID, SR_REJECTED, SR_KEY; SR_IO. */
int sr_restore_tests_open(const struct sr_restore_tests_options *options,
                          struct sr_restore_tests **ret, struct sr_err *err);
/* Start the thread. Call it once. From now on env may be called. */
void sr_restore_tests_start(struct sr_restore_tests *tests);
/* Any thread: there is a new backup, so look at once. NULL is fine, as in the following. */
void sr_restore_tests_wake(struct sr_restore_tests *tests);
/* Stop the thread. A running test is given up and cleaned up. */
void sr_restore_tests_stop(struct sr_restore_tests *tests);
void sr_restore_tests_free(struct sr_restore_tests *tests); /* stops */

/* For unit tests, instead of the thread: look once, and test what is due. */
void sr_restore_tests_step(struct sr_restore_tests *tests);

/* Any thread: add the metrics of the restore tests to @view, which the scheduler has filled. */
void sr_restore_tests_view(const struct sr_restore_tests *tests,
                           struct sr_backup_scheduler_view *view);

/* After the stop: free all but what views point to. */
void sr_restore_tests_retire(struct sr_restore_tests *tests);

#endif
