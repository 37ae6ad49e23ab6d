/* SPDX-License-Identifier: Apache-2.0
 *
 * The texts of results.
 */
#ifndef SR_CLIENT_LIB_RESULT_H
#define SR_CLIENT_LIB_RESULT_H

#include "client/lib/call.h"

/* Set message, endpoint and advice of a call that is finished. */
void result_explain(struct call *call);
/* Give a constant result for INVALID, LIMIT, NO_MEMORY or CANCELLED, and return @code. It needs no
 * mutex. */
enum strongroom_code result_without_call(enum strongroom_code code,
                                         const struct strongroom_result **ret);

#endif
