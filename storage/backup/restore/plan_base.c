/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the full backup that a restore starts with: the newest one within the bound. With a time
 * bound it is chosen twice: first by its own time, which determines the incremental backups to
 * read, and then by their times, which reveal a wrong clock (plan_clock.c).
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/rfc3339.h"
#include "storage/backup/restore/plan_internal.h"

/* With a time bound, incremental backups are read starting at a full backup this much older than
 * the base. They then reveal any clock that is behind by less. */
#define LOOK_BACK_MS UINT64_C(86400000)

#define TEXT                                                                                       \
    (char[SR_RFC3339_CHARS])                                                                       \
    {                                                                                              \
        0                                                                                          \
    }

static bool is_eligible_base(const struct sr_restore_options *options,
                             const struct sr_manifest *manifest)
{
    return (options->sequence == 0 || manifest->body->sequence == options->sequence) &&
           (options->revision == 0 || manifest->body->until_revision <= options->revision) &&
           (options->time_ms == 0 || sr_plan_time(manifest) <= options->time_ms);
}

static int reject_base(const struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    const struct sr_manifest *oldest = planner->plan->full[0];
    if (options->sequence != 0) {
        return sr_err_set(err, SR_NOT_FOUND, "full backup %" PRIu64 " does not exist",
                          options->sequence);
    }
    return sr_err_set(err, SR_NOT_FOUND,
                      "%s is before the oldest full backup, which has revision %" PRId64 " of %s",
                      options->revision != 0 ? "that revision"
                                             : sr_rfc3339_text(options->time_ms, TEXT),
                      oldest->body->until_revision, sr_rfc3339_text(sr_plan_time(oldest), TEXT));
}

/* @ms: when the content of @base was written, as far as that is known. */
static void set_base(struct sr_planner *planner, const struct sr_manifest *base, uint64_t ms)
{
    planner->plan->steps[0] = base;
    planner->plan->step_count = 1;
    planner->plan->revision = base->body->until_revision;
    planner->reached_ms = ms;
}

/* With a time bound: the revision after which to read incremental backups. Their times may show
 * that the clock of @base was wrong, and of some before it, if one member made them all. 0: no full
 * one is old enough. */
static int64_t look_back(const struct sr_planner *planner, const struct sr_manifest *base)
{
    const struct sr_plan *plan = planner->plan;
    const struct sr_manifest *oldest = base;
    for (size_t i = plan->full_count;
         i-- > 0 && sr_plan_time(oldest) + LOOK_BACK_MS > sr_plan_time(base);) {
        if (plan->full[i]->body->until_revision <= oldest->body->until_revision &&
            is_eligible_base(planner->options, plan->full[i])) {
            oldest = plan->full[i];
        }
    }
    bool is_old = sr_plan_time(oldest) + LOOK_BACK_MS <= sr_plan_time(base);
    return is_old ? oldest->body->until_revision : 0;
}

/* Choose the newest full backup that is within the bound by its own time. */
int sr_plan_choose_base(struct sr_planner *planner, struct sr_err *err)
{
    struct sr_plan *plan = planner->plan;
    const struct sr_manifest *base = NULL;
    for (size_t i = 0; i < plan->full_count; i++) { /* by revision */
        if (is_eligible_base(planner->options, plan->full[i])) {
            base = plan->full[i];
        }
    }
    const struct sr_manifest *newest = plan->full[plan->full_count - 1];
    plan->newest_revision = newest->body->until_revision;
    plan->newest_ms = sr_plan_time(newest);
    if (base == NULL) {
        return reject_base(planner, err);
    }
    plan->steps = sr_calloc(planner->incremental_count + 1, sizeof(struct sr_manifest *));
    set_base(planner, base, sr_plan_time(base));
    planner->from_revision =
        planner->options->time_ms != 0 ? look_back(planner, base) : plan->revision;
    return SR_OK;
}

/* Whether incremental backups lead from revision @from to @to without a gap. */
static bool is_connected(const struct sr_plan *plan, int64_t from, int64_t to)
{
    for (size_t i = 0; i < plan->incremental_count && from < to; i++) {
        const Strongroom__Manifest *body = plan->incrementals[i]->body;
        from = body->since_revision <= from && body->until_revision > from ? body->until_revision
                                                                           : from;
    }
    return from >= to;
}

/* Chooses the base again after the clocks are corrected, because a full backup from a slow clock
 * may contain changes from after the bound. If none is certain to be within the bound, takes the
 * earliest from which the others can be reached. */
void sr_plan_revise_base(struct sr_planner *planner)
{
    const struct sr_plan *plan = planner->plan;
    const struct sr_manifest *earliest = NULL;
    uint64_t ms = UINT64_MAX;
    for (size_t i = plan->full_count;
         planner->options->time_ms != 0 && ms > planner->options->time_ms && i-- > 0;) {
        const struct sr_manifest *candidate = plan->full[i];
        if (!is_eligible_base(planner->options, candidate)) {
            continue;
        }
        if (candidate->body->until_revision < planner->from_revision ||
            (earliest != NULL && !is_connected(plan, candidate->body->until_revision,
                                               earliest->body->until_revision))) {
            break;
        }
        earliest = candidate;
        ms = sr_plan_latest_ms(planner, candidate);
    }
    if (earliest != NULL) {
        set_base(planner, earliest, ms);
    }
    if (earliest != NULL && ms > planner->options->time_ms) {
        sr_plan_warn(planner->plan,
                     "no full backup is certain to be from before %s, because clocks ran backward: "
                     "this one may contain later writes. To stop exactly, specify a revision",
                     sr_rfc3339_text(planner->options->time_ms, TEXT));
    }
}
