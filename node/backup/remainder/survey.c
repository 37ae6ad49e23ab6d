/* SPDX-License-Identifier: Apache-2.0
 *
 * Surveys what superseded clusters have left at one backup target (decision 0205). Those are the
 * clusters that this one has replaced by a takeover: a restore, a recovery, or a promotion.
 *
 * Their subject keys, which encrypt the records of each person, must be deleted, or no erasure
 * could complete. That is allowed if their backups are inherited, which means that this cluster has
 * their contents or has given them up. Anything else is a remainder. It can have records or legal
 * holds that this cluster lacks, so it is kept, and reported to the replicated catalog.
 *
 *   find the clusters ──► list each ──► inherited, and is it safe? ──► delete ──► report
 *
 * A deletion is safe once this cluster can be restored from the same target, so that the target
 * still has every record with its key. Nothing is deleted while another cluster of the store is
 * running. That happens if a takeover was not signed by a key that the old cluster accepts.
 */
#include "node/backup/remainder/survey.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/erasure/subject_keys.h"
#include "node/backup/erasure/undeletable.h"
#include "node/backup/takeover/empty_target.h"
#include "node/backup/takeover/fence.h"
#include "proto/command.h"
#include "proto/message.h"
#include "storage/backup/subject_keys.h"
#include "storage/backup/takeover/delete_markers.h"
#include "storage/state/backup/protection.h"
#include "storage/target/deletion_check.h"

#define MS_NS UINT64_C(1000000)
/* The interval of surveys when nothing has changed or failed. Those mainly let backups expire. */
#define SURVEY_INTERVAL_MS UINT64_C(3600000)
/* Limits the memory and the requests of a survey. It is more than the catalog can list, because a
 * cluster stays announced after all of its backups have expired. */
#define CLUSTERS_MAX 1024

int sr_survey_open(struct sr_survey_task *task, const struct sr_backup_context *context,
                   const struct sr_announcer *announcer, struct sr_err *err)
{
    const struct sr_config_target *config = announcer->config;
    *task = (struct sr_survey_task){.context = context, .config = config, .announcer = announcer};
    return sr_backup_open_target(context, config, &task->target, &task->separate_target, err);
}

void sr_survey_cancel(struct sr_survey_task *task)
{
    sr_target_cancel(task->target);
    if (task->separate_target != NULL) {
        sr_target_cancel(task->separate_target);
    }
}

void sr_survey_close(struct sr_survey_task *task)
{
    sr_target_close(task->target);
    sr_target_close(task->separate_target);
    task->target = task->separate_target = NULL;
}

/* ---- Finding the clusters ---- */

struct survey {
    struct sr_survey_task *task;
    const Strongroom__BackupCatalog *catalog;
    struct sr_superseded *clusters[CLUSTERS_MAX]; /* in no order */
    size_t count;
    bool has_omitted; /* a further cluster did not fit */
    /* The clusters whose subject keys this survey has deleted. A report that names one enters the
     * audit log, so it is proposed even if it changes nothing else. */
    uint64_t deleted_keys_of[CLUSTERS_MAX];
    size_t deleted_count;
    /* Whether check_deletion has run. It reads the target, so it runs at most once in a survey. */
    bool is_checked;
    struct sr_err rejection; /* the result of that */
    /* The next survey is due soon: subject keys are left that should be deleted, for which erasures
     * wait, or another member has changed the list of inherited backups. */
    bool must_retry;
    /* The catalog lists the inherited backups as this survey has found them (kept.c). */
    bool is_kept_current;
    /* Only for has_late_keys, which runs too often to list a week of soft-deleted copies. */
    bool skips_soft_deleted;
    /* Why soft-deleted copies could not be listed. No keys count as gone then. */
    struct sr_err unverified;
    /* Those of the catalog's unchecked_ends whose last backups the target lacks. */
    uint64_t missing_backups_of[SR_UNCHECKED_ENDS_MAX];
    size_t missing_count;
    /* The clusters that must become former key holders. */
    uint64_t unlisted[SR_ANNOUNCED_MAX];
    size_t unlisted_count;
};

static struct survey *survey_new(struct sr_survey_task *task,
                                 const Strongroom__BackupCatalog *catalog)
{
    struct survey *survey = sr_zalloc(sizeof(*survey));
    survey->task = task;
    survey->catalog = catalog;
    return survey;
}

