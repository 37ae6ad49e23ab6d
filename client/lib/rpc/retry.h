/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a call whose attempt failed is retried or fails.
 */
#ifndef SR_CLIENT_LIB_RPC_RETRY_H
#define SR_CLIENT_LIB_RPC_RETRY_H

#include "client/lib/core/call.h"

/* Whether @call may be sent again though an attempt may have taken effect. */
bool retry_is_safe(const struct call *call);
/* Handles an attempt that got no response because of @reason. */
void retry_broken(struct call *call, const char *reason);
/* Handles an attempt that the server rejected with attempt.grpc_code, `error`, and `message`. */
void retry_rejected(struct call *call);

#endif
