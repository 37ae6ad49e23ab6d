/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates one backup. The archive is streamed from the store through its digests to the target,
 * without a local file. Then the manifest is signed and uploaded, which completes the backup.
 */
#include "node/backup/backup.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "storage/backup/signers.h"
#include "storage/state/audit/audit.h"
#include "storage/state/backup/related.h"

#define DAY_MS UINT64_C(86400000)

/* ---- Upload ---- */

/* The archive's name contains its revision, which is known only from its header. The upload
 * therefore starts once the header has been written. */
struct upload {
    struct sr_backup *backup;
    struct sr_target_put *handle;
    struct sr_buf head; /* the first bytes, until the header is complete */
};

static int start_upload(struct upload *upload, struct sr_err *err)
{
    struct sr_backup *backup = upload->backup;
    struct sr_archive_header header;
    int status = sr_archive_peek(upload->head.data, upload->head.size, &header, err);
    if (status != SR_OK) {
        return status;
    }
    sr_object_name(backup->prefix_id, backup->kind, backup->sequence, header.revision,
                   SR_OBJECT_ARCHIVE, backup->archive_name);
    sr_object_name(backup->prefix_id, backup->kind, backup->sequence, header.revision,
                   SR_OBJECT_MANIFEST, backup->manifest_name);
    struct sr_target_put_options options = {.retain_until_ms = backup->locked_until_ms};
    backup->is_target_error = true;
    status =
        sr_target_put_begin(backup->target, backup->archive_name, &options, &upload->handle, err);
    if (status == SR_OK) {
        status = sr_target_put_write(upload->handle, upload->head.data, upload->head.size, err);
    }
    backup->is_target_error = status != SR_OK;
    return status;
}

static int upload_bytes(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct upload *upload = arg;
    struct sr_backup *backup = upload->backup;
    if (atomic_load(backup->claim_lost) || atomic_load(&backup->context->stopping)) {
        return sr_err_set(err, SR_CLOSED, "%s",
                          atomic_load(backup->claim_lost) ? "backup claim lost to another member"
                                                          : "node is shutting down");
    }
    if (backup->progress_bytes != NULL) {
        atomic_fetch_add_explicit(backup->progress_bytes, size, memory_order_relaxed);
    }
    if (upload->handle == NULL) {
        sr_buf_append(&upload->head, data, size);
        return upload->head.size < SR_ARCHIVE_HEADER_BYTES ? SR_OK : start_upload(upload, err);
    }
    int status = sr_target_put_write(upload->handle, data, size, err);
    backup->is_target_error = status != SR_OK;
    return status;
}

/* ---- The archive ---- */

static int write_archive(struct sr_backup *backup, const struct sr_archive_keys *keys,
                         const struct sr_archive_sink *sink, struct sr_err *err)
{
    const struct sr_backup_context *context = backup->context;
    struct sr_archive_options options = {.keys = keys, .cluster_id = backup->prefix_id};
    if (backup->kind == SR_ARCHIVE_FULL) {
        return sr_archive_write_full(context->store, &options, sink, &backup->info, err);
    }
    options.audit_since =
        sr_backup_audit_since(backup->catalog, backup->config->name, backup->since);
    return sr_archive_write_incremental(context->store, backup->since, 0, &options, sink,
                                        &backup->info, err);
}

static int upload_archive(struct sr_backup *backup, const struct sr_archive_keys *keys,
                          const struct sr_archive_sink *sink, struct upload *upload,
                          struct sr_err *err)
{
    int status = write_archive(backup, keys, sink, err);
    if (status == SR_OK) {
        sr_check(upload->handle != NULL);
        status = sr_target_put_finish(upload->handle, NULL, err);
        upload->handle = NULL;
        backup->is_uploaded = status == SR_OK;
        backup->is_target_error = status != SR_OK;
    }
    return status;
}

/* ---- The manifest ---- */

/* Link to all full backups at the target, except the previous one, which has a field of its own. */
static void fill_kept(const struct sr_backup *backup, uint64_t previous,
                      Strongroom__ManifestLink *links, Strongroom__ManifestLink **pointers,
                      Strongroom__Manifest *manifest)
{
    const Strongroom__BackupCatalog *catalog = backup->catalog;
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        if (strcmp(entry->target, backup->config->name) == 0 && entry->sequence != previous &&
            manifest->n_kept < SR_MANIFEST_KEPT_MAX) {
            Strongroom__ManifestLink *link = &links[manifest->n_kept];
            strongroom__manifest_link__init(link);
            link->sequence = entry->sequence;
            link->sha256 = entry->manifest_sha256;
            pointers[manifest->n_kept++] = link;
        }
    }
    manifest->kept = pointers;
}

/* Returns the base of an incremental backup: the newest full backup at or before its start
 * revision. */
