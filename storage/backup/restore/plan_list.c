/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists a target, whose object names give the cluster, kind, sequence, and revision. Also checks
 * that the manifests form chains.
 */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/level.h"
#include "storage/backup/restore/plan_internal.h"

/* One month with an incremental backup every five seconds has half a million. */
#define LISTED_MAX ((size_t)8 * 1000 * 1000)

void sr_plan_warn(struct sr_plan *plan, const char *format, ...)
{
    char text[SR_ERR_TEXT_MAX];
    va_list args;
    if (plan->warning_count == SR_PLAN_WARNINGS_MAX) {
        plan->warnings_dropped++;
        return;
    }
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    plan->warnings[plan->warning_count++] = sr_strdup(text);
}

/* ---- Names ---- */

static struct sr_object_parts *listed(const struct sr_planner *planner, size_t *ret_count)
{
    *ret_count = planner->listed.size / sizeof(struct sr_object_parts);
    return (struct sr_object_parts *)(void *)planner->listed.data;
}

static int add_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct sr_planner *planner = arg;
    struct sr_object_parts parts = {0};
    if (planner->listed.size >= LISTED_MAX * sizeof(parts)) {
        return sr_err_set(err, SR_LIMIT, "%s: there are more than %zu manifests",
                          sr_target_title(planner->target), LISTED_MAX);
    }
    if (sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST) {
        sr_buf_append(&planner->listed, &parts, sizeof(parts));
    }
    planner->has_old_names |= fnmatch("*/snapshots/*.srm", object->name, 0) == 0;
    return SR_OK;
}

/* Sort by cluster and kind. Incremental backups come first, by revision; then full ones, by
 * sequence. */
static int by_cluster_and_kind(const void *a, const void *b)
{
    const struct sr_object_parts *left = a;
    const struct sr_object_parts *right = b;
    if (left->cluster_id != right->cluster_id) {
        return left->cluster_id < right->cluster_id ? -1 : 1;
    }
    if (left->kind != right->kind) {
        return left->kind < right->kind ? -1 : 1;
    }
    if (left->kind == SR_ARCHIVE_INCREMENTAL && left->revision != right->revision) {
        return left->revision < right->revision ? -1 : 1;
    }
    if (left->sequence != right->sequence) {
        return left->sequence < right->sequence ? -1 : 1;
    }
    return (left->revision > right->revision) - (left->revision < right->revision);
}

static void count_clusters(struct sr_planner *planner)
{
    struct sr_plan *plan = planner->plan;
    size_t count = 0;
    const struct sr_object_parts *list = listed(planner, &count);
    struct sr_plan_cluster *last = NULL;
    for (size_t i = 0; i < count; i++) {
        if (last == NULL || last->id != list[i].cluster_id) {
            if (plan->cluster_count == SR_PLAN_CLUSTERS_MAX) {
                sr_plan_warn(plan, "there are more than %d clusters", SR_PLAN_CLUSTERS_MAX);
                return;
            }
            last = &plan->clusters[plan->cluster_count++];
            *last = (struct sr_plan_cluster){.id = list[i].cluster_id};
        }
        last->full_backups += list[i].kind == SR_ARCHIVE_FULL ? 1 : 0;
        last->incrementals += list[i].kind == SR_ARCHIVE_INCREMENTAL ? 1 : 0;
        if (list[i].revision > last->newest_revision) {
            last->newest_revision = list[i].revision;
        }
    }
}

static int choose_cluster(struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    struct sr_plan *plan = planner->plan;
    const char *title = sr_target_title(planner->target);
    if (plan->cluster_count == 0 && planner->has_old_names) {
        return sr_err_set(err, SR_FORMAT, "%s: the backups were " SR_OLD_FORMAT_HINT, title);
    }
    if (plan->cluster_count == 0 && options->cluster_id != 0) {
        return sr_err_set(err, SR_NOT_FOUND, "%s: there are no backups of cluster %016" PRIx64,
                          title, options->cluster_id);
    }
    if (plan->cluster_count == 0) {
        return sr_err_set(err, SR_NOT_FOUND, "%s: there are no backups", title);
    }
    if (plan->cluster_count > 1) {
        return sr_err_set(err, SR_INVALID, "%s: there are %zu clusters: specify which one", title,
                          plan->cluster_count);
    }
    plan->cluster_id = plan->clusters[0].id;
    return SR_OK;
}

