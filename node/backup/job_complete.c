/* SPDX-License-Identifier: Apache-2.0
 *
 * Records a finished backup in the catalog. A proposal can commit although no result arrives, so
 * the local catalog decides the outcome.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/backup/job_internal.h"

void job_pause(void)
{
    (void)sr_clock_sleep(JOB_PAUSE_MS, NULL);
}

bool job_is_stopping(const struct sr_backup_job *job)
{
    return atomic_load(&job->context->stopping);
}

static bool is_hash(const struct sr_backup *backup, const ProtobufCBinaryData *hash)
{
    return hash->len == SR_MANIFEST_HASH_BYTES &&
           memcmp(hash->data, backup->manifest_sha256, SR_MANIFEST_HASH_BYTES) == 0;
}

static enum job_outcome outcome_in(const struct sr_backup_job *job, const struct sr_backup *backup,
                                   const Strongroom__BackupCatalog *catalog)
{
    const char *name = job->config->name;
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, job->kind);
    const Strongroom__BackupEntry *entry = sr_backup_entry(catalog, name, backup->sequence);
    if (job->kind == SR_ARCHIVE_FULL && entry != NULL && is_hash(backup, &entry->manifest_sha256)) {
        return JOB_RECORDED;
    }
    if (chain == NULL || chain->last_sequence < backup->sequence) {
        return JOB_NOT_RECORDED;
    }
    return chain->last_sequence == backup->sequence && is_hash(backup, &chain->last_manifest_sha256)
               ? JOB_RECORDED
               : JOB_OUTCOME_UNKNOWN;
}

enum job_outcome job_outcome_of(const struct sr_backup_job *job, const struct sr_backup *backup)
{
    struct sr_err err = {0};
    Strongroom__BackupCatalog *catalog = NULL;
    if (sr_store_catalog(job->context->store, &catalog, &err) != SR_OK) {
        return JOB_OUTCOME_UNKNOWN;
    }
    enum job_outcome outcome = outcome_in(job, backup, catalog);
    strongroom__backup_catalog__free_unpacked(catalog, NULL);
    return outcome;
}

static bool is_final_error(enum sr_api_error error)
{
    return error == SR_API_BACKUP_CLAIM_LOST || error == SR_API_BACKUP_CATALOG_FULL ||
           error == SR_API_BACKUP_INVALID || error == SR_API_BACKUP_NO_CATALOG;
}

static ProtobufCBinaryData bytes_of(uint8_t *data, size_t size)
{
    return (ProtobufCBinaryData){.data = data, .len = size};
}

int job_complete(const struct sr_backup_job *job, struct sr_backup *backup, uint64_t number,
                 bool keep_claim, struct sr_err *err)
{
    sr_check(backup->is_uploaded && backup->kind == job->kind);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupComplete done = STRONGROOM__BACKUP_COMPLETE__INIT;
    uint8_t keys[SR_KEY_ID_BYTES];
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE;
    change.complete = &done;
    done.number = number;
    done.archive_id = bytes_of(backup->info.header.id, SR_ARCHIVE_ID_BYTES);
    done.manifest_sha256 = bytes_of(backup->manifest_sha256, SR_MANIFEST_HASH_BYTES);
    done.until_revision = backup->info.header.revision;
    done.index = backup->info.header.index;
    done.size = backup->info.bytes;
    done.finished_ms = backup->finished_ms;
    done.newest_change_ms = backup->newest_change_ms;
    done.locked_until_ms = backup->locked_until_ms;
    done.state_hash = bytes_of(backup->info.keyed_state, sizeof(backup->info.keyed_state));
    done.keep_claim = keep_claim;
    done.audit_until = backup->info.audit.head.number;
    done.since_revision = backup->info.header.since;
    memcpy(keys, job->context->recovery_keys_id, sizeof(keys));
    done.keys = bytes_of(keys, sizeof(keys));
    for (;;) {
        enum sr_api_error error = job_propose(job, &change);
        if (error == SR_API_NONE || job_outcome_of(job, backup) == JOB_RECORDED) {
            return SR_OK;
        }
        if (is_final_error(error)) {
            return sr_err_set(err, SR_REJECTED, "%s", sr_api_error_text(error));
        }
        if (error == SR_API_STOPPED || job_is_stopping(job)) {
            return sr_err_set(err, SR_CLOSED, "node is shutting down");
        }
        job_pause();
    }
}
