/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes operations on leases that have other users' keys. Revoking a lease deletes its keys,
 * so it needs write permission on all of them. So does attaching a key: that key would expire with
 * the others, and could prevent their owner from revoking the lease.
 */
#include "storage/state/lease/lease_access.h"

#include "base/alloc.h"
#include "storage/mvcc/lease/lease_keys.h"

struct access_check {
    struct sr_view *view;
    struct sr_access *access;
    const Strongroom__Caller *caller;
    bool is_denied;
};

bool sr_lease_keys_permitted(const struct sr_lease_names *names, struct sr_access *access,
                             const Strongroom__Caller *caller, enum sr_right right)
{
    size_t count = 0;
    bool permitted = true;
    struct sr_bytes *keys = sr_lease_names_sort(names, &count);
    for (size_t i = 0; permitted && i < count; i++) {
        permitted = sr_access_permits(access, caller, right, keys[i], (struct sr_bytes){0});
    }
    sr_free(keys);
    return permitted;
}

static int check_lease(struct access_check *access_check, int64_t lease, struct sr_err *err)
{
    struct sr_lease_search search = {.lease = lease};
    if (lease == 0 || access_check->is_denied) {
        return SR_OK;
    }
    int status = sr_lease_search_step(&search, access_check->view, SIZE_MAX, err);
    if (status == SR_OK) {
        access_check->is_denied = !sr_lease_keys_permitted(&search.names, access_check->access,
                                                           access_check->caller, SR_RIGHT_WRITE);
    }
    sr_lease_search_close(&search);
    return status;
}

static int check_txn(struct access_check *access_check, const Etcdserverpb__TxnRequest *txn,
                     struct sr_err *err);

static int check_ops(struct access_check *access_check, Etcdserverpb__RequestOp *const *ops,
                     size_t count, struct sr_err *err)
{
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            status = check_lease(access_check, ops[i]->request_put->lease, err);
        } else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            status = check_txn(access_check, ops[i]->request_txn, err);
        }
    }
    return status;
}

static int check_txn(struct access_check *access_check, const Etcdserverpb__TxnRequest *txn,
                     struct sr_err *err)
{
    int status = check_ops(access_check, txn->success, txn->n_success, err);
    return status == SR_OK ? check_ops(access_check, txn->failure, txn->n_failure, err) : status;
}

int sr_lease_access(struct sr_store *store, struct sr_access *access,
                    const Strongroom__Command *command, enum sr_api_error *ret_error,
                    struct sr_err *err)
{
    struct access_check access_check = {.view = sr_writer_view(store), .access = access};
    int status = SR_OK;
    /* Not even root may write all keys if a rule requires attribution and the call lacks it. */
    static const struct sr_bytes zero = {(const uint8_t *)"", 1};
    if (command->user == NULL ||
        sr_access_permits(access, command->user, SR_RIGHT_WRITE, zero, zero)) {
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
    if (access_check.is_denied) {
        *ret_error = SR_API_PERMISSION_DENIED;
    }
    return status;
}
