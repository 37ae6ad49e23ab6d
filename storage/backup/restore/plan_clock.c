/* SPDX-License-Identifier: Apache-2.0
 *
 * Corrects the times in manifests. Each time comes from the clock of the member that made the
 * backup. If that clock is wrong, times run backward along the chain:
 *
 *   12:00:00  13:00:10  12:00:20  12:00:30 ...   One clock was fast. That backup was made at
 *                                                12:00:20 at the latest.
 *   12:00:00  11:55:10  11:55:20 ...  12:05:00   A member's clock is slow, by 4:50 at least. This
 *                                                and a little more is added to its times, until
 *                                                its clock is set, or another member takes over.
 *
 * The majority of backups decides which case applies. If it is unclear, a backup counts as late,
 * because a point-in-time restore must not contain later changes.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/rfc3339.h"
#include "storage/backup/restore/plan_internal.h"

/* Synchronized clocks differ by less than this, and time markers are no more precise. */
#define TOLERANCE_MS UINT64_C(2000)
/* It takes this many times as many later backups to overrule the earlier ones. */
#define OVERRULE_FACTOR 2
/* How long another member may have taken to make the next backup. A slow clock is corrected by this
 * much more, unless the next backup shows that it is too much. */
#define PAUSE_MS UINT64_C(60000)

struct timeline {
    const struct sr_plan *plan;
    struct sr_plan_timestamp *times; /* for plan->incrementals, as far as they are corrected */
    size_t *kept;                    /* those whose times ascend */
    size_t count;
    uint64_t skew_ms;   /* how slow the clock of member_id is */
    uint64_t member_id; /* the member currently making the backups */
    size_t ran_backwards;
    int64_t revision; /* where times first ran backward */
};

static bool is_before(uint64_t ms, uint64_t other_ms)
{
    return ms + TOLERANCE_MS < other_ms;
}

static uint64_t top_ms(const struct timeline *timeline, size_t below)
{
    return timeline->count > below
               ? timeline->times[timeline->kept[timeline->count - 1 - below]].latest_ms
               : 0;
}

/* The time of the backup at @at, corrected by what is known of its clock. */
static uint64_t adjusted_time(struct timeline *timeline, size_t at)
{
    const struct sr_manifest *candidate = timeline->plan->incrementals[at];
    uint64_t ms = sr_plan_time(candidate);
    bool was_set =
        at > 0 && ms >= sr_plan_time(timeline->plan->incrementals[at - 1]) + timeline->skew_ms;
    if (candidate->body->member_id != timeline->member_id || was_set) {
        timeline->skew_ms = 0;
        timeline->member_id = candidate->body->member_id;
    }
    return ms + timeline->skew_ms;
}

/* Whether the earlier backups came from a fast clock, rather than this one from a slow one. If so,
 * drop their times. */
static bool were_ahead(struct timeline *timeline, size_t at, uint64_t ms)
{
    const struct sr_plan *plan = timeline->plan;
    size_t before = 0;
    size_t later = at;
    while (is_before(ms, top_ms(timeline, before))) {
        before++;
    }
    while (later < plan->incremental_count &&
           is_before(sr_plan_time(plan->incrementals[later]), top_ms(timeline, 0))) {
        later++;
    }
    if (later - at <= OVERRULE_FACTOR * before) {
        return false;
    }
    timeline->count -= before;
    return true;
}

/* Estimates how slow the clock is of the backup at @at, which is dated @ms. */
static uint64_t estimate_skew(const struct timeline *timeline, size_t at, uint64_t ms)
{
    const struct sr_plan *plan = timeline->plan;
    uint64_t min_ms = top_ms(timeline, 0) - ms;
    size_t next = at;
    while (next < plan->incremental_count &&
           plan->incrementals[next]->body->member_id == timeline->member_id) {
        next++;
    }
    if (next == plan->incremental_count) {
        return min_ms + PAUSE_MS;
    }
    uint64_t next_ms = sr_plan_time(plan->incrementals[next]);
    uint64_t last_ms = sr_plan_time(plan->incrementals[next - 1]) + timeline->skew_ms;
    uint64_t max_ms = next_ms > last_ms ? next_ms - last_ms : 0;
    max_ms = max_ms > min_ms ? max_ms : min_ms;
    return max_ms < min_ms + PAUSE_MS ? max_ms : min_ms + PAUSE_MS;
}

/* Whether this backup comes from a claim that another member took over. It goes no further than the
 * previous one, so its time is meaningless. */
static bool is_repeated(const struct timeline *timeline, size_t at)
{
    struct sr_manifest *const *incrementals = timeline->plan->incrementals;
    return at > 0 &&
           incrementals[at]->body->until_revision <= incrementals[at - 1]->body->until_revision;
}

static void correct_time(struct timeline *timeline, size_t at)
{
    if (is_repeated(timeline, at)) {
        return;
    }
    uint64_t ms = adjusted_time(timeline, at);
    if (is_before(ms, top_ms(timeline, 0))) {
        timeline->revision = timeline->ran_backwards++ == 0
                                 ? timeline->plan->incrementals[at]->body->until_revision
                                 : timeline->revision;
        if (!were_ahead(timeline, at, ms)) {
            uint64_t by_ms = estimate_skew(timeline, at, ms);
            timeline->skew_ms += by_ms;
            ms += by_ms;
        }
    }
    timeline->times[at] = (struct sr_plan_timestamp){.latest_ms = ms, .skew_ms = timeline->skew_ms};
    timeline->kept[timeline->count++] = at;
}

/* Backups whose times were dropped were made before the next one that was kept. */
static void bound_dropped_times(struct timeline *timeline)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = timeline->plan->incremental_count, left = timeline->count; i-- > 0;) {
        if (left > 0 && timeline->kept[left - 1] == i) {
            next_ms = timeline->times[i].latest_ms;
            left--;
        } else {
            timeline->times[i] =
                (struct sr_plan_timestamp){.latest_ms = next_ms, .is_unreliable = true};
        }
    }
}

void sr_plan_correct_clocks(struct sr_planner *planner)
{
    struct sr_plan *plan = planner->plan;
    struct timeline timeline = {.plan = plan};
    timeline.times = sr_calloc(plan->incremental_count + 1, sizeof(*timeline.times));
    timeline.kept = sr_calloc(plan->incremental_count + 1, sizeof(*timeline.kept));
    for (size_t i = 0; i < plan->incremental_count; i++) {
        correct_time(&timeline, i);
    }
    bound_dropped_times(&timeline);
    if (timeline.ran_backwards > 0) {
        sr_plan_warn(plan,
                     "clocks ran backward, first at revision %" PRId64
                     ": times are bounded by their neighbors. To stop exactly, specify a revision",
                     timeline.revision);
    }
    planner->times = timeline.times;
    sr_free(timeline.kept);
}

uint64_t sr_plan_latest_ms(const struct sr_planner *planner, const struct sr_manifest *full)
{
    const struct sr_plan *plan = planner->plan;
    uint64_t own_ms = sr_plan_time(full);
    uint64_t before_ms = 0;
    for (size_t i = 0; i < plan->incremental_count; i++) {
        uint64_t ms = planner->times[i].latest_ms;
        if (plan->incrementals[i]->body->until_revision > full->body->until_revision) {
            return is_before(own_ms, before_ms) || is_before(ms, own_ms) ? ms : own_ms;
        }
        before_ms = ms;
    }
    return is_before(own_ms, before_ms) ? UINT64_MAX : own_ms;
}
