/* SPDX-License-Identifier: Apache-2.0
 *
 * Fills in the messages of results.
 */
#ifndef SR_CLIENT_LIB_RESULT_H
#define SR_CLIENT_LIB_RESULT_H

#include "client/lib/call.h"

#define RESULT_HINT_TOO_LARGE                                                                      \
    "store a large value as a blob: `strongroom blob put`, or strongroom_blob_create"

/* Sets the message, endpoint, and hint of a finished call. */
void result_explain(struct call *call);
/* Sets a constant result for INVALID, LIMIT, NO_MEMORY or CANCELLED, and returns @code. It needs no
 * mutex. */
enum strongroom_code result_without_call(enum strongroom_code code,
                                         const struct strongroom_result **ret);

#endif
