/* SPDX-License-Identifier: Apache-2.0
 *
 * Notices inherited full backups that disappear from a target (decision 0499). After a takeover,
 * they are the store's long-term archive, but the catalog has no entry for each, so the existence
 * check does not cover them. Every voter also deletes them as they expire, so a lower count shows
 * nothing. Instead:
 *
 * 1. Each survey remembers the inherited backups that the retention rules keep.
 * 2. If the next survey lacks one, and the rules would still keep it, a loss is suspected.
 * 3. If a further survey agrees, the loss is reported. That delay lets this member learn of a new
 *    backup or policy, for which another member has rightly deleted the backup.
 *
 * The list is only in memory, so a member misses what is deleted between its last survey before a
 * restart and its first one afterward.
 */
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "node/backup/protection/repair_report.h"
#include "node/backup/remainder/survey.h"
#include "node/backup/retention.h"

/* A time after all backups. The rules that depend on the time then keep no inherited backup, and
 * only those by count and by calendar remain. That is needed because the base of the incremental
 * backups moves, and can reach a backup that has rightly been deleted. */
#define AFTER_ALL_MS (UINT64_MAX / 2)

struct expected {
    uint64_t cluster_id;
    struct sr_retained backup;
    bool is_suspected; /* the last survey has not found it */
};

static bool is_same(const struct sr_retained *a, const struct sr_retained *b)
{
    return a->sequence == b->sequence && a->revision == b->revision;
}

/* @list has elements of struct sr_retained. */
static bool includes(const struct sr_buf *list, const struct sr_retained *backup)
{
    const struct sr_retained *each = (const void *)list->data;
    for (size_t i = 0; i < list->size / sizeof(*each); i++) {
        if (is_same(&each[i], backup)) {
            return true;
        }
    }
    return false;
}

static const struct expected *find_expected(const struct sr_survey_task *task, uint64_t cluster_id,
                                            const struct sr_retained *backup)
{
    const struct expected *each = (const void *)task->expected.data;
    for (size_t i = 0; i < task->expected.size / sizeof(*each); i++) {
        if (each[i].cluster_id == cluster_id && is_same(&each[i].backup, backup)) {
            return &each[i];
        }
    }
    return NULL;
}

static int compare_sequences(const void *a, const void *b)
{
    const struct sr_retained *left = a;
    const struct sr_retained *right = b;
    return (left->sequence > right->sequence) - (left->sequence < right->sequence);
}

/* Fills the empty @out with the listed and the expected backups of @cluster, followed by this
 * cluster's own, and applies the retention rules. Returns how many are of @cluster. */
static size_t decide(const struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog,
                     const struct sr_superseded *cluster, struct sr_buf *out)
{
    const struct expected *each = (const void *)task->expected.data;
    if (cluster->full.size > 0) {
        sr_buf_append(out, cluster->full.data, cluster->full.size);
    }
    for (size_t i = 0; i < task->expected.size / sizeof(*each); i++) {
        if (each[i].cluster_id == cluster->entry.cluster_id &&
            !includes(&cluster->full, &each[i].backup)) {
            sr_buf_append(out, &each[i].backup, sizeof(each[i].backup));
        }
    }
    size_t theirs = out->size / sizeof(struct sr_retained);
    if (theirs == 0) {
        return 0;
    }
    qsort(out->data, theirs, sizeof(struct sr_retained), compare_sequences);
    for (size_t i = 0; i < catalog->n_entry; i++) {
        struct sr_retained own = sr_retained_of(catalog->entry[i]);
        if (strcmp(catalog->entry[i]->target, task->config->name) == 0) {
            sr_buf_append(out, &own, sizeof(own));
        }
    }
    (void)sr_retention_decide(task->context->config, (void *)out->data,
                              out->size / sizeof(struct sr_retained), AFTER_ALL_MS);
    return theirs;
}

/* Returns whether the loss needs no further report. */
static bool report_loss(const struct sr_survey_task *task, const struct sr_superseded *cluster,
                        const struct sr_retained *backup)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(cluster->entry.cluster_id, SR_ARCHIVE_FULL, backup->sequence, backup->revision,
                   includes(&cluster->full, backup) ? SR_OBJECT_MANIFEST : SR_OBJECT_ARCHIVE, name);
    sr_log(SR_LOG_ERROR, "backup", "inherited backup is missing from the target",
           "target=%s object=%s", task->config->name, name);
    return sr_target_record_lost_object(task->context, task->config, name);
}

/* Appends the backups that the next survey should find of @cluster to @next. Returns whether a loss
 * is still open. */
static bool check_cluster(const struct sr_survey_task *task,
                          const Strongroom__BackupCatalog *catalog,
                          const struct sr_superseded *cluster, struct sr_buf *next)
{
    SR_AUTO(sr_buf_close) struct sr_buf decided = {0};
    size_t count = decide(task, catalog, cluster, &decided);
    const struct sr_retained *list = (const void *)decided.data;
    /* A remainder may be forged, and an operator may then rightly delete it. */
    bool is_inherited = sr_backup_remainder(catalog, &cluster->entry) == SR_REMAINDER_NONE;
    bool is_open = false;
    for (size_t i = 0; i < count; i++) {
        const struct expected *known = find_expected(task, cluster->entry.cluster_id, &list[i]);
        if (!list[i].keep || (known == NULL && !is_inherited)) {
            continue;
        }
        bool is_missing =
            !includes(&cluster->full, &list[i]) || !includes(&cluster->full_manifests, &list[i]);
        if (is_missing &&
            (known == NULL || (known->is_suspected && report_loss(task, cluster, &list[i])))) {
            continue;
        }
        struct expected expected = {cluster->entry.cluster_id, list[i], is_missing};
        sr_buf_append(next, &expected, sizeof(expected));
        is_open |= is_missing;
    }
    return is_open;
}

bool sr_survey_check_losses(struct sr_survey_task *task, struct sr_superseded *const *clusters,
                            size_t count)
{
    /* The survey's own catalog may lack a backup that was made during the listings. */
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(task->context->store);
    struct sr_buf next = {0};
    bool is_open = false;
    for (size_t i = 0; i < count; i++) {
        is_open |= check_cluster(task, catalog, clusters[i], &next);
    }
    sr_buf_close(&task->expected);
    task->expected = next;
    return is_open;
}
