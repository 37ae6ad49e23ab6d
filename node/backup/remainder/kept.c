/* SPDX-License-Identifier: Apache-2.0
 *
 * Notices inherited backups that disappear from a target (decision 0499). After a takeover, they
 * are the store's long-term archive. Every voter also deletes them as they expire, so a listing
 * alone cannot distinguish a loss. So the catalog lists them, as it does the cluster's own, and a
 * backup leaves that list before any member deletes it. Each survey does this:
 *
 * 1. Compare the list with the target. Whatever is missing is lost.
 * 2. Drop the lost and the expired backups, and add those that are newly inherited.
 * 3. Propose the result together with the loss. It is rejected if the list has changed meanwhile,
 *    because another member may then rightly have deleted a backup.
 *
 * Like the checks of the cluster's own backups, this compares only names and sizes.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/erasure/subject_keys.h"
#include "node/backup/remainder/survey.h"
#include "node/backup/takeover/empty_target.h"
#include "proto/command.h"
#include "storage/backup/restore/original.h"
#include "storage/state/backup/protection.h"
#include "storage/target/versions.h"

/* After a full backup has expired, none is added for this long. A member with an earlier clock or
 * policy could otherwise list it again while another deletes it. */
#define ADDITION_DELAY_MS UINT64_C(3600000)

/* The next list. */
struct update {
    const struct sr_survey_task *task;
    const Strongroom__KeptBackups *known;
    uint64_t now_ms;
    Strongroom__KeptBackups next;
    bool has_changed;
    char lost[SR_OBJECT_NAME_BYTES_MAX]; /* the last loss; empty: there is none */
    struct sr_buf losses;                /* all of them, each with the size of `lost` */
    /* Additions must leave space for all known entries, which later clusters may still keep. */
    size_t full_space, range_space;
    /* The memory of `next`. */
    Strongroom__KeptFullBackup *full_pointers[SR_KEPT_FULL_MAX];
    Strongroom__KeptFullBackup full[SR_KEPT_FULL_MAX];
    Strongroom__KeptRange *range_pointers[SR_KEPT_RANGES_MAX];
    Strongroom__KeptRange ranges[SR_KEPT_RANGES_MAX];
};

/* ---- The objects of one cluster ---- */

struct found_full {
    uint64_t size; /* of its archive */
    bool has_manifest;
};

struct found_range {
    const Strongroom__KeptRange *known; /* NULL: there is none */
    uint64_t known_objects;             /* how many of its objects are there */
    bool has_objects;                   /* including expired ones, but none that may not be added */
    Strongroom__KeptRange next;         /* without objects until an archive has not expired */
};

struct found {
    uint64_t cluster_id;
    bool may_expire; /* nothing is deleted of a remainder */
    bool may_add;
    struct sr_expiry expiry;
    struct found_full *full; /* for each of expiry.full */
    struct found_range incremental, consolidated;
};

static void found_close(struct found *found)
{
    sr_expiry_close(&found->expiry);
    sr_free(found->full);
}

/* Returns the position in expiry.full, or expiry.full_count. */
static size_t find_full(const struct found *found, uint64_t sequence, int64_t revision)
{
    size_t i = 0;
    while (i < found->expiry.full_count && (found->expiry.full[i].sequence != sequence ||
                                            found->expiry.full[i].revision != revision)) {
        i++;
    }
    return i;
}

static void count_full(struct found *found, const struct sr_object_parts *parts, uint64_t size)
{
    size_t at = find_full(found, parts->sequence, parts->revision);
    if (at < found->expiry.full_count && parts->type == SR_OBJECT_ARCHIVE) {
        found->full[at].size = size;
    } else if (at < found->expiry.full_count) {
        found->full[at].has_manifest = true;
    }
}

/* Names are listed by sequence, and an archive precedes its manifest. */
static void count_in_range(const struct found *found, struct found_range *range,
                           const struct sr_object_parts *parts,
                           const struct sr_target_object *object)
{
    const Strongroom__KeptRange *known = range->known;
    /* A range never grows backward, because another member may be deleting those. */
    if (known != NULL && parts->sequence < known->first_sequence) {
        range->has_objects = true;
        range->next.last_sequence = known->first_sequence - 1;
        return;
    }
    bool is_known = known != NULL && parts->sequence <= known->last_sequence;
    range->known_objects += is_known;
    if (!is_known && !found->may_add) {
        return;
    }
    range->has_objects = true;
    range->next.last_sequence = parts->sequence;
    if (range->next.objects > 0) {
        range->next.objects++;
    } else if (parts->type == SR_OBJECT_ARCHIVE &&
               !(found->may_expire && sr_expiry_includes(&found->expiry, parts, object))) {
        range->next.first_sequence = parts->sequence;
        range->next.objects = 1;
    }
}

