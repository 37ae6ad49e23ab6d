/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the permissions that a request needs, as listed in docs/operations/users.md. Requests need
 * not be valid yet; argument validation rejects incomplete ones later.
 */
#include "base/alloc.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/state/auth/users.h"

bool sr_access_permits_range(struct sr_access *access, const Strongroom__Caller *caller,
                             const Etcdserverpb__RangeRequest *request)
{
    return request->key.len == 0 ||
           sr_access_permits(access, caller, SR_RIGHT_READ, sr_bytes_from(request->key),
                             sr_bytes_from(request->range_end));
}

bool sr_access_permits_put(struct sr_access *access, const Strongroom__Caller *caller,
                           const Etcdserverpb__PutRequest *request)
{
    struct sr_bytes key = sr_bytes_from(request->key);
    const struct sr_bytes no_range_end = {0};
    if (request->blob != NULL && request->blob->copy.len > 0 &&
        !sr_access_permits(access, caller, SR_RIGHT_READ, sr_bytes_from(request->blob->copy),
                           no_range_end)) {
        return false;
    }
    return key.size == 0 || (sr_access_permits(access, caller, SR_RIGHT_WRITE, key, no_range_end) &&
                             (!request->prev_kv ||
                              sr_access_permits(access, caller, SR_RIGHT_READ, key, no_range_end)));
}

bool sr_access_permits_delete(struct sr_access *access, const Strongroom__Caller *caller,
                              const Etcdserverpb__DeleteRangeRequest *request)
{
    struct sr_bytes key = sr_bytes_from(request->key);
    struct sr_bytes end = sr_bytes_from(request->range_end);
    return key.size == 0 ||
           (sr_access_permits(access, caller, SR_RIGHT_WRITE, key, end) &&
            (!request->prev_kv || sr_access_permits(access, caller, SR_RIGHT_READ, key, end)));
}

static bool permits_op(struct sr_access *access, const Strongroom__Caller *caller,
                       const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return sr_access_permits_range(access, caller, op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return sr_access_permits_put(access, caller, op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return sr_access_permits_delete(access, caller, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return sr_access_permits_txn(access, caller, op->request_txn);
    default:
        return true; /* an empty operation */
    }
}

/* Both branches are checked, because which one runs would leak information about the compared keys.
 * The message nesting limit bounds the recursion. */
bool sr_access_permits_txn(struct sr_access *access, const Strongroom__Caller *caller,
                           const Etcdserverpb__TxnRequest *request)
{
    for (size_t i = 0; i < request->n_compare; i++) {
        const Etcdserverpb__Compare *compare = request->compare[i];
        if (compare->key.len > 0 &&
            !sr_access_permits(access, caller, SR_RIGHT_READ, sr_bytes_from(compare->key),
                               sr_bytes_from(compare->range_end))) {
            return false;
        }
    }
    for (size_t i = 0; i < request->n_success; i++) {
        if (!permits_op(access, caller, request->success[i])) {
            return false;
        }
    }
    for (size_t i = 0; i < request->n_failure; i++) {
        if (!permits_op(access, caller, request->failure[i])) {
            return false;
        }
    }
    return true;
}

/* Returns the range end of @subject, of the same size, which the caller frees. NULL: it is no
 * subject. */
static uint8_t *end_of(ProtobufCBinaryData subject)
{
    if (subject.len == 0 || subject.data[subject.len - 1] != '/') {
        return NULL;
    }
    uint8_t *end = sr_memdup(subject.data, subject.len);
    end[subject.len - 1]++;
    return end;
}

bool sr_access_subject_needs_attribution(struct sr_access *access, const Strongroom__Caller *caller,
                                         ProtobufCBinaryData subject)
{
    SR_AUTO_PTR(sr_free) uint8_t *end = end_of(subject);
    return end != NULL && sr_access_needs_attribution(access, caller, sr_bytes_from(subject),
                                                      (struct sr_bytes){end, subject.len});
}

bool sr_access_permits_erase(struct sr_access *access, const Strongroom__Caller *caller,
                             ProtobufCBinaryData subject)
{
    SR_AUTO_PTR(sr_free) uint8_t *end = end_of(subject);
    return end != NULL && sr_access_permits(access, caller, SR_RIGHT_ERASE, sr_bytes_from(subject),
                                            (struct sr_bytes){end, subject.len});
}

/* ---- Commands ---- */

static enum sr_api_error permitted(bool is_permitted)
{
    return is_permitted ? SR_API_NONE : SR_API_PERMISSION_DENIED;
}

/* Whether @command is one that a node proposes itself to manage logins. */
static bool is_login(const Strongroom__AuthChange *command)
{
    return command->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN ||
           command->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_FAILED_LOGIN ||
           command->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_USES;
}

static bool is_for_administrators(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_BACKUP ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_AUDIT ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_COMPACTION ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_POLICY ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH;
}

/* Whether @change requests or cancels an erasure. Both are in the member `erase` of its union. */
static bool is_request(const Strongroom__ErasureChange *change)
{
    return change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE ||
           change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL;
}

bool sr_command_is_for_privacy_officers(const Strongroom__Command *command)
{
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE) {
        return is_request(command->erasure) ||
               command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM;
    }
    if (command->operation_case != STRONGROOM__COMMAND__OPERATION_POLICY) {
        return false;
    }
    switch (command->policy->change_case) {
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_HOLD:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_RELEASE_HOLD:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_PURGE:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_CONFIRM:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_CANCEL:
        return true;
    default:
        return false;
    }
}

/* Whether @command is a step of an erasure that a rule denies, even to an administrator. */
static bool erases_without_attribution(struct sr_access *access, const Strongroom__Command *command)
{
    const Strongroom__ErasureChange *change = command->erasure;
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE &&
           (is_request(change) ||
            change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM) &&
           sr_access_subject_needs_attribution(access, command->user, change->erase->subject);
}

static bool is_for_clients(const Strongroom__Command *command)
{
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_BLOB) {
        return command->blob->change_case != STRONGROOM__BLOB_CHANGE__CHANGE_COLLECT;
    }
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_DELETE_RANGE ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH;
}

