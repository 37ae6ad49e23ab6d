/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom erase` shares with `strongroom pending`.
 */
#ifndef SR_CLIENT_CLI_ERASURE_ERASE_H
#define SR_CLIENT_CLI_ERASURE_ERASE_H

#include "client/cli/core/command.h"
#include "proto/erasure.pb-c.h"

/* Confirms or cancels the erasure of the subject in the first argument, with the options --reason
 * and
 * --yes, and waits for the result to reach all key holders. Returns the exit code. */
int erase_decide(struct command_context *ctx, bool confirms);

/* Calls @visit for each hidden subject, and returns the status, or NULL as sr_remote_call does.
 * Invalidates earlier responses of @remote. */
const Strongroom__V1__ErasureStatusResponse *
erase_each_hidden(struct sr_remote *remote,
                  void (*visit)(void *arg, const Strongroom__HiddenSubject *hidden), void *arg,
                  struct sr_err *err);

#endif
