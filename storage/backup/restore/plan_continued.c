/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans the start of a restore for a cluster that was lost before its first full backup was
 * complete (decision 0388). Its incremental backups name the last ones of its predecessor that are
 * part of its history.
 *
 * 1. Read all of its manifests. They determine the signer, as full backups otherwise do.
 * 2. Plan the predecessor up to the named backups (plan.c). Only links from those count, and no
 *    signature does. That excludes both the writes that the takeover has lost, and forgeries by the
 *    old members.
 * 3. Start with the steps of that plan. The cluster's own backups then follow as usual.
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/backup/restore/plan_internal.h"

static bool add_manifest(struct sr_planner *planner, struct sr_manifest *manifest)
{
    planner->plan->incrementals[planner->plan->incremental_count++] = manifest;
    return true;
}

/* The predecessor may have had later writes by then than those that this cluster has taken over.
 * The two clusters have different clocks, so both are compared. */
static bool is_before_takeover(const struct sr_restore_options *options,
                               const Strongroom__Manifest *first)
{
    return (options->revision != 0 && options->revision < first->predecessor->takeover_revision) ||
           (options->time_ms != 0 && (options->time_ms < first->generation->start_ms ||
                                      options->time_ms < first->predecessor->finished_ms));
}

int sr_plan_open_continuation(struct sr_planner *planner, struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    plan->incrementals = sr_calloc(planner->incremental_count + 1, sizeof(struct sr_manifest *));
    SR_TRY(sr_plan_open_each(planner, planner->incrementals, planner->incremental_count,
                             add_manifest, err));
    SR_TRY(sr_plan_choose_signer(planner, plan->incrementals, plan->incremental_count, err));
    plan->incremental_count =
        sr_plan_filter_trusted(planner, plan->incrementals, plan->incremental_count);
    /* The operator has probably pinned the signer of the predecessor. */
    if (plan->incremental_count == 0 && planner->foreign.status != SR_OK) {
        planner->should_fall_back = true;
        return sr_err_set(err, SR_REJECTED, "%s", planner->foreign.text);
    }
    if (plan->incremental_count == 0 || plan->incrementals[0]->body->predecessor == NULL) {
        planner->should_fall_back = planner->options->salvage;
        return sr_err_set(err, SR_CORRUPT,
                          "truncated: cluster %016" PRIx64
                          " has no full backup, and its first incremental ones are missing",
                          plan->cluster_id);
    }
    plan->continuation = plan->incrementals[0];
    /* Even a plan that fails later must show how far the target goes. */
    plan->newest_revision = plan->incrementals[plan->incremental_count - 1]->body->until_revision;
    if (is_before_takeover(planner->options, plan->continuation->body)) {
        planner->should_fall_back = true;
        return sr_err_set(err, SR_NOT_FOUND,
                          "that point is before cluster %016" PRIx64
                          " took over from cluster %016" PRIx64,
                          plan->cluster_id, plan->continuation->body->predecessor->cluster_id);
    }
    return SR_OK;
}

/* ---- The first steps ---- */

static void start_with(struct sr_planner *planner, const struct sr_manifest *const *steps,
                       size_t count)
{
    struct sr_plan *plan = planner->plan;
    plan->steps = sr_calloc(count + plan->incremental_count, sizeof(struct sr_manifest *));
    memcpy(plan->steps, steps, count * sizeof(struct sr_manifest *));
    plan->step_count = count;
    plan->revision = steps[count - 1]->body->until_revision;
}

static int check_first(const struct sr_plan *plan, struct sr_err *err)
{
    const Strongroom__Manifest *first = plan->continuation->body;
    return first->since_revision == first->predecessor->revision
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "truncated: backups before %s are missing",
                            first->object);
}

/* A plan without a bound succeeds even if its last backups are missing. The log index counts too,
 * because they may have had only changes of access. */
static int check_connection(const struct sr_plan *plan, int status, struct sr_err *err)
{
    SR_TRY(status); /* of the plan for the predecessor */
    const Strongroom__PredecessorBackups *named = plan->continuation->body->predecessor;
    const Strongroom__Manifest *last =
        plan->predecessor->steps[plan->predecessor->step_count - 1]->body;
    if (last->until_revision != named->revision || last->index < named->index) {
        return sr_err_set(err, SR_CORRUPT, "truncated: backups after %s are missing", last->object);
    }
    return check_first(plan, err);
}

int sr_plan_start_with_predecessor(struct sr_planner *planner, int status, struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    const struct sr_plan *predecessor = plan->predecessor;
    uint64_t predecessor_id = plan->continuation->body->predecessor->cluster_id;
    status = check_connection(plan, status, err);
    if (status == SR_NOT_FOUND || status == SR_CORRUPT) {
        /* The cluster's writes are given up only if skipping corrupt backups does not help, and not
         * for a manifest that may be readable later. */
        planner->should_fall_back =
            planner->options->salvage && plan->unreadable + predecessor->unreadable == 0;
        status = err->status = SR_CORRUPT;
    }
    SR_TRY_PREFIX(status, err, "continue the backups of cluster %016" PRIx64, predecessor_id);
    sr_plan_warn(plan,
                 "cluster %016" PRIx64
                 " has no full backup here yet: it continues the backups of cluster %016" PRIx64
                 " after revision %" PRId64,
                 plan->cluster_id, predecessor_id, predecessor->revision);
    for (size_t i = 0; i < predecessor->warning_count; i++) {
        sr_plan_warn(plan, "%s", predecessor->warnings[i]);
    }
    plan->rejected += predecessor->rejected;
    start_with(planner, predecessor->steps, predecessor->step_count);
    return SR_OK;
}

int sr_plan_start_without_predecessor(struct sr_planner *planner, struct sr_err *err)
{
    SR_TRY(planner->options->salvage ? SR_OK : check_first(planner->plan, err));
    start_with(planner, &planner->plan->continuation, 1);
    return SR_OK;
}