static int count_object(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct found *found = arg;
    struct sr_object_parts parts;
    (void)err;
    if (object->size == 0 || !sr_object_parse_listed(object, &parts)) {
        return SR_OK;
    }
    if (parts.kind == SR_ARCHIVE_FULL) {
        count_full(found, &parts, object->size);
    } else {
        count_in_range(found,
                       parts.kind == SR_ARCHIVE_INCREMENTAL ? &found->incremental
                                                            : &found->consolidated,
                       &parts, object);
    }
    return SR_OK;
}

static struct found_range range_of(const Strongroom__KeptBackups *known, uint64_t cluster_id,
                                   enum sr_archive_kind kind)
{
    struct found_range range = {.next = STRONGROOM__KEPT_RANGE__INIT};
    range.next.cluster_id = cluster_id;
    range.next.kind = kind;
    for (size_t i = 0; i < known->n_ranges; i++) {
        if (known->ranges[i]->cluster_id == cluster_id && known->ranges[i]->kind == kind) {
            range.known = known->ranges[i];
        }
    }
    return range;
}

/* ---- The next list ---- */

static void append_full(struct update *update, const Strongroom__KeptFullBackup *full)
{
    size_t at = update->next.n_full++;
    update->full[at] = *full;
    update->full_pointers[at] = &update->full[at];
}

/* Call it after setting update->lost. */
static void note_loss(struct update *update)
{
    sr_buf_append(&update->losses, update->lost, sizeof(update->lost));
    update->has_changed = true;
}

static void review_full(struct update *update, const struct found *found,
                        const Strongroom__KeptFullBackup *known)
{
    size_t at = find_full(found, known->sequence, known->revision);
    bool has_archive = at < found->expiry.full_count && found->full[at].size >= known->size;
    if (!has_archive || !found->full[at].has_manifest) {
        sr_object_name(known->cluster_id, SR_ARCHIVE_FULL, known->sequence, known->revision,
                       has_archive ? SR_OBJECT_MANIFEST : SR_OBJECT_ARCHIVE, update->lost);
        note_loss(update);
    } else if (found->may_expire && !found->expiry.full[at].keep) {
        update->next.expired_ms = update->now_ms;
        update->has_changed = true;
    } else {
        /* It was listed without a date if it was a remainder, or its manifest was unreadable. */
        Strongroom__KeptFullBackup full = *known;
        full.started_ms = found->expiry.full[at].started_ms;
        update->has_changed |= full.started_ms != known->started_ms;
        append_full(update, &full);
    }
}

/* The oldest come first if space is short, because no later backup has their contents. */
static void add_full(struct update *update, const struct found *found)
{
    uint64_t expired_ms = update->known->expired_ms;
    /* A time from a clock that was far ahead must not suppress all additions. */
    if (!found->may_add || (update->now_ms < expired_ms + ADDITION_DELAY_MS &&
                            expired_ms < update->now_ms + ADDITION_DELAY_MS)) {
        return;
    }
    for (size_t i = 0; i < found->expiry.full_count && update->full_space > 0; i++) {
        const struct sr_retained *backup = &found->expiry.full[i];
        if ((backup->keep || !found->may_expire) && found->full[i].size > 0 &&
            found->full[i].has_manifest &&
            !sr_kept_includes(update->known, found->cluster_id, SR_ARCHIVE_FULL, backup->sequence,
                              backup->revision)) {
            Strongroom__KeptFullBackup full = STRONGROOM__KEPT_FULL_BACKUP__INIT;
            full.cluster_id = found->cluster_id;
            full.sequence = backup->sequence;
            full.revision = backup->revision;
            full.size = found->full[i].size;
            full.started_ms = backup->started_ms;
            append_full(update, &full);
            update->full_space--;
            update->has_changed = true;
        }
    }
}

static void review_range(struct update *update, const struct found_range *range)
{
    const Strongroom__KeptRange *known = range->known;
    Strongroom__KeptRange next = range->next;
    if (known != NULL && range->known_objects < known->objects) {
        sr_object_prefix(next.cluster_id, next.kind, update->lost);
        note_loss(update);
    }
    /* A range whose backups have all expired stays, empty, until they are deleted. Without it, a
     * member with an earlier clock or policy could list them again. */
    if (next.objects == 0) {
        next.first_sequence = next.last_sequence + 1;
    }
    if (!range->has_objects || (known == NULL && update->range_space == 0)) {
        update->has_changed |= known != NULL;
        return;
    }
    update->range_space -= known == NULL;
    update->has_changed |= known == NULL || next.first_sequence != known->first_sequence ||
                           next.last_sequence != known->last_sequence ||
                           next.objects != known->objects;
    size_t at = update->next.n_ranges++;
    update->ranges[at] = next;
    update->range_pointers[at] = &update->ranges[at];
}

