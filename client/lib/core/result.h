/* SPDX-License-Identifier: Apache-2.0
 *
 * Fills in the messages of results.
 */
#ifndef SR_CLIENT_LIB_CORE_RESULT_H
#define SR_CLIENT_LIB_CORE_RESULT_H

#include "client/lib/core/call.h"

/* Sets the message, endpoint, hint, reason, outcome, and details of a finished call. */
void result_explain(struct call *call);

#endif
