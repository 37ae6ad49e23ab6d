/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the sizes and the required fields of pending actions, which are requests that wait for a
 * second administrator.
 *
 * An action is stored as it was requested, in the policy record, which every policy command
 * rewrites. So its size must be bounded. The same checks run when that record is installed or
 * loaded, where a failure counts as corruption. A request must therefore be rejected by them first.
 */
#include "storage/state/pending/validate.h"

#include "proto/access_change.h"
#include "proto/limits.h"
#include "storage/encryption/curves.h"
#include "storage/erasure/subject_table.h"
#include "storage/mvcc/timeline.h"
#include <string.h>

bool sr_access_action_is_valid(const Strongroom__AuthChange *change)
{
    /* Every change that can widen access is of one of these kinds. Others, such as logins, never
     * wait. The packed size bounds all fields at once, so none needs a limit of its own here. */
    return (change->change_case == SR_AUTH_CHANGE_KIND(DISABLE) ||
            sr_access_change_user(change) != NULL || sr_access_change_role(change) != NULL) &&
           protobuf_c_message_get_packed_size(&change->base) <= SR_PENDING_ACCESS_BYTES_MAX;
}

/* A merge marks the backups of a superseded cluster as read, and adds that cluster's revocations of
 * certificates. The cluster's ID and the target identify the action. The target and the digests may
 * be empty, because the source can also be a disk. The digests name at most the newest full backup
 * and the newest incremental one. */
bool sr_merge_action_is_valid(const Strongroom__V1__PendingMerge *merge)
{
    /* Unknown fields would be stored too, and would escape the limits on the known ones. */
    bool is_valid = merge->base.n_unknown_fields == 0 && merge->cluster_id != 0 &&
                    strlen(merge->target) <= SR_BACKUP_NAME_BYTES_MAX &&
                    merge->n_manifest_sha256 <= SR_NEWEST_BACKUPS_MAX &&
                    merge->n_revocations <= SR_REVOKED_PER_COMMAND_MAX &&
                    merge->n_retired_ids <= SR_RETIRED_PER_MERGE_MAX;
    for (size_t i = 0; is_valid && i < merge->n_retired_ids; i++) {
        is_valid = merge->retired_ids[i].len == SR_SUBJECT_ID_BYTES;
    }
    for (size_t i = 0; is_valid && i < merge->n_manifest_sha256; i++) {
        /* A digest of another size could match no backup, and would be skipped without an error. */
        is_valid = merge->manifest_sha256[i].len == SR_SHA256_BYTES;
    }
    return is_valid;
}

bool sr_purge_scope_is_valid(const Strongroom__V1__PurgeScope *scope)
{
    /* A purge removes a record's history. Its scope selects the versions, and is later used without
     * a test for NULL. Its gaps, the revisions that restores and promotions have skipped, are
     * copied from a store, which has at most this many. */
    return scope != NULL && scope->n_gaps <= SR_GAPS_MAX;
}

bool sr_retention_change_is_valid(const Strongroom__V1__RetentionChange *change)
{
    /* The encrypted date is checked when it is decrypted, which precedes storing it. */
    return change->subject.len > 0 && change->subject.len <= SR_HOLD_NAME_BYTES_MAX &&
           strlen(change->reason) <= SR_ERASURE_TEXT_BYTES_MAX && change->current_ms == 0 &&
           change->requested_ms == 0;
}
