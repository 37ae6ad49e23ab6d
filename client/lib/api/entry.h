/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts and ends every public call: call_begin, then send or park, then call_run.
 */
#ifndef SR_CLIENT_LIB_API_ENTRY_H
#define SR_CLIENT_LIB_API_ENTRY_H

#include "client/lib/core/call.h"

/* The reasons why no call can be created. */
enum result_constant {
    RESULT_NULL_ARGUMENT,
    RESULT_INVALID_END_USER,
    RESULT_INVALID_CALLER,
    RESULT_RESERVED,
    RESULT_UNSUPPORTED_FENCE,
    RESULT_BLOCKS_COMPLETIONS,
    RESULT_TOO_MANY_CALLS,
    RESULT_NO_MEMORY,
    RESULT_SHUT_DOWN,
};

/* Sets a constant result, and returns its code. It needs no mutex. */
enum strongroom_code result_without_call(enum result_constant which,
                                         const struct strongroom_result **ret);

/* Locks the mutex and creates a call. Replaces a NULL *@options with defaults. On failure, returns
 * NULL, and call_run reports the reason. It rejects options.fence, because the application would
 * otherwise rely on a protection that it does not have. */
struct call *call_begin(struct strongroom *client, const struct strongroom_options **options);
/* The same for a call that honors options.fence, by sending its requests with kv_send. */
struct call *call_begin_fenced(struct strongroom *client,
                               const struct strongroom_options **options);
/* Waits for @call unless it is asynchronous, and unlocks the mutex. */
enum strongroom_code call_run(struct strongroom *client, struct call *call,
                              const struct strongroom_result **ret);

#endif
