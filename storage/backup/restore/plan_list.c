/* SPDX-License-Identifier: Apache-2.0
 *
 * The first stage of planning a restore: chooses the cluster among those listed at a target. It
 * also checks, for later stages, that the manifests form chains, in which each has the digest of
 * the previous one.
 *
 * An object's name gives its cluster, kind, sequence number, and revision, so the listing downloads
 * nothing. The names are sorted once, after which each cluster has one contiguous range: its
 * consolidated backups, its incremental ones, and then its full ones.
 *
 * Each takeover (a restore, a recovery, or a promotion) creates a cluster that uses the same
 * target. Of several clusters, the default is the one that the target announces as current. But any
 * writer of the target can forge names, announcements, and whole clusters. So this file also
 * reports whether the chosen cluster's signing key is related to those of the others by key
 * rotations, in which each key signs the next. If not, the command requires the operator's
 * signature or consent (decision 0214).
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/backup/restore/plan_internal.h"
#include "storage/backup/signers.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/encryption/signed.h"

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

static int rank_of(enum sr_archive_kind kind)
{
    return kind == SR_ARCHIVE_CONSOLIDATED ? 0 : kind == SR_ARCHIVE_INCREMENTAL ? 1 : 2;
}

/* Sorts by cluster and kind. Consolidated and incremental backups come first, by revision, which is
 * the order in which they are applied. Full ones follow by sequence, which is the order of their
 * signing keys. end_of and sr_plan_list rely on this layout. */
static int by_cluster_and_kind(const void *a, const void *b)
{
    const struct sr_object_parts *left = a;
    const struct sr_object_parts *right = b;
    if (left->cluster_id != right->cluster_id) {
        return left->cluster_id < right->cluster_id ? -1 : 1;
    }
    if (left->kind != right->kind) {
        return rank_of(left->kind) - rank_of(right->kind);
    }
    if (left->kind != SR_ARCHIVE_FULL && left->revision != right->revision) {
        return left->revision < right->revision ? -1 : 1;
    }
    if (left->sequence != right->sequence) {
        return left->sequence < right->sequence ? -1 : 1;
    }
    return (left->revision > right->revision) - (left->revision < right->revision);
}

/* Sorts the names, and summarizes them by cluster. False: clusters beyond the limit are left out.
 * --cluster can still select one, because only its names are then listed. */
static bool count_clusters(struct sr_planner *planner)
{
    struct sr_plan *plan = planner->plan;
    size_t count = 0;
    struct sr_object_parts *list = sr_plan_listed(planner, &count);
    struct sr_plan_cluster *last = NULL;
    if (count > 0) {
        qsort(list, count, sizeof(*list), by_cluster_and_kind);
    }
    plan->cluster_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (last == NULL || last->id != list[i].cluster_id) {
            if (plan->cluster_count == SR_PLAN_CLUSTERS_MAX) {
                return false;
            }
            last = &plan->clusters[plan->cluster_count++];
            *last = (struct sr_plan_cluster){.id = list[i].cluster_id,
                                             .listed_from =
                                                 sr_plan_listed_from(planner, list[i].cluster_id)};
        }
        last->full_backups += list[i].kind == SR_ARCHIVE_FULL ? 1 : 0;
        last->incrementals += list[i].kind == SR_ARCHIVE_INCREMENTAL ? 1 : 0;
        last->consolidated += list[i].kind == SR_ARCHIVE_CONSOLIDATED ? 1 : 0;
        uint64_t *sequence =
            list[i].kind == SR_ARCHIVE_FULL ? &last->last_full : &last->last_incremental;
        if (list[i].kind != SR_ARCHIVE_CONSOLIDATED && list[i].sequence > *sequence) {
            *sequence = list[i].sequence;
        }
        if (list[i].revision > last->newest_revision) {
            last->newest_revision = list[i].revision;
        }
    }
    return true;
}

/* ---- Choosing the cluster ---- */

/* Returns the end of the manifests of @cluster in the sorted list. */
static struct sr_object_parts *end_of(const struct sr_planner *planner,
                                      const struct sr_plan_cluster *cluster)
{
    size_t count = 0;
    struct sr_object_parts *end = sr_plan_listed(planner, &count);
    for (const struct sr_plan_cluster *at = planner->plan->clusters; at <= cluster; at++) {
        end += at->consolidated + at->incrementals + at->full_backups;
    }
    return end;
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
        struct sr_manifest *manifest = sr_plan_read_untrusted(planner->target, end - i);
        is_earlier =
            manifest != NULL && sr_signers_include(sr_signers_of(newest), manifest->public_key);
        if (is_earlier) {
            sr_fingerprint(manifest->public_key, ret_fingerprint);
        }
    }
    return is_earlier;
}