enum sr_api_error sr_access_identify(const struct sr_access *access,
                                     const Strongroom__Caller *caller)
{
    const Strongroom__User *user = sr_access_user(access, caller->user);
    if (caller->user[0] == 0) {
        return SR_API_USER_EMPTY;
    }
    if (user == NULL ||
        (caller->password_revision != 0 && caller->password_revision != user->password_revision)) {
        return SR_API_INVALID_TOKEN;
    }
    return SR_API_NONE;
}

enum sr_api_error sr_access_authorize(struct sr_access *access, const Strongroom__Command *command)
{
    const Strongroom__Caller *caller = command->user;
    bool logs_in =
        command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH && is_login(command->auth);
    if (!sr_access_auth_state(access)->enabled || logs_in) {
        return SR_API_NONE;
    }
    if (caller == NULL) {
        return is_for_clients(command) ? SR_API_USER_EMPTY : SR_API_NONE;
    }
    if (erases_without_attribution(access, command)) {
        return SR_API_PERMISSION_DENIED;
    }
    if (caller->administrator && is_for_administrators(command)) {
        return SR_API_NONE;
    }
    enum sr_api_error error = sr_access_identify(access, caller);
    if (error != SR_API_NONE) {
        return error;
    }
    if (sr_command_is_for_privacy_officers(command) &&
        sr_access_has_role(access, caller->user, SR_ROLE_PRIVACY_OFFICER)) {
        return SR_API_NONE;
    }
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_PUT:
        return permitted(sr_access_permits_put(access, caller, command->put));
    case STRONGROOM__COMMAND__OPERATION_DELETE_RANGE:
        return permitted(sr_access_permits_delete(access, caller, command->delete_range));
    case STRONGROOM__COMMAND__OPERATION_TXN:
        return permitted(sr_access_permits_txn(access, caller, command->txn));
    case STRONGROOM__COMMAND__OPERATION_BLOB:
        return permitted(
            is_for_clients(command) &&
            sr_access_permits_put(access, caller,
                                  &(Etcdserverpb__PutRequest){.key = command->blob->write->key}));
    case STRONGROOM__COMMAND__OPERATION_COMPACTION:
        return permitted(sr_access_has_role(access, caller->user, SR_ROLE_COMPACT) ||
                         sr_access_is_root(access, caller->user));
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        return permitted(
            sr_access_is_root(access, caller->user) ||
            (is_request(command->erasure) &&
             sr_access_permits_erase(access, caller, command->erasure->erase->subject)));
    case STRONGROOM__COMMAND__OPERATION_LEASE:
        return SR_API_NONE; /* any user; lease_access.h checks the attached keys */
    default:
        return permitted(sr_access_is_root(access, caller->user));
    }
}