static void survey_free(struct survey *survey)
{
    for (size_t i = 0; i < survey->count; i++) {
        sr_superseded_close(survey->clusters[i]);
        sr_free(survey->clusters[i]);
    }
    sr_free(survey);
}
SR_DEFINE_AUTO_PTR(survey_free, struct survey *);

static struct sr_superseded *find_cluster(const struct survey *survey, uint64_t cluster_id)
{
    for (size_t i = 0; i < survey->count; i++) {
        if (survey->clusters[i]->entry.cluster_id == cluster_id) {
            return survey->clusters[i];
        }
    }
    return NULL;
}

/* Finds or adds the entry for @cluster_id. Returns NULL if there are too many, and for this cluster
 * itself, whose objects can also be stored under another ID than its own. That happens if objects
 * signed by another key were there first. */
static struct sr_superseded *add_cluster(struct survey *survey, uint64_t cluster_id)
{
    const struct sr_survey_task *task = survey->task;
    uint64_t own_id = task->context->cluster_id;
    if (cluster_id == 0 || cluster_id == own_id ||
        cluster_id == sr_backup_prefix_id(survey->catalog, task->config->name, own_id)) {
        return NULL;
    }
    struct sr_superseded *known = find_cluster(survey, cluster_id);
    if (known != NULL) {
        return known;
    }
    if (survey->count == CLUSTERS_MAX) {
        survey->has_omitted = true;
        return NULL;
    }
    struct sr_superseded *added = sr_alloc(sizeof(*added));
    sr_superseded_init(added, task->config->name, cluster_id);
    survey->clusters[survey->count++] = added;
    return added;
}

static void add_soft_deleted(void *arg, const struct sr_subject_keys_name *name)
{
    struct sr_superseded *holder = add_cluster(arg, name->cluster_id);
    if (holder != NULL) {
        holder->entry.has_keys = true;
        sr_undeletable_keep_last(&holder->soft_deleted, name);
    }
}

static int add_key_holders_at(struct survey *survey, struct sr_target *target, uint64_t folder_id,
                              struct sr_err *err)
{
    SR_AUTO(sr_subject_keys_list_close) struct sr_subject_keys_list list = {0};
    bool may_keep_copies = sr_target_lists_soft_deleted(target);
    struct sr_err cause = {0};
    /* In a versioned bucket, a key can remain as an old version that an ordinary listing omits. But
     * not every target allows versions to be listed. */
    if ((may_keep_copies && survey->skips_soft_deleted) ||
        sr_subject_keys_list_versions(target, folder_id, &list, add_soft_deleted, survey, &cause) !=
            SR_OK) {
        survey->unverified = may_keep_copies ? cause : survey->unverified;
        SR_TRY(sr_subject_keys_list(target, folder_id, &list, err));
    }
    for (size_t i = 0; i < list.count; i++) {
        struct sr_superseded *holder = add_cluster(survey, list.names[i].cluster_id);
        if (holder != NULL) {
            holder->entry.has_keys = holder->has_removable_keys = true;
        }
    }
    return SR_OK;
}

/* Adds the other clusters that have stored this one's subject keys. With epoch 0, the erasure state
 * is not initialized, and has no folder of subject keys to look for. */
static int add_key_holders(struct survey *survey, struct sr_err *err)
{
    const struct sr_survey_task *task = survey->task;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(task->context->store);
    if (state->epoch > 0) {
        SR_TRY(add_key_holders_at(survey, task->target, state->lineage, err));
    }
    if (state->epoch > 0 && task->separate_target != NULL) {
        SR_TRY(add_key_holders_at(survey, task->separate_target, state->lineage, err));
    }
    return SR_OK;
}

static void add_announced(void *arg, const Strongroom__Generation *generation)
{
    (void)add_cluster(arg, generation->cluster_id);
}

/* Every cluster announces itself, but anyone can delete an announcement, and the objects of a
 * cluster can be stored under another ID than its own. So the catalog's clusters count too. */
