/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries an API error up the call stack as the status SR_COMMAND_REJECTED (decision 0237).
 *
 * A rejection means that a command or a read is not allowed in the current state, for example
 * because its lease does not exist. The store is healthy, and the client gets the API error. SR_TRY
 * stops at a rejection as it does at a failure, so no later step runs by accident:
 *
 *    SR_TRY(sr_reject(err, sr_validate_delete_range(request)));
 *    SR_TRY(sr_cost_delete(change->cost, &keys, request->prev_kv, err));
 *
 * A function that must continue after a rejection, but not after a failure, separates the two:
 *
 *    int status = sr_users_require_authentication(store, hash, err);
 *    SR_TRY(sr_ignore_rejection(status));
 *    return sr_audit_after(store, command, sr_rejection(status, err), err);
 *
 * Any thread.
 */
#ifndef SR_PROTO_REJECTION_H
#define SR_PROTO_REJECTION_H

#include <stddef.h>

#include "base/check.h"
#include "base/err.h"
#include "proto/api_error.h"

/* Stores @error and its text in @err (may be NULL), and returns SR_COMMAND_REJECTED. For
 * SR_API_NONE, it returns SR_OK and leaves @err alone, so it can take the result of a check. */
static inline __attribute__((warn_unused_result)) int sr_reject(struct sr_err *err,
                                                                enum sr_api_error error)
{
    if (error == SR_API_NONE) {
        return SR_OK;
    }
    if (err != NULL) {
        (void)sr_err_set(err, SR_COMMAND_REJECTED, "%s", sr_api_error_text(error));
        err->api_error = (unsigned short)error;
    }
    return SR_COMMAND_REJECTED;
}

/* Returns the API error of a call that has returned @status and filled @err, which must not be
 * NULL. The result is SR_API_NONE for a success and also for a failure, so the caller must still
 * handle failures. */
static inline enum sr_api_error sr_rejection(int status, const struct sr_err *err)
{
    if (status != SR_COMMAND_REJECTED) {
        return SR_API_NONE;
    }
    /* A rejection without its error would be reported to the client as a success. */
    sr_check(err != NULL && err->api_error != SR_API_NONE);
    return (enum sr_api_error)err->api_error;
}

/* Returns SR_OK for a rejection, and any other @status unchanged. */
static inline int sr_ignore_rejection(int status)
{
    return status == SR_COMMAND_REJECTED ? SR_OK : status;
}

#endif