int sr_plan_list(struct sr_planner *planner, struct sr_err *err)
{
    char prefix[24] = "";
    size_t count = 0;
    if (planner->options->cluster_id != 0) {
        snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", planner->options->cluster_id);
    }
    int status = sr_target_list(planner->target, prefix, add_name, planner, err);
    if (status != SR_OK) {
        return status;
    }
    struct sr_object_parts *list = listed(planner, &count);
    if (count > 0) {
        qsort(list, count, sizeof(*list), by_cluster_and_kind);
    }
    count_clusters(planner);
    status = choose_cluster(planner, err);
    if (status == SR_OK) {
        const struct sr_plan_cluster *cluster = &planner->plan->clusters[0];
        planner->incrementals = list;
        planner->incremental_count = cluster->incrementals;
        planner->full = list + cluster->incrementals;
        planner->full_count = cluster->full_backups;
        sr_check(planner->incremental_count + planner->full_count == count);
    }
    return status;
}

/* ---- The chain ---- */

void sr_plan_warn_missing(struct sr_plan *plan, enum sr_archive_kind kind,
                          const struct sr_manifest_chain *chain)
{
    if (chain->missing > 0) {
        sr_plan_warn(plan,
                     "%s backups that the newest one links to were pruned or deleted: %zu, up to "
                     "sequence %" PRIu64,
                     kind == SR_ARCHIVE_FULL ? "full" : "incremental", chain->missing,
                     chain->missing_sequence);
    }
}

/* Sort by target, then by sequence. */
static int by_target(const void *a, const void *b)
{
    const Strongroom__Manifest *left = (*(struct sr_manifest *const *)a)->body;
    const Strongroom__Manifest *right = (*(struct sr_manifest *const *)b)->body;
    int order = strcmp(left->target, right->target);
    return order != 0 ? order
                      : (left->sequence > right->sequence) - (left->sequence < right->sequence);
}

static int by_revision(const void *a, const void *b)
{
    const Strongroom__Manifest *left = (*(struct sr_manifest *const *)a)->body;
    const Strongroom__Manifest *right = (*(struct sr_manifest *const *)b)->body;
    return left->until_revision != right->until_revision
               ? (left->until_revision > right->until_revision ? 1 : -1)
               : by_target(a, b);
}

int sr_plan_check_chains(struct sr_manifest **list, size_t count, struct sr_manifest_chain *ret,
                         struct sr_err *err)
{
    int status = SR_OK;
    *ret = (struct sr_manifest_chain){.count = count};
    if (count > 0) {
        qsort(list, count, sizeof(*list), by_target);
    }
    for (size_t at = 0, size = 1; status == SR_OK && at < count; at += size, size = 1) {
        struct sr_manifest_chain chain = {0};
        while (at + size < count &&
               strcmp(list[at]->body->target, list[at + size]->body->target) == 0) {
            size++;
        }
        status = sr_manifest_chain_check(list + at, size, &chain, err);
        ret->missing += chain.missing;
        if (chain.missing_sequence > ret->missing_sequence) {
            ret->missing_sequence = chain.missing_sequence;
        }
    }
    if (count > 0) {
        qsort(list, count, sizeof(*list), by_revision);
    }
    return status;
}

int sr_plan_chain(struct sr_planner *planner, struct sr_manifest **list, size_t count,
                  bool has_older, struct sr_err *err)
{
    struct sr_manifest_chain chain = {0};
    struct sr_err local = {0};
    int status = sr_plan_check_chains(list, count, &chain, &local);
    if (status == SR_CORRUPT && planner->options->salvage) {
        sr_plan_warn(planner->plan, "%s: each manifest is used on its own", local.text);
        return SR_OK;
    }
    if (status != SR_OK) {
        return sr_err_set(err, status, "%s: %s", sr_target_title(planner->target), local.text);
    }
    if (!has_older && planner->unreadable.status == SR_OK) {
        sr_plan_warn_missing(planner->plan, (enum sr_archive_kind)list[0]->body->kind, &chain);
    }
    return SR_OK;
}
