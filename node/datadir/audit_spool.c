/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/audit-spool. It keeps events that need no quorum, such as a reload or the
 * emergency seal of a node, until a quorum can add them to the replicated audit log.
 *
 * Events are only appended, and the file is deleted when all have been recorded. The position of
 * the next one is kept only in memory, so a crash can repeat an event, but never loses one. Events
 * have a fixed size, so a torn one at the end is simply overwritten.
 */
#include "node/datadir/audit_spool.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/rfc3339.h"
#include "proto/file_names.h"

/* Limits the file during a long outage. Essential events, which are seals and successful unseals,
 * are exempt, so that failed attempts cannot keep them out. Any other event beyond the limit is
 * lost. */
#define EVENTS_MAX 256

/* An event as it is stored. Longer texts are truncated. */
struct event {
    char operation[32];
    char detail[992];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the file */
static size_t recorded; /* how many of its events are in the audit log */

static int append(int fd, bool is_essential, const struct event *event, struct sr_err *err)
{
    size_t count = (size_t)lseek(fd, 0, SEEK_END) / sizeof(*event);
    if (count >= EVENTS_MAX && !is_essential) {
        return sr_err_set(err, SR_LIMIT, "the audit spool is full");
    }
    int failure = -sr_file_pwrite(fd, event, sizeof(*event), count * sizeof(*event));
    failure = failure == 0 && fsync(fd) != 0 ? errno : failure;
    return failure == 0 ? SR_OK : sr_err_errno(err, SR_IO, failure, "write the audit spool");
}

int sr_audit_spool_add(const char *data_dir, bool is_essential, const char *operation,
                       const char *detail, struct sr_err *err)
{
    const char *path = SR_PATH(data_dir, SR_FILE_AUDIT_SPOOL);
    struct event event = {0};
    (void)snprintf(event.operation, sizeof(event.operation), "%s", operation);
    (void)snprintf(event.detail, sizeof(event.detail), "%s", detail);
    pthread_mutex_lock(&mutex);
    SR_AUTO(sr_fd_close) int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    int status = fd < 0 ? sr_err_errno(err, SR_IO, errno, "open %s", path)
                        : append(fd, is_essential, &event, err);
    pthread_mutex_unlock(&mutex);
    SR_TRY(status);
    /* The file may be new, and would then be lost in a crash without a sync of its directory. */
    return sr_file_sync_dir(data_dir, err);
}

/* Reads the first event that is not recorded. Returns SR_NOT_FOUND if none is left, and SR_IO. */
static int read_next(const char *path, struct event *ret)
{
    pthread_mutex_lock(&mutex);
    SR_AUTO(sr_fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    int64_t got = fd < 0 ? -errno : sr_file_pread(fd, ret, sizeof(*ret), recorded * sizeof(*ret));
    int status = got == sizeof(*ret) ? SR_OK : SR_IO;
    /* The file is deleted under the same lock as the read that found its end. Otherwise an event
     * that was appended in between would be lost. */
    if (got == -ENOENT || (status != SR_OK && got >= 0 && unlink(path) == 0)) {
        recorded = 0;
        status = SR_NOT_FOUND;
    }
    pthread_mutex_unlock(&mutex);
    /* The file is not authenticated, so its strings may lack a terminator. */
    ret->operation[sizeof(ret->operation) - 1] = ret->detail[sizeof(ret->detail) - 1] = '\0';
    return status;
}

bool sr_audit_spool_drain(const char *data_dir,
                          bool (*record)(void *arg, const char *operation, const char *detail),
                          void *arg)
{
    const char *path = SR_PATH(data_dir, SR_FILE_AUDIT_SPOOL);
    struct event event = {0};
    int status = SR_OK;
    while ((status = read_next(path, &event)) == SR_OK) {
        /* The disk is untrusted: write access to it must not allow forging other kinds of
         * entries. */
        if (strncmp(event.operation, "node.", 5) == 0 &&
            !record(arg, event.operation, event.detail)) {
            return false;
        }
        /* Only the one thread that drains uses this counter, so it needs no lock. It advances only
         * now, so that an event that could not be recorded is tried again. */
        recorded++;
    }
    return status == SR_NOT_FOUND;
}

bool sr_audit_spool_may_have(const char *data_dir, const char *operation)
{
    SR_AUTO(sr_fd_close)
    int fd = open(SR_PATH(data_dir, SR_FILE_AUDIT_SPOOL), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno != ENOENT;
    }
    /* This needs no lock, because the file only grows, and a torn event is not complete. */
    struct event event;
    int64_t got = 0;
    for (size_t i = 0;
         (got = sr_file_pread(fd, &event, sizeof(event), i * sizeof(event))) == sizeof(event);
         i++) {
        if (strncmp(event.operation, operation, sizeof(event.operation)) == 0) {
            return true;
        }
    }
    return got < 0;
}

const char *sr_audit_spool_now(char out[SR_AUDIT_SPOOL_TIME_BYTES])
{
    char now[SR_RFC3339_CHARS];
    (void)snprintf(out, SR_AUDIT_SPOOL_TIME_BYTES, "at %.28s",
                   sr_rfc3339_text(sr_clock_wall_ms() / 1000 * 1000, now));
    return out;
}
