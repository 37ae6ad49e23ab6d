/* SPDX-License-Identifier: Apache-2.0
 *
 * Puts a file into a directory target. It is written under a temporary name, synced, and then
 * renamed, so that it appears only when it is complete.
 *
 *   DIR/.incoming-RANDOM ──write, sync──► rename ──► DIR/NAME ──► sync of the directories
 *
 * Data is written to disk continuously (base/write_behind.h). A single sync of gigabytes at the
 * end would block others that sync on the same disk, such as the log.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/write_behind.h"
#include "storage/target/file_target.h"

struct file_put {
    struct sr_target_put base;
    int fd;
    struct sr_write_behind behind;
    uint64_t size;
    char incoming[PATH_MAX];
};

int sr_file_put_begin(struct sr_target *target, const char *name,
                      const struct sr_target_put_options *options, struct sr_target_put **ret,
                      struct sr_err *err)
{
    (void)options;
    uint64_t random = 0;
    struct file_put *put = sr_zalloc(sizeof(*put));
    char incoming[64];
    int status = sr_file_is_directory(sr_file_target_of(target)->dir, err);
    if (status == SR_OK && getrandom(&random, sizeof(random), 0) != sizeof(random)) {
        status = sr_err_set(err, SR_CRYPTO, "failed to get random bytes");
    }
    snprintf(incoming, sizeof(incoming), "%s%016llx", sr_file_incoming_of(name),
             (unsigned long long)random);
    if (status == SR_OK) {
        status = sr_file_path(target, incoming, put->incoming, err);
    }
    if (status == SR_OK) {
        put->fd = open(put->incoming, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (put->fd < 0) {
            status = sr_file_fail(err, "create a file");
        }
    }
    if (status != SR_OK) {
        sr_free(put);
        return status;
    }
    sr_write_behind_begin(&put->behind, put->fd, 0, false);
    *ret = &put->base;
    return SR_OK;
}

int sr_file_put_write(struct sr_target_put *base, const void *data, size_t size, struct sr_err *err)
{
    struct file_put *put = (struct file_put *)base;
    struct sr_target *target = base->target;
    const uint8_t *at = data;
    while (size > 0) {
        int status = sr_file_check_canceled(target, err);
        if (status != SR_OK) {
            return status;
        }
        ssize_t done =
            write(put->fd, at, size < SR_FILE_TRANSFER_BYTES ? size : SR_FILE_TRANSFER_BYTES);
        if (done < 0 && errno == EINTR) {
            continue;
        }
        if (done <= 0) {
            return sr_file_fail(err, "write");
        }
        at += done;
        size -= (size_t)done;
        put->size += (uint64_t)done;
        target->stats.sent_bytes += (uint64_t)done;
        atomic_fetch_add_explicit(&target->moved_bytes, (unsigned long long)done,
                                  memory_order_relaxed);
        int failed = sr_write_behind_to(&put->behind, put->size);
        if (failed != 0) {
            errno = -failed;
            return sr_file_fail(err, "sync");
        }
        (void)sr_rate_wait(&sr_file_target_of(target)->rate, (size_t)done, &target->canceled);
    }
    return SR_OK;
}

/* Not every file system supports renameat2. Without it, a concurrently created file of the same
 * name is replaced. */
static int move_to(const struct file_put *put, const struct sr_file_location *location)
{
    if (!put->base.options.replace) {
        if (renameat2(AT_FDCWD, put->incoming, location->dir_fd, location->name,
                      RENAME_NOREPLACE) == 0) {
            return 0;
        }
        if (errno != EINVAL && errno != ENOSYS && errno != ENOTSUP) {
            return -1;
        }
    }
    return renameat(AT_FDCWD, put->incoming, location->dir_fd, location->name);
}

static int publish_file(struct file_put *put, struct sr_err *err)
{
    struct sr_file_location location;
    if (fsync(put->fd) != 0) {
        return sr_file_fail(err, "sync");
    }
    int status = sr_file_open_parent(put->base.target, put->base.name, true, &location, err);
    if (status != SR_OK) {
        return status;
    }
    if (move_to(put, &location) != 0) {
        status = errno == EEXIST ? sr_err_set(err, SR_EXISTS, "the object already exists")
                                 : sr_file_fail(err, "rename the file");
    } else {
        put->incoming[0] = 0;
        status = sr_file_sync(location.dir_fd, err);
    }
    close(location.dir_fd);
    return status;
}

static void put_free(struct file_put *put)
{
    close(put->fd);
    if (put->incoming[0] != 0) {
        unlink(put->incoming);
    }
    sr_free(put);
}

int sr_file_put_finish(struct sr_target_put *base, struct sr_target_object *ret, struct sr_err *err)
{
    struct file_put *put = (struct file_put *)base;
    struct stat info;
    int status = sr_file_check_canceled(base->target, err);
    if (status == SR_OK) {
        status = publish_file(put, err);
    }
    if (status == SR_OK && fstat(put->fd, &info) != 0) {
        status = sr_file_fail(err, "stat the file");
    }
    if (status == SR_OK && (uint64_t)info.st_size != base->size) {
        status = sr_err_set(err, SR_CORRUPT, "size mismatch: %lld of %llu bytes stored",
                            (long long)info.st_size, (unsigned long long)base->size);
    }
    if (status == SR_OK) {
        sr_file_describe(base->name, &info, ret);
    }
    put_free(put);
    return status;
}

void sr_file_put_abort(struct sr_target_put *base)
{
    put_free((struct file_put *)base);
}
