/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists a directory completely before the caller sees a name, so that an error cannot be mistaken
 * for its end. Blocks.
 */
#ifndef SR_BASE_DIR_H
#define SR_BASE_DIR_H

#include <dirent.h>
#include <fcntl.h>

#include "base/buf.h"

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

#endif
