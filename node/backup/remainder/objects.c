/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists and deletes the objects of a superseded cluster. The retention rules treat its full backups
 * as the oldest of this cluster's own.
 *
 * The digests of its newest backups show that it is inherited. So those are deleted last: its
 * incremental backups go oldest first, and its newest full backup after all others.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/duration.h"
#include "node/backup/audit_mover.h"
#include "node/backup/remainder/survey.h"
#include "node/backup/retention.h"
#include "storage/backup/manifest.h"
#include "storage/backup/subject_keys.h"

#define BATCH_MAX 256
/* Later full backups are considered once earlier ones are deleted. */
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
}

/* ---- Listing ---- */

struct listing {
    struct sr_superseded *superseded;
    struct sr_manifest_names *names;
};

static int add_to_listing(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct listing *listing = arg;
    struct sr_superseded *superseded = listing->superseded;
    Strongroom__SupersededBackups *entry = &superseded->entry;
    struct sr_object_parts parts;
    (void)err;
    if (!sr_object_parse(object->name, &parts)) {
        return SR_OK;
    }
    entry->newest_ms =
        object->modified_ms > entry->newest_ms ? object->modified_ms : entry->newest_ms;
    if (parts.type == SR_OBJECT_MANIFEST) {
        sr_manifest_names_add(listing->names, &parts);
        entry->revision = parts.revision > entry->revision ? parts.revision : entry->revision;
        return SR_OK;
    }
    struct sr_retained full = {
        .sequence = parts.sequence, .revision = parts.revision, .started_ms = object->modified_ms};
    entry->backups++;
    superseded->incrementals += parts.kind != SR_ARCHIVE_FULL;
    if (parts.kind == SR_ARCHIVE_FULL && superseded->full.size < FULL_BACKUPS_MAX * sizeof(full)) {
        sr_buf_append(&superseded->full, &full, sizeof(full));
    }
    return SR_OK;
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
    sr_buf_clear(&superseded->full);
    superseded->incrementals = entry->backups = entry->n_newest = 0;
    entry->revision = 0;
    /* The time stays after the last backup has expired, to show that there were some. */
    entry->newest_ms = known != NULL ? known->newest_ms : entry->newest_ms;
    SR_TRY(sr_target_list(task->target, prefix, add_to_listing, &listing, err));
    return sr_superseded_find_newest(task, catalog, names, superseded, err);
}

/* ---- Subject keys ---- */

/* The uploader of this cluster's keys verifies afterward that no version is left. */
static int delete_keys(struct sr_target *target, uint64_t lineage, uint64_t cluster_id,
                       struct sr_err *err)
{
    SR_AUTO(sr_subject_keys_list_close) struct sr_subject_keys_list list = {0};
    struct sr_err ignored = {0};
    if (sr_subject_keys_list_versions(target, lineage, &list, &ignored) != SR_OK) {
        SR_TRY(sr_subject_keys_list(target, lineage, &list, err));
    }
    for (size_t i = 0; i < list.count; i++) {
        if (list.names[i].cluster_id == cluster_id) {
            int status = sr_target_remove(target, list.names[i].text, err);
            SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
        }
    }
    return SR_OK;
}

int sr_superseded_delete_keys(const struct sr_survey_task *task, uint64_t cluster_id,
                              struct sr_err *err)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(task->context->store);
    if (state->epoch == 0) {
        return SR_OK;
    }
    SR_TRY(delete_keys(task->target, state->lineage, cluster_id, err));
    if (task->separate_target != NULL) {
        SR_TRY(delete_keys(task->separate_target, state->lineage, cluster_id, err));
    }
    return SR_OK;
}

/* ---- Backups ---- */

struct deletion {
    const struct sr_survey_task *task;
    uint64_t cluster_id;
    uint64_t now_ms;
    int64_t incremental_before; /* incremental backups with lower revisions are not needed */
    struct sr_object_parts batch[BATCH_MAX];
    size_t count;
};

/* SR_EXISTS, without @err: the object is locked. */
static int delete_object(const struct deletion *deletion, const char *name, struct sr_err *err)
{
    struct sr_target_object object;
    int status = sr_target_head(deletion->task->target, name, &object, err);
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    if (object.retain_until_ms > deletion->now_ms) {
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
        SR_TRY(status == SR_EXISTS ? SR_OK : status); /* it holds no records */
    }
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_ARCHIVE, name);
    return delete_object(deletion, name, err);
}

