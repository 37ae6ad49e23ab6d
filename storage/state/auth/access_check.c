/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps each request and command to the permissions that it needs, as listed in
 * docs/operations/users.md.
 *
 * The checks of a command run twice (decision 0046). The receiving node runs them so that
 * unauthorized clients cannot fill the Raft log. Apply runs them again, because a permission can be
 * revoked while the command waits for its place in that log.
 *
 * Requests need not be valid yet. One with an empty key passes here, because argument validation
 * rejects it later with the proper error. A write with prev_kv returns the old value, and so needs
 * the permission to read as well.
 */
#include "base/alloc.h"
#include "proto/command.h"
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
    /* Otherwise the caller could copy a blob that it may not read to a key that it may. */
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
        /* An empty operation names no key, so there is nothing to permit. */
        return true;
    }
}

/* Both branches are checked, as in etcd, because authorization precedes the compares that select
 * one. A compare needs the permission to read, because its result reveals facts about its keys. The
 * message nesting limit bounds the recursion. */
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

/* Returns the range end of @subject, which has the same size, and which the caller frees. A subject
 * is the key prefix of one person, and ends with a slash, so incrementing its last byte cannot
 * overflow. Returns NULL for any other text. That names no subject, so no rule permits its erasure,
 * or demands attribution for it. */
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

bool sr_access_subject_denies_end_user(struct sr_access *access, const Strongroom__Caller *caller,
                                       enum sr_right right, ProtobufCBinaryData subject)
{
    SR_AUTO_PTR(sr_free) uint8_t *end = end_of(subject);
    return end != NULL && sr_access_denies_end_user(access, caller, right, sr_bytes_from(subject),
                                                    (struct sr_bytes){end, subject.len});
}

bool sr_access_permits_subject(struct sr_access *access, const Strongroom__Caller *caller,
                               enum sr_right right, ProtobufCBinaryData subject)
{
    SR_AUTO_PTR(sr_free) uint8_t *end = end_of(subject);
    return end != NULL && sr_access_permits(access, caller, right, sr_bytes_from(subject),
                                            (struct sr_bytes){end, subject.len});
}

/* ---- Commands ---- */

static enum sr_api_error permitted(bool is_permitted)
{
    return is_permitted ? SR_API_NONE : SR_API_PERMISSION_DENIED;
}

/* Whether @command is one that a node proposes itself to manage logins. It needs no permission,
 * because a client has no user before its login. */
static bool is_login(const Strongroom__AuthChange *command)
{
    return command->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN ||
           command->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_FAILED_LOGIN ||
           command->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_USES;
}

/* Whether @command only cancels a request ID of its own caller. */
static bool is_cancellation(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION__NOT_SET;
}

/* Whether a certificate in cluster.administrators is enough for @command. Operations on records are
 * absent, because administration gives no access to them (decision 0216). */
static bool is_for_administrators(const Strongroom__Command *command)
{
    return is_cancellation(command) ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_BACKUP ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_AUDIT ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_COMPACTION ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_POLICY ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH;
}

/* Whether @change requests or cancels an erasure. */
static bool is_request(const Strongroom__ErasureChange *change)
{
    return change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE ||
           change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL;
}

/* Whether @change is a second person's decision about an erasure. */
static bool is_decision(const Strongroom__ErasureChange *change)
{
    return change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE ||
           change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM;
}

/* A privacy officer handles erasures, legal holds, and purges without being an administrator. A
 * confirmation or a cancellation has only an ID, so the kind of its action is checked when the
 * command is executed. */
bool sr_command_is_for_privacy_officers(const Strongroom__Command *command)
{
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE) {
        return is_request(command->erasure) || is_decision(command->erasure);
    }
    if (command->operation_case != STRONGROOM__COMMAND__OPERATION_POLICY) {
        return false;
    }
    switch (command->policy->change_case) {
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_HOLD:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_RELEASE_HOLD:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_PURGE:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_SET_RETENTION:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_CONFIRM:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_CANCEL:
        return true;
    default:
        return false;
    }
}

/* Whether @command is a step of an erasure that lacks the end user and the purpose that a role of
 * its caller requires. Those rules bind administrators too, so they are checked before them. */
static bool erases_without_end_user(struct sr_access *access, const Strongroom__Command *command)
{
    const Strongroom__ErasureChange *change = command->erasure;
    if (command->operation_case != STRONGROOM__COMMAND__OPERATION_ERASURE ||
        (!is_request(change) && !is_decision(change))) {
        return false;
    }
    ProtobufCBinaryData subject = sr_erasure_change_request(change)->subject;
    Strongroom__Caller caller = *command->user;
    /* An administrator's cancellation needs only the attribution, which any caller can state.
     * Otherwise a thief could block it by restricting that administrator (decision 0412). */
    if (change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL &&
        (caller.administrator || sr_access_is_root(access, &caller))) {
        caller.is_end_user_verified = caller.ignores_end_user = true;
    }
    return sr_access_subject_needs_attribution(access, &caller, subject) ||
           sr_access_subject_denies_end_user(access, &caller, SR_RIGHT_ERASE, subject);
}