/* Adds warnings that name the earlier signers, if @last has succeeded all
 * other clusters. The operator may have recorded only such an earlier fingerprint. Only a promotion
 * continues a key rotation chain under another cluster ID. */
static void note_predecessors(const struct sr_planner *planner, const struct sr_plan_cluster *last)
{
    struct sr_plan *plan = planner->plan;
    char fingerprints[SR_PLAN_CLUSTERS_MAX][SR_FINGERPRINT_CHARS + 1];
    struct sr_manifest *newest = sr_plan_read_untrusted(planner->target, end_of(planner, last) - 1);
    /* A full list may omit clusters, so it cannot show that @last has succeeded all of them. */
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
 * latter holds if both clusters have rotated the key since a promotion. Only the chain of @own is
 * verified, because that is the cluster which must prove that it has held the shared key. */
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
                /* A forger can list any key as retired, so the signatures of the rotations are
                 * verified. */
                return sr_signers_include(sr_signers_of(own), key);
            }
        }
    }
    return false;
}

static bool has_key_id(const Strongroom__Manifest *body, const uint8_t id[SR_KEY_ID_BYTES])
{
    bool is_found = false;
    for (size_t i = 0; i < body->n_recovery_key_ids; i++) {
        is_found |= sr_bytes_equal(sr_bytes_from(body->recovery_key_ids[i]),
                                   (struct sr_bytes){id, SR_KEY_ID_BYTES});
    }
    return is_found;
}

/* Limits plan->common_key_ids to the keys of @manifest, which is NULL if it cannot be read. */
static void intersect_keys(struct sr_plan *plan, const struct sr_manifest *manifest, bool is_first)
{
    const Strongroom__Manifest *body = manifest != NULL ? manifest->body : NULL;
    size_t count = 0;
    if (body != NULL && is_first) {
        for (size_t i = 0; i < body->n_recovery_key_ids && count < SR_RECOVERY_KEYS_MAX; i++) {
            if (body->recovery_key_ids[i].len == SR_KEY_ID_BYTES) {
                memcpy(plan->common_key_ids[count++], body->recovery_key_ids[i].data,
                       SR_KEY_ID_BYTES);
            }
        }
    }
    for (size_t i = 0; body != NULL && i < plan->common_key_count; i++) {
        if (has_key_id(body, plan->common_key_ids[i])) {
            memmove(plan->common_key_ids[count++], plan->common_key_ids[i], SR_KEY_ID_BYTES);
        }
    }
    plan->common_key_count = count;
}

/* Finds the full backups of other clusters that share no key with @last. One related backup does
 * not make its cluster related, because the forger of @last can add that too. Nor does the newest
 * show which recovery keys are in use. A manifest that cannot be read counts as unrelated. */
static void find_unrelated(const struct sr_planner *planner, const struct sr_plan_cluster *last)
{
    struct sr_plan *plan = planner->plan;
    SR_AUTO_PTR(sr_manifest_free)
    struct sr_manifest *own = sr_plan_read_untrusted(planner->target, end_of(planner, last) - 1);
    plan->has_unrelated_cluster =
        plan->cluster_count == SR_PLAN_CLUSTERS_MAX; /* there may be more */
    plan->common_key_count = 0;
    bool is_first = !plan->has_unrelated_cluster;
    for (size_t i = 0; i < plan->cluster_count; i++) {
        const struct sr_plan_cluster *cluster = &plan->clusters[i];
        for (size_t k = 1; cluster != last && k <= cluster->full_backups; k++) {
            if (!is_first && plan->common_key_count == 0) {
                return; /* no further manifest can change the result */
            }
            SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *other = NULL;
            int status = sr_plan_open_untrusted(planner->target, end_of(planner, cluster) - k,
                                                &other, &(struct sr_err){0});
            if (own != NULL && other != NULL && shares_key_chain(own, other)) {
                continue;
            }
            plan->has_unrelated_cluster = true;
            /* A corrupt manifest shows as little as a deleted one. Any other that cannot be read
             * may be the only one that shows a retirement. */
            if (status != SR_CORRUPT) {
                intersect_keys(plan, other, is_first);
                is_first = false;
            }
        }
    }
}

/* Runs on several threads. SR_EXISTS ends the search. So does an outage, or each of the remaining
 * manifests would wait for its own timeout. */
static int stop_at_predecessor(void *arg, struct sr_target *target, size_t index,
                               struct sr_err *err)
{
    const struct sr_object_parts *names = arg;
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    int status = sr_plan_open_untrusted(target, &names[index], &manifest, err);
    if (status != SR_OK) {
        return sr_target_is_outage(status) ? status : SR_OK;
    }
    return manifest->body->predecessor != NULL
               ? sr_err_set(err, SR_EXISTS, "it names a predecessor")
               : SR_OK;
}

