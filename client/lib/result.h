/* SPDX-License-Identifier: Apache-2.0
 *
 * Fills in the messages of results.
 */
#ifndef SR_CLIENT_LIB_RESULT_H
#define SR_CLIENT_LIB_RESULT_H

#include "client/lib/call.h"

#define RESULT_HINT_TOO_LARGE                                                                      \
    "store a large value as a blob: `strongroom blob put`, or strongroom_blob_create"

/* The reasons why no call can be created. */
enum result_constant {
    RESULT_NULL_ARGUMENT,
    RESULT_INVALID_END_USER,
    RESULT_INVALID_CALLER,
    RESULT_RESERVED,
    RESULT_BLOCKS_COMPLETIONS,
    RESULT_TOO_MANY_CALLS,
    RESULT_NO_MEMORY,
    RESULT_SHUT_DOWN,
};

/* Sets the message, endpoint, hint, reason, outcome, and details of a finished call. */
void result_explain(struct call *call);
/* Sets a constant result, and returns its code. It needs no mutex. */
enum strongroom_code result_without_call(enum result_constant which,
                                         const struct strongroom_result **ret);

#endif
