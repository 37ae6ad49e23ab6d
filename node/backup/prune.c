/* SPDX-License-Identifier: Apache-2.0
 *
 * Deletes expired backups. They are removed from the catalog first. Then the restore test result,
 * the manifest, and the archive are deleted in this order, each only once the previous one is gone.
 * After a crash every backup is either complete or absent from the catalog, and the next run
 * deletes the latter.
 *
 *   full backups         those that the retention rules do not keep
 *   incremental backups  the oldest, if no restore needs them (retention.h) and they are older
 *                        than incremental_days
 *   consolidated backups likewise
 *   replaced backups     incremental ones that two consolidated backups contain, at any age
 *   orphans              full backups that are not in the catalog, because their claim was lost
 *
 * Backups that another key signed, or that are older than this cluster's chain, are never touched.
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/log.h"
#include "node/backup/attempt.h"
#include "node/backup/prefix.h"
#include "node/backup/retention.h"
#include "proto/command.h"
#include "storage/state/backup/protection.h"
#include "storage/state/backup/series.h"

/* Incomplete uploads older than this are considered abandoned. */
#define CLEAN_AGE_MS UINT64_C(86400000)
#define BATCH_MAX    512

struct prune {
    struct sr_backup_job *job;
    const Strongroom__BackupCatalog *catalog;
    uint64_t prefix_id; /* the cluster ID in the object names */
    uint64_t now_ms;    /* see mark_missing() */
    bool is_denied;     /* a lock or permission blocked a deletion; the rest is newer */
    struct sr_retained *list;
    size_t count;
    /* The incremental or consolidated backups to remove. */
    enum sr_archive_kind kind;
    struct sr_object_parts last_manifest; /* of the last one; sequence 0: none has one */
    int64_t incremental_until;
    int64_t incremental_revision; /* of the last one to remove */
    uint64_t incremental_before;  /* sequence; 0: none */
    uint64_t incremental_objects;
    uint64_t incremental_bytes;
};

struct batch {
    const struct prune *prune;
    struct sr_object_parts archives[BATCH_MAX];
    size_t count;
    /* The archive added last. The next batch starts after it, since some are not deleted. */
    char last[SR_OBJECT_NAME_BYTES_MAX];
};

/* ---- Deleting objects ---- */

/* Remove an object. Returns whether it is gone. */
static bool remove_object(struct prune *prune, const char *name)
{
    struct sr_err err = {0};
    int status = sr_target_remove(prune->job->target, name, &err);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        sr_log(SR_LOG_WARN, "backup", "failed to delete backup object; ignoring",
               "target=%s reason=\"%s\"", prune->job->config->name, err.text);
        prune->is_denied = true;
    }
    return status == SR_OK || status == SR_NOT_FOUND;
}

/* Whether this cluster may delete the backup. It may not if another key signed it, if it was made
 * under another name of the target, or if it is unreadable. Once the catalog forgets retired keys,
 * the cluster ID, the target name, and a sequence within this cluster's chain must suffice. */
static bool is_ours(const struct prune *prune, const struct sr_object_parts *parts)
{
    const struct sr_backup_job *job = prune->job;
    enum sr_signer signer = SR_SIGNER_FOREIGN;
    struct sr_err ignored = {0};
    bool has_all_keys = prune->catalog->n_retired_keys < SR_BACKUP_RETIRED_KEYS_MAX;
    int status = sr_prefix_find_signer(job->target, parts, has_all_keys ? prune->catalog : NULL,
                                       job->config->name, &signer, &ignored);
    return status == SR_OK &&
           (signer == SR_SIGNER_SELF ||
            (signer == SR_SIGNER_NONE &&
             (!has_all_keys || sr_prefix_is_own_archive(job->target, parts, prune->catalog))));
}

/* Whether the backup has a lock that neither its age nor the catalog shows, because it was renewed.
 */
static bool has_renewed_lock(const struct prune *prune, const struct sr_object_parts *parts)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_target_object object;
    /* The archive is renewed first, so its lock is never the shorter one. */
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_ARCHIVE, name);
    return prune->job->config->object_lock_days > 0 &&
           sr_target_head(prune->job->target, name, &object, &(struct sr_err){0}) == SR_OK &&
           object.retain_until_ms > prune->now_ms;
}

