/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes new files. It never overwrites one, since it may be a key that is needed.
 */
#ifndef SR_CLIENT_CLI_NEWFILE_H
#define SR_CLIENT_CLI_NEWFILE_H

#include <stddef.h>
#include <sys/types.h>

#include "base/err.h"

/* Create the file @path with @mode, write @size bytes of @data, and sync file and directory. On
 * failure nothing is left of it. SR_EXISTS, SR_IO, SR_NO_SPACE. */
int sr_newfile_write(const char *path, mode_t mode, const void *data, size_t size,
                     struct sr_err *err);

#endif
