/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the backups still exist. Every member polls the target, so a deletion is noticed
 * within minutes instead of at restore time. Missing backups are flagged in the catalog, which
 * raises an alert and makes a full backup due immediately. If they reappear, for example because a
 * disk is remounted, the flag is cleared. Missing subject keys are uploaded again.
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/job_internal.h"
#include "proto/command.h"

/* The check interval, as a multiple of claim_timeout. */
#define CHECK_INTERVAL_FACTOR 10

struct seen {
    const Strongroom__BackupCatalog *catalog;
    const char *target;
    unsigned *types; /* for each catalog entry: which of its objects exist, as bits */
};

static int each_full(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct seen *seen = arg;
    struct sr_object_parts parts;
    (void)err;
    if (!sr_object_parse(object->name, &parts)) {
        return SR_OK;
    }
    for (size_t i = 0; i < seen->catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = seen->catalog->entry[i];
        if (entry->sequence == parts.sequence && entry->revision == parts.revision &&
            strcmp(entry->target, seen->target) == 0) {
            seen->types[i] |= 1u << parts.type;
        }
    }
    return SR_OK;
}

static void report_missing(struct sr_backup_job *job, uint64_t sequence, int64_t incremental_until,
                           bool missing)
{
    Strongroom__BackupMissing report = STRONGROOM__BACKUP_MISSING__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(MISSING, missing, &report);
    report.target = job->config->name;
    report.sequence = sequence;
    report.incremental_until = incremental_until;
    report.now_ms = missing ? sr_clock_wall_ms() : 0;
    sr_count(&job->metrics.missing_detected, missing ? 1 : 0);
    sr_log(missing ? SR_LOG_ERROR : SR_LOG_WARN, "backup",
           missing ? "backup is missing from the target" : "missing backup has reappeared",
           "target=%s type=%s sequence=%" PRIu64 " revision=%" PRId64, job->config->name,
           sr_archive_kind_text(sequence != 0 ? SR_ARCHIVE_FULL : SR_ARCHIVE_INCREMENTAL), sequence,
           incremental_until);
    (void)job_propose(job, &change); /* retried at the next check */
}

static void check_full_backups(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                               uint64_t prefix_id)
{
    static const unsigned both = 1u << SR_OBJECT_ARCHIVE | 1u << SR_OBJECT_MANIFEST;
    struct seen seen = {.catalog = catalog,
                        .target = job->config->name,
                        .types = sr_calloc(catalog->n_entry + 1, sizeof(*seen.types))};
    struct sr_err err = {0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(prefix_id, SR_ARCHIVE_FULL, prefix);
    bool is_listed = sr_target_list(job->target, prefix, each_full, &seen, &err) == SR_OK;
    for (size_t i = 0; is_listed && i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        bool missing = seen.types[i] != both;
        if (strcmp(entry->target, seen.target) == 0 && missing != (entry->missing_ms != 0)) {
            report_missing(job, entry->sequence, 0, missing);
        }
    }
    sr_free(seen.types);
}

bool job_check_base(struct sr_backup_job *job)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, job->config->name, false);
    if (newest == NULL) {
        return false;
    }
    struct sr_target_object object;
    struct sr_err err = {0};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(sr_backup_prefix_id(catalog, job->config->name, job->context->cluster_id),
                   SR_ARCHIVE_FULL, newest->sequence, newest->revision, SR_OBJECT_MANIFEST, name);
    int status = sr_target_head(job->target, name, &object, &err);
    if (status == SR_NOT_FOUND && newest->missing_ms == 0 &&
        sr_target_probe(job->target, false, &err) == SR_OK) {
        report_missing(job, newest->sequence, 0, true);
    }
    return status == SR_OK;
}

static bool is_incremental_missing(const struct sr_backup_job *job, uint64_t prefix_id,
                                   uint64_t sequence, int64_t revision)
{
    static const enum sr_object_type types[] = {SR_OBJECT_MANIFEST, SR_OBJECT_ARCHIVE};
    bool missing = false;
    for (size_t i = 0; i < 2 && !missing; i++) {
        struct sr_target_object object;
        struct sr_err err = {0};
        char name[SR_OBJECT_NAME_BYTES_MAX];
        sr_object_name(prefix_id, SR_ARCHIVE_INCREMENTAL, sequence, revision, types[i], name);
        missing = sr_target_head(job->target, name, &object, &err) == SR_NOT_FOUND &&
                  sr_target_probe(job->target, false, &err) == SR_OK;
    }
    return missing;
}

/* Checks the last incremental backup, because the next one builds on it. On a busy cluster that one
 * is newer than any deletion, so also checks the one that was last at the previous check, if
 * restoring the newest state still needs it. */
static void check_incrementals(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                               const Strongroom__BackupChain *chain, uint64_t prefix_id)
{
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, job->config->name, false);
    bool is_needed = newest != NULL && job->checked_revision > newest->revision &&
                     job->checked_revision > chain->since_revision &&
                     job->checked_revision < chain->until_revision;
    if (chain->since_revision != chain->until_revision &&
        (is_incremental_missing(job, prefix_id, chain->last_sequence, chain->until_revision) ||
         (is_needed &&
          is_incremental_missing(job, prefix_id, job->checked_sequence, job->checked_revision)))) {
        report_missing(job, 0, chain->until_revision, true);
    }
    job->checked_sequence = chain->last_sequence;
    job->checked_revision = chain->until_revision;
}

/* An idle cluster makes no backup that would replace them. */
static void check_subject_keys(struct sr_backup_job *job)
{
    struct sr_target *target =
        job->keys.separate_target != NULL ? job->keys.separate_target : job->target;
    struct sr_err err = {0};
    struct sr_key_target to = {job->context, job->config, target, &job->keys.connections};
    if (sr_subject_keys_check(&to, &job->keys.pages, &err) == SR_AGAIN) {
        (void)sr_key_uploader_ensure(&job->keys, true, &err); /* it reports its own errors */
    }
}

void job_check_existence(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = job->context;
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t interval_ns =
        CHECK_INTERVAL_FACTOR * context->config->claim_timeout_ms * UINT64_C(1000000);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, job->config->name, job->kind);
    if (chain == NULL || chain->last_sequence == 0 || now_ns - job->checked_ns < interval_ns) {
        return;
    }
    uint64_t prefix_id = sr_backup_prefix_id(catalog, job->config->name, context->cluster_id);
    job->checked_ns = now_ns;
    if (job->kind == SR_ARCHIVE_FULL) {
        check_full_backups(job, catalog, prefix_id);
        check_subject_keys(job);
    } else {
        check_incrementals(job, catalog, chain, prefix_id);
    }
}