/* Whether @command needs a caller, because a node never proposes it on its own behalf. The commands
 * of is_login are an exception, and are accepted before this test. */
static bool is_for_clients(const Strongroom__Command *command)
{
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_BLOB) {
        return command->blob->change_case != STRONGROOM__BLOB_CHANGE__CHANGE_COLLECT;
    }
    return is_cancellation(command) ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT ||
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
    if (caller->token != NULL) {
        return SR_API_NONE; /* it has no user; sr_policy_admit checks that its grant is current */
    }
    /* Deleting a user or changing its password also stops the commands that are in flight. This
     * error makes the client log in again. The revision is 0 for a caller that has authenticated
     * with a certificate, which a new password does not affect. */
    if (user == NULL ||
        (caller->password_revision != 0 && caller->password_revision != user->password_revision)) {
        return SR_API_INVALID_TOKEN;
    }
    return SR_API_NONE;
}

/* A user who may write a subject can already extend its retention period, with any put. Reading is
 * required too, because the response shows whether the new date is earlier than the stored one,
 * which a few requests would thus reveal. */
static bool may_set_date(struct sr_access *access, const Strongroom__Command *command)
{
    if (!sr_command_sets_retention(command)) {
        return false;
    }
    ProtobufCBinaryData subject = command->policy->set_retention->subject;
    return sr_access_permits_subject(access, command->user, SR_RIGHT_READ, subject) &&
           sr_access_permits_subject(access, command->user, SR_RIGHT_WRITE, subject);
}

enum sr_api_error sr_access_authorize(struct sr_access *access, const Strongroom__Command *command)
{
    const Strongroom__Caller *caller = command->user;
    bool logs_in =
        command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH && is_login(command->auth);
    if (!sr_access_auth_state(access)->enabled || logs_in) {
        return SR_API_NONE;
    }
    /* A node's own commands, such as the expiry of a lease, have no caller. A client cannot pose as
     * a node, because the receiving node builds the command, and fills in the caller. */
    if (caller == NULL) {
        return is_for_clients(command) ? SR_API_USER_EMPTY : SR_API_NONE;
    }
    if (erases_without_end_user(access, command)) {
        return SR_API_PERMISSION_DENIED;
    }
    /* This precedes the lookup of the user. Administrators are names of certificates, and need no
     * user, so that they can work when no user can log in. */
    if (caller->administrator && is_for_administrators(command)) {
        return SR_API_NONE;
    }
    enum sr_api_error error = sr_access_identify(access, caller);
    /* A cancellation needs no permission, which could be granted before its write arrives. */
    if (error != SR_API_NONE || is_cancellation(command)) {
        return error;
    }
    if (sr_command_is_for_privacy_officers(command) &&
        sr_access_has_role(access, caller, SR_ROLE_PRIVACY_OFFICER)) {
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
        /* A step of an upload needs the same permission as a put of its key. Only a node may
         * collect unused chunks. */
        return permitted(
            is_for_clients(command) &&
            sr_access_permits_put(
                access, caller,
                &(Etcdserverpb__PutRequest){.key = sr_blob_change_upload(command->blob)->key}));
    case STRONGROOM__COMMAND__OPERATION_COMPACTION:
        /* A compaction removes the history of all keys, so no permission on a range covers it. The
         * role lets a client such as kube-apiserver compact without being root. policy/safeguards.c
         * can require that role even of root. */
        return permitted(sr_access_has_role(access, caller, SR_ROLE_COMPACT) ||
                         sr_access_is_root(access, caller));
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        /* The rule `erase` permits requesting and canceling, but not the confirmation that cuts the
         * grace period short. */
        return permitted(
            sr_access_is_root(access, caller) ||
            (is_request(command->erasure) &&
             sr_access_permits_subject(access, caller, SR_RIGHT_ERASE,
                                       sr_erasure_change_request(command->erasure)->subject)));
    case STRONGROOM__COMMAND__OPERATION_POLICY:
        return permitted(sr_access_is_root(access, caller) || may_set_date(access, command));
    case STRONGROOM__COMMAND__OPERATION_LEASE:
        /* Any user passes here. What a lease command may do depends on the keys that are attached
         * to the lease, which are in the store and not in the command. lease_access.h checks
         * those. */
        return SR_API_NONE;
    default:
        /* The rest administers the cluster. A new kind of command is thus closed to ordinary users
         * until it gets a case here. */
        return permitted(sr_access_is_root(access, caller));
    }
}
