/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the entries of a directory, and never mistakes an error for their absence. A directory is
 * listed completely before the caller sees a name. Blocks.
 */
#ifndef SR_BASE_DIR_H
#define SR_BASE_DIR_H

#include <dirent.h>
#include <fcntl.h>

#include "base/buf.h"
#include "base/err.h"

/* Zero-initialize it, and close it even after an error. */
struct sr_dir {
    int fd;       /* of the directory, for openat and its relatives; valid if there are names */
    uint8_t type; /* the d_type of the name that was returned last; may be DT_UNKNOWN */
    DIR *stream;
    struct sr_buf names; /* each follows its type, and ends with a NUL */
    size_t offset;
};

/* Reads the names in @path, which is relative to @at_fd as in openat. Returns false with errno if
 * opening or reading fails; @dir then has the names that were read before. */
bool sr_dir_read(struct sr_dir *dir, int at_fd, const char *path);
/* Returns the next name other than "." and "..", which @dir owns, or NULL after the last. */
const char *sr_dir_next(struct sr_dir *dir);
void sr_dir_close(struct sr_dir *dir);

/* Determines whether @dir/@name exists. SR_IO: that is unknown, for example because the disk fails,
 * or this user may not search the directory. */
int sr_dir_has(const char *dir, const char *name, bool *ret, struct sr_err *err);
/* Returns false only if @dir/@name is certainly absent. This is for callers that cannot fail, and
 * for which its presence is the safe assumption. */
bool sr_dir_may_have(const char *dir, const char *name);

#endif
