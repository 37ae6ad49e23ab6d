/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports the objects of related clusters to the catalog, and deletes those of adopted ones.
 *
 *   discover ──► count ──► adopted? ──► is it safe? ──► delete ──► count ──► report
 *
 * Nothing is deleted while another cluster of the store is running. That happens if a takeover was
 * not signed by a key that the old cluster accepts.
 */
#include "node/backup/related/related.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/erasure/subject_keys.h"
#include "node/backup/takeover/fence.h"
#include "proto/command.h"
#include "storage/backup/manifest.h"
#include "storage/backup/subject_keys.h"
#include "storage/encryption/signed.h"
#include "storage/state/backup/related.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/history/time_search.h"

#define MS_NS              UINT64_C(1000000)
#define REVIEW_INTERVAL_MS UINT64_C(3600000)

int sr_related_open(struct sr_related_task *task, const struct sr_backup_context *context,
                    const struct sr_announcer *announcer, struct sr_err *err)
{
    const struct sr_config_target *config = announcer->config;
    *task = (struct sr_related_task){.context = context, .config = config, .announcer = announcer};
    return sr_backup_open_target(context, config, &task->target, &task->separate_target, err);
}

void sr_related_cancel(struct sr_related_task *task)
{
    sr_target_cancel(task->target);
    if (task->separate_target != NULL) {
        sr_target_cancel(task->separate_target);
    }
}

void sr_related_close(struct sr_related_task *task)
{
    sr_target_close(task->target);
    sr_target_close(task->separate_target);
    task->target = task->separate_target = NULL;
}

/* ---- One related cluster ---- */

/* The newest full backup that a restore can rely on; NULL: there is none. */
static const Strongroom__BackupEntry *reliable_backup(const struct sr_related_task *task,
                                                      const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__BackupEntry *entry =
        sr_backup_newest(catalog, task->config->name, task->context->config->restore_test_enabled);
    return entry != NULL && entry->missing_ms == 0 && (entry->test_passed || entry->tested_ms == 0)
               ? entry
               : NULL;
}

/* SR_NOT_FOUND: the manifest or the archive of @entry is not at the target. */
static int check_exists(const struct sr_related_task *task,
                        const Strongroom__BackupCatalog *catalog,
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

/* SR_AGAIN: the target lacks a reliable backup, or @keys the subject keys. The catalog does not
 * show that, as the related cluster may have adopted them first. */
static int check_restorable(const struct sr_related_task *task,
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
    struct sr_key_target to = {task->context, task->config, keys, NULL};
    SR_AUTO(sr_page_cache_close) struct sr_page_cache cache = {0};
    return sr_subject_keys_check(&to, &cache, err);
}

/* @catalog must have a full backup at @target. */
static const Strongroom__BackupEntry *oldest_backup(const Strongroom__BackupCatalog *catalog,
                                                    const char *target)
{
    size_t i = 0;
    while (i < catalog->n_entry && strcmp(catalog->entry[i]->target, target) != 0) {
        i++;
    }
    sr_check(i < catalog->n_entry);
    return catalog->entry[i];
}

/* Voters that were rolled back reuse revisions, so only the commit time identifies the history of
 * the manifest of @parts. Any signer is accepted, because the result can only prevent a deletion.
 */
static int is_of_another_history(const struct sr_related_task *task,
                                 const struct sr_object_parts *parts, bool *ret, struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    size_t size = 0;
    struct sr_err ignored = {0};
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, name);
    SR_TRY(sr_target_get_bytes(task->target, name, SR_SIGNED_BYTES_MAX, &data, &size, err));
    const struct sr_manifest_expect expect = {.name = name, .cluster_id = parts->cluster_id};
    *ret =
        sr_manifest_open((struct sr_bytes){data, size}, &expect, &manifest, &ignored) == SR_OK &&
        sr_history_lacks(task->context->store, parts->revision, manifest->body->newest_change_ms);
    return SR_OK;
}

