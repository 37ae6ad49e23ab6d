/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes new files. An existing file is never overwritten, because it may be a key in use.
 */
#ifndef SR_CLI_NEWFILE_H
#define SR_CLI_NEWFILE_H

#include <stddef.h>
#include <sys/types.h>

#include "base/err.h"

/* Creates @path with @mode, writes @size bytes of @data, and syncs the file and its directory.
 * Removes the file on failure. SR_EXISTS, SR_IO, SR_NO_SPACE. */
int sr_newfile_write(const char *path, mode_t mode, const void *data, size_t size,
                     struct sr_err *err);

#endif
