/* SPDX-License-Identifier: Apache-2.0
 *
 * Charges a client loop's time to identities, and determines what a call needs of their shares.
 *
 * An identity is a user, or without one, the name in a certificate. Its share is the part of each
 * resource that it may use, so that one faulty application cannot lock out the others (decision
 * 0127). A node has one struct sr_share for it, and each loop a struct api_identity.
 *
 * The accounts are local and approximate, so apply, which must do the same on every node, cannot
 * check them. A command is checked here instead, before it is proposed. It is rejected only for a
 * resource that it needs, so an identity that has filled its part of the database can still delete.
 */
#include <stdio.h>

#include "base/clock.h"
#include "node/api/core/shares.h"
#include "proto/command.h"
#include "proto/erasure.pb-c.h"
#include "proto/validate.h"

/* ---- Identities ---- */

/* Multiplying by an odd number and swapping the bytes are both reversible. So equal hashes mean
 * equal shares, and a lookup compares nothing else. The swap moves the best-mixed bits to the low
 * end. */
static uint64_t hash_of(const struct sr_share *share)
{
    return __builtin_bswap64((uint64_t)(uintptr_t)share * UINT64_C(0x9e3779b97f4a7c15));
}

/* The RPC server knows only quotas. The position of one in its share identifies the resource. */
static const char *report_quota(struct sr_rpc_account *account, const struct sr_quota *quota)
{
    struct api_identity *identity = sr_container(account, struct api_identity, account);
    enum sr_resource resource = (enum sr_resource)(quota - identity->share->quotas);
    sr_share_report(identity->share, resource);
    return api_share_message(identity, SR_API_SHARE_EXCEEDED, resource);
}

/* The share is common to all loops. What only this loop uses, such as its queues of delayed calls
 * and stalled reads, is in the identity, and so needs no lock. An identity is kept until the loop
 * closes, because calls and connections point to it. SR_SHARES_MAX bounds their number. */
struct api_identity *api_identity_get(struct sr_api *api, struct sr_share *share)
{
    struct sr_hashmap_item *item = sr_hashmap_first(&api->identities, hash_of(share));
    if (item != NULL) {
        return sr_container(item, struct api_identity, by_share);
    }
    struct api_identity *identity = sr_alloc(sizeof(*identity));
    *identity = (struct api_identity){
        .by_share.hash = hash_of(share), .share = share, .api = api, .next = api->last_identity};
    identity->account =
        (struct sr_rpc_account){.connections = &share->quotas[SR_RESOURCE_CONNECTIONS],
                                .call_bytes = &share->quotas[SR_RESOURCE_OPEN_CALLS],
                                .arriving_bytes = &share->quotas[SR_RESOURCE_REQUESTS],
                                .report = report_quota};
    api->last_identity = identity;
    sr_list_init(&identity->delayed);
    sr_list_init(&identity->delayed_link);
    sr_list_init(&identity->turn);
    sr_list_init(&identity->stalled);
    sr_list_init(&identity->stalled_link);
    sr_hashmap_add(&api->identities, &identity->by_share);
    return identity;
}

void api_identities_close(struct sr_api *api)
{
    while (api->last_identity != NULL) {
        struct api_identity *identity = api->last_identity;
        api->last_identity = identity->next;
        sr_hashmap_remove(&api->identities, &identity->by_share);
        sr_free(identity);
    }
    sr_hashmap_close(&api->identities);
}

/* ---- Time ---- */

/* Charges the time since the last switch to the previous identity, and starts to count for
 * @identity, which may be NULL. Returns the previous one, so that nested work can switch back. */
struct api_identity *api_work_for(struct sr_api *api, struct api_identity *identity)
{
    struct api_identity *previous = api->payer;
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (previous != NULL) {
        sr_share_charge(previous->share, SR_RESOURCE_LOOP_TIME,
                        (int64_t)(now_ns - api->payer_since_ns));
    }
    api->payer = identity;
    api->payer_since_ns = now_ns;
    return previous;
}

/* Divides the time of work that has served several identities at once, such as matching events with
 * watchers. Each listed identity has at least one unit of work, so the divisor is not 0. Resetting
 * its work marks it as unlisted for api_add_work. */
void api_charge_work(struct sr_api *api, uint64_t elapsed_ns)
{
    double total = 0;
    for (const struct api_identity *at = api->working; at != NULL; at = at->next_working) {
        total += (double)at->work;
    }
    for (struct api_identity *at = api->working; at != NULL; at = at->next_working) {
        sr_share_charge(at->share, SR_RESOURCE_LOOP_TIME,
                        (int64_t)((double)elapsed_ns * (double)at->work / total));
        at->work = 0;
    }
    api->working = NULL;
}

/* ---- Rejections ---- */

/* Callers reject or delay work if this is true, so it also reports the excess. That shows the
 * operator which identity is being limited. */
bool api_exceeds(struct api_identity *identity, enum sr_resource resource)
{
    bool exceeds = sr_share_exceeds(identity->share, resource);
    if (exceeds) {
        sr_share_report(identity->share, resource);
    }
    return exceeds;
}

/* The text is in the loop's one buffer, so it is valid only until the next call of this
 * function. */
const char *api_share_message(struct api_identity *identity, enum sr_api_error error,
                              enum sr_resource resource)
{
    struct sr_api *api = identity->api;
    (void)snprintf(api->share_message, sizeof(api->share_message), "%s: %s of \"%s\"",
                   sr_api_error_text(error), sr_resource_name(resource), identity->share->name);
    return api->share_message;
}