/* Finds out whether any incremental backup of @cluster claims to continue those of its predecessor.
 * Usually the first one does. A sample would not do, because a writer of the target can add names
 * at any position, and so could make locked backups unusable. */
static int find_predecessor_claim(const struct sr_planner *planner,
                                  const struct sr_plan_cluster *cluster, bool *ret,
                                  struct sr_err *err)
{
    struct sr_parallel parallel = {.targets = planner->targets,
                                   .call = stop_at_predecessor,
                                   .arg = end_of(planner, cluster) - cluster->full_backups -
                                          cluster->incrementals};
    int status = sr_parallel_run(&parallel, cluster->incrementals, NULL, err);
    *ret = status == SR_EXISTS;
    return *ret ? SR_OK : status;
}

bool sr_plan_claims_predecessor(const struct sr_planner *planner)
{
    const struct sr_plan *plan = planner->plan;
    bool claims = false;
    for (size_t i = 0; i < plan->cluster_count; i++) {
        if (plan->clusters[i].id == plan->cluster_id) {
            /* The plan has failed already, and keeps that error. */
            (void)find_predecessor_claim(planner, &plan->clusters[i], &claims, &(struct sr_err){0});
        }
    }
    return claims;
}

/* Finds the cluster of the current generation, if it has a full backup at the target, or continues
 * its predecessor's. Otherwise it cannot be restored, and *@ret is NULL. The operator must then
 * choose, because any other cluster lacks its writes. */
static int find_current(const struct sr_planner *planner, const struct sr_plan_cluster **ret,
                        struct sr_err *err)
{
    const struct sr_plan *plan = planner->plan;
    const Strongroom__Generation *current = planner->options->current;
    *ret = NULL;
    for (size_t i = 0; current != NULL && i < plan->cluster_count; i++) {
        const struct sr_plan_cluster *cluster = &plan->clusters[i];
        if (cluster->id == current->cluster_id) {
            bool is_restorable = cluster->full_backups > 0;
            SR_TRY(is_restorable ? SR_OK
                                 : find_predecessor_claim(planner, cluster, &is_restorable, err));
            *ret = is_restorable ? cluster : NULL;
        }
    }
    return SR_OK;
}

/* Warns if the announcement of the current cluster affects the choice, or contradicts it. It cannot
 * be verified here, because the keys for that are in the policy, inside the encrypted backups. The
 * operator checks the backup's signer instead. */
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
    /* Revisions and signers do not show which cluster was used last. A promotion that was undone
     * has the highest revisions and the latest signer. */
    bool is_announced = plan->cluster_count > 1;
    *ret = &plan->clusters[0];
    SR_TRY(is_announced ? find_current(planner, ret, err) : SR_OK);
    if (is_announced && *ret != NULL && (*ret)->full_backups == 0 && !planner->may_continue) {
        /* The choice is then the same as before that cluster had any backup. */
        *ret =
            plan->cluster_count == 2 ? &plan->clusters[*ret == &plan->clusters[0] ? 1 : 0] : NULL;
        is_announced = false;
    }
    if (*ret == NULL) {
        return sr_err_set(err, SR_INVALID, "%s: there are %zu clusters: specify which one", title,
                          plan->cluster_count);
    }
    plan->cluster_id = (*ret)->id;
    if (planner->may_continue && ((*ret)->full_backups == 0 || planner->ignores_full)) {
        SR_TRY(find_predecessor_claim(planner, *ret, &planner->is_continuing, err));
    }
    if (is_announced) {
        note_predecessors(planner, *ret);
        find_unrelated(planner, *ret);
    }
    note_current(planner);
    return SR_OK;
}

static void select_names(struct sr_planner *planner, const struct sr_plan_cluster *cluster)
{
    planner->full_count = cluster->full_backups;
    planner->full = end_of(planner, cluster) - cluster->full_backups;
    planner->incremental_count = cluster->incrementals;
    planner->incrementals = planner->full - cluster->incrementals;
    planner->consolidated_count = cluster->consolidated;
    planner->consolidated = planner->incrementals - cluster->consolidated;
}

int sr_plan_list(struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_plan_cluster *cluster = NULL;
    SR_TRY(sr_plan_list_names(planner, err));
    if (!count_clusters(planner)) {
        sr_plan_warn(planner->plan, "there are more than %d clusters", SR_PLAN_CLUSTERS_MAX);
    }
    int status = choose_cluster(planner, &cluster, err);
    if (cluster != NULL) {
        select_names(planner, cluster);
    }
    return status;
}

