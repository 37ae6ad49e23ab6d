/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out whether a cluster is running, before a takeover stops it. A running cluster stores a
 * heartbeat with a new name at each target within a timeout. So the watch lists them for that long.
 * The age of a heartbeat would be quicker to get, but a wrong clock would then stop production.
 *
 * The run that takes over watches for itself. Unchanged heartbeats since an earlier run would not
 * do, because a cluster that has just returned, or regained its target, serves before its next one.
 * A run that only lists losses need not wait, so it may use the age. A wrong clock then only delays
 * the finding until the next run.
 */
#include "cli/offline/takeover_watch.h"

#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "cli/util/progress.h"

#define INTERVAL_MS 500
/* Allows for a slow member, and for clocks that differ a little. */
#define OVERDUE_MS (UINT64_C(2) * SR_HEARTBEAT_TIMEOUT_MS_MAX)

static const struct takeover_target *find_live(const struct takeover_watch *watch)
{
    const struct takeover_target *live = NULL;
    for (size_t i = 0; i < watch->target_count; i++) {
        live = watch->targets[i].is_live ? &watch->targets[i] : live;
    }
    return live;
}

static void read_heartbeats(struct takeover_watch *watch)
{
    for (size_t i = 0; i < watch->target_count; i++) {
        takeover_target_watch(&watch->targets[i], watch->store_id);
    }
}

/* The list of losses depends on whether a running cluster uses the source of a restore too. So the
 * watch continues for the source, even once another target has shown a heartbeat. */
static bool is_settled(const struct takeover_watch *watch)
{
    return watch->targets[0].read->is_source ? watch->targets[0].is_live : find_live(watch) != NULL;
}

static void *run(void *arg)
{
    struct takeover_watch *watch = arg;
    bool is_complete = false;
    while (!is_complete && !is_settled(watch) && sr_clock_sleep(INTERVAL_MS, &watch->is_canceled)) {
        /* The last listing must start after the deadline, or it could miss a heartbeat in time. */
        is_complete = sr_clock_monotonic_ms() >= watch->deadline_ms;
        read_heartbeats(watch);
    }
    watch->is_over = true;
    return NULL;
}

static void start_thread(struct takeover_watch *watch)
{
    sr_check(sr_thread_start(&watch->thread, "sr-watch", run, watch) == 0);
    watch->has_thread = true;
}

void takeover_watch_start(struct takeover_watch *watch)
{
    sr_check(!watch->has_thread && !watch->is_over);
    watch->is_overdue = true;
    for (size_t i = 0; i < watch->target_count; i++) {
        watch->is_overdue &= watch->targets[i].heartbeat.time_ms + OVERDUE_MS < sr_clock_wall_ms();
        uint32_t own_ms = watch->targets[i].heartbeat.timeout_ms;
        watch->timeout_ms = own_ms > watch->timeout_ms ? own_ms : watch->timeout_ms;
    }
    progress_clear();
    if (watch->timeout_ms == 0) {
        watch->is_over = true;
    } else {
        fprintf(stderr,
                "watching the heartbeats for %u s, to make sure that no cluster is running\n",
                (watch->timeout_ms + 999) / 1000);
        watch->deadline_ms = sr_clock_monotonic_ms() + watch->timeout_ms;
        start_thread(watch);
    }
}

const struct takeover_target *takeover_watch_finish(struct takeover_watch *watch)
{
    if (watch->has_thread) {
        pthread_join(watch->thread, NULL);
        watch->has_thread = false;
    }
    return find_live(watch);
}

bool takeover_watch_pause(struct takeover_watch *watch)
{
    if (watch->is_over || !watch->is_overdue) {
        return false;
    }
    watch->is_paused = true;
    watch->is_canceled = true;
    if (takeover_watch_finish(watch) != NULL) {
        takeover_watch_resume(watch); /* the other targets may show that cluster too */
    }
    return watch->is_paused;
}

void takeover_watch_resume(struct takeover_watch *watch)
{
    sr_check(watch->is_paused);
    watch->is_paused = false;
    watch->is_canceled = false;
    watch->is_over = false;
    start_thread(watch);
}

const struct takeover_target *takeover_watch_again(struct takeover_watch *watch)
{
    sr_check(!watch->has_thread && !watch->is_paused);
    read_heartbeats(watch);
    return find_live(watch);
}

void takeover_watch_close(struct takeover_watch *watch)
{
    watch->is_canceled = true;
    (void)takeover_watch_finish(watch);
}
