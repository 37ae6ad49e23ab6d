/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out whether a cluster is running, before a takeover stops it. A running cluster stores a
 * heartbeat with a new name at each target within a timeout. So the watch lists them for that long.
 * The age of a heartbeat would be quicker to get, but a wrong clock would then stop production.
 *
 * A watch that has seen no new heartbeat records that *silence* in a file, as a digest of what each
 * target showed. If a later run finds the same at all targets, no heartbeat has been stored since
 * the start of that watch. That is the evidence that a new watch would give, for a longer time.
 *
 *   - Only a complete watch is recorded, and only for the targets that responded throughout. The
 *     time between two runs never counts, because a target may have been down then, which silences
 *     a running cluster too. So the file has no time, and no clock is trusted.
 *   - A file that is missing, corrupt, or another user's only causes a new watch.
 *   - The takeover reads the heartbeats once more before its announcement, in either case.
 */
#include "cli/offline/takeover_watch.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/thread.h"
#include "cli/util/progress.h"
#include "storage/encryption/curves.h"

#define INTERVAL_MS 500
/* The file has one digest for each target, which is far less. */
#define SILENCE_BYTES_MAX ((size_t)65536)

/* ---- The record of a silence ---- */

static void append_text(struct sr_buf *out, const char *text)
{
    text = text != NULL ? text : "";
    sr_buf_append(out, text, strlen(text) + 1);
}

/* Computes a digest of the location of @target, its heartbeats, and the length of the watch. The
 * time in the newest heartbeat is only compared with itself. It reveals a target that was rolled
 * back, at which a cluster has reached the same count again. */
static void describe_silence(const struct takeover_watch *watch,
                             const struct takeover_target *target, uint8_t ret[SR_SHA256_BYTES])
{
    SR_AUTO(sr_buf_close) struct sr_buf facts = {0};
    append_text(&facts, takeover_target_heartbeats_url(target));
    append_text(&facts, target->settings.endpoint);
    sr_buf_append_u64(&facts, watch->store_id);
    sr_buf_append_u64(&facts, watch->timeout_ms);
    sr_buf_append_u64(&facts, target->heartbeats);
    sr_buf_append_u64(&facts, target->heartbeat.cluster_id);
    sr_buf_append_u64(&facts, target->heartbeat.time_ms);
    sr_check(sr_sha256(sr_buf_bytes(&facts), ret, NULL) == SR_OK);
}

/* The command often runs as root, in a directory of the node's user. That user must not be able to
 * make it skip the watch, or block it with a FIFO. */
static bool read_silence(const char *path, struct sr_buf *out)
{
    struct stat info;
    SR_AUTO(sr_fd_close) int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return fd >= 0 && fstat(fd, &info) == 0 && S_ISREG(info.st_mode) && info.st_uid == geteuid() &&
           sr_file_read_fd(fd, SILENCE_BYTES_MAX, out, &(struct sr_err){0}) == SR_OK;
}

/* Whether an earlier watch has seen what each readable target still shows. Any other target is a
 * loss, with or without a watch. */
static bool is_known_silence(const struct takeover_watch *watch)
{
    SR_AUTO(sr_buf_close) struct sr_buf digests = {0};
    bool is_known = read_silence(watch->silence_path, &digests);
    for (size_t i = 0; is_known && i < watch->target_count; i++) {
        uint8_t digest[SR_SHA256_BYTES];
        describe_silence(watch, &watch->targets[i], digest);
        is_known = !watch->targets[i].is_readable ||
                   memmem(digests.data, digests.size, digest, sizeof(digest)) != NULL;
    }
    return is_known;
}

/* Errors are ignored, and nothing is synced, because a lost record only costs another watch. */
static void record_silence(const struct takeover_watch *watch)
{
    SR_AUTO(sr_buf_close) struct sr_buf digests = {0};
    for (size_t i = 0; i < watch->target_count; i++) {
        if (watch->targets[i].is_readable) {
            describe_silence(watch, &watch->targets[i], sr_buf_extend(&digests, SR_SHA256_BYTES));
        }
    }
    /* The file is always a new one, so that root never writes through a planted link. */
    (void)unlink(watch->silence_path);
    SR_AUTO(sr_fd_close)
    int fd = open(watch->silence_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)sr_file_pwrite(fd, digests.data, digests.size, 0);
    }
}

/* ---- The watch ---- */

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
    return watch->targets[0].is_source ? watch->targets[0].is_live : find_live(watch) != NULL;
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
    if (is_complete && find_live(watch) == NULL) {
        record_silence(watch);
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
    } else if (is_known_silence(watch)) {
        fprintf(stderr, "the heartbeats are unchanged since an earlier watch, so no cluster is "
                        "running\n");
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
