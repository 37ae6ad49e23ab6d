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
#include "storage/backup/signers.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/encryption/signed.h"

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

/* Lists the full backups, and then blocks of incremental ones from the newest, until an entire
 * block precedes the requested full backup. */
static int list_recent(struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    size_t count = 0;
    int64_t base = INT64_MAX;
    sr_object_prefix(options->cluster_id, SR_ARCHIVE_FULL, prefix);
    SR_TRY(sr_target_list(planner->target, prefix, add_name, planner, err));
    const struct sr_object_parts *list = listed(planner, &count);
    for (size_t i = 0; i < count; i++) {
        if (list[i].sequence == options->sequence && list[i].revision < base) {
            base = list[i].revision;
        }
    }
    uint64_t last = options->last_incremental / SR_BLOCK_SEQUENCES;
    uint64_t block = last + 2; /* the target may be ahead of the catalog */
    bool is_older = false;
    while (!is_older && block > options->oldest_incremental / SR_BLOCK_SEQUENCES) {
        size_t first = count;
        sr_object_block_prefix(options->cluster_id, --block, prefix);
        SR_TRY(sr_target_list(planner->target, prefix, add_name, planner, err));
        list = listed(planner, &count);
        is_older = block < last && count > first;
        for (size_t i = first; i < count; i++) {
            is_older &= list[i].revision < base;
        }
    }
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
        uint64_t *sequence =
            list[i].kind == SR_ARCHIVE_FULL ? &last->last_full : &last->last_incremental;
        *sequence = list[i].sequence > *sequence ? list[i].sequence : *sequence;
        if (list[i].revision > last->newest_revision) {
            last->newest_revision = list[i].revision;
        }
    }
}

/* ---- Choosing the cluster ---- */

/* Returns the end of the manifests of @cluster in the sorted list. */
static struct sr_object_parts *end_of(const struct sr_planner *planner,
                                      const struct sr_plan_cluster *cluster)
{
    size_t count = 0;
    struct sr_object_parts *end = listed(planner, &count);
    for (const struct sr_plan_cluster *at = planner->plan->clusters; at <= cluster; at++) {
        end += at->incrementals + at->full_backups;
    }
    return end;
}

/* Returns the manifest with a valid signature by any key, or NULL. */
static struct sr_manifest *read_manifest(const struct sr_planner *planner,
                                         const struct sr_object_parts *parts)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    const struct sr_manifest_expect expect = {.name = name, .cluster_id = parts->cluster_id};
    struct sr_manifest *manifest = NULL;
    struct sr_err ignored = {0};
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    size_t size = 0;
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, name);
    if (sr_target_get_bytes(planner->target, name, SR_SIGNED_BYTES_MAX, &data, &size, &ignored) ==
        SR_OK) {
        (void)sr_manifest_open((struct sr_bytes){data, size}, &expect, &manifest, &ignored);
    }
    return manifest;
}

/* Whether the signer of @newest succeeds the signers of all full backups of @cluster, or of its
 * last incremental one if it has none. A writer of the target can add manifests, so one is not
 * enough.
 * @ret_fingerprint: of the last of these signers. */
static bool precedes(const struct sr_planner *planner, const struct sr_plan_cluster *cluster,
                     const struct sr_manifest *newest,
                     char ret_fingerprint[SR_FINGERPRINT_CHARS + 1])
{
    const struct sr_object_parts *end = end_of(planner, cluster);
    bool is_earlier = true;
    for (size_t i = cluster->full_backups > 0 ? cluster->full_backups : 1; is_earlier && i > 0;
         i--) {
        SR_AUTO_PTR(sr_manifest_free)
        struct sr_manifest *manifest = read_manifest(planner, end - i);
        is_earlier = manifest != NULL && sr_signers_include(newest, manifest->public_key);
        if (is_earlier) {
            sr_fingerprint(manifest->public_key, ret_fingerprint);
        }
    }
    return is_earlier;
}

/* Notes the earlier signers if @last, which has a full backup, has succeeded all other clusters.
 * Only a promotion continues a key rotation chain under another cluster ID. */
static void note_predecessors(const struct sr_planner *planner, const struct sr_plan_cluster *last)
{
    struct sr_plan *plan = planner->plan;
    char fingerprints[SR_PLAN_CLUSTERS_MAX][SR_FINGERPRINT_CHARS + 1];
    struct sr_manifest *newest = read_manifest(planner, end_of(planner, last) - 1);
    bool is_successor = newest != NULL && plan->cluster_count < SR_PLAN_CLUSTERS_MAX;
    for (size_t i = 0; is_successor && i < plan->cluster_count; i++) {
        is_successor = &plan->clusters[i] == last ||
                       precedes(planner, &plan->clusters[i], newest, fingerprints[i]);
    }
    sr_manifest_free(newest);
    for (size_t i = 0; is_successor && i < plan->cluster_count; i++) {
        if (&plan->clusters[i] != last) {
            sr_plan_warn(
                plan,
                "using cluster %016" PRIx64 ", the successor of cluster %016" PRIx64
                ", which was signed by %s; for an earlier state, specify that one with --cluster",
                last->id, plan->clusters[i].id, fingerprints[i]);
        }
    }
}

