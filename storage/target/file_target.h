/* SPDX-License-Identifier: Apache-2.0
 *
 * A directory as a target: what its source files share. Inside storage/target only.
 *
 *   file_target.c  opens, reads, lists, removes
 *   file_put.c     puts
 *   file_path.c   finds the directory of an object
 *   file_walk.c    lists directories
 */
#ifndef SR_STORAGE_TARGET_FILE_TARGET_H
#define SR_STORAGE_TARGET_FILE_TARGET_H

#include <errno.h>
#include <limits.h>
#include <sys/stat.h>

#include "base/rate_limit.h"
#include "storage/target/target_impl.h"

/* A file has this prefix until it is complete. */
#define SR_FILE_INCOMING       ".incoming-"
#define SR_FILE_TRANSFER_BYTES ((size_t)256 * 1024)

struct sr_file_target {
    struct sr_target base;
    char dir[PATH_MAX];
    struct sr_rate rate;
};

static inline struct sr_file_target *sr_file_target_of(struct sr_target *target)
{
    return (struct sr_file_target *)target;
}

/* Translate an errno of the target's file system into a status. */
int sr_file_errno_status(int number);
#define sr_file_fail(err, ...) sr_err_errno(err, sr_file_errno_status(errno), errno, __VA_ARGS__)

/* Returns SR_CLOSED if the target was canceled. */
int sr_file_check_canceled(const struct sr_target *target, struct sr_err *err);
/* SR_INVALID when the path is too long. */
int sr_file_path(const struct sr_target *target, const char *name, char out[PATH_MAX],
                 struct sr_err *err);
int sr_file_is_directory(const char *path, struct sr_err *err);

/* Where an object is: an open directory, and the object's name in it. */
struct sr_file_location {
    int dir_fd; /* the caller's to close */
    const char *name;
};
/* Open the directory of @name; @ret points into @name. With @make, missing directories are created.
 * SR_REJECTED: there is a symbolic link on the way. */
int sr_file_open_parent(struct sr_target *target, const char *name, bool make,
                        struct sr_file_location *ret, struct sr_err *err);
/* Sync the directory @fd. */
int sr_file_sync(int fd, struct sr_err *err);
void sr_file_describe(const char *name, const struct stat *info, struct sr_target_object *ret);

int sr_file_put_begin(struct sr_target *target, const char *name,
                      const struct sr_target_put_options *options, struct sr_target_put **ret,
                      struct sr_err *err);
int sr_file_put_write(struct sr_target_put *base, const void *data, size_t size,
                      struct sr_err *err);
int sr_file_put_finish(struct sr_target_put *base, struct sr_target_object *ret,
                       struct sr_err *err);
void sr_file_put_abort(struct sr_target_put *base);

/* Returns the prefix of the temporary file for the object @name. */
static inline const char *sr_file_incoming_of(const char *name)
{
    return strncmp(name, SR_TARGET_KEYS_PREFIX, strlen(SR_TARGET_KEYS_PREFIX)) == 0
               ? SR_FILE_INCOMING "keys-"
               : SR_FILE_INCOMING;
}

#endif
