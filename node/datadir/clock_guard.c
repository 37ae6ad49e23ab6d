/* SPDX-License-Identifier: Apache-2.0
 *
 * Advances the reference time of base/clock.h once per second (decision 0078).
 *
 * A wall clock that is wrong for a few seconds could expire the whole audit log. So deletions by
 * age use a reference that follows the wall clock, but advances at most twice as fast as the
 * monotonic clock. It can thus catch up after a downtime, but a brief error moves it only a little.
 * DIR/clock stores it, because a clock can also be wrong right after a restart.
 *
 * A restart loses up to SAVE_INTERVAL_MS of the reference, which is well within the hour by which a
 * trusted wall clock may differ from it. So the file is not written at every tick or at a stop.
 */
#include "node/datadir/clock_guard.h"

#include <fcntl.h>
#include <inttypes.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/worker.h"
#include "node/datadir/message_file.h"

#define TICK_MS          UINT64_C(1000)
#define SAVE_INTERVAL_MS UINT64_C(300000)

struct sr_clock_guard {
    char dir[PATH_MAX];
    /* A time that the operator has confirmed, or 0. A wall clock near it becomes the reference at
     * once. It is atomic because a reload sets it on another thread. */
    _Atomic uint64_t confirmed_ms;
    uint64_t reference_ms;
    uint64_t saved_ms;  /* the reference at the last attempt to save it */
    uint64_t ticked_ms; /* monotonic */
    /* The result of the last check, so that only changes are logged. */
    bool has_jumped;
    struct sr_worker worker;
};

/* The saved reference; 0: none. */
static uint64_t load(const char *dir)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__ClockFile *file = NULL;
    struct sr_err err = {0};
    int status = sr_message_file_read(dir, SR_FILE_CLOCK, &strongroom__clock_file__descriptor, NULL,
                                      &file, &err);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        sr_log(SR_LOG_WARN, "node", "failed to read the reference time; trusting the wall clock",
               "reason=\"%s\"", err.text);
    }
    return file != NULL ? file->reference_ms : 0;
}

static void save(struct sr_clock_guard *guard)
{
    struct sr_err err = {0};
    Strongroom__ClockFile file = STRONGROOM__CLOCK_FILE__INIT;
    file.reference_ms = guard->reference_ms;
    /* A failed attempt counts too, or a full disk would cause a write and a warning every
     * second. */
    guard->saved_ms = guard->reference_ms;
    if (sr_message_file_write(guard->dir, SR_FILE_CLOCK, &file.base, &err) != SR_OK) {
        sr_log(SR_LOG_WARN, "node", "failed to save the reference time for clock jump detection",
               "reason=\"%s\"", err.text);
    }
}

static void report(struct sr_clock_guard *guard, uint64_t wall_ms)
{
    struct sr_time_range now = sr_checked_clock(wall_ms);
    /* The range is a single point while the wall clock is trusted. */
    bool has_jumped = now.earliest_ms != now.latest_ms;
    if (has_jumped && !guard->has_jumped) {
        sr_log(SR_LOG_ERROR, "node", "the wall clock jumped, or this node was down for a long time",
               "seconds=%" PRId64 " hint=\"retention and key rotation ignore the jump. Correct "
               "the clock or, if it is right, set cluster.clock_confirmed_at and reload\"",
               (int64_t)(wall_ms - guard->reference_ms) / 1000);
    } else if (!has_jumped && guard->has_jumped) {
        sr_log(SR_LOG_INFO, "node", "the wall clock is trusted again", "");
    }
    guard->has_jumped = has_jumped;
}

static void tick(struct sr_clock_guard *guard)
{
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t wall_ms = sr_clock_wall_ms();
    guard->reference_ms = sr_checked_clock_advance(guard->reference_ms, now_ms - guard->ticked_ms,
                                                   wall_ms, atomic_load(&guard->confirmed_ms));
    guard->ticked_ms = now_ms;
    sr_checked_clock_set(guard->reference_ms);
    /* The reference moves backward only if an operator confirms an earlier time. That is saved too,
     * or a restart would bring back the wrong one. */
    if (guard->reference_ms >= guard->saved_ms + SAVE_INTERVAL_MS ||
        guard->reference_ms + SAVE_INTERVAL_MS <= guard->saved_ms) {
        save(guard);
    }
    report(guard, wall_ms);
}

static void *run(void *arg)
{
    struct sr_clock_guard *guard = arg;
    while (sr_worker_sleep(&guard->worker, TICK_MS)) {
        tick(guard);
    }
    return NULL;
}

struct sr_clock_guard *sr_clock_guard_start(const struct sr_datadir *dir,
                                            const struct sr_config *config)
{
    struct sr_clock_guard *guard = sr_zalloc(sizeof(*guard));
    memcpy(guard->dir, dir->path, sizeof(guard->dir));
    sr_clock_guard_configure(guard, config);
    guard->saved_ms = load(guard->dir);
    uint64_t wall_ms = sr_clock_wall_ms();
    guard->reference_ms = guard->saved_ms != 0 ? guard->saved_ms : wall_ms;
    /* The reference has not advanced while the node was down. The commit times of new writes may
     * run ahead of it by that much, up to a limit, or they would lie in the past after every long
     * stop. */
    sr_commit_clock_set_downtime(wall_ms > guard->reference_ms ? wall_ms - guard->reference_ms : 0);
    guard->ticked_ms = sr_clock_monotonic_ms();
    /* The first tick runs here, because the wall clock is trusted until a reference is set. */
    tick(guard);
    sr_worker_init(&guard->worker);
    sr_worker_start(&guard->worker, "sr-wall-clock", run, guard);
    return guard;
}

void sr_clock_guard_configure(struct sr_clock_guard *guard, const struct sr_config *config)
{
    atomic_store(&guard->confirmed_ms, config->cluster.clock_confirmed_ms);
}

void sr_clock_guard_stop(struct sr_clock_guard *guard)
{
    if (guard != NULL) {
        sr_worker_close(&guard->worker);
        sr_free(guard);
    }
}
