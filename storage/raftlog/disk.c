/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes, syncs, and deletes the log's files, and handles failures. After a failed write or sync,
 * the content on disk is unknown, and a retry proves nothing, because the kernel may discard the
 * pages that it could not write. The log therefore fails until it is opened again. The only
 * exception is a write that runs out of space.
 *
 * Such a write may be partly done, but nothing in it has been acknowledged. The caller must undo
 * it, discard the file, or fail the log itself. The operations go through the table log->disk, so
 * that tests can inject errors and crashes.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/file.h"
#include "storage/raftlog/internal.h"

static int real_write(void *arg, int fd, const void *data, size_t size, uint64_t offset)
{
    (void)arg;
    int result = sr_file_pwrite(fd, data, size, offset);
    /* A disk with larger sectors rejects direct writes, so fall back to buffered I/O. Setting the
     * flags to 0 clears O_DIRECT for all later writes too. Repeating the write is safe, because it
     * puts the same bytes at the same offset. */
    if (result == -EINVAL && fcntl(fd, F_SETFL, 0) == 0) {
        result = sr_file_pwrite(fd, data, size, offset);
    }
    return result;
}

static int real_sync(void *arg, int fd)
{
    (void)arg;
    /* fdatasync includes the file's size, but saves the write of its timestamps. */
    return fdatasync(fd) != 0 ? -errno : 0;
}

static int real_rename(void *arg, int dir_fd, const char *from, const char *to)
{
    (void)arg;
    return renameat(dir_fd, from, dir_fd, to) != 0 ? -errno : 0;
}

static int real_unlink(void *arg, int dir_fd, const char *name)
{
    (void)arg;
    return unlinkat(dir_fd, name, 0) != 0 ? -errno : 0;
}

const struct sr_raftlog_disk sr_raftlog_disk_real = {
    .write = real_write, .sync = real_sync, .rename = real_rename, .unlink = real_unlink};

void sr_raftlog_make_direct(const struct sr_raftlog *log, int fd)
{
    if (log->is_direct) {
        /* With direct I/O, a small frame costs a sector instead of a page. A failure is harmless,
         * because durability comes from the sync that follows each write. */
        (void)fcntl(fd, F_SETFL, O_DIRECT);
    }
}

uint8_t *sr_raftlog_aligned(struct sr_buf *buf, size_t size)
{
    sr_buf_clear(buf);
    /* Direct I/O needs an aligned address. Allocate extra, and skip to the next boundary. */
    uint8_t *memory = sr_buf_extend(buf, size + SR_RAFTLOG_ALIGN);
    return memory + -(uintptr_t)memory % SR_RAFTLOG_ALIGN;
}

/* The log's files are filled with zeros before use, so this shows which parts were never
 * written. */
bool sr_raftlog_is_zero(const uint8_t *data, size_t size)
{
    /* All bytes are zero if the first is and each equals the next. memcmp compares entire words. */
    return size == 0 || (data[0] == 0 && memcmp(data, data + 1, size - 1) == 0);
}

/* The name is part of the format: open recognizes a segment only if this function yields exactly
 * its name. */
void sr_raftlog_segment_name(uint64_t number, char out[SR_RAFTLOG_NAME_BYTES])
{
    snprintf(out, SR_RAFTLOG_NAME_BYTES, "%016llx.seg", (unsigned long long)number);
}

/* Only a bug can make locking fail, and continuing without the lock could corrupt the log. */
void sr_raftlog_lock(pthread_mutex_t *mutex)
{
    sr_check(pthread_mutex_lock(mutex) == 0);
}

void sr_raftlog_unlock(pthread_mutex_t *mutex)
{
    sr_check(pthread_mutex_unlock(mutex) == 0);
}

int sr_raftlog_fail(struct sr_raftlog *log, struct sr_err *err)
{
    /* The first error is the cause, and is kept. failed is set only once it is stored, so that
     * other threads can read it without a lock. */
    if (!atomic_exchange(&log->failing, true)) {
        log->failure = err != NULL ? *err : (struct sr_err){0};
        log->failure.status = SR_IO;
        atomic_store(&log->failed, true);
    }
    /* Another thread may still be storing its error. Wait, so that this caller cannot find the log
     * usable afterward. */
    while (!atomic_load(&log->failed)) {
        sched_yield();
    }
    if (err != NULL) {
        /* Even after a lack of space, the caller must not see a status that invites a retry. */
        err->status = SR_IO;
    }
    return SR_IO;
}

/* Repeats the first error, so that the operator sees the cause whichever thread reports the
 * failure. */
int sr_raftlog_usable(const struct sr_raftlog *log, struct sr_err *err)
{
    if (!atomic_load(&log->failed)) {
        return SR_OK;
    }
    if (err != NULL) {
        *err = log->failure;
        (void)sr_err_prefix(err, "the Raft log is closed after an earlier failure");
    }
    return SR_IO;
}

int sr_raftlog_write_file(struct sr_raftlog *log, int fd, const void *data, size_t size,
                          uint64_t offset, const char *what, struct sr_err *err)
{
    int result = log->disk.write(log->disk.arg, fd, data, size, offset);
    if (result == 0) {
        sr_count(&log->metrics.bytes_written, size);
        return SR_OK;
    }
    /* sr_err_errno turns a temporary shortage into SR_NO_SPACE. */
    int status =
        sr_err_errno(err, SR_IO, -result, "write %s at %llu", what, (unsigned long long)offset);
    return status == SR_NO_SPACE ? status : sr_raftlog_fail(log, err);
}

int sr_raftlog_sync_file(struct sr_raftlog *log, int fd, const char *what, struct sr_err *err)
{
    int result = log->disk.sync(log->disk.arg, fd);
    sr_count(&log->metrics.syncs, 1);
    if (result == 0) {
        return SR_OK;
    }
    /* Here a full disk fails the log too: data that was already written may be lost. */
    sr_err_errno(err, SR_IO, -result, "sync %s", what);
    return sr_raftlog_fail(log, err);
}

int sr_raftlog_unlink(struct sr_raftlog *log, const char *name, struct sr_err *err)
{
    int result = log->disk.unlink(log->disk.arg, log->dir_fd, name);
    /* Callers also delete files that only an interrupted attempt would have left. */
    if (result == 0 || result == -ENOENT) {
        return SR_OK;
    }
    /* This cannot be ignored. A released segment is no longer in the index, so only the next open
     * would try again, and entries that an erasure must destroy would stay on disk unnoticed. */
    sr_err_errno(err, SR_IO, -result, "delete %s", name);
    return sr_raftlog_fail(log, err);
}