static const Strongroom__BackupEntry *base_of(const struct sr_backup *backup)
{
    const Strongroom__BackupEntry *found = NULL;
    for (size_t i = 0; i < backup->catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = backup->catalog->entry[i];
        bool is_ours = strcmp(entry->target, backup->config->name) == 0;
        if (is_ours && (found == NULL || entry->revision <= backup->since)) {
            found = entry;
        }
    }
    return found;
}

static void fill_times(struct sr_backup *backup, Strongroom__Manifest *manifest)
{
    backup->newest_change_ms = backup->info.newest_time_ms;
    if (backup->kind == SR_ARCHIVE_FULL && backup->newest_change_ms == 0) {
        backup->newest_change_ms = backup->started_ms; /* nothing was ever written */
    }
    const Strongroom__BackupChain *chain =
        sr_backup_chain(backup->catalog, backup->config->name, backup->kind);
    if (backup->kind == SR_ARCHIVE_INCREMENTAL && chain != NULL &&
        chain->until_revision == backup->info.header.revision) {
        backup->newest_change_ms = chain->newest_change_ms; /* only the audit log has grown */
    }
    backup->finished_ms = sr_clock_wall_ms();
    if (backup->finished_ms < backup->started_ms) { /* the clock moved backward */
        backup->finished_ms = backup->started_ms;
    }
    manifest->started_ms = backup->started_ms;
    manifest->finished_ms = backup->finished_ms;
    manifest->newest_change_ms = backup->newest_change_ms;
}

static bool is_configured(const struct sr_config_backup *config, const char *target)
{
    for (size_t i = 0; i < config->targets_count; i++) {
        if (strcmp(config->targets[i].name, target) == 0) {
            return true;
        }
    }
    return false;
}

/* Lists the last manifests of targets that are no longer configured, which may be earlier names of
 * this target. No later manifest links to them, so nothing else would authenticate them once their
 * signing key is retired (decision 0041). Returns the count. */
static size_t list_renamed(const struct sr_config_backup *config,
                           const Strongroom__BackupCatalog *catalog,
                           ProtobufCBinaryData digests[SR_BACKUP_RENAMED_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (!is_configured(config, catalog->entry[i]->target)) {
            digests[count++] = catalog->entry[i]->manifest_sha256;
        }
    }
    for (size_t i = 0; i < catalog->n_chain && count < SR_BACKUP_RENAMED_MAX; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (chain->kind == SR_ARCHIVE_INCREMENTAL && chain->last_sequence > 0 &&
            !is_configured(config, chain->target)) {
            digests[count++] = chain->last_manifest_sha256;
        }
    }
    return count;
}

/* Signs the manifest. The catalog is read after the secret, so it already lists the key that the
 * secret replaced. */
static int sign(struct sr_backup *backup, struct sr_manifest_builder *builder,
                const struct sr_backup_secret *secret, struct sr_buf *ret_file, struct sr_err *err)
{
    const struct sr_backup_context *context = backup->context;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    sr_signers_fill(builder, catalog, secret->public_key);
    Strongroom__Manifest manifest = builder->manifest;
    ProtobufCBinaryData renamed[SR_BACKUP_RENAMED_MAX];
    if (backup->kind == SR_ARCHIVE_FULL && manifest.n_retired_keys > 0) {
        manifest.n_renamed_sha256 = list_renamed(context->config, catalog, renamed);
        manifest.renamed_sha256 = renamed;
    }
    uint64_t predecessors[SR_BACKUP_RELATED_MAX];
    manifest.predecessors = predecessors;
    for (size_t i = 0; backup->kind == SR_ARCHIVE_FULL && i < catalog->n_related; i++) {
        const Strongroom__BackupRelated *related = catalog->related[i];
        if (related->is_predecessor && strcmp(related->target, backup->config->name) == 0) {
            predecessors[manifest.n_predecessors++] = related->cluster_id;
        }
    }
    return sr_manifest_sign(&manifest, secret->signing_seed, ret_file, backup->manifest_sha256,
                            err);
}

