/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the archives of a restore. A full backup has the state at one revision, and an
 * incremental backup the changes between two. Each has a signed manifest, and only manifests are
 * read here. The bound is the revision or the time at which the operator wants the restore to stop,
 * if any.
 *
 * 1. List the target, and choose the cluster.
 * 2. Read the manifests of all full backups, and determine the signer from them.
 * 3. Choose the newest full backup within the bound as the first step.
 * 4. Read the consolidated manifests after it, and the incremental ones that those do not replace.
 *    Add both as steps while they leave no gap.
 * 5. Check that the steps reach the bound, or else the end of the backups.
 *
 * For a cluster without a full backup, plan_continued.c replaces the steps 2 and 3.
 *
 * Every step is trusted. Any writer of the target can store a manifest, and a removed member still
 * has a retired signing key. So a manifest counts only if the latest signer of a full backup or one
 * of its successors has signed it, or if a later trusted manifest links to it by its digest
 * (plan_signer.c). The operator can instead pin one signer by its fingerprint.
 *
 * Users, the policy, and the audit log change without a new revision. Several backups can therefore
 * end at the same revision, and their Raft log index orders them.
 */
#include "storage/backup/restore/plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/restore/plan_internal.h"
#include "storage/backup/signers.h"

/* The end of the backup stands in for a missing commit time, because all of its changes precede
 * that. */
uint64_t sr_plan_time(const struct sr_manifest *manifest)
{
    const Strongroom__Manifest *body = manifest->body;
    return body->newest_change_ms > 0 ? body->newest_change_ms : body->finished_ms;
}

/* ---- Full backups ---- */

static bool add_full(struct sr_planner *planner, struct sr_manifest *manifest)
{
    planner->plan->full[planner->plan->full_count++] = manifest;
    return true;
}

/* Explains why no full backup is left. If some were unreadable or skipped, that is the cause that
 * the operator can fix, and "there is no backup" would mislead. */
static int reject_all(const struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_err *cause =
        planner->unreadable.status != SR_OK ? &planner->unreadable : &planner->foreign;
    if (cause->status != SR_OK) {
        return sr_err_set(err, cause->status, "%s", cause->text);
    }
    return sr_err_set(err, SR_NOT_FOUND, "%s: there is no full backup of cluster %016" PRIx64,
                      sr_target_title(planner->target), planner->plan->cluster_id);
}

/* Reads the manifests of all full backups, even those beyond the bound. Only the latest show which
 * signing keys are retired, and their links make the older ones trusted. */
static int open_full(struct sr_planner *planner, struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    plan->full = sr_calloc(planner->full_count + 1, sizeof(struct sr_manifest *));
    SR_TRY(sr_plan_open_each(planner, planner->full, planner->full_count, add_full, err));
    if (planner->linked != NULL) {
        sr_plan_trust_links(planner);
    } else {
        SR_TRY(sr_plan_choose_signer(planner, plan->full, plan->full_count, err));
    }
    plan->full_count = sr_plan_filter_trusted(planner, plan->full, plan->full_count);
    if (plan->full_count == 0) {
        return reject_all(planner, err);
    }
    /* This also sorts the list by revision, on which the choice of the first step relies. */
    return sr_plan_chain(planner, plan->full, plan->full_count, false, err);
}

/* ---- Incremental backups ---- */

/* Whether no more archives are needed. Reaching a time bound exactly is not enough, because the
 * next archive may still have changes from the same millisecond. */
static bool is_done(const struct sr_planner *planner)
{
    return sr_plan_reaches_bound(planner) &&
           (planner->options->time_ms == 0 || planner->reached_ms > planner->options->time_ms);
}

/* Whether the bound may lie after @manifest. The two comparisons differ because a revision is
 * complete within one archive, whereas the next archive may continue the same millisecond. */
static bool should_read_more(const struct sr_planner *planner, const struct sr_manifest *manifest)
{
    const struct sr_restore_options *options = planner->options;
    return (options->revision == 0 || manifest->body->until_revision < options->revision) &&
           (options->time_ms == 0 || manifest->body->newest_change_ms <= options->time_ms);
}