int sr_plan_list_after_base(struct sr_planner *planner, const struct sr_manifest *base,
                            struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    uint64_t sequence = base->body->incremental_sequence;
    /* A later full backup can state a lower sequence, because a renamed target numbers its backups
     * again. */
    for (size_t i = plan->full_count; i-- > 0 && plan->full[i] != base;) {
        uint64_t later = plan->full[i]->body->incremental_sequence;
        sequence = later < sequence ? later : sequence;
    }
    sequence = sr_plan_skip_replaced(planner, base, sequence);
    if (sequence >= sr_plan_listed_from(planner, plan->cluster_id)) {
        return SR_OK;
    }
    int status = sr_plan_list_omitted(planner, plan->cluster_id, sequence, err);
    (void)count_clusters(planner); /* even after an error, because the names have moved */
    for (size_t i = 0; i < plan->cluster_count; i++) {
        if (plan->clusters[i].id == plan->cluster_id) {
            select_names(planner, &plan->clusters[i]);
        }
    }
    return status;
}

/* ---- The chain ---- */

/* This is only a warning, because retention deletes old backups routinely. A later stage fails the
 * plan if it needs the missing revisions. */
void sr_plan_warn_missing(struct sr_plan *plan, enum sr_archive_kind kind,
                          const struct sr_manifest_chain *chain)
{
    if (chain->missing > 0) {
        sr_plan_warn(plan,
                     "%s backups that the newest one links to were pruned or deleted: %zu, up to "
                     "sequence %" PRIu64,
                     sr_archive_kind_text(kind), chain->missing, chain->missing_sequence);
    }
}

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

/* Whether the predecessor of @manifest may have been deleted early. */
static bool follows_replaced(const struct sr_planner *planner, const struct sr_manifest *manifest)
{
    const Strongroom__Manifest *body = manifest->body;
    return body->kind == SR_ARCHIVE_INCREMENTAL && body->previous != NULL &&
           sr_plan_is_replaced(planner, body->previous->sequence, body->since_revision);
}

/* Whether @next must be checked in one chain with @manifest, which directly precedes it in the
 * list. A target that was renamed in the policy has a separate chain, with its own sequence
 * numbers, for each name. */
static bool continues_chain(const struct sr_planner *planner, const struct sr_manifest *manifest,
                            const struct sr_manifest *next)
{
    return strcmp(manifest->body->target, next->body->target) == 0 &&
           (!follows_replaced(planner, next) ||
            manifest->body->sequence >= next->body->previous->sequence);
}

int sr_plan_check_chains(const struct sr_planner *planner, struct sr_manifest **list, size_t count,
                         struct sr_manifest_chain *ret, struct sr_err *err)
{
    int status = SR_OK;
    *ret = (struct sr_manifest_chain){.count = count};
    if (count > 0) {
        qsort(list, count, sizeof(*list), by_target);
    }
    for (size_t at = 0, size = 1; status == SR_OK && at < count; at += size, size = 1) {
        struct sr_manifest_chain chain = {0};
        while (at + size < count &&
               continues_chain(planner, list[at + size - 1], list[at + size])) {
            size++;
        }
        status = sr_manifest_chain_check(list + at, size, &chain, err);
        /* The check has moved the oldest manifest of the chain to the front. */
        if (status == SR_OK && follows_replaced(planner, list[at])) {
            continue;
        }
        ret->missing += chain.missing;
        if (chain.missing_sequence > ret->missing_sequence) {
            ret->missing_sequence = chain.missing_sequence;
        }
    }
    /* The choice of the full backup relies on this order, even after an error that salvage
     * ignores. */
    if (count > 0) {
        qsort(list, count, sizeof(*list), by_revision);
    }
    return status;
}

int sr_plan_chain(struct sr_planner *planner, struct sr_manifest **list, size_t count,
                  bool has_older, struct sr_err *err)
{
    sr_check(count > 0);
    struct sr_manifest_chain chain = {0};
    struct sr_err local = {0};
    int status = sr_plan_check_chains(planner, list, count, &chain, &local);
    /* With salvage, the caller accepts corruption. Each manifest is still trusted on its own. */
    if (status == SR_CORRUPT && planner->options->salvage) {
        sr_plan_warn(planner->plan, "%s: each manifest is used on its own", local.text);
        return SR_OK;
    }
    if (status != SR_OK) {
        return sr_err_set(err, status, "%s: %s", sr_target_title(planner->target), local.text);
    }
    /* Manifests that were not opened, or were unreadable, would be reported as deleted. */
    if (!has_older && planner->unreadable.status == SR_OK) {
        sr_plan_warn_missing(planner->plan, (enum sr_archive_kind)list[0]->body->kind, &chain);
    }
    return SR_OK;
}
