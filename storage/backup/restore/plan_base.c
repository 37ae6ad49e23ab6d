/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the full backup that a restore starts with: the newest one within the bound.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/rfc3339.h"
#include "storage/backup/restore/plan_internal.h"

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
    plan->steps[plan->step_count++] = base;
    plan->revision = base->body->until_revision;
    planner->reached_ms = sr_plan_time(base);
    return SR_OK;
}