/* Handles a @manifest by an unknown signer, and returns whether to continue. If the caller has
 * pinned a signer, the manifest is skipped. Otherwise nothing shows which of the two keys is the
 * cluster's, so the plan fails. A visitor cannot return an error, so open_incrementals reports
 * it. */
static bool handle_unknown_signer(struct sr_planner *planner, struct sr_manifest *manifest)
{
    bool is_signer_pinned =
        planner->options->public_key != NULL || planner->options->signed_by != NULL;
    if (is_signer_pinned) {
        sr_plan_skip(planner, manifest);
        return true;
    }
    (void)sr_plan_reject_unknown_signer(planner, manifest, &planner->unknown_signer);
    sr_manifest_free(manifest);
    return false;
}

/* Adds the next incremental manifest. If the last one that is needed is not trusted yet, reading
 * continues, because later trusted manifests may link to it. If it stays untrusted, another one
 * that starts before its end may replace it. */
static bool add_incremental(struct sr_planner *planner, struct sr_manifest *manifest)
{
    struct sr_plan *plan = planner->plan;
    if (sr_plan_signer(planner, manifest) == SR_PLAN_SIGNER_UNKNOWN) {
        return handle_unknown_signer(planner, manifest);
    }
    /* This one lies entirely beyond the bound, so only its link to the previous manifest
     * matters. */
    if (planner->is_linking && manifest->body->since_revision >= planner->needed_revision) {
        return sr_plan_add_link(planner, manifest);
    }
    plan->incrementals[plan->incremental_count++] = manifest;
    if (!planner->is_linking && should_read_more(planner, manifest)) {
        return true;
    }
    if (!planner->is_linking) {
        planner->needed_revision = manifest->body->until_revision;
    }
    /* The bound is reached. Reading continues only while nothing makes this manifest trusted. */
    planner->is_linking = !sr_plan_is_trusted(planner, manifest);
    return planner->is_linking;
}

/* Whether @manifest has something that @plan lacks: revisions, or changes that have none. */
static bool is_ahead(const struct sr_plan *plan, const struct sr_manifest *manifest)
{
    const Strongroom__Manifest *body = manifest->body;
    return body->until_revision > plan->revision || (body->until_revision == plan->revision &&
                                                     body->index > sr_plan_last(plan)->body->index);
}

/* Either number alone would not do. A renamed target numbers its backups again, and a cluster whose
 * disks were rolled back repeats its revisions. */
static bool precedes_known(const struct sr_planner *planner, const struct sr_object_parts *parts)
{
    const struct sr_plan_known *known = &planner->options->known;
    return parts->sequence < known->sequence && parts->revision < known->revision;
}

/* Appends the names of the incremental backups that the plan may need to @out. */
static void select_incrementals(const struct sr_planner *planner, struct sr_buf *out)
{
    for (size_t i = 0; i < planner->incremental_count; i++) {
        const struct sr_object_parts *parts = &planner->incrementals[i];
        /* The last one is read even if it is not needed, because its digest shows the new cluster
         * that it has inherited all of them. */
        bool is_omitted = i + 1 < planner->incremental_count &&
                          (precedes_known(planner, parts) ||
                           sr_plan_is_replaced(planner, parts->sequence, parts->revision));
        /* Those that end at the full backup's own revision are read, because they may have later
         * users, a later policy, or later audit entries. */
        if (parts->revision >= planner->plan->revision && !is_omitted) {
            sr_buf_append(out, parts, sizeof(*parts));
        }
    }
}

/* Opens the incremental backups after the full one, up to the bound. */
static int open_incrementals(struct sr_planner *planner, struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    SR_AUTO(sr_buf_close) struct sr_buf names = {0};
    plan->incrementals = sr_calloc(planner->incremental_count + planner->consolidated_count + 1,
                                   sizeof(struct sr_manifest *));
    select_incrementals(planner, &names);
    if (!is_done(planner)) {
        SR_TRY(sr_plan_open_each(planner, (const void *)names.data,
                                 names.size / sizeof(struct sr_object_parts), add_incremental,
                                 err));
    }
    if (planner->unknown_signer.status != SR_OK) {
        return sr_err_set(err, planner->unknown_signer.status, "%s", planner->unknown_signer.text);
    }
    /* Trust passes from newer manifests to older ones, so those beyond the bound come first. */
    sr_plan_resolve_links(planner);
    plan->incremental_count =
        sr_plan_filter_trusted(planner, plan->incrementals, plan->incremental_count);
    return SR_OK;
}

