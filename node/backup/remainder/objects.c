/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists and deletes the objects of a superseded cluster at one backup target. That is a cluster
 * that this one has replaced by a restore, a recovery, or a promotion (decision 0205).
 *
 * Its subject keys, which encrypt the records of each person, must be deleted, or no erasure could
 * complete. Its backups expire gradually: the retention rules treat its full backups as the oldest
 * of this cluster's own. The caller (survey.c) has checked that deleting is safe, and that the
 * backups are inherited, which means that this cluster has their contents or has given them up.
 *
 * Only the digests of the newest backups show that they are inherited. If those were deleted first,
 * the rest would appear unread, and would block all erasures. So incremental backups are deleted
 * oldest first, and the newest full backup after all others.
 *
 * Several members can delete at once, so an object that is already missing is no error.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/rfc3339.h"
#include "node/backup/audit/audit_mover.h"
#include "node/backup/remainder/survey.h"
#include "node/backup/retention.h"
#include "storage/backup/manifest.h"
#include "storage/backup/restore/original.h"
#include "storage/backup/subject_keys.h"
#include "storage/state/backup/protection.h"

/* The callback of a listing must not call the target, so names are collected first, and deleted
 * afterward. A full batch is followed by another listing. */
#define BATCH_MAX 256
/* Limits the memory of a listing. Later full backups are considered once earlier ones are
 * deleted. */
#define FULL_BACKUPS_MAX ((size_t)4 * SR_BACKUP_ENTRIES_MAX)

void sr_superseded_init(struct sr_superseded *superseded, char *target, uint64_t cluster_id)
{
    *superseded = (struct sr_superseded){.entry = STRONGROOM__SUPERSEDED_BACKUPS__INIT};
    superseded->entry.target = target;
    superseded->entry.cluster_id = cluster_id;
    superseded->entry.newest = superseded->newest;
    superseded->entry.error = superseded->error;
}

void sr_superseded_close(struct sr_superseded *superseded)
{
    sr_buf_close(&superseded->full);
    sr_buf_close(&superseded->replaced);
}

/* ---- Listing ---- */

struct listing {
    struct sr_superseded *superseded;
    struct sr_manifest_names *names;
};

/* The backup has no date yet (expiry.c). */
static void add_full(struct sr_buf *list, const struct sr_object_parts *parts)
{
    struct sr_retained full = {.sequence = parts->sequence, .revision = parts->revision};
    if (parts->kind == SR_ARCHIVE_FULL && list->size < FULL_BACKUPS_MAX * sizeof(full)) {
        sr_buf_append(list, &full, sizeof(full));
    }
}

static int add_to_listing(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct listing *listing = arg;
    struct sr_superseded *superseded = listing->superseded;
    Strongroom__SupersededBackups *entry = &superseded->entry;
    struct sr_object_parts parts;
    (void)err;
    if (!sr_object_parse_listed(object, &parts)) {
        return SR_OK;
    }
    entry->newest_ms =
        object->modified_ms > entry->newest_ms ? object->modified_ms : entry->newest_ms;
    /* A consolidated backup has no revision beyond the incremental ones, the last of which is never
     * deleted early. So it is never what a takeover has missed. */
    if (parts.type == SR_OBJECT_MANIFEST && parts.kind == SR_ARCHIVE_CONSOLIDATED) {
        return SR_OK;
    }
    if (parts.type == SR_OBJECT_MANIFEST) {
        sr_manifest_names_add(listing->names, &parts);
        if (parts.kind == SR_ARCHIVE_FULL && parts.has_old_version &&
            superseded->replaced.size < FULL_BACKUPS_MAX * sizeof(parts.sequence)) {
            sr_buf_append(&superseded->replaced, &parts.sequence, sizeof(parts.sequence));
        }
        entry->revision = parts.revision > entry->revision ? parts.revision : entry->revision;
        return SR_OK;
    }
    /* Backups are counted by their archives, so one whose deletion was interrupted after the
     * manifest is found again. */
    entry->backups++;
    superseded->incrementals += parts.kind != SR_ARCHIVE_FULL;
    add_full(&superseded->full, &parts);
    return SR_OK;
}

static void copy_last(const struct sr_manifest_ring *ring,
                      struct sr_object_parts ret[SR_END_CANDIDATES_MAX])
{
    for (size_t i = 0; i < SR_END_CANDIDATES_MAX; i++) {
        ret[i] = i < ring->count ? ring->list[(ring->count - 1 - i) % SR_SURVEY_MANIFESTS_MAX]
                                 : (struct sr_object_parts){0};
    }
}