/* Steps 1 and 2 for one cluster. */
static int review_cluster(struct update *update, const Strongroom__BackupCatalog *catalog,
                          const struct sr_superseded *cluster, struct sr_err *err)
{
    const struct sr_survey_task *task = update->task;
    const Strongroom__KeptBackups *known = update->known;
    uint64_t id = cluster->entry.cluster_id;
    enum sr_remainder remainder = sr_backup_remainder(catalog, &cluster->entry);
    /* An unread remainder may be forged, and an operator may then rightly delete it. A cluster that
     * is still running deletes its own backups. */
    SR_AUTO(found_close)
    struct found found = {.cluster_id = id,
                          .may_expire = remainder == SR_REMAINDER_NONE,
                          .may_add =
                              remainder != SR_REMAINDER_UNREAD && task->inputs.are_others_silent,
                          .expiry = sr_expiry_of(task, catalog, cluster),
                          .incremental = range_of(known, id, SR_ARCHIVE_INCREMENTAL),
                          .consolidated = range_of(known, id, SR_ARCHIVE_CONSOLIDATED)};
    found.full = sr_calloc(found.expiry.full_count + 1, sizeof(*found.full));
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    (void)snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", id);
    if (cluster->entry.backups > 0) {
        SR_TRY(sr_target_list_readable(task->target, prefix, NULL, count_object, &found, err));
    }
    review_range(update, &found.consolidated);
    review_range(update, &found.incremental);
    for (size_t i = 0; i < known->n_full; i++) {
        if (known->full[i]->cluster_id == id) {
            review_full(update, &found, known->full[i]);
        }
    }
    add_full(update, &found);
    /* The first version precedes every deletion, even if it lists nothing. Another member could
     * otherwise be proposing a first one with the backups that this member deletes. */
    update->has_changed |= known->version == 0 && found.may_add && cluster->entry.backups > 0;
    return SR_OK;
}

/* Step 3. Returns whether the proposal was applied. */
static bool propose(struct update *update)
{
    const struct sr_survey_task *task = update->task;
    const struct sr_backup_env *env = &task->context->env;
    Strongroom__BackupKeep keep = STRONGROOM__BACKUP_KEEP__INIT;
    keep.target = task->config->name;
    keep.kept = &update->next;
    keep.lost_object = update->lost;
    keep.now_ms = update->now_ms;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(KEEP, keep, &keep);
    if (env->change(env->arg, &change) != SR_API_NONE) {
        return false;
    }
    /* Only now are the losses certain. The catalog names only the last. */
    for (size_t at = 0; at < update->losses.size; at += sizeof(update->lost)) {
        sr_log(SR_LOG_ERROR, "backup", "inherited backup is missing from the target",
               "target=%s object=%s", keep.target, (const char *)update->losses.data + at);
    }
    return true;
}

static void update_free(struct update *update)
{
    sr_buf_close(&update->losses);
    sr_free(update);
}
SR_DEFINE_AUTO_PTR(update_free, struct update *);

int sr_survey_update_kept(const struct sr_survey_task *task,
                          const Strongroom__BackupCatalog *catalog,
                          struct sr_superseded *const *clusters, size_t count, bool *ret_is_current,
                          struct sr_err *err)
{
    const Strongroom__KeptBackups *known = sr_backup_kept(catalog, task->config->name);
    struct sr_announced announced;
    *ret_is_current = true;
    /* A member of 0.9.0 would fail on the command. */
    if (!sr_keys_are_protected(task->context)) {
        return SR_OK;
    }
    SR_AUTO_PTR(update_free) struct update *update = sr_zalloc(sizeof(*update));
    update->task = task;
    update->known = known;
    update->now_ms = sr_clock_wall_ms();
    update->full_space = SR_KEPT_FULL_MAX - known->n_full;
    update->range_space = SR_KEPT_RANGES_MAX - known->n_ranges;
    strongroom__kept_backups__init(&update->next);
    update->next.version = known->version + 1;
    update->next.expired_ms = known->expired_ms;
    update->next.full = update->full_pointers;
    update->next.ranges = update->range_pointers;
    for (size_t i = 0; i < count; i++) {
        SR_TRY(review_cluster(update, catalog, clusters[i], err));
    }
    if (update->has_changed) {
        /* If the disk has gone meanwhile, the listings were empty. This call then fails. */
        SR_TRY(
            sr_backup_list_announced(task->context, task->config, task->target, &announced, err));
        *ret_is_current = propose(update);
    }
    return SR_OK;
}
