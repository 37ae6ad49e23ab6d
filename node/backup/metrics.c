/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the label values of the backup and restore test metrics.
 */
#include "node/backup/metrics.h"

const char *sr_backup_job_reason_text(enum sr_backup_job_reason reason)
{
    static const char *const texts[] = {
#define X(name, text) [SR_BACKUP_##name] = (text),
        SR_BACKUP_JOB_REASONS(X)
#undef X
    };
    return texts[reason];
}

const char *sr_restore_test_reason_text(enum sr_restore_test_reason reason)
{
    static const char *const texts[] = {
#define X(name, text) [SR_RESTORE_TEST_##name] = (text),
        SR_RESTORE_TEST_REASONS(X)
#undef X
    };
    return texts[reason];
}
