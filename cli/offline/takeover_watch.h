/* SPDX-License-Identifier: Apache-2.0
 *
 * Watches the heartbeats at the targets of a takeover, to find out whether a cluster is running
 * (decision 0380). That takes up to 30 seconds, so it runs on its own thread.
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_WATCH_H
#define SR_CLI_OFFLINE_TAKEOVER_WATCH_H

#include <pthread.h>
#include <stdatomic.h>

#include "cli/offline/takeover_target.h"

struct takeover_watch {
    /* Set by the caller, and borrowed. The rest is zero at first. The targets are surveyed, and a
     * restore's source is the first. */
    struct takeover_target *targets;
    size_t target_count;
    uint64_t store_id;

    /* takeover_watch_finish would not wait any longer. Any thread may read it. */
    atomic_bool is_over;

    /* Private. */
    uint32_t timeout_ms;
    uint64_t deadline_ms; /* monotonic */
    bool is_overdue; /* by this machine's clock, the last heartbeat was long ago at the start */
    atomic_bool is_canceled;
    pthread_t thread;
    bool has_thread;
    bool is_paused;
};

/* Starts the watch, and prints how long it takes. Until it is finished or closed, it owns the
 * targets, except for their connections to the backups. */
void takeover_watch_start(struct takeover_watch *watch);
/* Waits for the end of the watch, if one was started. Returns a target that shows a running
 * cluster, or NULL. A target that has failed meanwhile is no longer readable. It may be called
 * again. */
const struct takeover_target *takeover_watch_finish(struct takeover_watch *watch);
/* Stops the watch early if the clocks suggest that the cluster is down, and returns whether it has.
 * That proves nothing, so the caller must either resume the watch, or not take over. */
bool takeover_watch_pause(struct takeover_watch *watch);
/* Continues a paused watch until its original end. */
void takeover_watch_resume(struct takeover_watch *watch);
/* After takeover_watch_finish: reads the heartbeats once more, and returns the same. */
const struct takeover_target *takeover_watch_again(struct takeover_watch *watch);
/* Cancels an unfinished watch. Blocks until its last read has ended. */
void takeover_watch_close(struct takeover_watch *watch);

#endif
