/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads the objects of one backup. The archive is streamed from the store through its digests to
 * the target, without a local file.
 */
#include "base/check.h"
#include "base/clock.h"
#include "base/duration.h"
#include "node/backup/attempt.h"
#include "node/backup/takeover/announcer.h"
#include "node/backup/takeover/fence.h"
#include "storage/backup/verify/verify.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/backup/series.h"
#include "storage/target/versions.h"

/* How long a consolidated backup waits for an incremental one, as a multiple of claim_timeout. */
#define AWAIT_FACTOR   20
#define AWAIT_PAUSE_MS 100

/* ---- The sink ---- */

/* The archive's name contains its revision, which is known only from its header. The upload
 * therefore starts once the header has been written. */
struct upload {
    struct attempt *attempt;
    struct sr_target_put *handle;
    struct sr_buf head; /* the first bytes, until the header is complete */
};

static void upload_close(struct upload *upload)
{
    sr_target_put_abort(upload->handle);
    sr_buf_close(&upload->head);
}

static int start_upload(struct upload *upload, struct sr_err *err)
{
    struct attempt *attempt = upload->attempt;
    struct sr_archive_header header;
    SR_TRY(sr_archive_peek(upload->head.data, upload->head.size, &header, err));
    sr_object_name(attempt->prefix_id, attempt->job->kind, attempt->claim->sequence,
                   header.revision, SR_OBJECT_ARCHIVE, attempt->archive_name);
    sr_object_name(attempt->prefix_id, attempt->job->kind, attempt->claim->sequence,
                   header.revision, SR_OBJECT_MANIFEST, attempt->manifest_name);
    struct sr_target_put_options options = {.retain_until_ms = attempt->locked_until_ms};
    if (attempt->job->kind == SR_ARCHIVE_FULL) {
        const struct sr_store_metrics *metrics = sr_store_metrics(attempt->job->context->store);
        options.expected_bytes = (uint64_t)sr_gauge_read(&metrics->in_use_bytes);
    }
    SR_TRY(
        attempt_at_target(attempt, sr_target_put_begin(attempt->job->target, attempt->archive_name,
                                                       &options, &upload->handle, err)));
    return attempt_at_target(
        attempt, sr_target_put_write(upload->handle, upload->head.data, upload->head.size, err));
}

static int check_claim(const struct sr_backup_job *job, struct sr_err *err)
{
    return atomic_load(&job->claim_lost)
               ? sr_err_set(err, SR_CLOSED, "backup claim lost to another member")
               : SR_OK;
}

static int upload_bytes(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct upload *upload = arg;
    struct attempt *attempt = upload->attempt;
    SR_TRY(check_claim(attempt->job, err));
    if (atomic_load(&attempt->job->context->stopping)) {
        return sr_err_set(err, SR_CLOSED, "node is shutting down");
    }
    atomic_fetch_add_explicit(&attempt->job->metrics.progress_bytes, size, memory_order_relaxed);
    if (upload->handle == NULL) {
        sr_buf_append(&upload->head, data, size);
        return upload->head.size < SR_ARCHIVE_HEADER_BYTES ? SR_OK : start_upload(upload, err);
    }
    return attempt_at_target(attempt, sr_target_put_write(upload->handle, data, size, err));
}

/* ---- The archive ---- */

static int reject_moved_entries(struct sr_err *err)
{
    return sr_err_set(err, SR_REJECTED, "required audit entries have left the database");
}

/* An incremental archive omits the audit entries that have moved or expired. This one must not,
 * because the backups that have them are deleted in its favor. */
static int write_consolidated(struct attempt *attempt, struct sr_archive_options *options,
                              const struct sr_archive_sink *sink, struct sr_err *err)
{
    struct sr_store *store = attempt->job->context->store;
    options->allows_empty = true;
    options->audit_since = attempt->start.audit_until;
    if (sr_store_audit_span(store).base.number > options->audit_since) {
        return reject_moved_entries(err); /* the check below would waste the upload */
    }
    SR_TRY(
        sr_archive_write_incremental(store, attempt->since, 0, options, sink, &attempt->info, err));
    /* The manifest will claim the last incremental backup, which a slow flush may not have reached.
     */
    if (attempt->info.header.index <
        sr_backup_last_position(attempt->catalog, attempt->job->config->name).index) {
        return sr_err_set(err, SR_AGAIN, "this member has not flushed its changes");
    }
    return attempt->info.audit.base.number > options->audit_since ? reject_moved_entries(err)
                                                                  : SR_OK;
}

