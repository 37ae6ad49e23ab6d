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
#include "base/clock.h"
#include "base/crc32.h"
#include "base/file.h"
#include "base/log.h"
#include "base/worker.h"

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
    struct sr_worker worker;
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
    uint64_t now_ms = sr_clock_monotonic_ms();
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
    (void)snprintf(guard->path, sizeof(guard->path), "%s/clock", dir->path);
    sr_clock_guard_configure(guard, config);
    guard->saved_ms = load(guard->path);
    uint64_t wall_ms = sr_clock_wall_ms();
    guard->reference_ms = guard->saved_ms != 0 ? guard->saved_ms : wall_ms;
    sr_commit_clock_set_downtime(wall_ms > guard->reference_ms ? wall_ms - guard->reference_ms : 0);
    guard->ticked_ms = sr_clock_monotonic_ms();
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
