/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the base of a restore: the full backup to which incremental backups are then added.
 *
 * The operator may request a bound, which is a revision or a time at which to stop. A restore can
 * stop within an incremental backup, but cannot take anything out of a full one. So the base must
 * not be later than the bound. Of those that qualify, the newest is best, because it needs the
 * fewest incremental backups, and no gap before it matters.
 *
 * plan->full has at least one manifest. All are trusted, and they are sorted by revision.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/rfc3339.h"
#include "storage/backup/restore/plan_internal.h"

/* A separate buffer for each time in a message. It lives until the end of the enclosing block. */
#define TEXT                                                                                       \
    (char[SR_RFC3339_CHARS])                                                                       \
    {                                                                                              \
        0                                                                                          \
    }

/* An option that is 0 does not restrict the choice. A sequence number selects one specific backup,
 * for example the one that a restore test has to test. A time bound is compared with the commit
 * time of the backup's last revision, so a backup that was made later still qualifies if it has no
 * later write. If the manifest lacks that time, sr_plan_time uses the end of the backup, which can
 * only select an older base. */
static bool is_eligible_base(const struct sr_restore_options *options,
                             const struct sr_manifest *manifest)
{
    return (options->sequence == 0 || manifest->body->sequence == options->sequence) &&
           (options->revision == 0 || manifest->body->until_revision <= options->revision) &&
           (options->time_ms == 0 || sr_plan_time(manifest) <= options->time_ms);
}

/* For a bound that is too early, the error names the oldest full backup, which is the earliest
 * point that can be requested. With a sequence number, it also reports an untrusted backup, or one
 * beyond the bound, as not existing. */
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
    sr_check(planner->plan->full_count > 0 && planner->plan->step_count == 0);
    struct sr_plan *plan = planner->plan;
    const struct sr_manifest *base = NULL;
    /* The last match is the newest. */
    for (size_t i = 0; i < plan->full_count; i++) {
        if (is_eligible_base(planner->options, plan->full[i])) {
            base = plan->full[i];
        }
    }
    /* This is how far the target goes, whatever the bound, which the check for a stale target
     * needs. It is set even if there is no base, because a failed plan is still returned.
     * sr_plan_find_newest adds the incremental backups. */
    const struct sr_manifest *newest = plan->full[plan->full_count - 1];
    plan->newest_revision = newest->body->until_revision;
    plan->newest_ms = sr_plan_time(newest);
    if (base == NULL) {
        return reject_base(planner, err);
    }
    SR_TRY(sr_plan_open_consolidated(planner, base, err));
    SR_TRY(sr_plan_list_after_base(planner, base, err));
    /* There is space for the base and every other listed backup, so the array never grows. */
    plan->steps = sr_calloc(planner->incremental_count + planner->consolidated_count + 1,
                            sizeof(struct sr_manifest *));
    plan->steps[plan->step_count++] = base;
    /* Each further step advances these two, until one of them reaches the bound. */
    plan->revision = base->body->until_revision;
    planner->reached_ms = sr_plan_time(base);
    return SR_OK;
}
