/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom erase` shares with `strongroom pending`.
 */
#ifndef SR_CLIENT_CLI_ERASURE_ERASE_H
#define SR_CLIENT_CLI_ERASURE_ERASE_H

#include "client/cli/core/command.h"

/* Confirms or cancels the erasure of the subject in the first argument, with the options --reason
 * and
 * --yes, and waits for the result to reach all key holders. Returns the exit code. */
int erase_decide(struct command_context *ctx, bool confirms);

#endif