static int read_and_encrypt(struct attempt *attempt, const struct sr_archive_sink *sink,
                            struct sr_err *err)
{
    const struct sr_backup_context *context = attempt->job->context;
    struct sr_archive_keyring keyring = sr_backup_keyring(context, attempt->secret);
    struct sr_archive_keys keys = sr_archive_keys_of(&keyring);
    struct sr_archive_options options = {.keys = &keys, .cluster_id = attempt->prefix_id};
    if (attempt->job->kind == SR_ARCHIVE_FULL) {
        return sr_archive_write_full(context->store, &options, sink, &attempt->info, err);
    }
    if (attempt->job->kind == SR_ARCHIVE_CONSOLIDATED) {
        return write_consolidated(attempt, &options, sink, err);
    }
    options.allows_empty = attempt->has_new_rows;
    options.audit_since =
        sr_backup_audit_since(attempt->catalog, attempt->job->config->name, attempt->since);
    return sr_archive_write_incremental(context->store, attempt->since, 0, &options, sink,
                                        &attempt->info, err);
}

static int stream(struct attempt *attempt, struct sr_err *err)
{
    SR_AUTO(upload_close) struct upload upload = {.attempt = attempt};
    struct sr_archive_sink sink = {.put = upload_bytes, .arg = &upload};
    sr_archive_digest_free(attempt->digest);
    attempt->digest = sr_archive_digest_new(&sink);
    SR_TRY(read_and_encrypt(attempt, sr_archive_digest_sink(attempt->digest), err));
    sr_check(upload.handle != NULL);
    SR_TRY(attempt_at_target(attempt, sr_target_put_finish(SR_TAKE(upload.handle), NULL, err)));
    attempt->is_uploaded = true;
    return sr_archive_digest_end(attempt->digest, &attempt->digests, err);
}

/* Starts a new chain at the newest full backup, because the revisions after the last incremental
 * backup have been compacted. Returns false if the full one is not newer. */
static bool restart_chain(struct attempt *attempt)
{
    int64_t rejected_since = attempt->since;
    atomic_store(&attempt->job->compacted, true);
    return job_since(attempt->job, attempt->catalog, &attempt->since) &&
           attempt->since > rejected_since;
}

/* Starts a new series of consolidated backups at the last incremental one. The next scheduled
 * backup is then a full one. Returns false if the attempt has started there already. */
static bool restart_series(struct attempt *attempt)
{
    uint64_t rejected_index = attempt->start.index;
    attempt->start = sr_backup_last_position(attempt->catalog, attempt->job->config->name);
    attempt->since = attempt->start.revision;
    return attempt->start.index > rejected_index;
}

/* ---- Stages ---- */

int attempt_prepare_keys(struct attempt *attempt, struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    if (sr_store_backup_secret(job->context->store, &attempt->secret, err) != SR_OK) {
        return sr_err_set(err, SR_AGAIN, "the cluster has no backup secret yet");
    }
    attempt->started_ms = sr_clock_wall_ms();
    if (job->config->settings.object_lock_mode != SR_TARGET_LOCK_NONE) {
        attempt->locked_until_ms = attempt->started_ms + job->config->object_lock_days * SR_DAY_MS;
    }
    return attempt_at_target(attempt,
                             sr_key_uploader_ensure(&job->keys, job->kind == SR_ARCHIVE_FULL, err));
}

int attempt_stream_archive(struct attempt *attempt, struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    int status = stream(attempt, err);
    if (attempt_is_compacted(attempt, status) &&
        (job->kind == SR_ARCHIVE_CONSOLIDATED ? restart_series(attempt) : restart_chain(attempt))) {
        status = stream(attempt, err);
    }
    SR_TRY(status);
    if (sr_key_uploader_is_stale(&job->keys, attempt->info.header.index)) {
        SR_TRY(attempt_at_target(attempt, sr_key_uploader_ensure(&job->keys, false, err)));
    }
    return check_claim(job, err);
}

static bool is_backed_up(const struct sr_backup_job *job, int64_t revision)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    const Strongroom__BackupChain *incremental =
        sr_backup_chain(catalog, job->config->name, SR_ARCHIVE_INCREMENTAL);
    const Strongroom__BackupEntry *full = sr_backup_newest(catalog, job->config->name, false);
    return (incremental != NULL && incremental->until_revision >= revision) ||
           (full != NULL && full->revision >= revision);
}