/* Checks the links between the incremental manifests that add something to the full backup. Earlier
 * ones are left out, because a gap among them does not affect this restore. */
static int check_incrementals(struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_plan *plan = planner->plan;
    size_t first = 0;
    while (first < plan->incremental_count && !is_ahead(plan, plan->incrementals[first])) {
        first++;
    }
    size_t count = plan->incremental_count - first;
    if (count == 0) {
        return SR_OK;
    }
    /* The check sorts its list, so it gets a copy. The plan's own order must stay for walk. */
    SR_AUTO_PTR(sr_free)
    struct sr_manifest **list =
        sr_memdup(plan->incrementals + first, count * sizeof(struct sr_manifest *));
    /* If the target lists incremental backups up to the full one, the chain links to manifests that
     * were left out on purpose. They must not be reported as deleted. */
    bool has_older = planner->incrementals[0].revision <= plan->revision;
    return sr_plan_chain(planner, list, count, has_older, err);
}

static void add_step(struct sr_planner *planner, size_t at)
{
    struct sr_plan *plan = planner->plan;
    uint64_t commit_ms = plan->incrementals[at]->body->newest_change_ms;
    /* A backup without a revision of its own may have the commit time 0. */
    planner->reached_ms = commit_ms > planner->reached_ms ? commit_ms : planner->reached_ms;
    uint64_t audit_until = sr_plan_last(plan)->body->audit_until;
    /* The audit log is a hash chain, and cannot continue after a gap. The records still can. */
    if (plan->incrementals[at]->body->audit_since > audit_until) {
        sr_plan_warn(plan,
                     "entries of the audit log after %" PRIu64
                     " are missing: later ones are not restored",
                     audit_until);
    }
    plan->steps[plan->step_count++] = plan->incrementals[at];
    plan->revision = plan->incrementals[at]->body->until_revision;
}

/* Whether the backup at @at does not continue the steps, but a later consolidated one does. The
 * revisions do not show that if only the audit log or the access has changed in between. */
static bool is_bypassed(const struct sr_plan *plan, size_t at)
{
    uint64_t index = sr_plan_last(plan)->body->index;
    if (plan->incrementals[at]->body->since_index <= index) {
        return false;
    }
    for (size_t i = at + 1; i < plan->incremental_count; i++) {
        const Strongroom__Manifest *body = plan->incrementals[i]->body;
        if (body->kind == SR_ARCHIVE_CONSOLIDATED && body->since_index <= index) {
            return true;
        }
    }
    return false;
}

/* Adds incremental backups as long as they follow each other. Returns the gap at which the steps
 * end although there are later backups, or zeros. A gap is no error yet, because that depends on
 * the bound, and on whether a full backup follows it. */
static struct sr_plan_gap walk(struct sr_planner *planner)
{
    struct sr_plan *plan = planner->plan;
    struct sr_plan_gap gap = {0};
    for (size_t i = 0; i < plan->incremental_count && !is_done(planner); i++) {
        const struct sr_manifest *candidate = plan->incrementals[i];
        if (!is_ahead(plan, candidate) || is_bypassed(plan, i)) {
            continue;
        }
        /* Backups can overlap, and are sorted by where they end. A later one may start early enough
         * to close this gap, so the search continues. */
        if (candidate->body->since_revision > plan->revision &&
            !sr_plan_is_known(planner, candidate)) {
            if (gap.until == 0) {
                gap = (struct sr_plan_gap){plan->revision, candidate->body->since_revision};
            }
            continue;
        }
        gap = (struct sr_plan_gap){0};
        add_step(planner, i);
    }
    return gap;
}

/* ---- The plan ---- */

