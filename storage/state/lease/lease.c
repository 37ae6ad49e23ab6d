/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies lease commands. A grant creates no revision, so a lease gets its own link in the state
 * hash. The deletes of its keys follow in the link of their revision.
 */
#include "storage/state/lease/lease.h"

#include "base/alloc.h"
#include "storage/mvcc/lease/lease_keys.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/kv/response.h"

enum { GRANT_RESPONSE_ID = 2, GRANT_RESPONSE_TTL = 3 };

static int hash_lease(struct sr_change *change, const struct sr_lease *lease, bool revoked,
                      struct sr_err *err)
{
    struct sr_state *state = &change->store->apply;
    sr_statehash_begin(change->hash, state->hash, state->revision);
    sr_statehash_lease(change->hash, lease, revoked);
    return sr_statehash_end(change->hash, state->hash, err);
}

static int grant(struct sr_change *change, const Etcdserverpb__LeaseGrantRequest *request,
                 uint64_t grantor, struct sr_reply *reply, enum sr_api_error *ret_error,
                 struct sr_err *err)
{
    struct sr_store *store = change->store;
    struct sr_lease lease = {.id = request->id,
                             .ttl =
                                 request->ttl > SR_LEASE_TTL_MIN ? request->ttl : SR_LEASE_TTL_MIN,
                             .revision = store->apply.revision,
                             .grantor = grantor};
    struct sr_lease other;
    if (lease.ttl > SR_LEASE_TTL_MAX) {
        *ret_error = SR_API_LEASE_TTL_TOO_LARGE;
    } else if (lease.id == 0 || sr_lease_find(store, lease.id, &other)) {
        *ret_error = SR_API_LEASE_EXISTS; /* ID 0 means no lease */
    } else if (sr_lease_count(store) >= SR_LEASES_MAX) {
        *ret_error = SR_API_TOO_MANY_LEASES;
    }
    if (*ret_error != SR_API_NONE) {
        return SR_OK;
    }
    lease.number = store->apply.leases_granted + 1;
    sr_lease_add(store, &lease);
    if (sr_reply_is_open(reply)) {
        sr_response_number(&reply->buf, SR_RESPONSE_NUMBER(GRANT_RESPONSE_ID), lease.id);
        sr_response_number(&reply->buf, SR_RESPONSE_NUMBER(GRANT_RESPONSE_TTL), lease.ttl);
    }
    return hash_lease(change, &lease, false, err);
}

static int revoke_lease(struct sr_change *change, const struct sr_lease *lease,
                        enum sr_api_error *ret_error, struct sr_err *err)
{
    SR_AUTO(sr_lease_search_close) struct sr_lease_search search = {.lease = lease->id};
    struct sr_lease_summary *summary = NULL;
    SR_TRY(sr_lease_summarize(change->view, lease->id, &summary, err));
    sr_cost_lease(change->cost, summary, SR_LEASE_REVOKE);
    if (sr_cost_error(change->cost) == SR_API_ENTRY_FULL) {
        *ret_error = SR_API_ENTRY_FULL;
        return SR_OK;
    }
    SR_TRY(sr_lease_search_step(&search, change->view, SIZE_MAX, err));
    size_t count = 0;
    SR_AUTO_PTR(sr_free) struct sr_bytes *keys = sr_lease_names_sort(&search.names, &count);
    SR_TRY(hash_lease(change, lease, true, err));
    SR_TRY(sr_change_delete_keys(change, keys, count, err));
    sr_lease_remove(change->store, lease->id);
    return SR_OK;
}

int sr_lease_apply(struct sr_change *change, const Strongroom__LeaseChange *command, uint64_t term,
                   uint64_t grantor, struct sr_reply *reply, enum sr_api_error *ret_error,
                   struct sr_err *err)
{
    struct sr_store *store = change->store;
    struct sr_lease lease;
    if (command->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT) {
        return grant(change, command->grant, grantor, reply, ret_error, err);
    }
    if (command->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE) {
        if (!sr_lease_find(store, command->revoke->id, &lease)) {
            *ret_error = SR_API_LEASE_NOT_FOUND;
            return SR_OK;
        }
        return revoke_lease(change, &lease, ret_error, err);
    }
    const Strongroom__LeaseExpiry *expire = command->expire;
    if (expire->term != term || !sr_lease_find(store, expire->id, &lease) ||
        lease.number != expire->number) {
        return SR_OK;
    }
    SR_TRY(revoke_lease(change, &lease, ret_error, err));
    sr_count(&store->metrics.leases_expired, *ret_error == SR_API_NONE);
    return SR_OK;
}
