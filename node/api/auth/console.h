/* SPDX-License-Identifier: Apache-2.0
 *
 * Restricts the methods and the callers of the console port. Both functions are part of the
 * pipeline's authentication, and return false if they have failed or suspended the call.
 */
#ifndef SR_NODE_API_AUTH_CONSOLE_H
#define SR_NODE_API_AUTH_CONSOLE_H

#include "node/api/core/core.h"

/* Authenticates a call with is_console, whose certificate, if any, has been accepted. @flags are
 * its method's. */
bool api_authenticate_console(struct sr_api *api, struct sr_call *call, unsigned flags);
/* Checks that its caller may use the console. Its token, if any, must have been verified. */
bool api_console_admits_caller(struct sr_api *api, struct sr_call *call);

#endif
