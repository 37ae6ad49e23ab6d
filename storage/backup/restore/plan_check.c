/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the archives which a restore has chosen, its steps, reach the requested state.
 * Without this, a missing backup would give a valid but older state, and writes would be lost
 * unnoticed.
 *
 * The bound is the revision or the time that the operator has requested, if any. A gap is a range
 * of revisions that no incremental backup has, although later backups exist. With the option
 * salvage, the caller accepts corruption, and a gap is only a warning, although a requested
 * revision must still be reached. The checks are:
 *
 * 1. The target has the revision that the operator knows to be backed up.
 * 2. No gap precedes the bound or, without one, the end of the backups.
 * 3. No backup is missing between two steps, even if it added no revision.
 * 4. The steps reach the bound.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/rfc3339.h"
#include "storage/backup/restore/plan_internal.h"

/* How many manifests to read in search of the newest trusted one. Any writer of the target can add
 * untrusted ones, and each costs a download. If none of these is trusted, the newest manifest that
 * the plan has already read counts as the end of the backups. */
#define NEWEST_MAX ((size_t)64)

/* A separate buffer for each time in a message. It lives until the end of the enclosing block. */
#define TEXT                                                                                       \
    (char[SR_RFC3339_CHARS])                                                                       \
    {                                                                                              \
        0                                                                                          \
    }

/* Opens the newest trusted incremental manifest, if the revision in its name is beyond @revision.
 * An untrusted one is skipped, because a writer of the target could otherwise supply the policy, or
 * make a stale target look current. */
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

/* Users and the policy change without a new revision, so the Raft log index decides between backups
 * of the same revision. @b may be NULL. */
static const struct sr_manifest *later_of(const struct sr_manifest *a, const struct sr_manifest *b)
{
    if (b == NULL || b->body->until_revision < a->body->until_revision) {
        return a;
    }
    return b->body->until_revision > a->body->until_revision || b->body->index > a->body->index ? b
                                                                                                : a;
}

/* The bound selects only the records. Access must not go back in time, so a restore also needs the
 * newest backup, for its policy and for the name of the subject keys that show all erasures. */
int sr_plan_find_newest(struct sr_planner *planner, struct sr_err *err)
{
    sr_check(planner->plan->step_count > 0);
    struct sr_plan *plan = planner->plan;
    const struct sr_manifest *last = sr_plan_last(plan);
    /* The plan may have read manifests that did not become steps, such as those after a gap. */
    if (plan->incremental_count > 0) {
        last = plan->incrementals[plan->incremental_count - 1];
    }
    /* Users change without a new revision, and a plan with a bound has not read such backups.
     * Subtracting 1 makes the search include those of the same revision. */
    bool has_bound = plan->until_revision != 0 || plan->until_ms != 0;
    int status = open_newest(planner, last->body->until_revision - has_bound, &plan->opened, err);
    last = later_of(last, plan->opened);
    plan->newest = later_of(last, sr_plan_identity(plan));
    /* The error is returned only now, so plan->newest is set even in a failed plan, which the
     * caller still receives. */
    SR_TRY(status);
    /* So far, these fields describe the newest full backup. At the same revision, an incremental
     * one can still name later subject keys, so equality counts. */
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
    /* Without any bound, the result is always false, so the plan takes every backup. */
    if (options->time_ms == 0) {
        return options->revision != 0 && planner->plan->revision >= options->revision;
    }
    return planner->reached_ms >= options->time_ms;
}

/* A target whose newest backups were all deleted has no gap. Only a revision that the operator
 * knows from elsewhere reveals that. It is compared with the end of the backups and not of the
 * steps, so that an earlier bound does not make the target look stale. Salvage does not waive this
 * check. */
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

/* Whether a full backup follows the gap. The cluster makes one when the missing changes can no
 * longer be backed up, for example after a compaction. Such a gap therefore need not be corruption,
 * and the latest state does not depend on it. */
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
    /* A gap before a full backup is an error only if the bound lies within it. Without a bound, the
     * caller has selected an older full backup on purpose, and gets the warning below. Any other
     * gap means that backups have been lost. */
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

/* Where incremental backups are deleted early, their links no longer reveal a missing backup that
 * has only changes of access or audit entries. The records can continue without those. */
static int check_indexes(const struct sr_planner *planner, struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    for (size_t i = 1; i < plan->step_count; i++) {
        const Strongroom__Manifest *body = plan->steps[i]->body;
        if (body->since_index <= plan->steps[i - 1]->body->index ||
            sr_plan_is_known(planner, plan->steps[i])) {
            continue;
        }
        if (!planner->options->salvage) {
            return sr_err_set(err, SR_CORRUPT, "truncated: backups before %s are missing",
                              body->object);
        }
        sr_plan_warn(plan, "backups before %s are missing, which have no records", body->object);
    }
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
        /* The last archive may go further, but the restore stops within it. */
        plan->revision = options->revision != 0 ? options->revision : plan->revision;
        return SR_OK;
    }
    if (options->revision != 0) {
        return sr_err_set(
            err, SR_NOT_FOUND,
            "revision %" PRId64 " is not available: the backups end at %" PRId64 " of %s",
            options->revision, plan->revision, sr_rfc3339_text(sr_plan_time(last), TEXT));
    }
    /* Unlike a missing revision, this is no error: the cluster may have had no writes until
     * then. */
    if (options->time_ms != 0) {
        sr_plan_warn(
            plan, "nothing was backed up between %s and %s: writes from that period are lost",
            sr_rfc3339_text(sr_plan_time(last), TEXT), sr_rfc3339_text(options->time_ms, TEXT));
    }
    return SR_OK;
}

/* The planner skips a manifest that the target does not return, such as one in cold storage,
 * because it may not be needed. If it was needed, the plan would seem to have a gap, or would even
 * succeed with an earlier state. Either result is replaced by the real cause, which the operator
 * can fix. */
int sr_plan_explain_unreadable(const struct sr_planner *planner, int status, struct sr_err *err)
{
    const struct sr_err *cause = &planner->unreadable;
    const struct sr_plan *plan = planner->plan;
    bool reaches = plan->step_count > 0 && (sr_plan_reaches_bound(planner) ||
                                            planner->unreadable_revision <= plan->revision);
    bool is_missing = status == SR_CORRUPT || status == SR_NOT_FOUND || status == SR_OK;
    /* The result stands if it has another cause, or if the steps get as far without that manifest.
     * With salvage it stands too, so a caller that must not lose those writes has to check the
     * plan's unreadable revisions itself. */
    if (cause->status == SR_OK || planner->options->salvage || !is_missing || reaches) {
        return status;
    }
    /* The cause is shortened, so that the conclusion fits in the error's text. */
    return sr_err_set(err, cause->status, "%.400s: no other backup can replace it", cause->text);
}

int sr_plan_check(struct sr_planner *planner, struct sr_plan_gap gap, struct sr_err *err)
{
    sr_check(planner->plan->step_count > 0);
    const struct sr_restore_options *options = planner->options;
    SR_TRY(check_age(planner, err));
    /* If no incremental backup follows the steps, only a later full backup shows that there were
     * further writes. A time bound in between would otherwise pass with a warning. Without a bound,
     * a later full backup exists only if the caller has selected an older one on purpose. */
    if (gap.until == 0 && (options->revision != 0 || options->time_ms != 0)) {
        gap = gap_to_next_full(planner->plan);
    }
    SR_TRY(check_gap(planner, gap, err));
    SR_TRY(check_indexes(planner, err));
    return check_bound(planner, err);
}
