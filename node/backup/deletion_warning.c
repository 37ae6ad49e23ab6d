/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds settings of a bucket that defeat erasure or pruning (decision 0357). Each full backup
 * deletes a test object, and records the result in the catalog, so that every member can report it.
 * A new target gets a full backup at once, and an operator can repeat the check with `strongroom
 * backup create`.
 *
 * The warning has no URL and no text from the server, because the admin port shows it too.
 */
#include <stdio.h>

#include "base/log.h"
#include "node/backup/attempt.h"
#include "proto/level.h"
#include "storage/state/cluster/cluster.h"
#include "storage/target/deletion_check.h"

/* Other kinds pass unchecked. On S3, credentials that may not delete are a supported setup, in
 * which each check would leave an object. The object is outside the directory of the subject keys,
 * where Cloud Storage would make erasures wait for it after soft delete is turned off. */
static int check(struct sr_target *target, struct sr_deletion_check *ret, struct sr_err *err)
{
    *ret = (struct sr_deletion_check){.outcome = SR_DELETION_PERMANENT};
    if (!sr_target_lists_soft_deleted(target)) {
        return SR_OK;
    }
    /* Even while no key changes, Cloud Storage must record that soft delete is on (decision 0355).
     * The check reports whatever makes this fail. */
    (void)sr_target_clean(target, SR_TARGET_KEYS_PREFIX, 0, NULL, err);
    return sr_target_check_deletion(target, "", ret, err);
}

/* Writes the most serious problem to @out, or "". After an error, @out is unchanged. */
static int find_warning(const struct sr_backup_job *job, char *out, size_t size, struct sr_err *err)
{
    struct sr_target *separate = job->keys.separate_target;
    struct sr_deletion_check found;
    SR_TRY(check(separate != NULL ? separate : job->target, &found, err));
    if (found.outcome != SR_DELETION_PERMANENT) {
        (void)snprintf(
            out, size, "erasures %s, because %.150s; or set subject_keys_url to another location",
            found.outcome == SR_DELETION_DELAYED ? "are delayed" : "cannot complete", found.text);
        return SR_OK;
    }
    if (separate != NULL) {
        SR_TRY(check(job->target, &found, err));
    }
    /* Soft delete only protects the backups, which have no subject keys. But each erasure verifies
     * that no keys are left beside them, and needs a listing for that. */
    if (found.outcome == SR_DELETION_REJECTED) {
        (void)snprintf(out, size, "expired backups may remain, because %.150s", found.text);
    } else if (found.outcome == SR_DELETION_UNVERIFIED) {
        (void)snprintf(out, size, "erasures cannot complete, because %.150s", found.text);
    } else {
        *out = 0;
    }
    return SR_OK;
}

void attempt_check_deletion(struct attempt *attempt)
{
    const struct sr_backup_job *job = attempt->job;
    /* A member of an earlier release would fail on the field in the command. */
    if (job->kind != SR_ARCHIVE_FULL ||
        sr_store_feature_level(job->context->store) < SR_LEVEL_CLOUD_TARGETS) {
        return;
    }
    const char *name = job->config->name;
    char *warning = attempt->deletion_warning;
    struct sr_err err = {0};
    /* An outage must not clear the previous warning. */
    (void)snprintf(warning, sizeof(attempt->deletion_warning), "%s",
                   sr_backup_deletion_warning(attempt->catalog, name));
    int status = find_warning(job, warning, sizeof(attempt->deletion_warning), &err);
    if (status != SR_OK && status != SR_CLOSED) {
        sr_log(SR_LOG_WARN, "backup", "failed to check deletion at a target; ignoring",
               "target=%s reason=\"%s\"", name, err.text);
    } else if (*warning != 0) {
        sr_log(SR_LOG_WARN, "backup", "a target keeps deleted objects", "target=%s reason=\"%s\"",
               name, warning);
    }
}