int sr_superseded_list(const struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog,
                       struct sr_superseded *superseded, struct sr_err *err)
{
    Strongroom__SupersededBackups *entry = &superseded->entry;
    const Strongroom__SupersededBackups *known =
        sr_backup_superseded(catalog, entry->target, entry->cluster_id);
    SR_AUTO_PTR(sr_free) struct sr_manifest_names *names = sr_zalloc(sizeof(*names));
    struct listing listing = {.superseded = superseded, .names = names};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    (void)snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", entry->cluster_id);
    /* A survey lists a cluster again after deleting, and must not count its backups twice. */
    sr_buf_clear(&superseded->full);
    sr_buf_clear(&superseded->replaced);
    superseded->incrementals = entry->backups = entry->n_newest = 0;
    entry->revision = 0;
    /* The time stays after the last backup has expired, to show that there were some. The survey
     * keeps reporting a cluster that has this time. */
    entry->newest_ms = known != NULL ? known->newest_ms : entry->newest_ms;
    /* A backup behind a delete marker can have a legal hold too. */
    SR_TRY(sr_target_list_readable(task->target, prefix, NULL, add_to_listing, &listing, err));
    copy_last(&names->full, superseded->last_full);
    copy_last(&names->incremental, superseded->last_incremental);
    return sr_superseded_find_newest(task, catalog, names, superseded, err);
}

/* ---- Subject keys ---- */

/* Deletes the subject keys that @cluster_id has stored. The uploader of this cluster's keys
 * verifies afterward that no version is left. @folder_id identifies the keys that this cluster
 * shares with those that it was restored or recovered from, so the keys of an unrelated store are
 * not touched. A locked object is skipped, and raises @until_ms to the expiry of its lock. */
static int delete_keys(struct sr_target *target, uint64_t folder_id, uint64_t cluster_id,
                       uint64_t *until_ms, struct sr_err *err)
{
    SR_AUTO(sr_subject_keys_list_close) struct sr_subject_keys_list list = {0};
    struct sr_err ignored = {0};
    /* In a versioned bucket, a key can remain as an old version that an ordinary listing omits. But
     * not every target allows versions to be listed. */
    if (sr_subject_keys_list_versions(target, folder_id, &list, NULL, NULL, &ignored) != SR_OK) {
        SR_TRY(sr_subject_keys_list(target, folder_id, &list, err));
    }
    for (size_t i = 0; i < list.count; i++) {
        if (list.names[i].cluster_id == cluster_id) {
            uint64_t own_ms = 0;
            int status = sr_subject_keys_remove(target, &list.names[i], &own_ms, err);
            SR_TRY(status == SR_EXISTS ? SR_OK : status);
            *until_ms = own_ms > *until_ms ? own_ms : *until_ms;
        }
    }
    return SR_OK;
}

int sr_superseded_delete_keys(const struct sr_survey_task *task, uint64_t cluster_id,
                              uint64_t *ret_until_ms, struct sr_err *err)
{
    char until[SR_RFC3339_CHARS];
    *ret_until_ms = 0;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(task->context->store);
    /* A cluster without an erasure state has no subject keys. */
    if (state->epoch == 0) {
        return SR_OK;
    }
    SR_TRY(delete_keys(task->target, state->lineage, cluster_id, ret_until_ms, err));
    /* The policy can give the keys a separate location (subject_keys_url). A copy in either place
     * would keep an erased subject readable. */
    if (task->separate_target != NULL) {
        SR_TRY(delete_keys(task->separate_target, state->lineage, cluster_id, ret_until_ms, err));
    }
    return *ret_until_ms == 0 ? SR_OK
                              : sr_err_set(err, SR_EXISTS, "they are locked until %s",
                                           sr_rfc3339_text(*ret_until_ms, until));
}

/* ---- Backups ---- */

struct deletion {
    const struct sr_survey_task *task;
    uint64_t cluster_id;
    uint64_t now_ms;
    const struct sr_expiry *expiry;
    const Strongroom__KeptBackups *kept;
    struct sr_object_parts batch[BATCH_MAX];
    size_t count;
};

/* SR_EXISTS, without @err: the object is locked. An object lock protects a backup until a set time,
 * even against this cluster. That is no failure, and a later survey deletes the object. The lock is
 * read first, because the target would reject the deletion with an error. */
static int delete_object(const struct deletion *deletion, const char *name, struct sr_err *err)
{
    struct sr_target_object object;
    int status = sr_target_head(deletion->task->target, name, &object, err);
    /* A version behind a delete marker must go too, or it would later pass for the newest backup.
     */
    SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
    if (status == SR_OK && object.retain_until_ms > deletion->now_ms) {
        return SR_EXISTS;
    }
    status = sr_target_remove(deletion->task->target, name, err);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* The archive is deleted last, so that a backup is either complete or has no manifest. */
static int delete_backup(const struct deletion *deletion, const struct sr_object_parts *parts,
                         struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, name);
    SR_TRY(delete_object(deletion, name, err));
    if (parts->kind == SR_ARCHIVE_FULL) {
        sr_test_result_name(parts->cluster_id, parts->sequence, name);
        int status = delete_object(deletion, name, err);
        /* A locked result of a restore test has no records, so it need not keep the archive. */
        SR_TRY(status == SR_EXISTS ? SR_OK : status);
    }
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_ARCHIVE, name);
    return delete_object(deletion, name, err);
}

