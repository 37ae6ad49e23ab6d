/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the backups still exist. Every member polls the target, so a deletion is noticed
 * within minutes instead of at restore time. Missing backups are flagged in the catalog, which
 * raises an alert and makes a full backup due immediately. If full ones reappear, for example
 * because a disk is remounted, the flag is cleared. Missing subject keys are uploaded again.
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/job_internal.h"
#include "node/backup/takeover/continuation.h"
#include "proto/command.h"

/* The check interval, as a multiple of claim_timeout. */
#define CHECK_INTERVAL_FACTOR 10
/* A first full backup gets this long, before incremental ones continue the predecessor's instead.
 * A small store thus rarely has backups that depend on those of another cluster. */
#define FIRST_FULL_WAIT_MS 5000

struct seen {
    const Strongroom__BackupCatalog *catalog;
    const char *target;
    unsigned *types; /* for each catalog entry: which of its objects exist, as bits */
};

bool job_is_whole(const Strongroom__BackupEntry *entry, enum sr_object_type type, uint64_t size)
{
    return type == SR_OBJECT_ARCHIVE ? size >= entry->size : size > 0;
}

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
            strcmp(entry->target, seen->target) == 0 &&
            job_is_whole(entry, parts.type, object->size)) {
            seen->types[i] |= 1u << parts.type;
        }
    }
    return SR_OK;
}

static void log_and_count(struct sr_backup_job *job, enum sr_archive_kind kind, uint64_t sequence,
                          int64_t revision, bool missing)
{
    sr_count(&job->metrics.missing_detected, missing ? 1 : 0);
    sr_log(missing ? SR_LOG_ERROR : SR_LOG_WARN, "backup",
           missing ? "backup is missing from the target" : "missing backup has reappeared",
           "target=%s type=%s sequence=%" PRIu64 " revision=%" PRId64, job->config->name,
           sr_archive_kind_text(kind), sequence, revision);
}

static void report_full(struct sr_backup_job *job, const Strongroom__BackupEntry *entry,
                        bool missing)
{
    Strongroom__BackupMissing report = STRONGROOM__BACKUP_MISSING__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(MISSING, missing, &report);
    report.target = job->config->name;
    report.sequence = entry->sequence;
    report.now_ms = missing ? sr_clock_wall_ms() : 0;
    log_and_count(job, SR_ARCHIVE_FULL, entry->sequence, entry->revision, missing);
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
            report_full(job, entry, missing);
        }
        if (strcmp(entry->target, seen.target) == 0 && missing) {
            sr_shared_check_add_missing(&job->shared, entry);
        }
    }
    if (is_listed) {
        sr_shared_check_finish(&job->shared, job->context, seen.target);
    }
    sr_free(seen.types);
}

static void report_chain_loss(struct sr_backup_job *job, struct chain_loss loss)
{
    Strongroom__BackupMissing report = STRONGROOM__BACKUP_MISSING__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(MISSING, missing, &report);
    report.target = job->config->name;
    report.incremental_sequence = loss.sequence;
    report.incremental_until = loss.revision;
    report.incremental_index = loss.index;
    report.is_consolidated = job->kind == SR_ARCHIVE_CONSOLIDATED;
    report.now_ms = sr_clock_wall_ms();
    /* This rejection means that another member has pruned the backup, or reported the loss. After
     * any other error the report may still be applied, and no later check would raise the alert. */
    if (job_propose(job, &change) != SR_API_BACKUP_NOT_FOUND) {
        log_and_count(job, job->kind, loss.sequence, loss.revision, true);
    }
}

/* Without the predecessor's backups, this cluster's own cannot be restored either. Reporting those
 * as lost fires the alert, and ends the claim that the target has their writes. */
static void report_orphans(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, job->config->name, SR_ARCHIVE_INCREMENTAL);
    if (chain != NULL && chain->last_sequence != 0 && chain->lost_index == 0 &&
        sr_target_probe(job->target, false, &(struct sr_err){0}) == SR_OK) {
        report_chain_loss(job, (struct chain_loss){.sequence = chain->last_sequence,
                                                   .revision = chain->until_revision,
                                                   .index = chain->last_index});
    }
}

