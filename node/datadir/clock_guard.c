/* SPDX-License-Identifier: Apache-2.0
 *
 * Advances the reference time that detects clock jumps (base/clock.h), once per second. DIR/clock
 * is plaintext and big-endian: the reference u64, CRC-32 u32. A restart loses up to
 * SAVE_INTERVAL_MS of it, which is well within the tolerance.
 */
#include "node/datadir/clock_guard.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crc32.h"
#include "base/file.h"
#include "base/log.h"
#include "base/thread.h"

#define NS_PER_MS        UINT64_C(1000000)
#define TICK_MS          UINT64_C(1000)
#define SAVE_INTERVAL_MS UINT64_C(300000)
#define FILE_BYTES       12

struct sr_clock_guard {
    char path[PATH_MAX + 8];
    _Atomic uint64_t confirmed_ms;
    uint64_t reference_ms;
    uint64_t saved_ms;  /* the reference at the last attempt to save it */
    uint64_t ticked_ms; /* monotonic */
    bool has_jumped;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t wake;
    bool is_stopping; /* under the mutex */
};

/* The saved reference; 0: none. */
static uint64_t load(const char *path)
{
    uint8_t bytes[FILE_BYTES];
    int64_t size = 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        size = sr_file_pread(fd, bytes, sizeof(bytes), 0);
        (void)close(fd);
    } else if (errno == ENOENT) {
        return 0;
    }
    if (size == FILE_BYTES && sr_get_u32(bytes + 8) == sr_crc32(bytes, 8)) {
        return sr_get_u64(bytes);
    }
    sr_log(SR_LOG_WARN, "node", "failed to read the reference time; trusting the wall clock",
           "path=\"%s\"", path);
    return 0;
}

static void save(struct sr_clock_guard *guard)
{
    uint8_t bytes[FILE_BYTES];
    struct sr_err err = {0};
    sr_put_u64(bytes, guard->reference_ms);
    sr_put_u32(bytes + 8, sr_crc32(bytes, 8));
    guard->saved_ms = guard->reference_ms;
    if (sr_file_replace(guard->path, bytes, sizeof(bytes), &err) != SR_OK) {
        sr_log(SR_LOG_WARN, "node", "failed to save the reference time for clock jump detection",
               "reason=\"%s\"", err.text);
    }
}

static void report(struct sr_clock_guard *guard, uint64_t wall_ms)
{
    struct sr_time_range now = sr_checked_clock(wall_ms);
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
    uint64_t now_ms = sr_clock_monotonic_ns() / NS_PER_MS;
    uint64_t wall_ms = sr_clock_wall_ms();
    guard->reference_ms = sr_checked_clock_advance(guard->reference_ms, now_ms - guard->ticked_ms,
                                                   wall_ms, atomic_load(&guard->confirmed_ms));
    guard->ticked_ms = now_ms;
    sr_checked_clock_set(guard->reference_ms);
    if (guard->reference_ms >= guard->saved_ms + SAVE_INTERVAL_MS ||
        guard->reference_ms + SAVE_INTERVAL_MS <= guard->saved_ms) {
        save(guard);
    }
    report(guard, wall_ms);
}

/* False: the thread must exit. */
static bool wait_for_tick(struct sr_clock_guard *guard)
{
    uint64_t until_ns = (guard->ticked_ms + TICK_MS) * NS_PER_MS;
    pthread_mutex_lock(&guard->mutex);
    while (!guard->is_stopping && sr_clock_wait(&guard->wake, &guard->mutex, until_ns)) {
    }
    bool continues = !guard->is_stopping;
    pthread_mutex_unlock(&guard->mutex);
    return continues;
}

static void *run(void *arg)
{
    (void)pthread_setname_np(pthread_self(), "sr-wall-clock");
    while (wait_for_tick(arg)) {
        tick(arg);
    }
    return NULL;
}

struct sr_clock_guard *sr_clock_guard_start(const struct sr_datadir *dir,
                                            const struct sr_config *config)
{
    struct sr_clock_guard *guard = sr_zalloc(sizeof(*guard));
    pthread_condattr_t monotonic;
    (void)snprintf(guard->path, sizeof(guard->path), "%s/clock", dir->path);
    sr_clock_guard_configure(guard, config);
    guard->saved_ms = load(guard->path);
    uint64_t wall_ms = sr_clock_wall_ms();
    guard->reference_ms = guard->saved_ms != 0 ? guard->saved_ms : wall_ms;
    sr_commit_clock_set_downtime(wall_ms > guard->reference_ms ? wall_ms - guard->reference_ms : 0);
    guard->ticked_ms = sr_clock_monotonic_ns() / NS_PER_MS;
    tick(guard);
    sr_check(pthread_mutex_init(&guard->mutex, NULL) == 0);
    sr_check(pthread_condattr_init(&monotonic) == 0);
    sr_check(pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC) == 0);
    sr_check(pthread_cond_init(&guard->wake, &monotonic) == 0);
    pthread_condattr_destroy(&monotonic);
    sr_check(sr_thread_start(&guard->thread, run, guard) == 0);
    return guard;
}

void sr_clock_guard_configure(struct sr_clock_guard *guard, const struct sr_config *config)
{
    atomic_store(&guard->confirmed_ms, config->cluster.clock_confirmed_ms);
}

void sr_clock_guard_stop(struct sr_clock_guard *guard)
{
    if (guard == NULL) {
        return;
    }
    pthread_mutex_lock(&guard->mutex);
    guard->is_stopping = true;
    pthread_cond_signal(&guard->wake);
    pthread_mutex_unlock(&guard->mutex);
    sr_check(pthread_join(guard->thread, NULL) == 0);
    pthread_cond_destroy(&guard->wake);
    pthread_mutex_destroy(&guard->mutex);
    sr_free(guard);
}
