/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads values and passwords, which must not appear on a command line.
 */
#ifndef SR_CLI_INPUT_H
#define SR_CLI_INPUT_H

#include "base/buf.h"
#include "base/err.h"

#define INPUT_PASSWORD_BYTES 1024 /* including the NUL */

/* Appends the content of @path to @out. NULL and "-" are standard input. SR_IO. SR_LIMIT: more than
 * @bytes_max. */
int input_read(const char *path, size_t bytes_max, struct sr_buf *out, struct sr_err *err);
/* Reads a password from the first line of the file @path, or else the environment @variable, or
 * else the terminal after @prompt. The first two may be NULL. SR_IO, SR_INVALID. */
int input_password(const char *path, const char *variable, const char *prompt,
                   char ret[INPUT_PASSWORD_BYTES], struct sr_err *err);

#endif
