/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes why one call has failed, and encodes that as a google.rpc.ErrorInfo, so that a client
 * needs neither a table of errors nor their messages (docs/reference/errors.md). Any thread.
 */
#ifndef SR_PROTO_FAILURE_H
#define SR_PROTO_FAILURE_H

#include "base/buf.h"
#include "base/json/stream.h"
#include "proto/api_error.h"

#define SR_ERROR_INFO_TYPE   "type.googleapis.com/google.rpc.ErrorInfo"
#define SR_ERROR_INFO_DOMAIN "strongroom"

/* The outcome of an attempt. (struct sr_outcome is the result of a command.) */
enum sr_api_outcome { SR_OUTCOME_NOT_APPLIED, SR_OUTCOME_UNKNOWN, SR_OUTCOME_APPLIED };

/* Where a retry may succeed. */
enum sr_retry_at { SR_RETRY_AT_NO_NODE, SR_RETRY_AT_ANY_NODE, SR_RETRY_AT_OTHER_NODE };

/* The strings are borrowed. */
struct sr_failure {
    enum sr_api_error error;
    enum sr_grpc_code code; /* that of the error, unless etcd has another for this call */
    const char *text;
    const char *detail; /* the value for sr_api_error_detail_name, in ASCII; or NULL */
    enum sr_api_outcome outcome;
    enum sr_retry_at retry;
    bool is_settled; /* the outcome also holds for all earlier attempts with the request ID */
};

/* Returns what proto/api_error.h declares for @error. @text replaces its message, unless it is
 * NULL. SR_API_NONE yields the status OK. */
struct sr_failure sr_failure_of(enum sr_api_error error, const char *text);

/* Return the values of the metadata `outcome` and `retry`, which are static. */
const char *sr_api_outcome_name(enum sr_api_outcome outcome);
const char *sr_retry_at_name(enum sr_retry_at retry);

/* Appends @failure as a packed google.rpc.Status. Its text must be UTF-8. */
void sr_failure_pack(const struct sr_failure *failure, struct sr_buf *out);
/* Adds the member `details` of that message to the open object of @json. */
void sr_failure_put_details(const struct sr_failure *failure, struct sr_json *json);

/* Returns the name that gRPC uses for @code in its own metrics, such as "DeadlineExceeded". */
const char *sr_grpc_code_name(enum sr_grpc_code code);

#endif