/* Adds the incremental backups that were read to the first steps, and checks the result. */
static int complete_steps(struct sr_planner *planner, struct sr_err *err)
{
    SR_TRY(check_incrementals(planner, err));
    sr_plan_merge_consolidated(planner);
    struct sr_plan_gap gap = walk(planner);
    /* The bound selects only the records. The policy and the erasures must not go back in time, so
     * a restore also needs the newest backup. */
    SR_TRY(sr_plan_find_newest(planner, err));
    return sr_plan_check(planner, gap, err);
}

static int choose_from_full(struct sr_planner *planner, struct sr_err *err)
{
    SR_TRY(open_full(planner, err));
    SR_TRY(sr_plan_choose_base(planner, err));
    SR_TRY(open_incrementals(planner, err));
    return complete_steps(planner, err);
}

/* The caller gets the plan in @ret at once, because even a failed one has clusters and warnings to
 * print. */
static struct sr_planner planner_of(struct sr_targets targets,
                                    const struct sr_restore_options *options, struct sr_plan **ret)
{
    struct sr_plan *plan = sr_zalloc(sizeof(*plan));
    plan->until_revision = options->revision;
    plan->until_ms = options->time_ms;
    plan->is_salvaged = options->salvage;
    *ret = plan;
    return (struct sr_planner){.targets = targets,
                               .target = targets.list[0],
                               .options = options,
                               .may_omit_old = true,
                               .plan = plan};
}

void sr_planner_close(struct sr_planner *planner)
{
    sr_buf_close(&planner->listed);
    sr_buf_close(&planner->last_archives);
    sr_buf_close(&planner->partial);
    sr_plan_signer_close(planner);
    sr_plan_consolidated_close(planner);
}

/* Sets successor->plan->predecessor. It has no bound, because that lies after the takeover. */
static int plan_predecessor(const struct sr_planner *successor, struct sr_err *err)
{
    const Strongroom__PredecessorBackups *linked = successor->plan->continuation->body->predecessor;
    struct sr_restore_options options = {.cluster_id = linked->cluster_id,
                                         .salvage = successor->options->salvage,
                                         .excluded = successor->options->excluded,
                                         .excluded_count = successor->options->excluded_count};
    SR_AUTO(sr_planner_close)
    struct sr_planner planner =
        planner_of(successor->targets, &options, &successor->plan->predecessor);
    planner.linked = linked;
    SR_TRY(sr_plan_list(&planner, err));
    return sr_plan_explain_unreadable(&planner, choose_from_full(&planner, err), err);
}

static int choose_steps(struct sr_planner *planner, struct sr_err *err)
{
    SR_TRY(sr_plan_list(planner, err));
    if (!planner->is_continuing) {
        return choose_from_full(planner, err);
    }
    SR_TRY(sr_plan_open_continuation(planner, err));
    SR_TRY(planner->options->omits_predecessor
               ? sr_plan_start_without_predecessor(planner, err)
               : sr_plan_start_with_predecessor(planner, plan_predecessor(planner, err), err));
    return complete_steps(planner, err);
}

static int build_plan(struct sr_planner *planner, struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    int status = choose_steps(planner, err);
    for (size_t i = 0; i < plan->step_count; i++) {
        plan->bytes += plan->steps[i]->body->size;
    }
    /* A restore test and a restore to an earlier point do not need the last writes. */
    if (status == SR_OK && planner->options->sequence == 0 && !sr_plan_reaches_bound(planner)) {
        sr_plan_note_last_archive(planner);
    }
    /* Even a success is checked, because a manifest that the target has denied may have made the
     * plan end too early. */
    return sr_plan_explain_unreadable(planner, status, err);
}

/* Whether the plan has failed with @status because it has skipped every full backup. One that the
 * target has denied may be readable later, and so does not count as skipped. */
static bool has_skipped_all_full(const struct sr_planner *planner, int status)
{
    const struct sr_plan *plan = planner->plan;
    return planner->full_count > 0 && plan->full_count == 0 && plan->unreadable == 0 &&
           (status == SR_NOT_FOUND || (status == SR_REJECTED && plan->foreign > 0));
}