/* A new cluster determines from the full and the incremental backups whether it lacks records of
 * the old one. It would delete the subject keys of records that only this backup has. */
int attempt_await_incremental(struct attempt *attempt, struct sr_err *err)
{
    const struct sr_backup_job *job = attempt->job;
    uint64_t max_ms = job->context->config->claim_timeout_ms * AWAIT_FACTOR;
    for (uint64_t waited_ms = 0;
         job->kind == SR_ARCHIVE_CONSOLIDATED && !is_backed_up(job, attempt->info.header.revision);
         waited_ms += AWAIT_PAUSE_MS) {
        SR_TRY(check_claim(job, err));
        if (waited_ms >= max_ms) {
            return sr_err_set(err, SR_AGAIN, "the incremental backups are behind");
        }
        if (!sr_clock_sleep(AWAIT_PAUSE_MS, &job->context->stopping)) {
            return sr_err_set(err, SR_CLOSED, "node is shutting down");
        }
    }
    return SR_OK;
}

/* A restore test verifies a full backup, but may not reach this one before the incremental backups
 * that it replaces are deleted. */
int attempt_verify_archive(struct attempt *attempt, struct sr_err *err)
{
    const struct sr_backup_job *job = attempt->job;
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    if (job->kind != SR_ARCHIVE_CONSOLIDATED) {
        return SR_OK;
    }
    SR_TRY(sr_manifest_open(sr_buf_bytes(&attempt->manifest),
                            &(struct sr_manifest_expect){.name = attempt->manifest_name}, &manifest,
                            err));
    return attempt_at_target(
        attempt, sr_verify_digests(job->target, manifest, &job->context->stopping, err));
}

static int reject_older_version(void *arg, const struct sr_target_object *object,
                                struct sr_err *err)
{
    return strcmp(object->name, arg) == 0 && object->copy == SR_TARGET_COPY_VERSION
               ? sr_err_set(err, SR_REJECTED, "someone else has stored a version of this manifest")
               : SR_OK;
}

int attempt_upload_manifest(struct attempt *attempt, struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    struct sr_target *target = job->target;
    char *name = attempt->manifest_name;
    struct sr_target_put_options options = {.retain_until_ms = attempt->locked_until_ms};
    if (!job->is_announced) {
        SR_TRY(attempt_at_target(attempt,
                                 sr_announce_if_missing(job->context, job->config, target, err)));
        job->is_announced = true;
    }
    SR_TRY(attempt_at_target(attempt, sr_target_put_bytes(target, name, attempt->manifest.data,
                                                          attempt->manifest.size, &options, err)));
    if (attempt->locked_until_ms == 0) {
        return SR_OK;
    }
    /* A restore trusts the oldest version, and the name is predictable. A forgery that was stored
     * and hidden in advance would displace this backup, so another one must be made. */
    return attempt_at_target(
        attempt, sr_target_list_readable(target, name, NULL, reject_older_version, name, err));
}

/* The check before the upload is not enough: a takeover may have announced itself and read the
 * target in between. And a takeover reads no incremental backup without its full one, which a
 * target lacks if that has been deleted, or if the policy has moved the target. */
void attempt_check_witnessed(struct attempt *attempt)
{
    struct sr_backup_job *job = attempt->job;
    struct sr_fence_result ignored;
    /* A takeover looks for later backups only among the full and the incremental ones. */
    if (job->kind == SR_ARCHIVE_CONSOLIDATED) {
        return;
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    bool needs_base = job->kind == SR_ARCHIVE_INCREMENTAL &&
                      sr_store_control_index(job->context->store) >
                          sr_backup_witnessed_index(catalog, job->config->name);
    attempt->is_witnessed = (!needs_base || job_check_base(job)) &&
                            sr_fence_check(job->context, job->config, job->target, &ignored,
                                           &(struct sr_err){0}) == SR_OK;
}

void attempt_discard(const struct attempt *attempt)
{
    sr_check(attempt->is_uploaded); /* otherwise its names may belong to another backup */
    struct sr_err ignored = {0};
    int status = sr_target_remove(attempt->job->target, attempt->manifest_name, &ignored);
    /* If the manifest cannot be removed, keep its archive too. Pruning removes both later. */
    if (status == SR_OK || status == SR_NOT_FOUND) {
        (void)sr_target_remove(attempt->job->target, attempt->archive_name, &ignored);
    }
}
