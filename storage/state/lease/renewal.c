/* SPDX-License-Identifier: Apache-2.0
 *
 * Renewing a lease keeps its keys from expiring, so it needs write permission on all of them. But
 * renewals are frequent, and a lease can have very many keys.
 *
 * So renewals are authorized from a cache of one user per lease. A user who attaches a key may
 * write all keys of the lease, so apply keeps the cache current. The keys are read if no user is
 * cached yet, as after a restart, after a change of permissions, or for another user.
 *
 * A cached user is valid for one version of the permissions, so the loss of a permission takes
 * effect. It also has the log index at which it was checked, and the highest index wins. The cache
 * is local to this node, which is safe because renewals are not commands.
 *
 * The cache needs no record of whether a call has named its end user. A renewal has none, so it is
 * exempt from the rules that require one (node/api/lease/keepalive.c).
 */
#include "storage/state/lease/renewal.h"

#include "base/alloc.h"
#include "storage/mvcc/lease/lease_keys.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/lease/lease_access.h"

struct sr_renewal_check {
    struct sr_lease_search search;
    uint64_t index; /* of the first view */
};

/* This is the fast path, which reads no keys. False is no denial, but makes the caller run a check.
 * A user who may write all keys needs no check, and so does not displace the cached one. */
bool sr_renewal_is_permitted(struct sr_store *store, struct sr_access *access,
                             const Strongroom__Caller *caller, int64_t lease)
{
    /* As in etcd, the range from the byte 0 to the byte 0 means all keys. */
    static const struct sr_bytes all = {(const uint8_t *)"", 1};
    const Strongroom__AuthState *state = sr_access_auth_state(access);
    return !state->enabled ||
           sr_lease_has_renewer(store, lease, caller->user, sr_access_version(access, caller)) ||
           sr_access_permits(access, caller, SR_RIGHT_WRITE, all, all);
}

struct sr_renewal_check *sr_renewal_check_new(int64_t lease)
{
    struct sr_renewal_check *check = sr_zalloc(sizeof(*check));
    check->search.lease = lease;
    return check;
}

void sr_renewal_check_free(struct sr_renewal_check *check)
{
    if (check != NULL) {
        sr_lease_search_close(&check->search);
        sr_free(check);
    }
}

int sr_renewal_check_step(struct sr_renewal_check *check, struct sr_view *view,
                          struct sr_access *access, const Strongroom__Caller *caller, size_t *work,
                          struct sr_err *err)
{
    struct sr_lease_names *names = &check->search.names;
    /* The check may miss a key that is attached after its first view. With that view's index, its
     * result cannot replace the user that apply has cached for the newer key. */
    check->index = check->search.started ? check->index : view->state.applied_index;
    int status = sr_lease_search_step(&check->search, view, *work, err);
    if (status != SR_OK && status != SR_AGAIN) {
        return status;
    }
    /* An unfinished search has used all work. A finished one costs at least 1, so that a caller
     * that checks many empty leases still reaches the end of its batch. */
    *work -= status == SR_OK && names->count < *work ? names->count + 1 : *work;
    if (!sr_lease_keys_permitted(names, access, caller, SR_RIGHT_WRITE)) {
        return SR_REJECTED;
    }
    /* Each batch is checked and then dropped, so that the memory does not grow with the lease. */
    sr_buf_wipe(&names->packed);
    names->count = 0;
    /* Only a complete check is cached. The current version of the permissions holds for all of its
     * batches, because the caller starts a new check when that changes. */
    SR_TRY(status);
    sr_lease_set_renewer(view->store, check->search.lease, caller->user,
                         sr_access_version(access, caller), check->index);
    return SR_OK;
}

/* Replaces the cached user, who may lack permission for the new key. A put with ignore_lease names
 * no lease, and attaches no new key. The current entry is the one after the applied index. */
static void note_put(struct sr_store *store, const char *user, uint64_t epoch,
                     const Etcdserverpb__PutRequest *put)
{
    if (put->lease != 0) {
        sr_lease_set_renewer(store, put->lease, user, epoch, store->apply.applied_index + 1);
    }
}

/* The branch is not chosen yet. Noting a put that never runs is harmless, because sr_lease_access
 * has checked the user for the leases of both branches. */
static void note_txn(struct sr_store *store, const char *user, uint64_t epoch,
                     const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            note_put(store, user, epoch, op->request_put);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            note_txn(store, user, epoch, op->request_txn);
        }
    }
}

/* Apply calls this only while authentication is enabled, and has then rejected any put or
 * transaction without a user. */
void sr_renewal_note_puts(struct sr_store *store, const struct sr_access *access,
                          const Strongroom__Command *command)
{
    uint64_t epoch = sr_access_version(access, command->user);
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT) {
        note_put(store, command->user->user, epoch, command->put);
    } else if (command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN) {
        note_txn(store, command->user->user, epoch, command->txn);
    }
}