static bool is_newest(const Strongroom__SupersededBackups *entry,
                      const struct sr_object_parts *parts)
{
    return entry->n_newest > 0 && entry->newest[0]->kind == parts->kind &&
           entry->newest[0]->sequence == parts->sequence;
}

static int delete_full_backups(struct deletion *deletion, const Strongroom__BackupCatalog *catalog,
                               const struct sr_superseded *superseded, struct sr_err *err)
{
    const struct sr_config_backup *config = deletion->task->context->config;
    size_t theirs = superseded->full.size / sizeof(struct sr_retained);
    size_t count = theirs;
    SR_AUTO_PTR(sr_free)
    struct sr_retained *list = sr_calloc(theirs + catalog->n_entry + 1, sizeof(*list));
    if (theirs > 0) {
        memcpy(list, superseded->full.data, superseded->full.size);
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (strcmp(catalog->entry[i]->target, deletion->task->config->name) == 0) {
            list[count++] = sr_retained_of(catalog->entry[i]);
        }
    }
    (void)sr_retention_decide(config, list, count, deletion->now_ms);
    /* Without a tested backup, the bound is the first in the list. If that were an expired one,
     * it and its incremental backups would keep each other forever. */
    size_t expired = 0;
    while (expired < count && !list[expired].keep) {
        expired++;
    }
    deletion->incremental_before =
        sr_retention_incremental_bound(config, list + expired, count - expired, deletion->now_ms);
    bool has_others = superseded->incrementals > 0; /* as of the listing */
    for (size_t i = 0; i < theirs; i++) {
        struct sr_object_parts parts = {.cluster_id = deletion->cluster_id,
                                        .kind = SR_ARCHIVE_FULL,
                                        .sequence = list[i].sequence,
                                        .revision = list[i].revision};
        bool stays = list[i].keep || (has_others && is_newest(&superseded->entry, &parts));
        int status = stays ? SR_EXISTS : delete_backup(deletion, &parts, err);
        SR_TRY(status == SR_EXISTS ? SR_OK : status);
        has_others = has_others || status == SR_EXISTS;
    }
    return SR_OK;
}

/* Incremental backups are listed oldest first, and the listing stops at the first one to keep. */
static int add_to_batch(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct deletion *deletion = arg;
    uint64_t days = deletion->task->context->config->retention.incremental_days;
    struct sr_object_parts parts;
    (void)err;
    if (!sr_object_parse(object->name, &parts) || parts.type != SR_OBJECT_ARCHIVE) {
        return SR_OK;
    }
    bool is_expired = parts.revision < deletion->incremental_before &&
                      object->modified_ms + days * SR_DAY_MS < deletion->now_ms;
    if (!is_expired) {
        return SR_LIMIT;
    }
    deletion->batch[deletion->count++] = parts;
    return deletion->count == BATCH_MAX ? SR_LIMIT : SR_OK;
}

static int delete_incrementals(struct deletion *deletion, struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(deletion->cluster_id, SR_ARCHIVE_INCREMENTAL, prefix);
    do {
        deletion->count = 0;
        int status = sr_target_list(deletion->task->target, prefix, add_to_batch, deletion, err);
        SR_TRY(status == SR_LIMIT ? SR_OK : status);
        for (size_t i = 0; i < deletion->count; i++) {
            status = delete_backup(deletion, &deletion->batch[i], err);
            if (status == SR_EXISTS) {
                return SR_OK; /* the later ones are locked too */
            }
            SR_TRY(status);
        }
    } while (deletion->count == BATCH_MAX);
    return SR_OK;
}

/* ---- Audit segments ---- */

/* This cluster's audit log continues in them, so they are deleted only when their entries expire.
 */
static int delete_segments(const struct sr_survey_task *task,
                           const Strongroom__BackupCatalog *catalog, uint64_t cluster_id,
                           struct sr_err *err)
{
    uint64_t until = sr_audit_expired_until(catalog, task->config->name);
    for (bool is_done = until == 0; !is_done;) {
        SR_TRY(sr_audit_delete_segments(task->target, cluster_id, until, &is_done, err));
    }
    return SR_OK;
}

int sr_superseded_expire(const struct sr_survey_task *task,
                         const Strongroom__BackupCatalog *catalog,
                         const struct sr_superseded *superseded, struct sr_err *err)
{
    struct deletion deletion = {.task = task,
                                .cluster_id = superseded->entry.cluster_id,
                                .now_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms};
    SR_TRY(delete_full_backups(&deletion, catalog, superseded, err));
    SR_TRY(delete_incrementals(&deletion, err));
    return delete_segments(task, catalog, deletion.cluster_id, err);
}