/* Deletes one backup with its restore test result and manifest. The archive is kept if its manifest
 * cannot be deleted, because a restore would otherwise report it as missing. */
static void remove_backup(struct prune *prune, const struct sr_object_parts *parts)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    if (has_renewed_lock(prune, parts)) {
        /* Later incremental backups must not go first, because that would leave a gap. */
        prune->is_denied |= parts->kind != SR_ARCHIVE_FULL;
        return;
    }
    if (!is_ours(prune, parts)) {
        return;
    }
    sr_test_result_name(parts->cluster_id, parts->sequence, name);
    if (parts->kind == SR_ARCHIVE_FULL &&
        sr_prefix_is_own_test_result(prune->job->target, parts, prune->catalog,
                                     prune->job->context) &&
        !remove_object(prune, name)) {
        return;
    }
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, name);
    if (!remove_object(prune, name)) {
        return;
    }
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_ARCHIVE, name);
    (void)remove_object(prune, name);
}

/* Remove the backups that @each selects, batch by batch. */
static void remove_listed(struct prune *prune, enum sr_archive_kind kind, sr_target_each_cb each)
{
    struct sr_err err = {0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    SR_AUTO_PTR(sr_free) struct batch *batch = sr_zalloc(sizeof(*batch));
    batch->prune = prune;
    sr_object_prefix(prune->prefix_id, kind, prefix);
    do {
        batch->count = 0;
        (void)sr_target_list(prune->job->target, prefix, each, batch, &err);
        for (size_t i = 0; !prune->is_denied && i < batch->count; i++) {
            remove_backup(prune, &batch->archives[i]);
        }
    } while (batch->count == BATCH_MAX && !prune->is_denied &&
             !atomic_load(&prune->job->context->stopping));
}

/* Add a backup to the batch. Its archive and its manifest are listed next to each other, and count
 * once. */
static int add_to_batch(struct batch *batch, const struct sr_object_parts *parts)
{
    char name[SR_OBJECT_NAME_BYTES_MAX] = "";
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_ARCHIVE, name);
    if (strcmp(name, batch->last) > 0) {
        memcpy(batch->last, name, sizeof(name));
        batch->archives[batch->count++] = *parts;
    }
    return batch->count == BATCH_MAX ? SR_LIMIT : SR_OK; /* stops the listing */
}

/* ---- Listing ---- */

/* For each backup in the list: which of its objects exist. */
struct listing {
    struct prune *prune;
    unsigned *types; /* bits */
    uint64_t newest_ms;
};

static int each_listed(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct listing *listing = arg;
    const struct prune *prune = listing->prune;
    struct sr_object_parts parts;
    (void)err;
    listing->newest_ms =
        object->modified_ms > listing->newest_ms ? object->modified_ms : listing->newest_ms;
    for (size_t i = 0; sr_object_parse(object->name, &parts) && i < prune->count; i++) {
        if (prune->list[i].sequence == parts.sequence &&
            prune->list[i].revision == parts.revision &&
            job_is_whole(sr_backup_entry(prune->catalog, prune->job->config->name, parts.sequence),
                         parts.type, object->size)) {
            listing->types[i] |= 1u << parts.type;
        }
    }
    return SR_OK;
}

/* Flags backups that were deleted externally, so that they do not count in the retention rules. The
 * listing is trusted only if it contains the newest backup, which has just been made.
 *
 * A fast local clock must not make backups appear older than they are. Since pruning follows a new
 * backup, the newest object's timestamp is the target's current time; the earlier of the two times
 * is used. */
