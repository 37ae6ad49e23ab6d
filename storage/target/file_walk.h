/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the files below a directory, with the names that their objects have. Inside storage/target
 * only.
 */
#ifndef SR_STORAGE_TARGET_FILE_WALK_H
#define SR_STORAGE_TARGET_FILE_WALK_H

#include <stddef.h>

#include "base/err.h"

struct sr_file_names {
    char **names;
    size_t count;
    size_t capacity;
};

/* Adds the names of all files under @dir that start with @prefix, in strcmp order. Skips invalid
 * names and files that disappear. Zero-initialize @names, and close it even after an error. */
int sr_file_walk(const char *dir, const char *prefix, struct sr_file_names *names,
                 struct sr_err *err);
void sr_file_names_close(struct sr_file_names *names);

#endif
