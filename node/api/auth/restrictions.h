/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the restrictions of a caller's roles, such as require-verified-end-user, to the calls
 * that need no permission on keys. Call these functions on the thread of the client loop.
 */
#ifndef SR_NODE_API_AUTH_RESTRICTIONS_H
#define SR_NODE_API_AUTH_RESTRICTIONS_H

#include "node/api/core/core.h"
#include "proto/methods.h"
#include "storage/state/auth/users.h"

/* A call that names a subject, or whose method has the flag PRIVACY or ERASES. */
struct api_restricted_call {
    enum sr_method_id method;
    const ProtobufCMessage *message;
    unsigned flags; /* of the method */
    bool is_administrator;
};

/* Returns what a restriction of @caller demands of @call, or SR_API_NONE. */
enum sr_api_error api_check_restrictions(struct sr_access *access, struct sr_store *store,
                                         Strongroom__Caller caller,
                                         const struct api_restricted_call *call);
/* Adds the next thing that a rule can demand to the denied @caller, and returns the error that
 * applies if that is enough. SR_API_PERMISSION_DENIED: nothing is left to add. */
enum sr_api_error api_assume_more(Strongroom__Caller *caller);
/* Returns the subject that @message names; it is empty if there is none. */
ProtobufCBinaryData api_subject_of(const ProtobufCMessage *message);

#endif
