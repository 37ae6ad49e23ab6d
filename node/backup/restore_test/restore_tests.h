/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a node's restore tests. Each test downloads a backup, restores it under the data directory,
 * and compares it with its manifest. The result is signed, stored at the target, and recorded in
 * the backup catalog (decision 0022). All of this runs on one low-priority thread.
 *
 * The newest full backup of each target is tested once, and again for the consolidated backups
 * after it, as far as a budget of time allows (decision 0376). The member that made it also tests
 * it; if that takes too long, another member does. If two test the same backup, the later result
 * simply repeats the earlier one.
 *
 * A test that could not run, because the target is unreachable or the disk is full, does not count
 * as a failure of the backup. It is retried after claim_timeout, or with exponential backoff if it
 * has wasted a download.
 *
 * Other machines can also run tests (`strongroom backup test`) and sign the results with a recovery
 * key. Nodes import these results into the catalog, even if they run no tests themselves.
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
    bool is_successor;           /* after a reload: the work directory may be in use until start */
    struct sr_backup_env env;    /* on_full_backup is not called */
};

/* Read the recovery keys and open the targets without connecting to them. Remove what an earlier
 * test left in the data directory. SR_INVALID, SR_REJECTED, SR_KEY; SR_IO. */
int sr_restore_tests_open(const struct sr_restore_tests_options *options,
                          struct sr_restore_tests **ret, struct sr_err *err);
/* Start the thread. Call it once. From now on env may be called. */
void sr_restore_tests_start(struct sr_restore_tests *tests);
/* Thread-safe. Checks for a new backup immediately. This and the following accept NULL. */
void sr_restore_tests_wake(struct sr_restore_tests *tests);
/* Stops the thread. A running test is canceled and cleaned up. */
void sr_restore_tests_stop(struct sr_restore_tests *tests);
void sr_restore_tests_free(struct sr_restore_tests *tests); /* also stops the thread */
SR_DEFINE_AUTO_PTR(sr_restore_tests_free, struct sr_restore_tests *);

/* Runs one round. Unit tests call this instead of starting the thread. */
void sr_restore_tests_step(struct sr_restore_tests *tests);

/* Any thread: add the metrics of the restore tests to @view, which the scheduler has filled. */
void sr_restore_tests_view(const struct sr_restore_tests *tests,
                           struct sr_backup_scheduler_view *view);

/* After stop: frees everything except what views point to. */
void sr_restore_tests_retire(struct sr_restore_tests *tests);

#endif
