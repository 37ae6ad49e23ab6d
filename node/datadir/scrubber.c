/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the scrub, which periodically checks the database and the Raft log for corruption (decision
 * 0050). A start reads only a part of them, so rarely used data would otherwise never be checked.
 *
 * After each step, the thread sleeps long enough to stay at the configured rate. It saves its
 * progress regularly, so that a node that restarts often still completes a pass.
 *
 *   warm-up ──► idle ──due──► batches of the store ──► segments of the log, newest first ──► idle
 */
#include "node/datadir/scrubber.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/worker.h"
#include "node/datadir/needs_check.h"
#include "node/datadir/scrub_file.h"
#include "proto/budgets.h"
#include "proto/file_names.h"

#define NICE      10
#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_S  (1000 * NS_PER_MS)
/* A batch holds a read transaction, during which LMDB reuses no freed page, and a stop waits for
 * it. */
#define BATCH_BYTES_MAX (UINT64_C(1) << 20)
/* Saving syncs a file, so it is not done after each batch. A crash repeats this much of the
 * pass. */
#define SAVE_INTERVAL_NS         (10 * NS_PER_S)
#define RETRY_NS                 (100 * NS_PER_MS)
#define WARM_UP_BYTES_PER_SECOND (UINT64_C(64) << 20)
/* How often to check whether a pass is due. This also lets a restarted node catch up first. */
#define POLL_INTERVAL_MS UINT64_C(60000)

struct sr_scrubber {
    struct sr_scrubber_options options;
    struct sr_scrub_progress progress;
    /* These two are atomic, because a reload sets them on another thread. */
    _Atomic uint64_t interval_ms;
    _Atomic uint64_t bytes_per_second;
    struct sr_worker worker;
};

/* An uncached page blocks the client loop that reads it, and the map is read one page at a time.
 * Reads the database into the page cache, unless it has a quarter of the node's memory or more, and
 * so could evict pages in use. Errors are left to the readers that need the data. */
static void warm_up(struct sr_scrubber *scrubber)
{
    struct stat file;
    const char *path = SR_PATH(scrubber->options.state_dir, SR_FILE_DATABASE);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    if (fstat(fd, &file) == 0 && (uint64_t)file.st_size < sr_budgets_memory() / 4) {
        SR_AUTO_PTR(sr_free) void *piece = sr_alloc(BATCH_BYTES_MAX);
        /* This disables the kernel's readahead, which would exceed the rate. */
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
        uint64_t next_ns = 0;
        for (off_t at = 0; at < file.st_size && sr_worker_sleep_until(&scrubber->worker, next_ns);
             at += (off_t)BATCH_BYTES_MAX) {
            next_ns =
                sr_clock_monotonic_ns() + BATCH_BYTES_MAX * NS_PER_S / WARM_UP_BYTES_PER_SECOND;
            if (pread(fd, piece, BATCH_BYTES_MAX, at) <= 0) {
                break;
            }
        }
    }
    close(fd);
}

static void report(struct sr_scrubber *scrubber, uint64_t bytes)
{
    const struct sr_scrub_progress *progress = &scrubber->progress;
    sr_scrub_update_metrics(scrubber->options.store, progress->is_running ? &progress->store : NULL,
                            bytes, progress->completed_ms);
}

static uint64_t poll_interval_ms(const struct sr_scrubber *scrubber)
{
    uint64_t interval_ms = scrubber->interval_ms;
    return interval_ms < POLL_INTERVAL_MS ? interval_ms : POLL_INTERVAL_MS;
}

/* Returns false if the thread must exit. A completion date in the future also makes a pass due, so
 * that a wrong clock cannot delay it. */
static bool wait_until_due(struct sr_scrubber *scrubber)
{
    struct sr_scrub_progress *progress = &scrubber->progress;
    while (!progress->is_running &&
           sr_worker_sleep(&scrubber->worker, poll_interval_ms(scrubber))) {
        uint64_t now_ms = sr_clock_wall_ms();
        progress->is_running = now_ms < progress->completed_ms ||
                               now_ms - progress->completed_ms >= scrubber->interval_ms;
    }
    return progress->is_running;
}

