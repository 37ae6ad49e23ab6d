/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives what deduplication needs from the request ID of a call (decision 0029). The ID is the key
 * of each derivation and is never stored, so every node gets the same results for a retry, and a
 * reader of the log or of a backup cannot test guesses of a request against them.
 */
#ifndef SR_NODE_API_CORE_REQUEST_ID_H
#define SR_NODE_API_CORE_REQUEST_ID_H

#include "node/rpc/call.h"
#include "proto/command.h"

/* Sets request_id and request_digest of @command, unless @call has no ID or is a login. The command
 * then points to @storage. Call it before values are encrypted. */
void api_request_set_id(const struct sr_call *call, Strongroom__Command *command,
                        uint8_t storage[SR_REQUEST_ID_BYTES]);

/* Makes the salt for a new password: the same for each retry of @call, or random without an ID. */
void api_request_salt(const struct sr_call *call, const char *user, uint8_t ret_salt[16]);

#endif
