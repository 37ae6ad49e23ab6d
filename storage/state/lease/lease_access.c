/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes operations on leases that have other users' keys. Revoking a lease deletes its keys,
 * so it needs write permission on all of them. So does attaching a key: that key would expire with
 * the others, and could prevent their owner from revoking the lease. For the same reason, a lease
 * without keys belongs to the user who granted it, and to the end user if a rule limits that user
 * to one.
 *
 * A lease remembers the last caller that passed this check, so that its puts do not visit the keys
 * again. A restart forgets that, so the charge is the same either way: once in each log entry, and
 * again whenever the caller or the permissions change within it.
 *
 * The charge goes to the command's budget of work (core/cost.h). If it depended on what a node
 * remembers from earlier entries, only some members would reject a command as too expensive.
 */
#include "storage/state/lease/lease_access.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/siphash.h"
#include "proto/attribution.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/encryption/curves.h"
#include "storage/mvcc/lease/lease_keys.h"

struct access_check {
    struct sr_cost *cost;
    struct sr_access *access;
    const Strongroom__Command *command;
    const Strongroom__Caller *caller; /* of the command */
};

bool sr_lease_keys_permitted(const struct sr_lease_names *names, struct sr_access *access,
                             const Strongroom__Caller *caller, enum sr_right right)
{
    size_t count = 0;
    bool permitted = true;
    /* This unpacks the names, and drops duplicates. Their order does not matter here. */
    SR_AUTO_PTR(sr_free) struct sr_bytes *keys = sr_lease_names_sort(names, &count);
    for (size_t i = 0; permitted && i < count; i++) {
        permitted = sr_access_permits(access, caller, right, keys[i], (struct sr_bytes){0});
    }
    return permitted;
}

/* Whether @caller may write every possible key. Testing for the role root would not suffice:
 * protected keys need a grant even for root, and a rule can require that a call is attributed,
 * which means that it names an end user and a purpose. */
static bool may_write_all(struct sr_access *access, const Strongroom__Caller *caller)
{
    return sr_access_permits(access, caller, SR_RIGHT_WRITE, SR_SMALLEST_KEY, SR_NO_END);
}

/* A grantor is replicated, so it cannot use this node's keyed hash. */
static uint64_t hash_name(struct sr_bytes name)
{
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(sr_sha256(name, digest, NULL) == SR_OK);
    return sr_get_u64(digest);
}

/* Whether @caller acts for a verified end user, and has a rule that limits it to such a one. */
static bool is_limited_to_end_user(struct sr_access *access, const Strongroom__Caller *caller)
{
    Strongroom__Caller alone = *caller;
    alone.end_user = NULL;
    return caller->is_end_user_verified &&
           sr_access_denies_end_user(access, &alone, SR_RIGHT_WRITE, SR_SMALLEST_KEY, SR_NO_END);
}

/* A grantor other than 0 has one of two forms, which its lowest bit distinguishes:
 *
 *    1: the other bits are a hash of the user
 *    0: the upper half is that of the same hash, and the rest is a hash of the end user
 */
#define USER_HALF UINT64_C(0xffffffff00000000)

uint64_t sr_lease_grantor(struct sr_access *access, const Strongroom__Command *command)
{
    const Strongroom__Caller *caller = command->user;
    if (is_limited_to_end_user(access, caller)) {
        uint64_t end_user =
            hash_name(sr_attribution_get(sr_bytes_from(command->attribution), SR_ON_BEHALF_OF));
        /* The second bit keeps the result from being 0. */
        return (hash_name(sr_bytes_of(caller->user)) & USER_HALF) | (uint32_t)(end_user << 2) | 2;
    }
    /* The result identifies the user, so it must not differ between that user's calls. */
    Strongroom__Caller attributed = *caller;
    sr_caller_ignore_end_user(&attributed);
    /* A lease without keys has nothing protected, so the role root can still revoke it. */
    if (may_write_all(access, &attributed) || sr_access_is_root(access, caller)) {
        return 0;
    }
    return hash_name(sr_bytes_of(caller->user)) | 1;
}

/* A user with the grantor 0 is privileged in both directions: it can grant leases for others to
 * use, and can use or revoke theirs. An application without an end user is so toward its own end
 * users, because it may share one session among them, or close theirs after a token has expired. */
