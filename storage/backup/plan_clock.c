/* SPDX-License-Identifier: Apache-2.0
 *
 * Judges the times in manifests. Each time comes from the clock of the member that made the
 * backup, and that clock may be wrong. Then times run backwards along the chain:
 *
 *   12:00:00  13:00:10  12:00:20  12:00:30 ...   One clock was fast. That backup was made at
 *                                                12:00:20 at the latest.
 *   12:00:00  11:55:10  11:55:20 ...  12:05:00   A member's clock is slow, by 4:50 at least. This
 *                                                and a little more is added to its times, until
 *                                                its clock is set, or another member takes over.
 *
 * The majority decides which of the two it is. In doubt a backup counts as late, because a restore
 * to a point in time must not contain later changes.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "storage/backup/plan_internal.h"
#include "storage/backup/rfc3339.h"

/* Synchronised clocks differ by less than this, and marks are no more exact. */
#define TOLERANCE_MS UINT64_C(2000)
/* It takes this many times as many later backups to overrule the earlier ones. */
#define DOUBT 2
/* How long another member may have taken to make the next backup. A slow clock is corrected by this
 * much more, unless the next backup shows that it is too much. */
#define PAUSE_MS UINT64_C(60000)

struct judging {
    const struct sr_plan *plan;
    struct sr_plan_when *times; /* for plan->changes, as far as they were judged */
    size_t *kept;               /* those whose times ascend */
    size_t count;
    uint64_t behind_ms; /* the clock is this slow, */
    uint64_t member_id; /* that of this member, which makes the backups */
    size_t ran_backwards;
    int64_t revision; /* where they first ran backwards */
};

static bool is_before(uint64_t ms, uint64_t other_ms)
{
    return ms + TOLERANCE_MS < other_ms;
}

static uint64_t top_ms(const struct judging *judging, size_t below)
{
    return judging->count > below
               ? judging->times[judging->kept[judging->count - 1 - below]].latest_ms
               : 0;
}

/* The time of the backup at @at, corrected by what is known of its clock. */
static uint64_t correct(struct judging *judging, size_t at)
{
    const struct sr_manifest *one = judging->plan->incrementals[at];
    uint64_t ms = sr_plan_time(one);
    bool was_set =
        at > 0 && ms >= sr_plan_time(judging->plan->incrementals[at - 1]) + judging->behind_ms;
    if (one->body->member_id != judging->member_id || was_set) {
        judging->behind_ms = 0;
        judging->member_id = one->body->member_id;
    }
    return ms + judging->behind_ms;
}

/* Whether the earlier backups came from a fast clock, rather than this one from a slow one. If so,
 * drop their times. */
static bool were_ahead(struct judging *judging, size_t at, uint64_t ms)
{
    const struct sr_plan *plan = judging->plan;
    size_t before = 0;
    size_t behind = at;
    while (is_before(ms, top_ms(judging, before))) {
        before++;
    }
    while (behind < plan->incremental_count &&
           is_before(sr_plan_time(plan->incrementals[behind]), top_ms(judging, 0))) {
        behind++;
    }
    if (behind - at <= DOUBT * before) {
        return false;
    }
    judging->count -= before;
    return true;
}

/* How slow the clock of the backup at @at is, when it says @ms. */
static uint64_t behind_by(const struct judging *judging, size_t at, uint64_t ms)
{
    const struct sr_plan *plan = judging->plan;
    uint64_t least_ms = top_ms(judging, 0) - ms;
    size_t next = at;
    while (next < plan->incremental_count &&
           plan->incrementals[next]->body->member_id == judging->member_id) {
        next++;
    }
    if (next == plan->incremental_count) {
        return least_ms + PAUSE_MS;
    }
    uint64_t next_ms = sr_plan_time(plan->incrementals[next]);
    uint64_t last_ms = sr_plan_time(plan->incrementals[next - 1]) + judging->behind_ms;
    uint64_t most_ms = next_ms > last_ms ? next_ms - last_ms : 0;
    most_ms = most_ms > least_ms ? most_ms : least_ms;
    return most_ms < least_ms + PAUSE_MS ? most_ms : least_ms + PAUSE_MS;
}

/* Whether this backup comes from a claim that another member took over. It goes no further than the
 * one before it, so its time says nothing. */
static bool is_repeated(const struct judging *judging, size_t at)
{
    struct sr_manifest *const *incrementals = judging->plan->incrementals;
    return at > 0 && incrementals[at]->body->until_revision <= incrementals[at - 1]->body->until_revision;
}

static void judge_time(struct judging *judging, size_t at)
{
    if (is_repeated(judging, at)) {
        return;
    }
    uint64_t ms = correct(judging, at);
    if (is_before(ms, top_ms(judging, 0))) {
        judging->revision = judging->ran_backwards++ == 0
                                ? judging->plan->incrementals[at]->body->until_revision
                                : judging->revision;
        if (!were_ahead(judging, at, ms)) {
            uint64_t by_ms = behind_by(judging, at, ms);
            judging->behind_ms += by_ms;
            ms += by_ms;
        }
    }
    judging->times[at] = (struct sr_plan_when){.latest_ms = ms, .behind_ms = judging->behind_ms};
    judging->kept[judging->count++] = at;
}

/* Backups whose times were dropped were made before the next one that was kept. */
static void settle_dropped(struct judging *judging)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = judging->plan->incremental_count, left = judging->count; i-- > 0;) {
        if (left > 0 && judging->kept[left - 1] == i) {
            next_ms = judging->times[i].latest_ms;
            left--;
        } else {
            judging->times[i] = (struct sr_plan_when){.latest_ms = next_ms, .is_doubted = true};
        }
    }
}

void sr_plan_judge_clocks(struct sr_planning *planning)
{
    struct sr_plan *plan = planning->plan;
    struct judging judging = {.plan = plan};
    judging.times = sr_calloc(plan->incremental_count + 1, sizeof(*judging.times));
    judging.kept = sr_calloc(plan->incremental_count + 1, sizeof(*judging.kept));
    for (size_t i = 0; i < plan->incremental_count; i++) {
        judge_time(&judging, i);
    }
    settle_dropped(&judging);
    if (judging.ran_backwards > 0) {
        sr_plan_warn(plan,
                     "clocks ran backwards, first at revision %" PRId64
                     ": times are bounded by those around them. To stop exactly, name a revision",
                     judging.revision);
    }
    planning->times = judging.times;
    sr_free(judging.kept);
}

uint64_t sr_plan_latest_ms(const struct sr_planning *planning, const struct sr_manifest *full)
{
    const struct sr_plan *plan = planning->plan;
    uint64_t own_ms = sr_plan_time(full);
    uint64_t before_ms = 0;
    for (size_t i = 0; i < plan->incremental_count; i++) {
        uint64_t ms = planning->times[i].latest_ms;
        if (plan->incrementals[i]->body->until_revision > full->body->until_revision) {
            return is_before(own_ms, before_ms) || is_before(ms, own_ms) ? ms : own_ms;
        }
        before_ms = ms;
    }
    return is_before(own_ms, before_ms) ? UINT64_MAX : own_ms;
}