static int find_clusters(struct survey *survey, struct sr_err *err)
{
    const struct sr_survey_task *task = survey->task;
    const Strongroom__BackupCatalog *catalog = survey->catalog;
    struct sr_announced announced;
    SR_TRY(add_key_holders(survey, err));
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (strcmp(catalog->superseded[i]->target, task->config->name) == 0) {
            (void)add_cluster(survey, catalog->superseded[i]->cluster_id);
        }
    }
    SR_TRY(sr_backup_list_announced(task->context, task->config, task->target, &announced, err));
    for (size_t i = 0; i < announced.count; i++) {
        add_announced(survey, &announced.list[i]);
    }
    SR_TRY(sr_delete_markers_each_omitted(task->target,
                                          sr_backup_generation(task->context).store_id, &announced,
                                          add_announced, survey, err));
    for (size_t i = 0; i < catalog->n_inherited; i++) {
        (void)add_cluster(survey, catalog->inherited[i]->cluster_id);
    }
    for (size_t i = 0; i < catalog->n_unchecked_ends; i++) {
        (void)add_cluster(survey, catalog->unchecked_ends[i]->cluster_id);
    }
    const Strongroom__KeptBackups *kept = sr_backup_kept(catalog, task->config->name);
    for (size_t i = 0; i < kept->n_full; i++) {
        (void)add_cluster(survey, kept->full[i]->cluster_id);
    }
    for (size_t i = 0; i < kept->n_ranges; i++) {
        (void)add_cluster(survey, kept->ranges[i]->cluster_id);
    }
    /* An omitted cluster may have a remainder, so nothing may be deleted or reported. */
    if (survey->has_omitted) {
        return sr_err_set(err, SR_LIMIT,
                          "the target names more than %d clusters: delete the invalid "
                          "announcements and subject keys",
                          CLUSTERS_MAX);
    }
    return SR_OK;
}

/* Makes the checks that takeovers have left. They are a part of the target's first final report,
 * for which erasures wait. */
static int finish_checks(struct survey *survey, struct sr_err *err)
{
    const struct sr_survey_task *task = survey->task;
    const Strongroom__BackupCatalog *catalog = survey->catalog;
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, task->config->name, SR_ARCHIVE_FULL);
    if (!task->inputs.are_others_silent || chain == NULL || chain->is_surveyed) {
        return SR_OK;
    }
    SR_TRY(sr_survey_find_unlisted(task, survey->unlisted, &survey->unlisted_count, err));
    for (size_t i = 0; i < catalog->n_unchecked_ends; i++) {
        const Strongroom__UncheckedEnd *end = catalog->unchecked_ends[i];
        bool is_missing = false;
        const struct sr_superseded *cluster = find_cluster(survey, end->cluster_id);
        SR_TRY(cluster != NULL ? sr_superseded_check_end(task, cluster, end, &is_missing, err)
                               : SR_OK);
        if (is_missing) {
            survey->missing_backups_of[survey->missing_count++] = end->cluster_id;
        }
    }
    return SR_OK;
}

/* ---- Deleting ---- */

/* Returns this cluster's newest tested full backup, or simply the newest if restore tests are
 * disabled, since nothing could ever be deleted otherwise. Returns NULL if that backup is missing
 * or has failed a test. No older one is tried, which only delays the deletion. */
static const Strongroom__BackupEntry *reliable_backup(const struct sr_survey_task *task,
                                                      const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__BackupEntry *entry =
        sr_backup_newest(catalog, task->config->name, task->context->config->restore_test_enabled);
    return entry != NULL && entry->missing_ms == 0 && (entry->test_passed || entry->tested_ms == 0)
               ? entry
               : NULL;
}

/* SR_NOT_FOUND: the manifest or the archive of @entry is not at the target. */
static int check_exists(const struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog,
                        const Strongroom__BackupEntry *entry, struct sr_err *err)
{
    uint64_t prefix_id =
        sr_backup_prefix_id(catalog, task->config->name, task->context->cluster_id);
    for (size_t i = 0; i < 2; i++) {
        struct sr_target_object object;
        char name[SR_OBJECT_NAME_BYTES_MAX];
        sr_object_name(prefix_id, SR_ARCHIVE_FULL, entry->sequence, entry->revision,
                       i == 0 ? SR_OBJECT_MANIFEST : SR_OBJECT_ARCHIVE, name);
        SR_TRY(sr_target_head(task->target, name, &object, err));
    }
    return SR_OK;
}

/* Checks that this cluster could be restored from the target. Returns SR_AGAIN if the target lacks
 * a reliable backup, or if @keys lacks the subject keys. The catalog does not show that, because
 * anyone with the target's credentials can delete them. */