static int check_continuation(const struct sr_backup_job *job,
                              const Strongroom__BackupCatalog *catalog,
                              const Strongroom__PredecessorBackups *predecessor, struct sr_err *err)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, job->config->name, SR_ARCHIVE_INCREMENTAL);
    SR_TRY(sr_continuation_check_target(job->target, predecessor, err));
    /* Only the first backup needs the history from there on. */
    bool is_first = chain == NULL || chain->last_sequence == 0;
    return is_first ? sr_continuation_check_store(job->context->store, predecessor, err) : SR_OK;
}

/* Sets job->continues_predecessor, and returns it. */
static bool update_continuation(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                                const Strongroom__PredecessorBackups *predecessor)
{
    struct sr_err err = {0};
    int status = check_continuation(job, catalog, predecessor, &err);
    if (status != SR_OK && status != SR_CLOSED && !job->has_predecessor_failed) {
        sr_log(SR_LOG_WARN, "backup",
               "cannot continue the backups of the predecessor; waiting for a full backup",
               "target=%s cluster=%016" PRIx64 " reason=\"%s\"", job->config->name,
               predecessor->cluster_id, err.text);
    }
    if (status == SR_NOT_FOUND || status == SR_CORRUPT) {
        report_orphans(job, catalog);
    }
    job->has_predecessor_failed = status != SR_OK;
    atomic_store(&job->continues_predecessor, status == SR_OK);
    return status == SR_OK;
}

void job_check_predecessor(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const char *name = job->config->name;
    const Strongroom__PredecessorBackups *predecessor = sr_backup_predecessor(catalog, name);
    const Strongroom__BackupChain *full = sr_backup_chain(catalog, name, SR_ARCHIVE_FULL);
    uint64_t now_ns = sr_clock_monotonic_ns();
    /* The start of the full backup selects the prefix, which the incremental ones need too. */
    if (predecessor == NULL || full == NULL || full->prefix_id == 0) {
        job->predecessor_check_ns = 0;
    } else if (job->predecessor_check_ns == 0) {
        job->predecessor_check_ns = now_ns + FIRST_FULL_WAIT_MS * UINT64_C(1000000);
    } else if (now_ns >= job->predecessor_check_ns) {
        job->predecessor_check_ns =
            now_ns + job->context->config->claim_timeout_ms * UINT64_C(1000000);
        (void)update_continuation(job, catalog, predecessor);
    }
}

bool job_check_base(struct sr_backup_job *job)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, job->config->name, false);
    if (newest == NULL) {
        const Strongroom__PredecessorBackups *predecessor =
            sr_backup_predecessor(catalog, job->config->name);
        return predecessor != NULL && update_continuation(job, catalog, predecessor);
    }
    struct sr_target_object object;
    struct sr_err err = {0};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(sr_backup_prefix_id(catalog, job->config->name, job->context->cluster_id),
                   SR_ARCHIVE_FULL, newest->sequence, newest->revision, SR_OBJECT_MANIFEST, name);
    int status = sr_target_head(job->target, name, &object, &err);
    bool is_empty = status == SR_OK && !job_is_whole(newest, SR_OBJECT_MANIFEST, object.size);
    if ((status == SR_NOT_FOUND || is_empty) && newest->missing_ms == 0 &&
        sr_target_probe(job->target, false, &err) == SR_OK) {
        report_full(job, newest, true);
    }
    return status == SR_OK && !is_empty;
}

static void check_incrementals(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                               const Strongroom__BackupChain *chain)
{
    struct chain_loss loss = job_find_chain_loss(job, catalog, chain);
    if (loss.sequence != 0) {
        report_chain_loss(job, loss);
    }
}

/* An idle cluster makes no backup that would replace them. */
static void check_subject_keys(struct sr_backup_job *job)
{
    struct sr_target *target =
        job->keys.separate_target != NULL ? job->keys.separate_target : job->target;
    struct sr_err err = {0};
    struct sr_key_target to =
        sr_key_target_of(job->context, job->config, target, &job->keys.connections);
    if (sr_subject_keys_check(&to, &job->keys.pages, NULL, &err) == SR_AGAIN) {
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
        check_incrementals(job, catalog, chain);
    }
}