/* Checks one batch or segment. SR_NOT_FOUND: nothing is left. */
static int step(struct sr_scrubber *scrubber, uint64_t *ret_bytes, struct sr_err *err)
{
    const struct sr_scrubber_options *options = &scrubber->options;
    struct sr_scrub_progress *progress = &scrubber->progress;
    if (progress->log_below != 0) {
        int status = sr_raftlog_scrub(options->log, progress->log_below, &progress->log_below,
                                      ret_bytes, err);
        return status == SR_OK || status == SR_NOT_FOUND
                   ? status
                   : sr_err_prefix(err, "scrub of the raft log");
    }
    /* A batch is read at full speed, so it is limited to an eighth of a second's allowance. */
    uint64_t share = scrubber->bytes_per_second / 8;
    int status = sr_scrub_step(options->store, &progress->store,
                               share < BATCH_BYTES_MAX ? share : BATCH_BYTES_MAX, ret_bytes, err);
    if (status == SR_OK) {
        /* The database is done, and every segment of the log is left. */
        progress->log_below = UINT64_MAX;
    }
    return status == SR_AGAIN ? SR_OK : status;
}

/* Continues the pass. SR_OK: it is complete. SR_AGAIN: the thread must exit. */
static int run_pass(struct sr_scrubber *scrubber, struct sr_err *err)
{
    uint64_t save_ns = 0;
    uint64_t next_ns = 0;
    while (sr_worker_sleep_until(&scrubber->worker, next_ns)) {
        uint64_t started_ns = sr_clock_monotonic_ns();
        uint64_t bytes = 0;
        int status = step(scrubber, &bytes, err);
        /* A lack of memory or descriptors shows nothing about the data, and must not stop the
         * node. */
        bool should_retry = status == SR_LIMIT || status == SR_NO_SPACE;
        if (status != SR_OK && !should_retry) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
        if (started_ns >= save_ns) {
            sr_scrub_file_write(scrubber->options.state_dir, &scrubber->progress);
            save_ns = started_ns + SAVE_INTERVAL_NS;
        }
        report(scrubber, bytes);
        next_ns =
            started_ns + (should_retry ? RETRY_NS : bytes * NS_PER_S / scrubber->bytes_per_second);
    }
    return SR_AGAIN;
}

static void *run(void *arg)
{
    struct sr_scrubber *scrubber = arg;
    const struct sr_scrubber_options *options = &scrubber->options;
    struct sr_scrub_progress *progress = &scrubber->progress;
    struct sr_err err = {0};
    int status = SR_OK;

    /* Only the CPU priority is lowered. sr_background_thread would also select the idle I/O class,
     * where a read can wait for seconds. The database grows meanwhile, because LMDB reuses no freed
     * page while the batch's read transaction is open. */
    (void)setpriority(PRIO_PROCESS, 0, NICE);
    warm_up(scrubber);
    while (status == SR_OK && wait_until_due(scrubber)) {
        status = run_pass(scrubber, &err);
        if (status == SR_OK) {
            sr_log(SR_LOG_INFO, "scrub", "scrub completed; no corruption found",
                   "database_bytes=%" PRIu64 " compared_to_revision=%" PRId64,
                   progress->store.done_bytes, progress->store.indexed);
            *progress = (struct sr_scrub_progress){.completed_ms = sr_clock_wall_ms()};
        } else if (status != SR_AGAIN) {
            /* The marker is set before the node is stopped. Without it, the next start would check
             * only a part of the data, and serve the corrupt file again. */
            sr_needs_check_set(options->config->data_dir);
            options->on_failure(options->arg, &err);
        }
        sr_scrub_file_write(options->state_dir, progress);
        report(scrubber, 0);
    }
    return NULL;
}

struct sr_scrubber *sr_scrubber_start(const struct sr_scrubber_options *options)
{
    struct sr_scrubber *scrubber = sr_zalloc(sizeof(*scrubber));
    scrubber->options = *options;
    sr_scrubber_configure(scrubber, options->config);
    sr_scrub_file_read(options->state_dir, &scrubber->progress);
    if (sr_store_durable_index(options->store) == 0) { /* a new node has nothing unchecked */
        scrubber->progress.completed_ms = sr_clock_wall_ms();
        sr_scrub_file_write(options->state_dir, &scrubber->progress);
    }
    report(scrubber, 0);
    sr_worker_init(&scrubber->worker);
    sr_worker_start(&scrubber->worker, "sr-scrub", run, scrubber);
    return scrubber;
}

void sr_scrubber_stop(struct sr_scrubber *scrubber)
{
    if (scrubber != NULL) {
        sr_worker_close(&scrubber->worker);
        sr_free(scrubber);
    }
}

void sr_scrubber_configure(struct sr_scrubber *scrubber, const struct sr_config *config)
{
    scrubber->interval_ms = config->storage.scrub_interval_ms;
    scrubber->bytes_per_second = config->storage.scrub_bytes_per_second;
}