static int upload_manifest(struct sr_backup *backup, const struct sr_archive_digests *digests,
                           const struct sr_archive_keyring *keyring, struct sr_err *err)
{
    const struct sr_backup_context *context = backup->context;
    const Strongroom__BackupChain *chain =
        sr_backup_chain(backup->catalog, backup->config->name, backup->kind);
    size_t entries = backup->catalog->n_entry + 1;
    Strongroom__ManifestLink *links = sr_zalloc(entries * sizeof(*links));
    Strongroom__ManifestLink **pointers = sr_zalloc(entries * sizeof(*pointers));
    struct sr_manifest_builder builder;
    struct sr_buf file = {0};
    bool has_previous = chain != NULL && chain->last_sequence > 0;

    sr_manifest_builder_init(&builder, backup->sequence, &backup->info, digests, keyring);
    Strongroom__Manifest *manifest = &builder.manifest;
    manifest->cluster_name = sr_unconst(context->cluster_name);
    manifest->member_id = context->member_id;
    manifest->subject_keys = backup->keys->stored.text;
    manifest->target = backup->config->name;
    manifest->region = sr_unconst(sr_target_region(backup->target));
    fill_times(backup, manifest);
    struct sr_audit_span moved = sr_store_audit_moved(context->store);
    manifest->audit_expired = backup->audit_expired = moved.base.number;
    manifest->audit_moved = moved.head.number;
    manifest->audit_moved_hash = sr_get_u64(moved.head.hash);
    if (backup->kind == SR_ARCHIVE_FULL) {
        fill_kept(backup, has_previous ? chain->last_sequence : 0, links, pointers, manifest);
    } else {
        const Strongroom__BackupEntry *base = base_of(backup);
        sr_check(base != NULL);
        manifest->base_archive_id = base->archive_id;
        manifest->oldest_sequence =
            has_previous && chain->oldest_sequence > 0 ? chain->oldest_sequence : backup->sequence;
    }
    if (has_previous) {
        sr_manifest_builder_set_previous(&builder, chain->last_sequence,
                                         chain->last_manifest_sha256.data);
    }
    int status = sign(backup, &builder, keyring->secret, &file, err);
    if (status == SR_OK) {
        struct sr_target_put_options options = {.retain_until_ms = backup->locked_until_ms};
        status = sr_target_put_bytes(backup->target, backup->manifest_name, file.data, file.size,
                                     &options, err);
        backup->is_target_error = status != SR_OK;
    }
    sr_buf_close(&file);
    sr_manifest_builder_close(&builder);
    sr_free(pointers);
    sr_free(links);
    return status;
}

/* ---- Creating a backup ---- */

static int create_backup(struct sr_backup *backup, const struct sr_backup_secret *secret,
                         struct sr_err *err)
{
    const struct sr_backup_context *context = backup->context;
    struct sr_archive_keyring keyring = {
        .secret = secret, .recovery = context->recovery, .recovery_count = context->recovery_count};
    struct sr_archive_keys keys = sr_archive_keys_of(&keyring);
    struct upload upload = {.backup = backup};
    struct sr_archive_sink sink = {.put = upload_bytes, .arg = &upload};
    struct sr_archive_digest *digest = sr_archive_digest_new(&sink);
    struct sr_archive_digests digests;
    int status = upload_archive(backup, &keys, sr_archive_digest_sink(digest), &upload, err);
    if (status == SR_OK) {
        status = sr_archive_digest_end(digest, &digests, err);
    }
    if (status == SR_OK && sr_key_uploader_is_stale(backup->keys, backup->info.header.index)) {
        status = sr_key_uploader_ensure(backup->keys, false, err);
        backup->is_target_error = status != SR_OK;
    }
    if (status == SR_OK && atomic_load(backup->claim_lost)) {
        status = sr_err_set(err, SR_CLOSED, "backup claim lost to another member");
    }
    if (status == SR_OK) {
        status = upload_manifest(backup, &digests, &keyring, err);
    }
    sr_target_put_abort(upload.handle);
    sr_buf_close(&upload.head);
    sr_archive_digest_free(digest);
    return status;
}

int sr_backup_create(struct sr_backup *backup, struct sr_err *err)
{
    const struct sr_backup_context *context = backup->context;
    struct sr_backup_secret *secret = NULL;
    int status = sr_store_backup_secret(context->store, &secret, err);
    if (status != SR_OK) {
        return sr_err_set(err, SR_AGAIN, "the cluster has no backup secret yet");
    }
    backup->started_ms = sr_clock_wall_ms();
    if (backup->config->object_lock_mode != SR_TARGET_LOCK_NONE) {
        backup->locked_until_ms = backup->started_ms + backup->config->object_lock_days * DAY_MS;
    }
    status = sr_key_uploader_ensure(backup->keys, backup->kind == SR_ARCHIVE_FULL, err);
    backup->is_target_error = status != SR_OK;
    if (status == SR_OK) {
        status = create_backup(backup, secret, err);
    }
    sr_backup_secret_free(secret);
    if (status != SR_OK && backup->is_uploaded) {
        sr_backup_discard(backup);
    }
    return status;
}

void sr_backup_discard(const struct sr_backup *backup)
{
    sr_check(backup->is_uploaded); /* otherwise its names may belong to another backup */
    struct sr_err ignored = {0};
    int status = sr_target_remove(backup->target, backup->manifest_name, &ignored);
    /* If the manifest cannot be removed, keep its archive too. Pruning removes both later. */
    if (status == SR_OK || status == SR_NOT_FOUND) {
        (void)sr_target_remove(backup->target, backup->archive_name, &ignored);
    }
}
