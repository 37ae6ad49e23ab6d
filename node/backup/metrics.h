/* SPDX-License-Identifier: Apache-2.0
 *
 * Metrics of this node's backups and restore tests, and of each target's lag. The jobs write them,
 * and the admin port reads them.
 */
#ifndef SR_NODE_BACKUP_METRICS_H
#define SR_NODE_BACKUP_METRICS_H

#include "base/metrics.h"

/* X(name, text): why a backup failed, as a label of a metric. */
#define SR_BACKUP_JOB_REASONS(X)                                                                   \
    X(NETWORK, "network")       /* target unreachable, or connection lost */                       \
    X(TIMEOUT, "timeout")       /* connected, but no progress */                                   \
    X(OVERLOADED, "overloaded") /* 5xx, 429 */                                                     \
    X(REJECTED, "rejected")     /* credentials, permissions, residency, locks */                   \
    X(NOT_FOUND, "not_found")   /* the bucket, the directory, or a file of credentials */          \
    X(FULL, "full")             /* the target is out of space */                                   \
    X(CORRUPT, "corrupt")       /* the stored data differs from the upload */                      \
    X(TARGET, "target")         /* any other target error */                                       \
    X(CLAIM, "claim")           /* another member took over */                                     \
    X(CATALOG, "catalog")       /* the catalog update was rejected */                              \
    X(COMPACTED, "compacted")   /* revisions compacted: needs a full backup */                     \
    X(STORE, "store")           /* this node could not read its state */

enum sr_backup_job_reason {
#define X(name, text) SR_BACKUP_##name,
    SR_BACKUP_JOB_REASONS(X)
#undef X
        SR_BACKUP_JOB_REASON_COUNT
};

const char *sr_backup_job_reason_text(enum sr_backup_job_reason reason);

/* X(name, text): why a restore test did not pass. */
#define SR_RESTORE_TEST_REASONS(X)                                                                 \
    X(BAD, "bad")         /* the backup is not restorable, or was replaced */                      \
    X(NETWORK, "network") /* from here on: could not run; will be retried */                       \
    X(TIMEOUT, "timeout") /* same meanings as for backups */                                       \
    X(OVERLOADED, "overloaded")                                                                    \
    X(REJECTED, "rejected")                                                                        \
    X(NOT_FOUND, "not_found")                                                                      \
    X(DISK, "disk")                   /* not enough space in the data directory */                 \
    X(RESULT_UPLOAD, "result_upload") /* the result could not be uploaded */                       \
    X(CATALOG, "catalog")             /* the catalog update was rejected */                        \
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
    struct sr_counter failed[SR_BACKUP_JOB_REASON_COUNT];
    struct sr_counter takeovers;        /* claims of members that stopped renewing them */
    struct sr_counter missing_detected; /* times that this node did not find a backup */
    struct sr_gauge in_progress;        /* 0 or 1 */
    struct sr_gauge last_duration_ms;
    /* From the backup catalog, so equal on all nodes. */
    struct sr_gauge lag_ms;        /* incremental: age of the oldest change that is not backed up;
                                    * -1: there is no full backup yet */
    struct sr_gauge lag_revisions; /* likewise */
    atomic_ullong progress_bytes;  /* of the backup that is running */
};

/* The result of this node's last check of the audit segments at a target. */
struct sr_segment_metrics {
    struct sr_gauge checked_ms; /* when a check last completed, since 1970; 0: none has */
    struct sr_gauge missing;    /* moved entries that it found in no intact segment */
    struct sr_gauge failed;     /* 1: a later check could not read the target */
};

struct sr_restore_test_metrics {
    struct sr_counter passed;   /* by this node */
    struct sr_counter imported; /* results that came from other machines */
    struct sr_counter failed[SR_RESTORE_TEST_REASON_COUNT];
    struct sr_counter fetched_bytes;
    struct sr_gauge in_progress; /* 0 or 1 */
};

#endif