void api_fail_share(struct sr_call *call, enum sr_api_error error, enum sr_resource resource)
{
    struct sr_failure failure =
        sr_failure_of(error, api_share_message(call->identity, error, resource));
    failure.detail = sr_resource_name(resource);
    sr_call_fail_with(call, failure);
}

/* Whether @identity may store another request ID. Those expire by the timestamps of commands, at
 * most one second for each. So one command a second must get through, or on an otherwise idle
 * cluster the identity would stay over its share forever. */
static bool passes_request_id(struct api_identity *identity)
{
    if (!sr_share_exceeds(identity->share, SR_RESOURCE_REQUEST_IDS)) {
        return true;
    }
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns < identity->unchecked_id_ns) {
        return false;
    }
    identity->unchecked_id_ns = now_ns + UINT64_C(1000000000);
    return true;
}

enum sr_resource api_lacking_resource(struct api_identity *identity,
                                      const Strongroom__Command *command)
{
    Strongroom__Command__OperationCase operation = command->operation_case;
    bool is_erasure = operation == STRONGROOM__COMMAND__OPERATION_ERASURE;
    bool erases =
        is_erasure && command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE;
    bool hides = erases && command->erasure->erase->grace_period_ms > 0;
    bool grants = operation == STRONGROOM__COMMAND__OPERATION_LEASE &&
                  command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT;
    bool puts = sr_command_puts(command);
    /* Administration is how space is freed, and how shares are changed. It must work even if no
     * administrator is configured, and its caller is therefore limited like any other. */
    if (operation == STRONGROOM__COMMAND__OPERATION_AUTH ||
        operation == STRONGROOM__COMMAND__OPERATION_AUDIT ||
        operation == STRONGROOM__COMMAND__OPERATION_BACKUP ||
        (operation == STRONGROOM__COMMAND__OPERATION_POLICY &&
         !sr_command_sets_retention(command)) ||
        operation == STRONGROOM__COMMAND__OPERATION_COMPACTION ||
        operation == STRONGROOM__COMMAND__OPERATION_CLUSTER) {
        return SR_RESOURCES;
    }
    /* Any command can add an audit entry. One that has encrypted values for a subject without a key
     * creates a subject. Hiding a subject and canceling that each add a marker, which may be
     * retained. */
    const bool needs[SR_STORED_RESOURCES] = {
        [SR_RESOURCE_DATABASE] = puts || grants || hides || sr_command_sets_retention(command),
        [SR_RESOURCE_AUDIT] = true,
        [SR_RESOURCE_SUBJECTS] = command->key_epoch != 0 && !command->subjects_known,
        [SR_RESOURCE_REQUEST_IDS] = command->request_id.len > 0 && !passes_request_id(identity),
        [SR_RESOURCE_LEASES] = grants,
        [SR_RESOURCE_HIDDEN] = hides};
    for (enum sr_resource i = 0; i < SR_STORED_RESOURCES; i++) {
        if (needs[i] && api_exceeds(identity, i)) {
            return i;
        }
    }
    return SR_RESOURCES;
}

/* ---- The weight of a write ----
 *
 * Apply time is known only afterward, and earlier calls do not predict the next. So a write
 * counts as the worst that its request permits. */

/* The weight of a request that does not bound its cost, such as one for a range. Three of them
 * exceed the limit on an identity's writes in progress. */
#define UNBOUNDED_WEIGHT (SR_SHARE_WRITE_WEIGHT_MAX / 3 + 1)
/* This many bytes of a request count as much as one key, so that a large put does not count as a
 * small one. */
#define BYTES_PER_UNIT 4096

static size_t range_weight(ProtobufCBinaryData range_end)
{
    return range_end.len > 0 ? UNBOUNDED_WEIGHT : 1;
}

/* The decoder bounds the nesting. */
static size_t txn_weight(const Etcdserverpb__TxnRequest *txn)
{
    size_t weight = 0;
    for (size_t i = 0; i < txn->n_compare; i++) {
        weight += range_weight(txn->compare[i]->range_end);
    }
    /* Both branches count, because only apply knows which one runs. */
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            weight += txn_weight(op->request_txn);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            weight += 1;
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            weight += range_weight(op->request_range->range_end);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
            weight += range_weight(op->request_delete_range->range_end);
        }
    }
    return weight;
}

unsigned api_write_weight(const ProtobufCMessage *message, size_t size)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    const void *request = message;
    size_t weight = size / BYTES_PER_UNIT; /* even a read can write its keys to the audit log */
    if (type == &etcdserverpb__put_request__descriptor) {
        weight += 1;
    } else if (type == &etcdserverpb__delete_range_request__descriptor) {
        weight += range_weight(((const Etcdserverpb__DeleteRangeRequest *)request)->range_end);
    } else if (type == &etcdserverpb__txn_request__descriptor && !sr_txn_is_read_only(request)) {
        /* A read-only transaction is excluded because it runs on the client loop, and not in
         * apply. */
        weight += txn_weight(request);
    } else if (type == &etcdserverpb__lease_revoke_request__descriptor) {
        /* A revocation deletes all keys of the lease. */
        weight += UNBOUNDED_WEIGHT;
    } else if (type == &strongroom__v1__erase_request__descriptor) {
        /* This exceeds the limit by itself, so erasures run one at a time. Otherwise several could
         * pass can_hide before the first is charged. */
        return SR_SHARE_WRITE_WEIGHT_MAX + 1;
    }
    /* Apply limits the cost of each command, so several ranges cannot cost more than one can. */
    return weight < UNBOUNDED_WEIGHT ? (unsigned)weight : UNBOUNDED_WEIGHT;
}
