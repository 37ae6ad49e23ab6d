/* SPDX-License-Identifier: Apache-2.0
 *
 * Declarations shared by the source files of the restore tests.
 *
 *   restore_tests.c         decides what to test, when, and on which member
 *   restore_test_run.c      runs a test
 *   restore_test_results.c  records results in the catalog
 */
#ifndef SR_NODE_BACKUP_RESTORE_TEST_RESTORE_TESTS_INTERNAL_H
#define SR_NODE_BACKUP_RESTORE_TEST_RESTORE_TESTS_INTERNAL_H

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/worker.h"
#include "node/backup/restore_test/restore_tests.h"
#include "storage/backup/manifest.h"

/* One target. */
struct restore_test_job {
    struct sr_restore_tests *tests;
    const struct sr_config_target *config;
    struct sr_target *target;
    struct sr_target *subject_keys; /* NULL: they are at the target */
    uint64_t prefix_id;             /* the cluster ID in the object names */
    struct sr_restore_test_metrics metrics;
    uint64_t seen_sequence; /* the newest full backup */
    uint64_t seen_ns;       /* when this node first saw it */
    uint64_t not_before_ns; /* after a failure */
    uint64_t pause_ms;      /* after the last attempt; 0: it succeeded */
    uint64_t moved_bytes;   /* sr_target_moved_bytes before the last attempt */
    bool awaits_space;      /* another copy of the state had it at the last attempt */
    uint64_t results_ns;    /* when results were last read; 0: never */
};

struct sr_restore_tests {
    struct sr_restore_tests_options options;
    struct sr_backup_context guard; /* only what the check before each write needs */
    uint8_t tester_keys[SR_RECOVERY_KEYS_MAX + 1][SR_SIGNING_BYTES]; /* first the cluster's */
    size_t tester_key_count;
    char path[PATH_MAX]; /* of the scratch directory */
    struct restore_test_job jobs[SR_BACKUP_TARGETS_MAX];
    unsigned job_count;
    struct sr_worker worker;
};

/* restore_test_run.c: tests @entry, the newest full backup of its target, and publishes the result.
 * If the test could not run, sets the retry time in @job. */
void restore_test_run(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog,
                      const Strongroom__BackupEntry *entry);

/* restore_test_results.c: imports the target's result for @entry if it is newer than the recorded
 * one. Returns whether it did. */
bool restore_test_import(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog,
                         const Strongroom__BackupEntry *entry);
/* Do this for all full backups of the target that may have a new result. */
void restore_test_import_all(struct restore_test_job *job,
                             const Strongroom__BackupCatalog *catalog);

/* Proposes @outcome until it is applied. Returns false if it was rejected or the outcome is
 * unknown. */
bool restore_test_publish(struct restore_test_job *job,
                          const Strongroom__BackupRestoreTest *outcome);

#endif
