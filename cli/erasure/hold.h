/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the legal holds, and sends changes of them.
 */
#ifndef SR_CLI_ERASURE_HOLD_H
#define SR_CLI_ERASURE_HOLD_H

#include "cli/core/command.h"
#include "proto/policy.pb-c.h"

/* Calls @visit for each hold, in the order of the subjects and cases. False, with @err, if a call
 * fails. */
bool hold_each(struct sr_remote *remote,
               void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold), void *arg,
               struct sr_err *err);

/* Sends @request, whose response is a PolicyChangeResponse, prints @done or the pending action, and
 * waits for the witnesses. Returns the exit code, or exits if the call fails. */
int hold_send_change(struct command_context *ctx, enum sr_method_id method,
                     const ProtobufCMessage *request, const char *done);

#endif
