/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes operations on leases that have other users' keys. Revoking a lease deletes its keys,
 * so it needs write permission on all of them. So does attaching a key: that key would expire with
 * the others, and could prevent their owner from revoking the lease. For the same reason, a lease
 * without keys belongs to the user who granted it.
 *
 * A lease remembers the last caller that passed this check, so that its puts do not visit the keys
 * again. A restart forgets that, so the charge is the same either way: once in each log entry.
 */
#include "storage/state/lease/lease_access.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/siphash.h"
#include "storage/encryption/curves.h"
#include "storage/mvcc/lease/lease_keys.h"

struct access_check {
    struct sr_cost *cost;
    struct sr_access *access;
    const Strongroom__Caller *caller;
    bool is_denied;
};

bool sr_lease_keys_permitted(const struct sr_lease_names *names, struct sr_access *access,
                             const Strongroom__Caller *caller, enum sr_right right)
{
    size_t count = 0;
    bool permitted = true;
    SR_AUTO_PTR(sr_free) struct sr_bytes *keys = sr_lease_names_sort(names, &count);
    for (size_t i = 0; permitted && i < count; i++) {
        permitted = sr_access_permits(access, caller, right, keys[i], (struct sr_bytes){0});
    }
    return permitted;
}

/* Not even root may if some are protected, or if a rule requires attribution and the call lacks it.
 */
static bool may_write_all(struct sr_access *access, const Strongroom__Caller *caller)
{
    return sr_access_permits(access, caller, SR_RIGHT_WRITE, SR_SMALLEST_KEY, SR_NO_END);
}

uint64_t sr_lease_grantor(struct sr_access *access, const Strongroom__Caller *caller)
{
    uint8_t digest[SR_SHA256_BYTES];
    Strongroom__Caller attributed = *caller;
    attributed.is_attributed = true;
    /* A lease without keys has nothing protected, so the role root can still revoke it. */
    if (may_write_all(access, &attributed) || sr_access_is_root(access, caller->user)) {
        return 0;
    }
    sr_check(sr_sha256(sr_bytes_of(caller->user), digest, NULL) == SR_OK);
    return sr_get_u64(digest) | 1;
}

static bool is_granted_by_other(const struct access_check *check, int64_t id)
{
    struct sr_lease lease;
    sr_check(sr_lease_find(check->cost->view->store, id, &lease));
    uint64_t caller = sr_lease_grantor(check->access, check->caller);
    return lease.grantor != 0 && caller != 0 && lease.grantor != caller;
}

/* Returns a nonzero keyed hash of all that the caller's permissions depend on. */
static uint64_t fingerprint_of(const struct access_check *check)
{
    const uint8_t *key = check->cost->view->store->hash_key;
    const uint64_t parts[] = {sr_siphash(key, sr_bytes_of(check->caller->user)),
                              (uint64_t)check->caller->is_attributed,
                              sr_access_version(check->access)};
    return sr_siphash(key, (struct sr_bytes){(const uint8_t *)parts, sizeof(parts)}) | 1;
}

static int check_keys(struct access_check *check, int64_t id, struct sr_err *err)
{
    struct sr_lease_search search = {.lease = id};
    int status = sr_lease_search_step(&search, check->cost->view, SIZE_MAX, err);
    if (status == SR_OK) {
        check->is_denied =
            !sr_lease_keys_permitted(&search.names, check->access, check->caller, SR_RIGHT_WRITE);
    }
    sr_lease_search_close(&search);
    return status;
}

static int check_lease(struct access_check *check, int64_t id, struct sr_err *err)
{
    struct sr_cost *cost = check->cost;
    struct sr_lease_summary *lease = NULL;
    if (!check->is_denied && cost->work.left != 0) {
        SR_TRY(sr_lease_summarize(cost->view, id, &lease, err));
    }
    if (lease == NULL) {
        return SR_OK;
    }
    if (may_write_all(check->access, check->caller)) {
        lease->writer = 0; /* it may attach a key that the last writer may not write */
        return SR_OK;
    }
    if (lease->weight == 0 && is_granted_by_other(check, id)) {
        check->is_denied = true;
        return SR_OK;
    }
    uint64_t writer = fingerprint_of(check);
    uint64_t index = cost->view->store->apply.applied_index + 1;
    if (lease->writer != writer || lease->writer_index != index) {
        sr_cost_lease(cost, lease, SR_LEASE_AUTHORIZE);
    }
    if (cost->work.left == 0) {
        return SR_OK;
    }
    if (lease->writer != writer) {
        SR_TRY(check_keys(check, id, err));
    }
    if (!check->is_denied) {
        lease->writer = writer;
        lease->writer_index = index;
    }
    return SR_OK;
}

static int check_txn(struct access_check *access_check, const Etcdserverpb__TxnRequest *txn,
                     struct sr_err *err);

static int check_ops(struct access_check *access_check, Etcdserverpb__RequestOp *const *ops,
                     size_t count, struct sr_err *err)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            SR_TRY(check_lease(access_check, ops[i]->request_put->lease, err));
        } else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            SR_TRY(check_txn(access_check, ops[i]->request_txn, err));
        }
    }
    return SR_OK;
}

static int check_txn(struct access_check *access_check, const Etcdserverpb__TxnRequest *txn,
                     struct sr_err *err)
{
    SR_TRY(check_ops(access_check, txn->success, txn->n_success, err));
    return check_ops(access_check, txn->failure, txn->n_failure, err);
}

int sr_lease_access(struct sr_cost *cost, struct sr_access *access,
                    const Strongroom__Command *command, enum sr_api_error *ret_error,
                    struct sr_err *err)
{
    struct access_check access_check = {.cost = cost, .access = access};
    int status = SR_OK;
    if (command->user == NULL) {
        return SR_OK;
    }
    access_check.caller = command->user;
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT) {
        status = check_lease(&access_check, command->put->lease, err);
    } else if (command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN) {
        status = check_txn(&access_check, command->txn, err);
    } else if (command->operation_case == STRONGROOM__COMMAND__OPERATION_LEASE &&
               command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE) {
        status = check_lease(&access_check, command->lease->revoke->id, err);
    }
    *ret_error = access_check.is_denied ? SR_API_PERMISSION_DENIED : sr_cost_error(cost);
    return status;
}
