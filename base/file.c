/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes files, and syncs them and their directories. A file is replaced by a rename, so
 * a crash leaves the old one or the new one.
 */
#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"

#define READ_BYTES 4096

const char *sr_path_join(char out[PATH_MAX], const char *dir, const char *name)
{
    if (strlen(dir) + 1 + strlen(name) < PATH_MAX) {
        (void)stpcpy(stpcpy(stpcpy(out, dir), "/"), name);
    } else {
        (void)stpcpy(out, "/dev/null/(path is too long)");
    }
    return out;
}

bool sr_file_exists(const char *dir, const char *name)
{
    return access(SR_PATH(dir, name), F_OK) == 0;
}

int sr_file_read_fd(int fd, size_t bytes_max, struct sr_buf *out, struct sr_err *err)
{
    while (out->size <= bytes_max) {
        sr_buf_reserve(out, out->size == out->capacity ? READ_BYTES : 1);
        size_t space = out->capacity - out->size;
        size_t allowed = bytes_max - out->size;
        ssize_t got = read(fd, out->data + out->size, allowed < space ? allowed + 1 : space);
        if (got == 0) {
            out->data[out->size] = '\0';
            return SR_OK;
        }
        if (got < 0 && errno != EINTR) {
            return sr_err_errno(err, SR_IO, errno, "read");
        }
        out->size += got > 0 ? (size_t)got : 0;
    }
    return sr_err_set(err, SR_LIMIT, "more than %zu bytes", bytes_max);
}

int sr_file_read(const char *path, size_t bytes_max, struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(sr_fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO, errno, "open %s", path);
    }
    SR_TRY_PREFIX(sr_file_read_fd(fd, bytes_max, out, err), err, "%s", path);
    return SR_OK;
}

void sr_fd_close(int *fd)
{
    int saved = errno;
    if (*fd >= 0) {
        close(*fd);
    }
    *fd = -1;
    errno = saved;
}

int64_t sr_file_pread(int fd, void *data, size_t size, uint64_t offset)
{
    size_t done = 0;
    while (done < size) {
        ssize_t got = pread(fd, (uint8_t *)data + done, size - done, (off_t)(offset + done));
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0) {
            return -errno;
        }
        if (got == 0) {
            break;
        }
        done += (size_t)got;
    }
    return (int64_t)done;
}

int sr_file_pwrite(int fd, const void *data, size_t size, uint64_t offset)
{
    size_t done = 0;
    while (done < size) {
        ssize_t put = pwrite(fd, (const uint8_t *)data + done, size - done, (off_t)(offset + done));
        if (put < 0 && errno == EINTR) {
            continue;
        }
        if (put <= 0) {
            return put < 0 ? -errno : -EIO;
        }
        done += (size_t)put;
    }
    return 0;
}

int sr_file_sync_dir(const char *path, struct sr_err *err)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int failed = fd < 0 || fsync(fd) != 0 ? errno : 0;
    if (fd >= 0) {
        close(fd);
    }
    return failed == 0 ? SR_OK : sr_err_errno(err, SR_IO, failed, "sync %s", path);
}

int sr_file_sync_parent(const char *path, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) char *copy = sr_strdup(path);
    return sr_file_sync_dir(dirname(copy), err);
}

int sr_file_write(const char *path, const void *data, size_t size, struct sr_err *err)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "create %s", path);
    }
    int failed = -sr_file_pwrite(fd, data, size, 0);
    if (failed == 0 && fsync(fd) != 0) {
        failed = errno;
    }
    if (close(fd) != 0 && failed == 0) {
        failed = errno;
    }
    return failed == 0 ? SR_OK : sr_err_errno(err, SR_IO, failed, "write %s", path);
}

static int write_and_rename(const char *temp_path, const char *path, const void *data, size_t size,
                            struct sr_err *err)
{
    SR_TRY(sr_file_write(temp_path, data, size, err));
    return rename(temp_path, path) == 0 ? SR_OK
                                        : sr_err_errno(err, SR_IO, errno, "rename %s", temp_path);
}

int sr_file_replace(const char *path, const void *data, size_t size, struct sr_err *err)
{
    size_t length = strlen(path) + sizeof(".new");
    SR_AUTO_PTR(sr_free) char *temp_path = sr_alloc(length);
    snprintf(temp_path, length, "%s.new", path);
    int status = write_and_rename(temp_path, path, data, size, err);
    if (status != SR_OK) {
        (void)unlink(temp_path);
        return status;
    }
    return sr_file_sync_parent(path, err);
}

int sr_file_verify_open(const char *path, int fd, struct sr_err *err)
{
    struct stat named;
    struct stat opened;
    bool exists = stat(path, &named) == 0;
    if ((!exists && errno != ENOENT && errno != ENOTDIR) || fstat(fd, &opened) != 0) {
        return sr_err_errno(err, SR_IO, errno, "stat %s", path);
    }
    return exists && named.st_dev == opened.st_dev && named.st_ino == opened.st_ino
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "%s was removed, replaced, or unmounted", path);
}

void sr_shred(int fd)
{
    static const uint8_t zeros[65536];
    off_t size = lseek(fd, 0, SEEK_END);
    for (off_t at = 0; at < size; at += (off_t)sizeof(zeros)) {
        (void)sr_file_pwrite(fd, zeros, sizeof(zeros), (uint64_t)at);
    }
    (void)fdatasync(fd);
}

/* ---- Write-behind ---- */

/* Dirty bytes allowed before writeback starts. */
#define UNWRITTEN_BYTES ((off_t)1024 * 1024)

#define SYNC_AND_WAIT                                                                              \
    (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER)

void sr_write_behind_begin(struct sr_write_behind *behind, int fd, uint64_t offset, bool read_soon)
{
    *behind = (struct sr_write_behind){
        .fd = fd, .on_disk = (off_t)offset, .submitted = (off_t)offset, .read_soon = read_soon};
}

/* File systems that cannot do this write everything in the sync at the end. */
static int sync_range(int fd, off_t from, off_t to, unsigned flags)
{
    if (to == from || sync_file_range(fd, from, to - from, flags) == 0 || errno == ENOSYS ||
        errno == EINVAL || errno == ESPIPE || errno == ENOTSUP) {
        return 0;
    }
    return -errno;
}

/* Submits the newest range and waits for the previous one, so one range is always in flight while
 * the caller produces the next. */
int sr_write_behind_to(struct sr_write_behind *behind, uint64_t offset)
{
    sr_check(behind->on_disk <= behind->submitted);
    off_t written = (off_t)offset;
    if (written - behind->submitted < UNWRITTEN_BYTES) {
        return 0;
    }
    int failed = sync_range(behind->fd, behind->submitted, written, SYNC_FILE_RANGE_WRITE);
    if (failed == 0) {
        failed = sync_range(behind->fd, behind->on_disk, behind->submitted, SYNC_AND_WAIT);
    }
    if (failed == 0 && !behind->read_soon) {
        (void)posix_fadvise(behind->fd, behind->on_disk, behind->submitted - behind->on_disk,
                            POSIX_FADV_DONTNEED);
    }
    if (failed == 0) {
        behind->on_disk = behind->submitted;
        behind->submitted = written;
    }
    return failed;
}
