/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a command that prints a secret.
 */
#ifndef SR_BASE_SHELL_H
#define SR_BASE_SHELL_H

#include <stdatomic.h>
#include <stddef.h>

#include "base/err.h"

#define SR_SHELL_TIMEOUT_S 30

/* Runs @command with /bin/sh and stores its output, which must be less than @capacity bytes, in
 * @text. Discards standard error, which may contain secrets. Blocks. Kills the command after 30 s
 * (SR_TIMEOUT) or when @canceled (may be NULL) becomes true (SR_CLOSED). Other errors: SR_REJECTED
 * if the command failed, SR_LIMIT, SR_AGAIN. */
int sr_shell_run(const char *command, const atomic_bool *canceled, char *text, size_t capacity,
                 size_t *ret_size, struct sr_err *err);

#endif