static int check_restorable(const struct sr_survey_task *task,
                            const Strongroom__BackupCatalog *catalog, struct sr_target *keys,
                            struct sr_err *err)
{
    const Strongroom__BackupEntry *entry = reliable_backup(task, catalog);
    int status = entry != NULL ? check_exists(task, catalog, entry, err) : SR_NOT_FOUND;
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_AGAIN,
                          "this cluster has no tested full backup at the target yet");
    }
    SR_TRY(status);
    struct sr_key_target to = sr_key_target_of(task->context, task->config, keys, NULL);
    SR_AUTO(sr_page_cache_close) struct sr_page_cache cache = {0};
    return sr_subject_keys_check(&to, &cache, NULL, err);
}

/* SR_AGAIN, or the target's error: nothing may be deleted yet. */
static int check_deletion(const struct survey *survey, struct sr_err *err)
{
    const struct sr_survey_task *task = survey->task;
    /* The keys of a remainder's records need not be under its own ID. A cluster that had inherited
     * it has deleted those, and its own are then the last copy. */
    for (size_t i = 0; i < survey->count; i++) {
        const Strongroom__SupersededBackups *entry = &survey->clusters[i]->entry;
        if (sr_backup_remainder(survey->catalog, entry) != SR_REMAINDER_NONE) {
            return sr_err_set(err, SR_AGAIN,
                              "the remainder of cluster %016" PRIx64 " may need them",
                              entry->cluster_id);
        }
    }
    /* A running cluster can still store records and legal holds that need its keys. */
    if (!task->inputs.are_others_silent) {
        return sr_err_set(err, SR_AGAIN, "another cluster of this store may still be running");
    }
    /* The old keys may be the last copy of an erased subject's key. That must stay until every
     * target and standby region has the erasure, so that no takeover can lack it (decision
     * 0204). */
    if (!sr_erasures_are_witnessed(task->context)) {
        return sr_err_set(err, SR_AGAIN, "an erasure is not witnessed yet");
    }
    return check_restorable(task, survey->catalog,
                            task->separate_target != NULL ? task->separate_target : task->target,
                            err);
}

/* Stores @text as printable ASCII, because it may quote the target's server. */
static void set_error(struct sr_superseded *cluster, const char *text)
{
    memset(cluster->error, 0, sizeof(cluster->error));
    for (size_t i = 0; text[i] != 0 && i + 1 < sizeof(cluster->error); i++) {
        cluster->error[i] = (char)(text[i] < ' ' || text[i] > '~' ? '?' : text[i]);
    }
}

static bool may_soft_delete(const struct sr_survey_task *task)
{
    return sr_target_lists_soft_deleted(task->target) ||
           (task->separate_target != NULL && sr_target_lists_soft_deleted(task->separate_target));
}

/* For a @cluster whose keys have been removed: reports them as deleted, unless they may still be
 * restored. */
static void record_removal(struct survey *survey, struct sr_superseded *cluster)
{
    struct sr_err reason = survey->unverified;
    if (cluster->soft_deleted.text[0] != 0) {
        sr_undeletable_describe(&cluster->soft_deleted, &reason);
    }
    cluster->entry.has_keys = reason.status != SR_OK;
    if (cluster->entry.has_keys) {
        set_error(cluster, reason.text);
        return;
    }
    survey->deleted_keys_of[survey->deleted_count++] = cluster->entry.cluster_id;
    sr_log(SR_LOG_INFO, "backup", "deleted the subject keys of a superseded cluster",
           "target=%s cluster=%016" PRIx64, survey->task->config->name, cluster->entry.cluster_id);
}

static int delete_keys(struct survey *survey, struct sr_superseded *cluster, struct sr_err *err)
{
    uint64_t until_ms = 0;
    int status = sr_superseded_delete_keys(survey->task, cluster->entry.cluster_id, &until_ms, err);
    /* A member of 0.9.0 would fail on the field. */
    if (status == SR_EXISTS && sr_keys_are_protected(survey->task->context)) {
        cluster->entry.keys_locked_until_ms = until_ms;
    }
    SR_TRY(status);
    if (may_soft_delete(survey->task)) {
        /* A separate survey, because this one must not gain a cluster that it has not checked. */
        SR_AUTO_PTR(survey_free) struct survey *after = survey_new(survey->task, survey->catalog);
        const struct sr_superseded *left = add_cluster(after, cluster->entry.cluster_id);
        SR_TRY(add_key_holders(after, err));
        if (left == NULL || left->has_removable_keys) {
            return sr_err_set(err, SR_AGAIN, "the target still lists them after their deletion");
        }
        cluster->soft_deleted = left->soft_deleted;
        survey->unverified =
            after->unverified.status != SR_OK ? after->unverified : survey->unverified;
    }
    cluster->has_removable_keys = false;
    record_removal(survey, cluster);
    return SR_OK;
}

