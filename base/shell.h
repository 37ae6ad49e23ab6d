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

/* Run @command with /bin/sh and put what it prints into @text, less than @capacity bytes. Its
 * standard error is thrown away, because it may show secrets. Blocks. The command is killed after
 * 30 s (SR_TIMEOUT), or when @cancelled, which may be NULL, becomes true (SR_CLOSED). SR_REJECTED:
 * it failed. SR_LIMIT, SR_AGAIN. */
int sr_shell_run(const char *command, const atomic_bool *cancelled, char *text, size_t capacity,
                 size_t *ret_size, struct sr_err *err);

#endif