/* SR_EXISTS: the backups in @survey may have writes or audit entries that this cluster lacks. */
static int check_nothing_is_lost(const struct sr_related_task *task,
                                 const Strongroom__BackupCatalog *catalog,
                                 const Strongroom__BackupRelated *related,
                                 const struct sr_related_survey *survey, struct sr_err *err)
{
    const Strongroom__BackupEntry *oldest = oldest_backup(catalog, task->config->name);
    bool is_forced = related->forced && (related->forced_until_ms == 0 ||
                                         survey->newest_ms <= related->forced_until_ms);
    if (survey->backups == 0 || is_forced) {
        return SR_OK;
    }
    if (!related->is_predecessor) {
        return sr_err_set(
            err, SR_EXISTS,
            "this cluster does not descend from it, and may lack writes in its backups");
    }
    /* Every revision after this cluster's oldest backup is its own. */
    bool is_lost = survey->newest.revision > oldest->revision;
    if (!is_lost) {
        SR_TRY(sr_backup_is_revision_lost(task->context->store, survey->newest.revision, &is_lost,
                                          err));
    }
    if (!is_lost && survey->newest.revision != 0) {
        SR_TRY(is_of_another_history(task, &survey->newest, &is_lost, err));
    }
    return is_lost ? sr_err_set(
                         err, SR_EXISTS,
                         "its backups have writes that this cluster lacks, up to revision %" PRId64,
                         survey->newest.revision)
                   : SR_OK;
}

/* SR_EXISTS: the request is rejected. */
static int adopt(struct sr_related_task *task, const Strongroom__BackupCatalog *catalog,
                 const Strongroom__BackupRelated *related, struct sr_related_survey *survey,
                 struct sr_err *err)
{
    struct sr_target *keys = task->separate_target != NULL ? task->separate_target : task->target;
    if (!sr_announcer_summary(task->announcer).are_others_silent) {
        return sr_err_set(err, SR_AGAIN, "another cluster of this store may still be running");
    }
    SR_TRY(check_restorable(task, catalog, keys, err));
    SR_TRY(check_nothing_is_lost(task, catalog, related, survey, err));
    SR_TRY(sr_related_delete(task, catalog, related, survey, err));
    return sr_related_survey(task, related->cluster_id, survey, err);
}

/* Proposes @next, unless the catalog has the same. */
static bool report(const struct sr_related_task *task, Strongroom__BackupRelated *next)
{
    const struct sr_backup_context *context = task->context;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    const Strongroom__BackupRelated *known =
        sr_backup_related(catalog, next->target, next->cluster_id);
    bool is_known = known != NULL && known->backups == next->backups &&
                    known->newest_ms >= next->newest_ms && known->handled >= next->handled &&
                    (!known->adopted || strcmp(known->error, next->error) == 0);
    if (!is_known && next->error[0] != 0) {
        sr_log(SR_LOG_WARN, "backup", "failed to adopt the objects of a related cluster",
               "target=%s cluster=%016" PRIx64 " reason=\"%s\"", next->target, next->cluster_id,
               next->error);
    }
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(REPORT_RELATED, report_related, next);
    return is_known || context->env.change(context->env.arg, &change) == SR_API_NONE;
}

/* Returns false if it must be retried. */
static bool review(struct sr_related_task *task, const Strongroom__BackupCatalog *catalog,
                   const Strongroom__BackupRelated *related)
{
    struct sr_related_survey survey = {0};
    Strongroom__BackupRelated next = *related;
    char error[SR_BACKUP_REASON_BYTES_MAX] = "";
    struct sr_err err = {0};
    int status = sr_related_survey(task, related->cluster_id, &survey, &err);
    next.newest_ms = survey.newest_ms;
    bool is_counted = status == SR_OK;
    if (is_counted && related->adopted) {
        status = adopt(task, catalog, related, &survey, &err);
    }
    bool is_handled = status == SR_OK || status == SR_EXISTS;
    for (size_t i = 0; status != SR_OK && err.text[i] != 0 && i + 1 < sizeof(error); i++) {
        error[i] = (char)(err.text[i] < ' ' || err.text[i] > '~'
                              ? '?'
                              : err.text[i]); /* it may quote the server */
    }
    next.backups = is_counted && is_handled ? survey.backups : related->backups;
    next.handled = is_handled && related->adopted ? related->requests : 0;
    next.error = error;
    sr_buf_close(&survey.full);
    bool has_news = status != SR_CLOSED && (is_counted || related->adopted);
    return has_news && report(task, &next) && is_handled;
}

/* ---- Discovery ---- */

/* Adds @cluster_id to the catalog, unless @catalog has it or is full. False: the proposal failed.
 */
static bool add(const struct sr_backup_context *context, const Strongroom__BackupCatalog *catalog,
                char *target, uint64_t cluster_id, bool is_predecessor)
{
    Strongroom__BackupRelated related = STRONGROOM__BACKUP_RELATED__INIT;
    const Strongroom__BackupRelated *known = sr_backup_related(catalog, target, cluster_id);
    if (cluster_id == 0 || cluster_id == context->cluster_id ||
        (known != NULL ? known->is_predecessor || !is_predecessor
                       : catalog->n_related == SR_BACKUP_RELATED_MAX)) {
        return true;
    }
    related.target = target;
    related.cluster_id = cluster_id;
    related.is_predecessor = is_predecessor;
    related.backups = known != NULL ? known->backups : 0;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(REPORT_RELATED, report_related, &related);
    enum sr_api_error error = context->env.change(context->env.arg, &change);
    return error == SR_API_NONE || (is_predecessor && error == SR_API_BACKUP_CATALOG_FULL);
}