static void mark_missing(struct prune *prune)
{
    static const unsigned both = 1u << SR_OBJECT_ARCHIVE | 1u << SR_OBJECT_MANIFEST;
    struct listing listing = {.prune = prune,
                              .types = sr_calloc(prune->count + 1, sizeof(*listing.types))};
    struct sr_err err = {0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(prune->prefix_id, SR_ARCHIVE_FULL, prefix);
    int status = sr_target_list(prune->job->target, prefix, each_listed, &listing, &err);
    if (listing.newest_ms > 0 && listing.newest_ms < prune->now_ms) {
        prune->now_ms = listing.newest_ms;
    }
    uint64_t now_ms = prune->now_ms;
    bool is_complete =
        status == SR_OK && prune->count > 0 && listing.types[prune->count - 1] == both;
    for (size_t i = 0; is_complete && i < prune->count; i++) {
        uint64_t since_ms = prune->list[i].missing_ms;
        prune->list[i].missing_ms = listing.types[i] == both ? 0
                                    : since_ms != 0          ? since_ms
                                                             : now_ms;
    }
    sr_free(listing.types);
}

/* ---- Full backups ---- */

static void list_entries(struct prune *prune)
{
    const char *target = prune->job->config->name;
    for (size_t i = 0; i < prune->catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = prune->catalog->entry[i];
        if (strcmp(entry->target, target) == 0) {
            prune->list[prune->count++] = sr_retained_of(entry);
        }
    }
}

/* Whether the target still locks the object. */
static bool is_locked(const struct prune *prune, const struct sr_target_object *object)
{
    const struct sr_config_target *config = prune->job->config;
    return config->settings.object_lock_mode != SR_TARGET_LOCK_NONE &&
           object->modified_ms + config->object_lock_days * SR_DAY_MS >= prune->now_ms;
}

/* Backups up to the returned sequence predate this cluster's chain: they were found when the chain
 * started, or belong to a target that was removed and added again. */
static uint64_t chain_start(const struct prune *prune, enum sr_archive_kind kind)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(prune->catalog, prune->job->config->name, kind);
    return chain == NULL ? UINT64_MAX : chain->first_sequence;
}

/* Selects orphans: full backups within this cluster's chain that are not in the catalog and will
 * never be completed. */
static int each_orphan(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)err;
    struct batch *batch = arg;
    const struct prune *prune = batch->prune;
    const char *target = prune->job->config->name;
    const Strongroom__BackupChain *chain = sr_backup_chain(prune->catalog, target, SR_ARCHIVE_FULL);
    struct sr_object_parts parts;
    bool is_orphan = chain != NULL && sr_object_parse(object->name, &parts) &&
                     parts.kind == SR_ARCHIVE_FULL &&
                     parts.sequence > chain_start(prune, SR_ARCHIVE_FULL) &&
                     parts.sequence < chain->last_sequence &&
                     sr_backup_entry(prune->catalog, target, parts.sequence) == NULL;
    return is_orphan && !is_locked(prune, object) ? add_to_batch(batch, &parts) : SR_OK;
}

/* ---- Incremental backups ---- */

static bool is_expired(const struct prune *prune, const struct sr_target_object *object)
{
    uint64_t days = prune->job->context->config->retention.incremental_days;
    return object->modified_ms > 0 && object->modified_ms + days * SR_DAY_MS < prune->now_ms &&
           !is_locked(prune, object);
}

/* Whether no restore within incremental_days needs the backup of @revision, which is @object. The
 * revision does not show that in a store that is only read, but such a store still gets
 * consolidated backups. A tested full backup that is both later and that old does. */
static bool is_unneeded(const struct prune *prune, int64_t revision,
                        const struct sr_target_object *object)
{
    uint64_t window_ms = prune->job->context->config->retention.incremental_days * SR_DAY_MS;
    bool is_covered = revision <= prune->incremental_until;
    for (size_t i = 0; !is_covered && prune->kind == SR_ARCHIVE_CONSOLIDATED && i < prune->count;
         i++) {
        const struct sr_retained *full = &prune->list[i];
        is_covered = full->keep && full->tested && full->missing_ms == 0 &&
                     full->revision == revision && revision == prune->incremental_until + 1 &&
                     object->modified_ms + SR_LOCK_SKEW_MS < full->time_ms &&
                     full->time_ms + window_ms <= prune->now_ms;
    }
    return is_covered;
}

/* Incremental backups are listed oldest first, and the listing stops at the first one to keep. It
 * may include backups made under another name of the target, with their own sequences and
 * revisions. */
