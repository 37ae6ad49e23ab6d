/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out whether a cluster is running, before a takeover stops it. A running cluster stores a
 * heartbeat with a new name at each target within a timeout. So the watch lists them for that long.
 * The age of a heartbeat would be quicker to get, but a wrong clock would then stop production.
 *
 * Each run of the command watches for itself. Unchanged heartbeats since an earlier run would not
 * do, because a cluster that has just returned, or regained its target, serves before its next one.
 */
#include "cli/offline/takeover_watch.h"

#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "cli/util/progress.h"

#define INTERVAL_MS 500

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
    uint64_t deadline_ms = sr_clock_monotonic_ms() + watch->timeout_ms;
    bool is_complete = false;
    while (!is_complete && !is_settled(watch) && sr_clock_sleep(INTERVAL_MS, &watch->is_canceled)) {
        /* The last listing must start after the deadline, or it could miss a heartbeat in time. */
        is_complete = sr_clock_monotonic_ms() >= deadline_ms;
        read_heartbeats(watch);
    }
    watch->is_over = true;
    return NULL;
}

void takeover_watch_start(struct takeover_watch *watch)
{
    sr_check(!watch->has_thread && !watch->is_over);
    for (size_t i = 0; i < watch->target_count; i++) {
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
        sr_check(sr_thread_start(&watch->thread, "sr-watch", run, watch) == 0);
        watch->has_thread = true;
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

const struct takeover_target *takeover_watch_again(struct takeover_watch *watch)
{
    sr_check(!watch->has_thread);
    read_heartbeats(watch);
    return find_live(watch);
}

void takeover_watch_close(struct takeover_watch *watch)
{
    watch->is_canceled = true;
    (void)takeover_watch_finish(watch);
}
