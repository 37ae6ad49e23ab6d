/* SPDX-License-Identifier: Apache-2.0
 *
 * A client sends a request ID to make the retry of a write safe. Apply stores the result under a
 * value derived from it, and returns that result for a retry. A digest of the request shows if the
 * same ID is used for a different one.
 *
 * This module derives both values (decision 0029). The ID is the key of each derivation and no
 * state of the node is used, so every node gets the same results for a retry. The ID is never
 * stored, so a reader of the log or of a backup cannot test guesses of a request against them.
 */
#ifndef SR_NODE_API_CORE_REQUEST_ID_H
#define SR_NODE_API_CORE_REQUEST_ID_H

#include "node/rpc/call.h"
#include "proto/command.h"

/* Whether @call is a cancellation that has yet to mark its request ID (decision 0302). That needs
 * no permission, and does not run the method's handler. If the write turns out to have come first,
 * the call continues as a retry of it, with all checks, to fetch the stored result. */
static inline bool api_request_must_cancel(const struct sr_call *call)
{
    return call->cancels_request && !call->may_have_applied;
}

/* Sets request_id, request_digest, and is_canceled of @command, if @call has a request ID. The
 * command then points to @storage. Call it before values are encrypted.
 *
 * A login gets no ID, because each attempt makes a new token, for which a replay would create no
 * session. Nor does the check before a switchover, which would use up the ID of the switchover
 * itself. */
void api_request_set_id(const struct sr_call *call, Strongroom__Command *command,
                        uint8_t storage[SR_REQUEST_ID_BYTES]);

/* Makes the salt for a new password of @user. It is the same for each retry of @call, because the
 * digest covers the password's hash, and a retry would otherwise count as a different request.
 * Without a request ID, it is random. */
void api_request_salt(const struct sr_call *call, const char *user, uint8_t ret_salt[16]);

#endif