static int each_incremental(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)err;
    struct prune *prune = arg;
    const Strongroom__BackupChain *chain =
        sr_backup_chain(prune->catalog, prune->job->config->name, prune->kind);
    struct sr_object_parts parts;
    if (!sr_object_parse(object->name, &parts) || parts.kind != prune->kind) {
        return SR_OK;
    }
    if (chain != NULL && parts.sequence <= chain_start(prune, prune->kind)) {
        return SR_OK;
    }
    if (parts.revision < prune->incremental_revision) {
        return SR_OK; /* not ours: our revisions ascend */
    }
    /* The last consolidated backup expires too, or a store that has shrunk would keep it forever.
     */
    bool keeps_last = prune->kind == SR_ARCHIVE_INCREMENTAL;
    if (chain == NULL || parts.sequence + keeps_last > chain->last_sequence ||
        !is_unneeded(prune, parts.revision, object) || !is_expired(prune, object)) {
        if (prune->incremental_before > parts.sequence) { /* its other object was counted */
            prune->incremental_before = parts.sequence;
        }
        return SR_LIMIT;
    }
    prune->incremental_before = parts.sequence + 1;
    prune->incremental_revision = parts.revision;
    if (parts.type == SR_OBJECT_MANIFEST) {
        prune->last_manifest = parts;
    }
    /* Older ones are already out of the catalog: a process was killed before it deleted them. */
    if (parts.type == SR_OBJECT_ARCHIVE && parts.sequence >= chain->oldest_sequence) {
        prune->incremental_objects++;
        prune->incremental_bytes += object->size;
    }
    return SR_OK;
}

static int each_expired_incremental(void *arg, const struct sr_target_object *object,
                                    struct sr_err *err)
{
    (void)err;
    struct batch *batch = arg;
    struct sr_object_parts parts;
    if (!sr_object_parse(object->name, &parts) || parts.kind != batch->prune->kind) {
        return SR_OK;
    }
    if (parts.sequence <= chain_start(batch->prune, parts.kind)) {
        return SR_OK;
    }
    return parts.sequence < batch->prune->incremental_before ? add_to_batch(batch, &parts)
                                                             : SR_LIMIT;
}

static void find_incrementals(struct prune *prune)
{
    struct sr_err err = {0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    prune->incremental_until = sr_retention_incremental_bound(
        prune->job->context->config, prune->list, prune->count, prune->now_ms);
    /* Those at the revision of a full backup may have later audit entries, users, or policies. */
    prune->incremental_until--;
    sr_object_prefix(prune->prefix_id, prune->kind, prefix);
    (void)sr_target_list(prune->job->target, prefix, each_incremental, prune, &err);
}

/* ---- Consolidated backups ---- */

/* Returns a revision before which none of the remaining ones starts; 0: it is unknown. They
 * overlap, so the names do not show that, and the subject keys of those revisions are still needed.
 */
static int64_t find_remaining_start(const struct prune *prune)
{
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    if (prune->last_manifest.sequence != 0) {
        (void)sr_prefix_read_own(prune->job->target, &prune->last_manifest, prune->catalog,
                                 prune->job->config->name, &manifest, &(struct sr_err){0});
    }
    return manifest != NULL ? manifest->body->since_revision : 0;
}

/* @done has pruned the other kinds. */
static void prune_consolidated(const struct prune *done)
{
    struct prune prune = {.job = done->job,
                          .catalog = done->catalog,
                          .prefix_id = done->prefix_id,
                          .now_ms = done->now_ms,
                          .list = done->list,
                          .count = done->count,
                          .kind = SR_ARCHIVE_CONSOLIDATED};
    /* An incremental backup that could not be deleted must not outlive its consolidated ones,
     * because only those keep its subject keys (sr_backup_pruned_revision). */
    if (done->is_denied ||
        sr_backup_chain(prune.catalog, prune.job->config->name, prune.kind) == NULL) {
        return;
    }
    find_incrementals(&prune);
    if (prune.incremental_before == 0) {
        return;
    }
    Strongroom__BackupPrune request = STRONGROOM__BACKUP_PRUNE__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(PRUNE, prune, &request);
    request.target = prune.job->config->name;
    request.is_consolidated = true;
    request.incremental_before = prune.incremental_before;
    request.incremental_objects = prune.incremental_objects;
    request.incremental_bytes = prune.incremental_bytes;
    request.incremental_until = prune.incremental_revision;
    request.consolidated_since = find_remaining_start(&prune);
    if (job_propose(prune.job, &change) == SR_API_NONE) {
        sr_log(SR_LOG_INFO, "backup", "backups pruned", "target=%s consolidated=%" PRIu64,
               request.target, request.incremental_objects);
        remove_listed(&prune, prune.kind, each_expired_incremental);
    }
}

/* ---- Replaced incremental backups ---- */

struct replaced {
    struct batch batch;
    const Strongroom__BackupChain *chain; /* of the incremental backups */
    uint64_t last_sequence;               /* that may be deleted */
    uint64_t objects; /* of the archives in the batch that the catalog still counts */
    uint64_t bytes;
};

static int each_replaced(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)err;
    struct replaced *replaced = arg;
    struct sr_object_parts parts;
    if (!sr_object_parse(object->name, &parts)) {
        return SR_OK;
    }
    if (parts.sequence > replaced->last_sequence || is_locked(replaced->batch.prune, object)) {
        return SR_LIMIT; /* stops the listing */
    }
    if (parts.type == SR_OBJECT_ARCHIVE &&
        parts.sequence > sr_backup_last_replaced(replaced->chain)) {
        replaced->objects++;
        replaced->bytes += object->size;
    }
    return add_to_batch(&replaced->batch, &parts);
}

