/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the clocks and detects process pauses.
 *
 * A thread stores the time in seen_ns every TICK_NS. If that value is older than GAP_NS, the entire
 * process was paused. The first reader after a pause adds its length minus GAP_NS to skipped_ns,
 * which is subtracted from all later readings.
 *
 * Invariant: the clock never goes backward. No reading during a pause is later than seen_ns +
 * GAP_NS - skipped_ns, and none after it is earlier.
 */
#include "base/clock.h"

#include <errno.h>
#include <stdatomic.h>
#include <time.h>

#include "base/check.h"
#include "base/log.h"
#include "base/thread.h"

#define TICK_NS   (50 * 1000 * 1000)
#define GAP_NS    ((uint64_t)250 * 1000 * 1000)
#define LOGGED_NS ((uint64_t)1000 * 1000 * 1000)

static _Atomic uint64_t seen_ns;    /* when the process last ran; 0: detection is off */
static _Atomic uint64_t skipped_ns; /* total pause time excluded from the clock */
static pthread_mutex_t skip_mutex = PTHREAD_MUTEX_INITIALIZER;

static uint64_t read_clock_ns(clockid_t id)
{
    struct timespec now;
    clock_gettime(id, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* Records that the process is running. skipped_ns is written first, so a thread that sees the new
 * seen_ns also sees the new skipped_ns. */
static void record_running(void)
{
    pthread_mutex_lock(&skip_mutex);
    uint64_t now_ns = read_clock_ns(CLOCK_MONOTONIC);
    uint64_t until_ns = atomic_load(&seen_ns) + GAP_NS;
    if (now_ns > until_ns) {
        atomic_fetch_add(&skipped_ns, now_ns - until_ns);
    }
    atomic_store(&seen_ns, now_ns);
    pthread_mutex_unlock(&skip_mutex);
}

uint64_t sr_clock_monotonic_ns(void)
{
    for (;;) {
        uint64_t skipped = atomic_load(&skipped_ns);
        uint64_t now_ns = read_clock_ns(CLOCK_MONOTONIC);
        uint64_t seen = atomic_load(&seen_ns);
        if (seen != 0 && now_ns > seen + GAP_NS) {
            record_running();
        } else if (atomic_load(&skipped_ns) ==
                   skipped) { /* else now_ns may be from before a pause */
            return now_ns - skipped;
        }
    }
}

uint64_t sr_clock_boot_ms(void)
{
    return read_clock_ns(CLOCK_BOOTTIME) / 1000000;
}

static void *detect_pauses(void *arg)
{
    const struct timespec pause = {.tv_nsec = TICK_NS};
    uint64_t known_ns = 0;
    (void)arg;
    for (;;) {
        nanosleep(&pause, NULL);
        record_running();
        uint64_t skipped = atomic_load(&skipped_ns);
        if (skipped - known_ns >= LOGGED_NS) {
            sr_log(SR_LOG_WARN, "node", "process pause detected", "seconds=%.1f",
                   (double)(skipped - known_ns + GAP_NS) / 1e9);
        }
        known_ns = skipped;
    }
    return NULL;
}

void sr_clock_watch(void)
{
    sr_check(atomic_load(&seen_ns) == 0);
    atomic_store(&seen_ns, read_clock_ns(CLOCK_MONOTONIC));
    sr_thread_start_detached("sr-clock", detect_pauses);
}

bool sr_clock_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t until_ns)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns >= until_ns) {
        return false;
    }
    uint64_t at_ns = read_clock_ns(CLOCK_MONOTONIC) + until_ns - now_ns;
    struct timespec at = {.tv_sec = (time_t)(at_ns / 1000000000u),
                          .tv_nsec = (long)(at_ns % 1000000000u)};
    int waited = pthread_cond_timedwait(cond, mutex, &at);
    sr_check(waited == 0 || waited == ETIMEDOUT);
    return true;
}

bool sr_clock_sleep(uint64_t ms, const atomic_bool *stop)
{
    const uint64_t step_ms = 50;
    for (uint64_t left_ms = ms; left_ms > 0 && (stop == NULL || !atomic_load(stop));) {
        uint64_t sleep_ms = left_ms < step_ms ? left_ms : step_ms;
        struct timespec interval = {.tv_nsec = (long)sleep_ms * 1000000};
        (void)nanosleep(&interval, NULL);
        left_ms -= sleep_ms;
    }
    return stop == NULL || !atomic_load(stop);
}

uint64_t sr_clock_wall_ms(void)
{
    return read_clock_ns(CLOCK_REALTIME) / 1000000u;
}

/* ---- The checked clock ---- */

#define DOWNTIME_MS_MAX (UINT64_C(31) * 24 * 3600 * 1000)

static _Atomic uint64_t reference;
static _Atomic uint64_t downtime;

/* The time within the tolerance of @center_ms that is closest to @time_ms. */
static uint64_t limit(uint64_t time_ms, uint64_t center_ms)
{
    if (time_ms > center_ms + SR_CLOCK_TOLERANCE_MS) {
        return center_ms + SR_CLOCK_TOLERANCE_MS;
    }
    return time_ms + SR_CLOCK_TOLERANCE_MS < center_ms ? center_ms - SR_CLOCK_TOLERANCE_MS
                                                       : time_ms;
}

struct sr_time_range sr_checked_clock(uint64_t wall_ms)
{
    uint64_t reference_ms = atomic_load(&reference);
    uint64_t limited_ms = reference_ms == 0 ? wall_ms : limit(wall_ms, reference_ms);
    return limited_ms < wall_ms ? (struct sr_time_range){limited_ms, wall_ms}
                                : (struct sr_time_range){wall_ms, limited_ms};
}

uint64_t sr_commit_clock(uint64_t wall_ms)
{
    struct sr_time_range now = sr_checked_clock(wall_ms);
    uint64_t max_ms = now.earliest_ms + atomic_load(&downtime);
    return now.latest_ms == wall_ms && wall_ms > max_ms ? max_ms : now.latest_ms;
}

void sr_commit_clock_set_downtime(uint64_t downtime_ms)
{
    atomic_store(&downtime, downtime_ms < DOWNTIME_MS_MAX ? downtime_ms : DOWNTIME_MS_MAX);
}

void sr_checked_clock_set(uint64_t reference_ms)
{
    atomic_store(&reference, reference_ms);
}

uint64_t sr_checked_clock_advance(uint64_t reference_ms, uint64_t elapsed_ms, uint64_t wall_ms,
                                  uint64_t confirmed_ms)
{
    if (confirmed_ms != 0 && limit(wall_ms, confirmed_ms) == wall_ms) {
        return wall_ms;
    }
    uint64_t max_ms = reference_ms + 2 * elapsed_ms;
    return wall_ms < reference_ms ? reference_ms : wall_ms < max_ms ? wall_ms : max_ms;
}
