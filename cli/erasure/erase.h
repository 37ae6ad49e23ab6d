/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom erase` shares with `strongroom pending`.
 */
#ifndef SR_CLI_ERASURE_ERASE_H
#define SR_CLI_ERASURE_ERASE_H

#include "cli/core/command.h"
#include "proto/erasure.pb-c.h"

#define ERASE_WAIT_OPTION                                                                          \
    OPTION("--wait SECONDS", "how long to wait for an erasure (default: 120); 0 returns at once",  \
           .max = 86400)

/* Confirms or cancels the erasure of the subject in the first argument, or of those in the file
 * that --from names, and waits for the result to reach all key holders. Also reads the options
 * --reason, --yes, and --wait. Returns the exit code. */
int erase_decide(struct command_context *ctx, bool confirms);

/* Calls @visit for each hidden subject, and returns the status, or NULL as sr_remote_call does.
 * Invalidates earlier responses of @remote. */
const Strongroom__V1__ErasureStatusResponse *
erase_each_hidden(struct sr_remote *remote,
                  void (*visit)(void *arg, const Strongroom__HiddenSubject *hidden), void *arg,
                  struct sr_err *err);
/* Likewise for each request that awaits an approval, or is suspended. Returns false if a call
 * fails. */
bool erase_each_undecided(struct sr_remote *remote,
                          void (*visit)(void *arg, const Strongroom__ErasureRecord *record),
                          void *arg, struct sr_err *err);

#endif
