/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the chosen archives reach the requested state, and explains why if they do not.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/rfc3339.h"
#include "storage/backup/restore/plan_internal.h"

/* How many manifests to read in search of the newest trusted one. */
#define NEWEST_MAX ((size_t)64)

#define TEXT                                                                                       \
    (char[SR_RFC3339_CHARS])                                                                       \
    {                                                                                              \
        0                                                                                          \
    }

/* Opens the newest trusted incremental manifest, if the revision in its name is beyond
 * @revision. */
static int open_newest(struct sr_planner *planner, int64_t revision, struct sr_manifest **ret,
                       struct sr_err *err)
{
    const struct sr_object_parts *list = planner->incrementals;
    for (size_t i = 1; *ret == NULL && i <= planner->incremental_count && i <= NEWEST_MAX &&
                       list[planner->incremental_count - i].revision > revision;
         i++) {
        SR_TRY(sr_plan_open(planner, &list[planner->incremental_count - i], ret, err));
        if (*ret != NULL && !sr_plan_is_trusted(planner, *ret)) {
            sr_manifest_free(*ret);
            *ret = NULL;
        }
    }
    return SR_OK;
}

static const struct sr_manifest *later_of(const struct sr_manifest *a, const struct sr_manifest *b)
{
    if (b == NULL || b->body->until_revision < a->body->until_revision) {
        return a;
    }
    return b->body->until_revision > a->body->until_revision || b->body->index > a->body->index ? b
                                                                                                : a;
}

int sr_plan_find_newest(struct sr_planner *planner, struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    const struct sr_manifest *last = sr_plan_last(plan);
    if (plan->incremental_count > 0) {
        last = plan->incrementals[plan->incremental_count - 1];
    }
    /* Users change without a new revision, and a plan with a bound has not read such backups. */
    bool has_bound = plan->until_revision != 0 || plan->until_ms != 0;
    int status = open_newest(planner, last->body->until_revision - has_bound, &plan->opened, err);
    last = later_of(last, plan->opened);
    plan->newest = later_of(last, plan->full[plan->full_count - 1]);
    SR_TRY(status);
    if (last->body->until_revision >= plan->newest_revision) {
        plan->newest_revision = last->body->until_revision;
        plan->newest_ms = sr_plan_time(last);
        (void)snprintf(plan->newest_keys, sizeof(plan->newest_keys), "%s",
                       last->body->subject_keys);
    }
    return SR_OK;
}

bool sr_plan_reaches_bound(const struct sr_planner *planner)
{
    const struct sr_restore_options *options = planner->options;
    if (options->time_ms == 0) {
        return options->revision != 0 && planner->plan->revision >= options->revision;
    }
    return planner->reached_ms >= options->time_ms;
}

static int check_age(const struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_plan *plan = planner->plan;
    int64_t known = planner->options->revision_min;
    if (plan->newest_revision >= known) {
        return SR_OK;
    }
    return sr_err_set(err, SR_REJECTED,
                      "stale: the backups end at revision %" PRId64 ", and %" PRId64
                      " is known to have been backed up",
                      plan->newest_revision, known);
}

/* Whether a full backup covers the gap. One is made when the missing changes can no longer be
 * backed up. */
static bool is_bridged(const struct sr_plan *plan, struct sr_plan_gap gap)
{
    for (size_t i = 0; i < plan->full_count; i++) {
        if (plan->full[i]->body->until_revision >= gap.until) {
            return true;
        }
    }
    return false;
}

/* The requested revision or time is inside a gap. */
static int reject_bound(const struct sr_plan *plan, struct sr_plan_gap gap, struct sr_err *err)
{
    return sr_err_set(
        err, SR_NOT_FOUND,
        "changes between revision %" PRId64 " of %s and revision %" PRId64
        " were never backed up, or have been deleted: restore one of these two revisions",
        gap.after, sr_rfc3339_text(sr_plan_time(sr_plan_last(plan)), TEXT), gap.until);
}

static int check_gap(struct sr_planner *planner, struct sr_plan_gap gap, struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    struct sr_plan *plan = planner->plan;
    bool bound = options->revision != 0 || options->time_ms != 0;
    if (gap.until == 0 || sr_plan_reaches_bound(planner)) {
        return SR_OK;
    }
    if (!options->salvage && bound && is_bridged(plan, gap)) {
        return reject_bound(plan, gap, err);
    }
    if (!options->salvage && !is_bridged(plan, gap)) {
        return sr_err_set(err, SR_CORRUPT,
                          "truncated: incremental backups between revision %" PRId64
                          " and revision %" PRId64 " are missing, although there are later ones",
                          gap.after, gap.until);
    }
    sr_plan_warn(plan,
                 "changes between revision %" PRId64 " and revision %" PRId64
                 " are missing: later ones cannot be applied",
                 gap.after, gap.until);
    return SR_OK;
}

/* The gap up to the next full backup, when no incremental ones lead there. */
static struct sr_plan_gap gap_to_next_full(const struct sr_plan *plan)
{
    for (size_t i = 0; i < plan->full_count; i++) {
        if (plan->full[i]->body->until_revision > plan->revision) {
            return (struct sr_plan_gap){plan->revision, plan->full[i]->body->until_revision};
        }
    }
    return (struct sr_plan_gap){0};
}

static int check_bound(struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    struct sr_plan *plan = planner->plan;
    const struct sr_manifest *last = sr_plan_last(plan);
    if (sr_plan_reaches_bound(planner)) {
        plan->revision = options->revision != 0 ? options->revision : plan->revision;
        return SR_OK;
    }
    if (options->revision != 0) {
        return sr_err_set(
            err, SR_NOT_FOUND,
            "revision %" PRId64 " is not available: the backups end at %" PRId64 " of %s",
            options->revision, plan->revision, sr_rfc3339_text(sr_plan_time(last), TEXT));
    }
    if (options->time_ms != 0) {
        sr_plan_warn(
            plan, "nothing was backed up between %s and %s: writes from that period are lost",
            sr_rfc3339_text(sr_plan_time(last), TEXT), sr_rfc3339_text(options->time_ms, TEXT));
    }
    return SR_OK;
}

int sr_plan_explain_unreadable(const struct sr_planner *planner, int status, struct sr_err *err)
{
    const struct sr_err *cause = &planner->unreadable;
    const struct sr_plan *plan = planner->plan;
    bool reaches = plan->step_count > 0 && (sr_plan_reaches_bound(planner) ||
                                            planner->unreadable_revision <= plan->revision);
    bool is_missing = status == SR_CORRUPT || status == SR_NOT_FOUND || status == SR_OK;
    if (cause->status == SR_OK || planner->options->salvage || !is_missing || reaches) {
        return status;
    }
    return sr_err_set(err, cause->status, "%.400s: no other backup can replace it", cause->text);
}

int sr_plan_check(struct sr_planner *planner, struct sr_plan_gap gap, struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    SR_TRY(check_age(planner, err));
    if (gap.until == 0 && (options->revision != 0 || options->time_ms != 0)) {
        gap = gap_to_next_full(planner->plan);
    }
    SR_TRY(check_gap(planner, gap, err));
    return check_bound(planner, err);
}