/* Deletes the next batch, and returns whether there may be more. */
static bool remove_replaced_batch(struct prune *prune, struct replaced *replaced)
{
    struct batch *batch = &replaced->batch;
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    char after[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(prune->prefix_id, SR_ARCHIVE_INCREMENTAL, prefix);
    memcpy(after, batch->last, sizeof(after)); /* the listing changes that */
    batch->count = replaced->objects = replaced->bytes = 0;
    (void)sr_target_list_readable(prune->job->target, prefix, after, each_replaced, replaced,
                                  &(struct sr_err){0});
    if (batch->count == 0) {
        return false;
    }
    Strongroom__BackupPrune request = STRONGROOM__BACKUP_PRUNE__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(PRUNE, prune, &request);
    request.target = prune->job->config->name;
    request.replaced_sequence = batch->archives[batch->count - 1].sequence;
    request.incremental_objects = replaced->objects;
    request.incremental_bytes = replaced->bytes;
    if (job_propose(prune->job, &change) != SR_API_NONE) {
        return false; /* the next consolidated backup tries again */
    }
    for (size_t i = 0; !prune->is_denied && i < batch->count; i++) {
        remove_backup(prune, &batch->archives[i]);
    }
    return batch->count == BATCH_MAX && !prune->is_denied;
}

void attempt_prune_replaced(const struct attempt *attempt)
{
    struct sr_backup_job *job = attempt->job;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    const Strongroom__ConsolidatedSeries *series = sr_backup_series(catalog, job->config->name);
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, job->config->name, SR_ARCHIVE_INCREMENTAL);
    if (series == NULL || chain == NULL || chain->last_sequence == 0) {
        return;
    }
    struct prune prune = {.job = job,
                          .catalog = catalog,
                          .prefix_id = attempt->prefix_id,
                          .now_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms};
    SR_AUTO_PTR(sr_free) struct replaced *replaced = sr_zalloc(sizeof(*replaced));
    replaced->batch.prune = &prune;
    replaced->chain = chain;
    replaced->last_sequence = series->next->sequence < chain->last_sequence
                                  ? series->next->sequence
                                  : chain->last_sequence - 1;
    /* Each run starts at the beginning of the series, and so finds what a killed process has left.
     * This name sorts before the backups of its sequence. */
    uint64_t before = series->first->sequence > chain->first_sequence ? series->first->sequence
                                                                      : chain->first_sequence;
    sr_object_name(prune.prefix_id, SR_ARCHIVE_INCREMENTAL, before + 1, 0, SR_OBJECT_ARCHIVE,
                   replaced->batch.last);
    for (bool has_more = true; has_more && !atomic_load(&job->context->stopping);) {
        has_more = remove_replaced_batch(&prune, replaced);
    }
}

/* ---- Pruning ---- */

/* The newest backup that passed a restore test. The catalog keeps it even when it is missing. */
static size_t last_tested(const struct prune *prune)
{
    size_t at = prune->count;
    while (at > 0 && !prune->list[at - 1].tested) {
        at--;
    }
    return at - 1; /* SIZE_MAX: there is none */
}

