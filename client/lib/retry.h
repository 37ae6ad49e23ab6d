/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides what becomes of a sent call whose attempt has failed: it is queued again, or it fails.
 */
#ifndef SR_CLIENT_LIB_RETRY_H
#define SR_CLIENT_LIB_RETRY_H

#include "client/lib/client.h"

/* Whether @call may be sent again though an attempt may have taken effect. */
bool retry_is_safe(const struct call *call);
/* The attempt got no answer, for @reason. */
void retry_broken(struct call *call, const char *reason);
/* The server has refused it: attempt.grpc_code and `message` say how. */
void retry_rejected(struct call *call);

#endif