/* A corrupt first full backup, or any object with such a name, must not cost a cluster that can be
 * restored without it. Returns whether this has replaced *ret, which is the plan of @failed. */
static bool continue_without_full(const struct sr_planner *failed, struct sr_plan **ret)
{
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    SR_AUTO(sr_planner_close)
    struct sr_planner planner = planner_of(failed->targets, failed->options, &plan);
    planner.may_continue = planner.ignores_full = true;
    planner.may_omit_old = false; /* that would omit those before the skipped full backup */
    if (build_plan(&planner, &(struct sr_err){0}) != SR_OK) {
        return false;
    }
    sr_plan_warn(plan, "skipped: no full backup of cluster %016" PRIx64 " is usable",
                 plan->cluster_id);
    plan->rejected += failed->plan->rejected;
    plan->unsupported += failed->plan->unsupported;
    plan->foreign += failed->plan->foreign;
    if (plan->skipped_successor[0] == 0) {
        memcpy(plan->skipped_successor, failed->plan->skipped_successor,
               sizeof(plan->skipped_successor));
    }
    sr_plan_free(*ret);
    *ret = SR_TAKE(plan);
    return true;
}

int sr_plan_create_parallel(struct sr_targets targets, const struct sr_restore_options *options,
                            struct sr_plan **ret, struct sr_err *err)
{
    sr_check(options->revision == 0 || options->time_ms == 0);
    SR_AUTO(sr_planner_close) struct sr_planner planner = planner_of(targets, options, ret);
    planner.may_continue = options->sequence == 0;
    int status = build_plan(&planner, err);
    if (planner.may_continue && has_skipped_all_full(&planner, status) &&
        sr_plan_claims_predecessor(&planner) && continue_without_full(&planner, ret)) {
        return SR_OK;
    }
    if (!planner.should_fall_back || planner.plan->cluster_count == 1) {
        return status;
    }
    /* The first backups of a new cluster must not prevent a restore that works without them. The
     * plan warns of their writes, and a takeover lists them as a loss. */
    int64_t last_revision = planner.incrementals[planner.incremental_count - 1].revision;
    sr_plan_free(planner.plan);
    SR_AUTO(sr_planner_close) struct sr_planner fallback = planner_of(targets, options, ret);
    sr_plan_warn(fallback.plan, "skipped the current cluster: %s", err->text);
    fallback.plan->skipped_revision = status == SR_CORRUPT ? last_revision : 0;
    return build_plan(&fallback, err);
}

int sr_plan_create(struct sr_target *target, const struct sr_restore_options *options,
                   struct sr_plan **ret, struct sr_err *err)
{
    return sr_plan_create_parallel((struct sr_targets){&target, 1}, options, ret, err);
}

static void free_one(struct sr_plan *plan)
{
    if (plan == NULL) {
        return;
    }
    for (size_t i = 0; i < plan->full_count; i++) {
        sr_manifest_free(plan->full[i]);
    }
    for (size_t i = 0; i < plan->incremental_count; i++) {
        sr_manifest_free(plan->incrementals[i]);
    }
    for (size_t i = 0; i < plan->warning_count; i++) {
        sr_free(plan->warnings[i]);
    }
    sr_manifest_free(plan->opened);
    sr_free(plan->full);
    sr_free(plan->incrementals);
    /* The steps only borrow manifests from the two lists. */
    sr_free(plan->steps);
    sr_free(plan);
}

void sr_plan_free(struct sr_plan *plan)
{
    if (plan != NULL) {
        free_one(plan->predecessor); /* which has no predecessor itself */
        free_one(plan);
    }
}

const struct sr_manifest *sr_plan_identity(const struct sr_plan *plan)
{
    return plan->full_count > 0 ? plan->full[plan->full_count - 1] : plan->continuation;
}

const struct sr_manifest *sr_plan_base(const struct sr_plan *plan)
{
    return plan->step_count > 0 ? plan->steps[0] : NULL;
}

const struct sr_manifest *sr_plan_last(const struct sr_plan *plan)
{
    return plan->step_count > 0 ? plan->steps[plan->step_count - 1] : NULL;
}

/* A manifest has the state hash only for the end of its archive, so a restore that stops earlier
 * must not compare its own with it. */