/* Removes the expired backups from the catalog. Returns false if nothing is to be deleted. */
static bool propose_prune(const struct prune *prune)
{
    SR_AUTO_PTR(sr_free) uint64_t *sequences = sr_alloc((prune->count + 1) * sizeof(*sequences));
    Strongroom__BackupPrune request = STRONGROOM__BACKUP_PRUNE__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(PRUNE, prune, &request);
    request.target = prune->job->config->name;
    request.sequence = sequences;
    for (size_t i = 0; i < prune->count; i++) {
        if (!prune->list[i].keep && i != last_tested(prune)) {
            sequences[request.n_sequence++] = prune->list[i].sequence;
        }
    }
    request.incremental_before = prune->incremental_before;
    request.incremental_objects = prune->incremental_objects;
    request.incremental_bytes = prune->incremental_bytes;
    request.incremental_until = prune->incremental_revision;
    bool any = request.n_sequence > 0 || request.incremental_before > 0;
    enum sr_api_error error = any ? job_propose(prune->job, &change) : SR_API_NONE;
    if (error != SR_API_NONE) {
        sr_log(SR_LOG_WARN, "backup", "failed to prune backups; ignoring",
               "target=%s reason=\"%s\"", prune->job->config->name, sr_api_error_text(error));
    } else if (any) {
        sr_log(SR_LOG_INFO, "backup", "backups pruned", "target=%s full=%zu incremental=%" PRIu64,
               prune->job->config->name, request.n_sequence, request.incremental_objects);
    }
    return any && error == SR_API_NONE;
}

static void prune_all(struct prune *prune)
{
    list_entries(prune);
    mark_missing(prune);
    (void)sr_retention_decide(prune->job->context->config, prune->list, prune->count,
                              prune->now_ms);
    find_incrementals(prune);
    remove_listed(prune, SR_ARCHIVE_FULL, each_orphan);
    if (!propose_prune(prune)) {
        return;
    }
    for (size_t i = 0; !prune->is_denied && i < prune->count; i++) {
        struct sr_object_parts parts = {.cluster_id = prune->prefix_id,
                                        .kind = SR_ARCHIVE_FULL,
                                        .sequence = prune->list[i].sequence,
                                        .revision = prune->list[i].revision};
        if (!prune->list[i].keep && prune->list[i].locked_until_ms <= prune->now_ms) {
            remove_backup(prune, &parts);
        }
    }
    if (prune->incremental_before > 0) {
        remove_listed(prune, SR_ARCHIVE_INCREMENTAL, each_expired_incremental);
    }
}

void sr_backup_job_prune(struct sr_backup_job *job)
{
    const struct sr_backup_context *context = job->context;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    struct sr_time_range now = sr_checked_clock(sr_clock_wall_ms());
    struct prune prune = {.job = job,
                          .catalog = catalog,
                          .prefix_id =
                              sr_backup_prefix_id(catalog, job->config->name, context->cluster_id),
                          .now_ms = now.earliest_ms};
    prune.list = sr_zalloc((catalog->n_entry + 1) * sizeof(*prune.list));
    prune.kind = SR_ARCHIVE_INCREMENTAL;
    prune_all(&prune);
    prune_consolidated(&prune);
    sr_free(prune.list);
}

void attempt_prune(const struct attempt *attempt)
{
    struct sr_backup_job *job = attempt->job;
    const char *name = job->config->name;
    struct sr_err err = {0};
    uint64_t count = 0;
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(attempt->prefix_id, job->kind, prefix);
    prefix[strcspn(prefix, "/") + 1] = 0; /* covers all kinds of backups */
    if (sr_target_clean(job->target, prefix, CLEAN_AGE_MS, &count, &err) != SR_OK) {
        sr_log(SR_LOG_WARN, "backup", "failed to clean up incomplete uploads; ignoring",
               "target=%s reason=\"%s\"", name, err.text);
    } else if (count > 0) {
        sr_log(SR_LOG_INFO, "backup", "incomplete uploads aborted", "target=%s count=%" PRIu64,
               name, count);
    }
    sr_backup_job_prune(job);
}
