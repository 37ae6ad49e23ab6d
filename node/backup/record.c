/* SPDX-License-Identifier: Apache-2.0
 *
 * Records an uploaded backup in the catalog. A proposal can commit although no result arrives, so
 * the local catalog decides the outcome.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/backup/attempt.h"
#include "proto/command.h"
#include "proto/level.h"
#include "storage/state/backup/series.h"
#include "storage/state/backup/used_targets.h"
#include "storage/state/cluster/cluster.h"

#define PAUSE_MS 100

/* The state of a backup in the local catalog. */
enum outcome {
    OUTCOME_NOT_RECORDED, /* no backup with its sequence or a later one was completed */
    OUTCOME_RECORDED,     /* the backup is in the catalog */
    OUTCOME_UNKNOWN       /* later backups hide whether this one was completed */
};

static bool is_hash(const struct attempt *attempt, const ProtobufCBinaryData *hash)
{
    return hash->len == SR_MANIFEST_HASH_BYTES &&
           memcmp(hash->data, attempt->manifest_sha256, SR_MANIFEST_HASH_BYTES) == 0;
}

static enum outcome outcome_of(const struct attempt *attempt)
{
    const struct sr_backup_job *job = attempt->job;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    const char *name = job->config->name;
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, job->kind);
    const Strongroom__BackupEntry *entry = sr_backup_entry(catalog, name, attempt->claim->sequence);
    if (job->kind == SR_ARCHIVE_FULL && entry != NULL &&
        is_hash(attempt, &entry->manifest_sha256)) {
        return OUTCOME_RECORDED;
    }
    if (chain == NULL || chain->last_sequence < attempt->claim->sequence) {
        return OUTCOME_NOT_RECORDED;
    }
    return chain->last_sequence == attempt->claim->sequence &&
                   is_hash(attempt, &chain->last_manifest_sha256)
               ? OUTCOME_RECORDED
               : OUTCOME_UNKNOWN;
}

bool attempt_is_unrecorded(const struct attempt *attempt)
{
    return outcome_of(attempt) == OUTCOME_NOT_RECORDED;
}

static bool is_final_error(enum sr_api_error error)
{
    return error == SR_API_BACKUP_CLAIM_LOST || error == SR_API_BACKUP_CATALOG_FULL ||
           error == SR_API_BACKUP_INVALID || error == SR_API_BACKUP_NO_CATALOG;
}

struct survey {
    const struct attempt *attempt;
    int64_t unlisted; /* the highest revision of an earlier full backup that the catalog lacks */
};

static int note_unlisted(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct survey *survey = arg;
    const struct attempt *attempt = survey->attempt;
    struct sr_object_parts parts;
    (void)err;
    if (sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST &&
        parts.revision > survey->unlisted && parts.sequence != attempt->claim->sequence &&
        sr_backup_entry(attempt->catalog, attempt->job->config->name, parts.sequence) == NULL) {
        survey->unlisted = parts.revision;
    }
    return SR_OK;
}

/* Returns the revision up to which backups outside the catalog may need subject keys, as after the
 * target was renamed. Their incremental backups end before any later full one. */
static int64_t find_unlisted(const struct attempt *attempt)
{
    const struct sr_backup_job *job = attempt->job;
    struct survey survey = {attempt, 0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(attempt->prefix_id, SR_ARCHIVE_FULL, prefix);
    if (job->keys.stored.point.epoch == 0 ||
        sr_target_list(job->target, prefix, note_unlisted, &survey, &(struct sr_err){0}) != SR_OK) {
        return attempt->info.header.revision;
    }
    const Strongroom__BackupChain *chain =
        sr_backup_chain(attempt->catalog, job->config->name, SR_ARCHIVE_FULL);
    if (survey.unlisted == 0) {
        return 0;
    }
    return chain != NULL && chain->unlisted_revision > survey.unlisted
               ? chain->unlisted_revision
               : attempt->info.header.revision;
}

/* Repeats the proposal until its outcome is known, or the node shuts down. */
static int propose_completion(struct attempt *attempt, bool keep_claim, struct sr_err *err)
{
    const struct sr_backup_job *job = attempt->job;
    sr_check(attempt->is_uploaded);
    Strongroom__BackupComplete done = STRONGROOM__BACKUP_COMPLETE__INIT;
    uint8_t keys[SR_KEY_ID_BYTES];
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(COMPLETE, complete, &done);
    done.number = attempt->claim->number;
    done.archive_id = (ProtobufCBinaryData){SR_ARCHIVE_ID_BYTES, attempt->info.header.id};
    done.manifest_sha256 = (ProtobufCBinaryData){SR_MANIFEST_HASH_BYTES, attempt->manifest_sha256};
    done.until_revision = attempt->info.header.revision;
    done.index = attempt->info.header.index;
    done.size = attempt->info.bytes;
    done.finished_ms = attempt->finished_ms;
    done.newest_change_ms = attempt->newest_change_ms;
    done.locked_until_ms = attempt->locked_until_ms;
    done.state_hash =
        (ProtobufCBinaryData){sizeof(attempt->info.keyed_state), attempt->info.keyed_state};
    done.unlisted_revision = job->kind == SR_ARCHIVE_FULL ? find_unlisted(attempt) : 0;
    done.deletion_warning = attempt->deletion_warning;
    char keys_url[SR_KEYS_URL_BYTES] = "";
    if (job->keys.has_mirrors && job->keys.stored.text[0] != 0) {
        sr_subject_keys_url(job->keys.separate_target != NULL ? job->keys.separate_target
                                                              : job->target,
                            job->keys.stored.text, keys_url);
    }
    done.subject_keys = keys_url;
    done.keep_claim = keep_claim;
    done.audit_until = attempt->info.audit.head.number;
    done.audit_expired = attempt->audit_expired;
    done.witnessed_index = attempt->is_witnessed ? done.index : 0;
    done.target_id = sr_used_target_id(job->config);
    done.since_revision = attempt->info.header.since;
    /* The catalog of the claim is older than the archive, which thus contains that position. */
    Strongroom__BackupPosition contained;
    if (job->kind == SR_ARCHIVE_CONSOLIDATED) {
        contained = sr_backup_last_position(attempt->catalog, job->config->name);
        done.start = &attempt->start;
        done.contained = &contained;
    }
    if (sr_store_feature_level(job->context->store) >= SR_LEVEL_CONSOLIDATION) {
        done.compact_revision = attempt->info.compact_revision;
    }
    memcpy(keys, job->context->recovery_keys_id, sizeof(keys));
    done.keys = (ProtobufCBinaryData){sizeof(keys), keys};
    for (;;) {
        enum sr_api_error error = job_propose(job, &change);
        if (error == SR_API_NONE || outcome_of(attempt) == OUTCOME_RECORDED) {
            return SR_OK;
        }
        if (is_final_error(error)) {
            return sr_err_set(err, SR_REJECTED, "%s", sr_api_error_text(error));
        }
        if (error == SR_API_STOPPED || atomic_load(&job->context->stopping)) {
            return sr_err_set(err, SR_CLOSED, "node is shutting down");
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

int attempt_record(struct attempt *attempt, struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    const struct sr_backup_env *env = &job->context->env;
    bool keep_claim =
        job->kind == SR_ARCHIVE_INCREMENTAL && env->rank(env->arg) == SR_RANK_FOLLOWER;
    attempt->phase = ATTEMPT_RECORDING;
    SR_TRY(propose_completion(attempt, keep_claim, err));
    if (!keep_claim) {
        atomic_store(&job->claim_number, 0);
    }
    return SR_OK;
}
