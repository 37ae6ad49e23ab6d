/* SPDX-License-Identifier: Apache-2.0
 *
 * Metrics of the backups and restore tests of this node, and of how far each target is behind. The
 * jobs write them, and the admin port reads them.
 */
#ifndef SR_NODE_BACKUP_METRICS_H
#define SR_NODE_BACKUP_METRICS_H

#include "base/metrics.h"

/* X(name, text): why a backup failed, as a label of a metric. */
#define SR_BACKUP_JOB_REASONS(X)                                                                   \
    X(NETWORK, "network")       /* the target was not reached, or the connection broke */          \
    X(TIMEOUT, "timeout")       /* it was reached, but nothing moved */                            \
    X(OVERLOADED, "overloaded") /* 5xx, 429 */                                                     \
    X(REJECTED, "rejected")     /* credentials, permissions, residency, locks */                   \
    X(NOT_FOUND, "not_found")   /* the bucket, the directory, or a file of credentials */          \
    X(FULL, "full")             /* the target is */                                                \
    X(CORRUPT, "corrupt")       /* what arrived is not what was sent */                            \
    X(TARGET, "target")         /* it failed otherwise */                                          \
    X(CLAIM, "claim")           /* another member took over */                                     \
    X(CATALOG, "catalog")       /* the cluster did not take it into its catalogue */               \
    X(COMPACTED, "compacted")   /* changes are gone: a full backup comes first */                  \
    X(STORE, "store")           /* this node could not read its state */

enum sr_backup_job_reason {
#define X(name, text) SR_BACKUP_##name,
    SR_BACKUP_JOB_REASONS(X)
#undef X
        SR_BACKUP_JOB_REASON_COUNT
};

const char *sr_backup_job_reason_text(enum sr_backup_job_reason reason);

/* X(name, text): why a restore test did not show that a snapshot can be restored. */
#define SR_RESTORE_TEST_REASONS(X)                                                                 \
    X(BAD, "bad")         /* it was looked at, and cannot be restored, or is another one */        \
    X(NETWORK, "network") /* from here on: it could not be looked at, and will be later */         \
    X(TIMEOUT, "timeout") /* these as for backups */                                               \
    X(OVERLOADED, "overloaded")                                                                    \
    X(REJECTED, "rejected")                                                                        \
    X(NOT_FOUND, "not_found")                                                                      \
    X(DISK, "disk")                   /* no room for it below the data directory */                \
    X(RESULT_UPLOAD, "result_upload") /* the result could not be put beside it */                  \
    X(CATALOG, "catalog")             /* the cluster did not take the result */                    \
    X(OTHER, "other")

enum sr_restore_test_reason {
#define X(name, text) SR_RESTORE_TEST_##name,
    SR_RESTORE_TEST_REASONS(X)
#undef X
        SR_RESTORE_TEST_REASON_COUNT
};

const char *sr_restore_test_reason_text(enum sr_restore_test_reason reason);

struct sr_backup_job_metrics {
    struct sr_counter completed; /* by this node */
    struct sr_counter uploaded_bytes;
    struct sr_counter failed[SR_BACKUP_JOB_REASON_COUNT];
    struct sr_counter takeovers;        /* claims of members that stopped renewing them */
    struct sr_counter missing_detected; /* times that this node did not find a backup */
    struct sr_counter pruned;           /* archives removed */
    struct sr_gauge in_progress;        /* 1: now */
    struct sr_gauge last_bytes;         /* of the last backup by this node */
    struct sr_gauge last_duration_ms;
    /* From the backup catalogue, so the same on all nodes. */
    struct sr_gauge last_success_ms; /* since 1970; 0: never */
    struct sr_gauge lag_ms;          /* incremental: age of the oldest change that is not backed up;
                                      * -1: there is no full backup yet */
    struct sr_gauge lag_revisions;   /* likewise */
    atomic_ullong progress_bytes;    /* of the backup that is running */
};

struct sr_restore_test_metrics {
    struct sr_counter passed;   /* good tests by this node */
    struct sr_counter imported; /* results that came from other machines */
    struct sr_counter failed[SR_RESTORE_TEST_REASON_COUNT];
    struct sr_counter fetched_bytes;
    struct sr_gauge in_progress; /* 1: now */
};

#endif