/* Follows keys that were removed before this survey, until soft delete has discarded them. */
static void review_soft_deleted(struct survey *survey, struct sr_superseded *cluster)
{
    const Strongroom__SupersededBackups *known =
        sr_backup_superseded(survey->catalog, cluster->entry.target, cluster->entry.cluster_id);
    if (may_soft_delete(survey->task) && !cluster->has_removable_keys &&
        (cluster->entry.has_keys || (known != NULL && known->has_keys))) {
        record_removal(survey, cluster);
    }
}

static int delete_inherited(struct survey *survey, struct sr_superseded *cluster,
                            struct sr_err *err)
{
    const struct sr_survey_task *task = survey->task;
    if (!survey->is_checked) {
        survey->is_checked = true;
        (void)check_deletion(survey, &survey->rejection);
    }
    if (survey->rejection.status != SR_OK) {
        *err = survey->rejection;
        return err->status;
    }
    if (cluster->has_removable_keys) {
        SR_TRY(delete_keys(survey, cluster, err));
    }
    if (!survey->is_kept_current) {
        return SR_OK;
    }
    SR_TRY(sr_superseded_expire(task, survey->catalog, cluster, err));
    /* Backups may have expired, and the report must show what is left. */
    return cluster->entry.backups > 0 ? sr_superseded_list(task, survey->catalog, cluster, err)
                                      : SR_OK;
}

/* Deletes what may be deleted of @cluster. A failure to delete is reported with the entry. Only a
 * failure to list fails the survey, because the entry could then hide a remainder. */
static int review(struct survey *survey, struct sr_superseded *cluster, struct sr_err *err)
{
    struct sr_err cause = {0};
    if (sr_backup_remainder(survey->catalog, &cluster->entry) != SR_REMAINDER_NONE) {
        return SR_OK;
    }
    review_soft_deleted(survey, cluster);
    if (delete_inherited(survey, cluster, &cause) == SR_OK) {
        return SR_OK;
    }
    /* A lock lasts for days, and each survey lists all backups of the cluster. */
    survey->must_retry = survey->must_retry ||
                         (cluster->has_removable_keys && cluster->entry.keys_locked_until_ms == 0);
    /* A deletion that merely has to wait is worth reporting only if it delays erasures. */
    if (cluster->has_removable_keys || cause.status != SR_AGAIN) {
        set_error(cluster, cause.text);
    }
    /* The deletion may have failed in its own listing, and left the entry incomplete. After a
     * rejection, no deletion has begun, so the first listing is still valid. */
    return survey->rejection.status != SR_OK
               ? SR_OK
               : sr_superseded_list(survey->task, survey->catalog, cluster, err);
}

/* ---- Reporting ---- */

/* Whether @report would change nothing. Every voter surveys each target repeatedly, and would
 * otherwise add a log entry each time. */
static bool is_in_catalog(const Strongroom__BackupCatalog *catalog,
                          const Strongroom__BackupSurvey *report)
{
    SR_AUTO(sr_buf_close) struct sr_buf found = {0};
    SR_AUTO(sr_buf_close) struct sr_buf listed = {0};
    size_t listed_count = 0;
    for (size_t i = 0; i < report->n_superseded; i++) {
        const Strongroom__SupersededBackups *known =
            sr_backup_superseded(catalog, report->target, report->superseded[i]->cluster_id);
        sr_message_append(&found, &report->superseded[i]->base);
        if (known != NULL) {
            sr_message_append(&listed, &known->base);
        }
    }
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        listed_count += strcmp(catalog->superseded[i]->target, report->target) == 0;
    }
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, report->target, SR_ARCHIVE_FULL);
    return listed_count == report->n_superseded && report->n_deleted_keys_of == 0 &&
           report->n_unlisted_clusters == 0 &&
           (!report->is_final || (chain != NULL && chain->is_surveyed)) &&
           sr_bytes_equal(sr_buf_bytes(&found), sr_buf_bytes(&listed));
}