bool sr_plan_stops_within(const struct sr_plan *plan)
{
    const struct sr_manifest *last = sr_plan_last(plan);
    bool adds_no_revision =
        plan->step_count > 1 &&
        plan->steps[plan->step_count - 2]->body->until_revision == last->body->until_revision;
    /* Changes without a revision have no commit time. They are known to precede the bound only if
     * the backup has started by then. */
    uint64_t last_ms = adds_no_revision ? last->body->started_ms : last->body->newest_change_ms;
    return (plan->until_revision != 0 && last->body->until_revision > plan->until_revision) ||
           (plan->until_ms != 0 && last_ms > plan->until_ms);
}

static bool is_signed_by_descendant(const struct sr_manifest *manifest,
                                    const uint8_t key[SR_SIGNING_BYTES])
{
    return memcmp(manifest->public_key, key, SR_SIGNING_BYTES) == 0 ||
           sr_signers_include(sr_signers_of(manifest), key);
}

/* Only the signers of full backups count. The newest full backup could be signed by a retired key
 * that a removed member still has, and a plan trusts all of its signer's own manifests. So a
 * genuine incremental backup by @key would not show that the rest of the plan is genuine. */
bool sr_plan_descends_from(const struct sr_plan *plan, const uint8_t key[SR_SIGNING_BYTES])
{
    for (size_t i = 0; i < plan->full_count; i++) {
        if (is_signed_by_descendant(plan->full[i], key)) {
            return true;
        }
    }
    /* Without a full backup, only the last signer is trusted, so that forgery is not possible. */
    return plan->continuation != NULL &&
           (is_signed_by_descendant(plan->continuation, key) ||
            is_signed_by_descendant(plan->incrementals[plan->incremental_count - 1], key));
}

bool sr_plan_can_decrypt(const struct sr_manifest *manifest, const struct sr_recovery_public *key)
{
    const Strongroom__Manifest *body = manifest->body;
    for (size_t i = 0; i < body->n_recovery_key_ids; i++) {
        if (body->recovery_key_ids[i].len == SR_KEY_ID_BYTES &&
            memcmp(body->recovery_key_ids[i].data, key->id, SR_KEY_ID_BYTES) == 0) {
            return true;
        }
    }
    return false;
}

static void id_text(const uint8_t id[SR_KEY_ID_BYTES], char out[2 * SR_KEY_ID_BYTES + 1])
{
    snprintf(out, 2 * SR_KEY_ID_BYTES + 1, "%016" PRIx64, sr_get_u64(id));
}

int sr_plan_check_archive_key(const struct sr_manifest *manifest,
                              const struct sr_recovery_public *key, struct sr_err *err)
{
    const Strongroom__Manifest *body = manifest->body;
    char own[2 * SR_KEY_ID_BYTES + 1];
    char others[SR_RECOVERY_KEYS_MAX * (2 * SR_KEY_ID_BYTES + 2)] = "";
    if (sr_plan_can_decrypt(manifest, key)) {
        return SR_OK;
    }
    /* The error lists the IDs, so that the operator can find the right key. Opening the manifest
     * has checked their lengths. */
    for (size_t k = 0; k < body->n_recovery_key_ids && k < SR_RECOVERY_KEYS_MAX; k++) {
        char candidate[2 * SR_KEY_ID_BYTES + 1];
        id_text(body->recovery_key_ids[k].data, candidate);
        snprintf(others + strlen(others), sizeof(others) - strlen(others), " %s", candidate);
    }
    id_text(key->id, own);
    return sr_err_set(err, SR_KEY, "%s is not encrypted for recovery key %s, but for%s",
                      body->object, own, others[0] == '\0' ? " none" : others);
}

/* The manifests list the recovery keys, so a wrong key fails here, and not after a long
 * download. */
int sr_plan_check_key(const struct sr_plan *plan, const struct sr_recovery_public *key,
                      struct sr_err *err)
{
    for (size_t i = 0; i < plan->step_count; i++) {
        SR_TRY(sr_plan_check_archive_key(plan->steps[i], key, err));
    }
    return SR_OK;
}