/* Whether the signer of @own is, or succeeds, the signer of @other or one of its predecessors. The
 * latter holds if both clusters have rotated the key since a promotion. */
static bool shares_key_chain(const struct sr_manifest *own, const struct sr_manifest *other)
{
    const Strongroom__Manifest *body = other->body;
    for (size_t i = body->n_retired_keys + 1; i-- > 0;) {
        const uint8_t *key =
            i == body->n_retired_keys ? other->public_key : body->retired_keys[i]->public_key.data;
        if (memcmp(own->public_key, key, SR_SIGNING_BYTES) == 0) {
            return true;
        }
        for (size_t k = 0; k < own->body->n_retired_keys; k++) {
            if (memcmp(own->body->retired_keys[k]->public_key.data, key, SR_SIGNING_BYTES) == 0) {
                return sr_signers_include(own, key); /* anyone can list a key */
            }
        }
    }
    return false;
}

/* A writer of the target can add manifests and clusters, so all of them must be related to @last,
 * which has a full backup. */
static bool has_unrelated_cluster(const struct sr_planner *planner,
                                  const struct sr_plan_cluster *last)
{
    const struct sr_plan *plan = planner->plan;
    SR_AUTO_PTR(sr_manifest_free)
    struct sr_manifest *own = read_manifest(planner, end_of(planner, last) - 1);
    for (size_t i = 0; i < plan->cluster_count; i++) {
        const struct sr_plan_cluster *cluster = &plan->clusters[i];
        for (size_t k = 1; cluster != last && k <= cluster->full_backups; k++) {
            SR_AUTO_PTR(sr_manifest_free)
            struct sr_manifest *other = read_manifest(planner, end_of(planner, cluster) - k);
            if (own == NULL || other == NULL || !shares_key_chain(own, other)) {
                return true;
            }
        }
    }
    return plan->cluster_count == SR_PLAN_CLUSTERS_MAX; /* there may be more */
}

/* Returns the cluster of the current generation, if it has a full backup at the target. */
static const struct sr_plan_cluster *find_current(const struct sr_planner *planner)
{
    const struct sr_plan *plan = planner->plan;
    const Strongroom__Generation *current = planner->options->current;
    for (size_t i = 0; current != NULL && i < plan->cluster_count; i++) {
        if (plan->clusters[i].id == current->cluster_id && plan->clusters[i].full_backups > 0) {
            return &plan->clusters[i];
        }
    }
    return NULL;
}

/* Without the policy, no announcement can be verified. The operator checks the backup's signer. */
static void note_current(const struct sr_planner *planner)
{
    struct sr_plan *plan = planner->plan;
    const Strongroom__Generation *current = planner->options->current;
    char text[SR_GENERATION_TEXT_BYTES];
    if (current == NULL) {
        return;
    }
    if (current->cluster_id != plan->cluster_id) {
        sr_plan_warn(plan, "%s is current%s: its writes are not in these backups",
                     sr_generation_text(current, text),
                     planner->options->cluster_id == 0 ? ", but has no full backup here yet" : "");
    } else if (plan->cluster_count > 1) {
        sr_plan_warn(plan, "%s is current; --cluster selects another",
                     sr_generation_text(current, text));
    }
}

static int choose_cluster(struct sr_planner *planner, const struct sr_plan_cluster **ret,
                          struct sr_err *err)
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
    /* Revisions and signers do not show which cluster was used last: a promotion can be undone. */
    *ret = plan->cluster_count == 1 ? &plan->clusters[0] : find_current(planner);
    if (*ret == NULL) {
        return sr_err_set(err, SR_INVALID, "%s: there are %zu clusters: specify which one", title,
                          plan->cluster_count);
    }
    plan->cluster_id = (*ret)->id;
    if (plan->cluster_count > 1) {
        note_predecessors(planner, *ret);
        plan->has_unrelated_cluster = has_unrelated_cluster(planner, *ret);
    }
    note_current(planner);
    return SR_OK;
}

int sr_plan_list(struct sr_planner *planner, struct sr_err *err)
{
    char prefix[24] = "";
    size_t count = 0;
    if (planner->options->cluster_id != 0) {
        snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", planner->options->cluster_id);
    }
    SR_TRY(planner->options->oldest_incremental != 0
               ? list_recent(planner, err)
               : sr_target_list(planner->target, prefix, add_name, planner, err));
    struct sr_object_parts *list = listed(planner, &count);
    if (count > 0) {
        qsort(list, count, sizeof(*list), by_cluster_and_kind);
    }
    count_clusters(planner);
    const struct sr_plan_cluster *cluster = NULL;
    int status = choose_cluster(planner, &cluster, err);
    if (cluster != NULL) {
        planner->full_count = cluster->full_backups;
        planner->full = end_of(planner, cluster) - cluster->full_backups;
        planner->incremental_count = cluster->incrementals;
        planner->incrementals = planner->full - cluster->incrementals;
        sr_check(planner->full + planner->full_count <= list + count);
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