/* Proposes the result, unless the catalog has the same. */
static int report(struct survey *survey, struct sr_err *err)
{
    const struct sr_survey_task *task = survey->task;
    const struct sr_backup_env *env = &task->context->env;
    Strongroom__SupersededBackups *entries[CLUSTERS_MAX];
    Strongroom__BackupSurvey result = STRONGROOM__BACKUP_SURVEY__INIT;
    result.target = task->config->name;
    result.superseded = entries;
    /* A cluster that is still running can store further backups, with further legal holds. If the
     * takeover has missed a source, erasures wait for a final report. */
    result.is_final = task->inputs.are_others_silent;
    result.deleted_keys_of = survey->deleted_keys_of;
    result.n_deleted_keys_of = survey->deleted_count;
    result.missing_backups_of = survey->missing_backups_of;
    result.n_missing_backups_of = survey->missing_count;
    result.unlisted_clusters = survey->unlisted;
    result.n_unlisted_clusters = survey->unlisted_count;
    for (size_t i = 0; i < survey->count; i++) {
        Strongroom__SupersededBackups *entry = &survey->clusters[i]->entry;
        /* A cluster that has no keys here, and was never seen with backups, needs none of the
         * catalog's limited entries. */
        if (entry->newest_ms != 0 || entry->n_newest > 0 || entry->has_keys) {
            entries[result.n_superseded++] = entry;
        }
    }
    /* The catalog holds no more, and a shortened report could omit a remainder. */
    if (result.n_superseded > SR_SUPERSEDED_MAX) {
        return sr_err_set(err, SR_LIMIT, "the target has objects of more than %d other clusters",
                          SR_SUPERSEDED_MAX);
    }
    /* The catalog is read again, because another voter may have reported during this survey. */
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(task->context->store);
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(SURVEY, survey, &result);
    enum sr_api_error error =
        is_in_catalog(catalog, &result) ? SR_API_NONE : env->change(env->arg, &change);
    return error == SR_API_NONE ? SR_OK : sr_err_set(err, SR_AGAIN, "%s", sr_api_error_text(error));
}

static int run_survey(struct survey *survey, struct sr_err *err)
{
    const struct sr_survey_task *task = survey->task;
    struct sr_announced announced;
    SR_TRY(find_clusters(survey, err));
    /* All clusters are listed before anything is deleted, because a remainder of any of them
     * prevents every deletion. */
    for (size_t i = 0; i < survey->count; i++) {
        SR_TRY(sr_superseded_list(task, survey->catalog, survey->clusters[i], err));
        sr_superseded_read_dates(task, survey->catalog, survey->clusters[i]);
    }
    SR_TRY(finish_checks(survey, err)); /* before any backup expires */
    SR_TRY(sr_survey_update_kept(task, survey->catalog, survey->clusters, survey->count,
                                 &survey->is_kept_current, err));
    survey->must_retry = !survey->is_kept_current;
    for (size_t i = 0; i < survey->count; i++) {
        SR_TRY(review(survey, survey->clusters[i], err));
    }
    /* If the disk has gone meanwhile, the listings were empty, and would show no remainder. This
     * call fails for a target that has lost everything. */
    SR_TRY(sr_backup_list_announced(task->context, task->config, task->target, &announced, err));
    return report(survey, err);
}

/* ---- Steps ---- */

/* Makes a survey due if its inputs have changed. Otherwise a deletion that has become possible
 * could wait for an hour, and erasures with it. */
static void watch_inputs(struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__BackupEntry *reliable = reliable_backup(task, catalog);
    struct sr_survey_inputs now = {.inherited = catalog->n_inherited,
                                   .backup_sequence = reliable != NULL ? reliable->sequence : 0,
                                   .are_others_silent =
                                       sr_announcer_summary(task->announcer).are_others_silent,
                                   .are_erasures_witnessed = true};
    for (size_t i = 0; i < catalog->n_inherited; i++) {
        /* A discard can change an existing entry, which the number of entries would not show. */
        now.inherited += catalog->inherited[i]->has_records;
    }
    /* Erasures are watched only while inherited keys wait for their deletion. Otherwise each
     * erasure would cause a survey, for as long as the old backups are retained. */
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (catalog->superseded[i]->has_keys &&
            sr_backup_remainder(catalog, catalog->superseded[i]) == SR_REMAINDER_NONE) {
            now.are_erasures_witnessed = sr_erasures_are_witnessed(task->context);
        }
    }
    if (now.inherited != task->inputs.inherited ||
        now.backup_sequence != task->inputs.backup_sequence ||
        now.are_others_silent != task->inputs.are_others_silent ||
        now.are_erasures_witnessed != task->inputs.are_erasures_witnessed) {
        task->survey_ns = 0;
    }
    task->inputs = now;
}