int sr_related_add_predecessors(const struct sr_backup_context *context,
                                const Strongroom__BackupCatalog *catalog, char *target,
                                struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(context->store);
    const Strongroom__Lineage *lineage = membership->lineage;
    bool is_added = true;
    for (size_t i = 0; is_added && i < membership->n_previous_clusters; i++) {
        is_added = add(context, catalog, target, membership->previous_clusters[i], true);
    }
    for (size_t i = 0; is_added && lineage != NULL && i < lineage->n_promotions; i++) {
        is_added = add(context, catalog, target, lineage->promotions[i]->from_cluster_id, true);
    }
    return is_added ? SR_OK
                    : sr_err_set(err, SR_AGAIN, "failed to record the cluster's predecessors");
}

static void discover_at(struct sr_related_task *task, const Strongroom__BackupCatalog *catalog,
                        struct sr_target *target, uint64_t lineage)
{
    SR_AUTO(sr_subject_keys_list_close) struct sr_subject_keys_list list = {0};
    struct sr_err ignored = {0};
    bool is_added = sr_subject_keys_list_versions(target, lineage, &list, &ignored) == SR_OK ||
                    sr_subject_keys_list(target, lineage, &list, &ignored) == SR_OK;
    for (size_t i = 0; is_added && i < list.count; i++) {
        const Strongroom__BackupRelated *known =
            sr_backup_related(catalog, task->config->name, list.names[i].cluster_id);
        if (known != NULL && known->adopted) {
            task->review_ns = 0;
        }
        is_added = (i > 0 && list.names[i].cluster_id == list.names[i - 1].cluster_id) ||
                   add(task->context, catalog, task->config->name, list.names[i].cluster_id, false);
    }
}

/* Finds other clusters with this one's subject keys, such as an abandoned restore. The uploader of
 * the keys reports an error while there are any. It does not notice an upload of a superseded
 * cluster that was in flight during the takeover, and may have erased keys. */
static void discover(struct sr_related_task *task, const Strongroom__BackupCatalog *catalog)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(task->context->store);
    if (sr_erasure_target(state, task->config->name)->error[0] != 0 ||
        (catalog->n_related > 0 && state->erasures > 0)) {
        discover_at(task, catalog, task->target, state->lineage);
        if (task->separate_target != NULL) {
            discover_at(task, catalog, task->separate_target, state->lineage);
        }
    }
}

/* ---- Steps ---- */

/* Makes a step due if its input has changed. */
static void watch_changes(struct sr_related_task *task, const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__BackupEntry *reliable = reliable_backup(task, catalog);
    uint64_t sequence = reliable != NULL ? reliable->sequence : 0;
    int64_t problems = sr_gauge_read(&sr_store_metrics(task->context->store)->erasure_problems);
    uint64_t requests = catalog->n_related; /* a new entry counts as one */
    for (size_t i = 0; i < catalog->n_related; i++) {
        requests += catalog->related[i]->requests;
    }
    if (requests != task->seen_requests || sequence != task->seen_sequence) {
        task->review_ns = 0;
    }
    if (problems != task->seen_problems) {
        task->discover_ns = 0;
    }
    task->seen_requests = requests;
    task->seen_sequence = sequence;
    task->seen_problems = problems;
}

static void run_due(struct sr_related_task *task, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = task->context;
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t retry_ns = now_ns + context->config->claim_timeout_ms * MS_NS;
    watch_changes(task, catalog);
    if (now_ns >= task->discover_ns) {
        task->discover_ns = retry_ns;
        discover(task, catalog);
    }
    if (now_ns < task->review_ns) {
        return;
    }
    task->review_ns = now_ns + REVIEW_INTERVAL_MS * MS_NS;
    for (size_t i = 0; i < catalog->n_related; i++) {
        if (strcmp(catalog->related[i]->target, task->config->name) == 0 &&
            !review(task, catalog, catalog->related[i])) {
            task->review_ns = retry_ns;
        }
    }
}

void sr_related_step(struct sr_related_task *task)
{
    const struct sr_backup_context *context = task->context;
    if (context->env.rank(context->env.arg) == SR_RANK_NONE) {
        return;
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    if (sr_backup_chain(catalog, task->config->name, SR_ARCHIVE_FULL) != NULL) {
        run_due(task, catalog);
    }
}