/* Whether the full backup @parts is the one whose digest shows that the others are inherited. If
 * the entry has a full backup, that comes first. */
static bool is_newest(const Strongroom__SupersededBackups *entry,
                      const struct sr_object_parts *parts)
{
    return entry->n_newest > 0 && entry->newest[0]->kind == parts->kind &&
           entry->newest[0]->sequence == parts->sequence;
}

static bool is_kept(const struct deletion *deletion, const struct sr_object_parts *parts)
{
    return sr_kept_includes(deletion->kept, deletion->cluster_id, parts->kind, parts->sequence,
                            parts->revision);
}

static int delete_full_backups(struct deletion *deletion, const struct sr_superseded *superseded,
                               struct sr_err *err)
{
    const struct sr_retained *list = deletion->expiry->full;
    bool has_others = superseded->incrementals > 0; /* as of the listing */
    for (size_t i = 0; i < deletion->expiry->full_count; i++) {
        struct sr_object_parts parts = {.cluster_id = deletion->cluster_id,
                                        .kind = SR_ARCHIVE_FULL,
                                        .sequence = list[i].sequence,
                                        .revision = list[i].revision};
        /* The newest stays while any other backup does, even if that is only locked. The
         * incremental backups were counted before their deletion, so it takes a later survey to
         * delete the last full one. */
        bool stays = list[i].keep || is_kept(deletion, &parts) ||
                     (has_others && is_newest(&superseded->entry, &parts));
        int status = stays ? SR_EXISTS : delete_backup(deletion, &parts, err);
        SR_TRY(status == SR_EXISTS ? SR_OK : status);
        has_others = has_others || status == SR_EXISTS;
    }
    return SR_OK;
}

/* Incremental backups are listed oldest first, and the listing stops at the first one to keep.
 * SR_LIMIT is the way to stop it, and is not an error here. */
static int add_to_batch(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct deletion *deletion = arg;
    struct sr_object_parts parts;
    (void)err;
    if (!sr_object_parse(object->name, &parts) || parts.type != SR_OBJECT_ARCHIVE) {
        return SR_OK;
    }
    if (!sr_expiry_includes(deletion->expiry, &parts, object) || is_kept(deletion, &parts)) {
        return SR_LIMIT;
    }
    deletion->batch[deletion->count++] = parts;
    return deletion->count == BATCH_MAX ? SR_LIMIT : SR_OK;
}

static int delete_incrementals(struct deletion *deletion, enum sr_archive_kind kind,
                               struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(deletion->cluster_id, kind, prefix);
    do {
        deletion->count = 0;
        int status = sr_target_list_readable(deletion->task->target, prefix, NULL, add_to_batch,
                                             deletion, err);
        SR_TRY(status == SR_LIMIT ? SR_OK : status);
        for (size_t i = 0; i < deletion->count; i++) {
            status = delete_backup(deletion, &deletion->batch[i], err);
            if (status == SR_EXISTS) {
                /* Skipping a locked backup could delete the newest before it, and it would then
                 * appear unread. */
                return SR_OK;
            }
            SR_TRY(status);
        }
    } while (deletion->count == BATCH_MAX);
    return SR_OK;
}

/* ---- Audit segments ---- */

/* Deletes the parts of the audit log that @cluster_id has moved to the target. This cluster's audit
 * log continues them, so they are deleted only when their entries expire. */
static int delete_segments(const struct sr_survey_task *task,
                           const Strongroom__BackupCatalog *catalog, uint64_t cluster_id,
                           struct sr_err *err)
{
    uint64_t until = sr_audit_expired_until(catalog, task->config->name);
    /* The bound is 0 while no entry has expired. Each call deletes a limited batch. */
    for (bool is_done = until == 0; !is_done;) {
        int status = sr_audit_delete_segments(task->target, cluster_id, until, &is_done, err);
        if (status == SR_EXISTS) {
            break; /* a later survey deletes them when their locks have expired */
        }
        SR_TRY(status);
    }
    return SR_OK;
}

int sr_superseded_expire(const struct sr_survey_task *task,
                         const Strongroom__BackupCatalog *catalog,
                         const struct sr_superseded *superseded, struct sr_err *err)
{
    /* @catalog is from before this survey has taken the expired backups off the list. */
    SR_SHARED const Strongroom__BackupCatalog *current = sr_store_catalog(task->context->store);
    SR_AUTO(sr_expiry_close) struct sr_expiry expiry = sr_expiry_of(task, catalog, superseded);
    struct deletion deletion = {.task = task,
                                .cluster_id = superseded->entry.cluster_id,
                                .now_ms = expiry.now_ms,
                                .expiry = &expiry,
                                .kept = sr_backup_kept(current, task->config->name)};
    SR_TRY(delete_full_backups(&deletion, superseded, err));
    SR_TRY(delete_incrementals(&deletion, SR_ARCHIVE_CONSOLIDATED, err));
    SR_TRY(delete_incrementals(&deletion, SR_ARCHIVE_INCREMENTAL, err));
    return delete_segments(task, catalog, deletion.cluster_id, err);
}