static bool is_granted_by_other(const struct access_check *check, int64_t id)
{
    struct sr_lease lease;
    sr_check(sr_lease_find(check->cost->view->store, id, &lease));
    uint64_t caller = sr_lease_grantor(check->access, check->command);
    uint64_t difference = lease.grantor ^ caller;
    bool have_same_form = (difference & 1) == 0;
    return lease.grantor != 0 && caller != 0 &&
           (have_same_form ? difference : difference & USER_HALF) != 0;
}

/* Returns a nonzero keyed hash of all that the caller's permissions depend on. A change of the
 * permissions thus invalidates the remembered caller. The key is secret, so that a user cannot
 * choose a name that collides with another. */
static uint64_t fingerprint_of(const struct access_check *check)
{
    const uint8_t *key = check->cost->view->store->hash_key;
    const uint64_t parts[] = {
        sr_siphash(key, sr_bytes_of(check->caller->user)), (uint64_t)check->caller->is_attributed,
        (uint64_t)check->caller->is_end_user_verified, (uint64_t)check->caller->ignores_end_user,
        sr_access_version(check->access, check->caller)};
    return sr_siphash(key, (struct sr_bytes){(const uint8_t *)parts, sizeof(parts)}) | 1;
}

/* The search has no limit of its own, because the caller has charged for all keys, and apply cannot
 * continue a command later. */
static int check_keys(struct access_check *check, int64_t id, struct sr_err *err)
{
    SR_AUTO(sr_lease_search_close) struct sr_lease_search search = {.lease = id};
    SR_TRY(sr_lease_search_step(&search, check->cost->view, SIZE_MAX, err));
    if (!sr_lease_keys_permitted(&search.names, check->access, check->caller, SR_RIGHT_WRITE)) {
        return sr_reject(err, SR_API_PERMISSION_DENIED);
    }
    return SR_OK;
}

/* Rejects the command unless its caller may use lease @id. Once the budget is exceeded, this
 * returns SR_OK without a check, and sr_lease_access rejects the command for its cost. */
static int check_lease(struct access_check *check, int64_t id, struct sr_err *err)
{
    struct sr_cost *cost = check->cost;
    struct sr_lease_summary *lease = NULL;
    if (cost->work.left != 0) {
        SR_TRY(sr_lease_summarize(cost->view, id, &lease, err));
    }
    /* A put that names no lease attaches no key, even with ignore_lease, so it needs no check.
     * Execution rejects a lease that does not exist. */
    if (lease == NULL) {
        return SR_OK;
    }
    if (may_write_all(check->access, check->caller)) {
        lease->writer = 0; /* it may attach a key that the last writer may not write */
        return SR_OK;
    }
    /* The weight is 0 if the lease has no keys. */
    if (lease->weight == 0 && is_granted_by_other(check, id)) {
        return sr_reject(err, SR_API_PERMISSION_DENIED);
    }
    uint64_t writer = fingerprint_of(check);
    /* The charge is waived only within the entry that is being applied. No member restarts in the
     * middle of an entry, so all of them remember the same about it. */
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
    /* This stays true after the put, because the caller is authorized for the key that it
     * attaches. */
    lease->writer = writer;
    lease->writer_index = index;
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
    /* Authorization precedes the compares, so it covers both branches. */
    SR_TRY(check_ops(access_check, txn->success, txn->n_success, err));
    return check_ops(access_check, txn->failure, txn->n_failure, err);
}

int sr_lease_access(struct sr_cost *cost, struct sr_access *access,
                    const Strongroom__Command *command, struct sr_err *err)
{
    struct access_check access_check = {.cost = cost, .access = access, .command = command};
    /* The nodes' own commands, such as an expiry, have no user. */
    if (command->user == NULL) {
        return SR_OK;
    }
    access_check.caller = command->user;
    /* A grant affects no keys, and a delete only those for which it is authorized. Renewals are not
     * commands, and renewal.c checks them. */
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT) {
        SR_TRY(check_lease(&access_check, command->put->lease, err));
    } else if (command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN) {
        SR_TRY(check_txn(&access_check, command->txn, err));
    } else if (command->operation_case == STRONGROOM__COMMAND__OPERATION_LEASE &&
               command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE) {
        SR_TRY(check_lease(&access_check, command->lease->revoke->id, err));
    }
    return sr_reject(err, sr_cost_error(cost));
}