/* Whether the target has subject keys that the catalog does not list as a remainder. An upload that
 * was in flight during the takeover can arrive after the others were deleted, and it may have keys
 * that have been erased since. Listing only the keys is much cheaper than a survey. */
static bool has_late_keys(struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(task->context->store);
    SR_AUTO_PTR(survey_free) struct survey *survey = survey_new(task, catalog);
    survey->skips_soft_deleted = true;
    /* Before the first erasure, late keys cannot expose an erased subject, so they can wait for the
     * next survey. A failed listing is repeated at the next check, and the next survey reports an
     * error that lasts. */
    if (state->erasures == 0 || add_key_holders(survey, &(struct sr_err){0}) != SR_OK) {
        return false;
    }
    for (size_t i = 0; i < survey->count; i++) {
        const Strongroom__SupersededBackups *known = sr_backup_superseded(
            catalog, task->config->name, survey->clusters[i]->entry.cluster_id);
        if (known == NULL || !known->has_keys ||
            (sr_backup_remainder(catalog, known) == SR_REMAINDER_NONE &&
             known->keys_locked_until_ms <= sr_clock_wall_ms())) {
            return true;
        }
    }
    return false;
}

/* Makes a survey due when the lock of inherited keys has expired, once for each such date. */
static void watch_locks(struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog)
{
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        uint64_t until_ms = catalog->superseded[i]->keys_locked_until_ms;
        if (until_ms > task->unlocked_ms && until_ms < sr_clock_wall_ms()) {
            task->unlocked_ms = until_ms;
            task->survey_ns = 0;
        }
    }
}

static void run_due(struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t retry_ns = now_ns + task->context->config->claim_timeout_ms * MS_NS;
    watch_inputs(task, catalog);
    watch_locks(task, catalog);
    if (now_ns >= task->late_keys_ns && now_ns < task->survey_ns) {
        task->late_keys_ns = retry_ns;
        task->survey_ns = has_late_keys(task, catalog) ? 0 : task->survey_ns;
    }
    if (now_ns < task->survey_ns) {
        return;
    }
    SR_AUTO_PTR(survey_free) struct survey *survey = survey_new(task, catalog);
    struct sr_err err = {0};
    int status = run_survey(survey, &err);
    if (status != SR_OK && status != SR_CLOSED && !task->has_failed) {
        sr_log(SR_LOG_WARN, "backup", "failed to survey the superseded clusters; retrying",
               "target=%s reason=\"%s\"", task->config->name, err.text);
    }
    task->has_failed = status != SR_OK;
    /* Erasures can be waiting for a failed survey, for the deletion of keys, or for a final report,
     * so those cases do not wait for the hourly survey. */
    task->survey_ns = status != SR_OK || survey->must_retry || !task->inputs.are_others_silent
                          ? retry_ns
                          : now_ns + SURVEY_INTERVAL_MS * MS_NS;
}

/* The first cluster of a store has superseded none. It can still find the keys of a restore that it
 * has ignored, which the uploader of its own keys reports as an error. */
static bool may_have_others(const struct sr_survey_task *task,
                            const Strongroom__BackupCatalog *catalog)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(task->context->store);
    const char *error = sr_erasure_target(state, task->config->name)->error;
    return sr_backup_generation(task->context).number > 1 || catalog->n_superseded > 0 ||
           (error[0] != 0 && !sr_undeletable_is_reason(error));
}

void sr_survey_step(struct sr_survey_task *task)
{
    const struct sr_backup_context *context = task->context;
    /* Only a node that may make backups deletes anything: a voter with a leader, outside a
     * rehearsal. */
    if (context->env.rank(context->env.arg) == SR_RANK_NONE) {
        return;
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    /* The catalog marks a target as surveyed in its chain of full backups, so that must exist. */
    if (sr_backup_chain(catalog, task->config->name, SR_ARCHIVE_FULL) != NULL &&
        may_have_others(task, catalog)) {
        run_due(task, catalog);
    }
}
