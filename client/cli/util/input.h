/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads what must not stand on a command line: values and passwords.
 */
#ifndef SR_CLIENT_CLI_INPUT_H
#define SR_CLIENT_CLI_INPUT_H

#include "base/buf.h"
#include "base/err.h"

#define INPUT_PASSWORD_BYTES 1024 /* with its zero */

/* Append all that @fd has to @out. SR_IO. SR_LIMIT: it has more than @bytes_max. */
int input_read_fd(int fd, size_t bytes_max, struct sr_buf *out, struct sr_err *err);
/* The same for the file @path. NULL and "-" are standard input. */
int input_read(const char *path, size_t bytes_max, struct sr_buf *out, struct sr_err *err);
/* Get a password: the first line of the file @path, or else the environment's @variable, or else
 * what is typed at the terminal after @prompt. The first two may be NULL. SR_IO, SR_INVALID. */
int input_password(const char *path, const char *variable, const char *prompt,
                   char ret[INPUT_PASSWORD_BYTES], struct sr_err *err);

#endif
