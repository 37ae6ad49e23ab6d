/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the grant, revocation, and expiry of leases. A lease has a time to live (TTL), and its
 * keys are deleted when it ends. Apply has no clock, so the leader tracks the time and the
 * renewals, and proposes each expiry as a command (decision 0044).
 *
 * Members compare a running state hash to detect divergence. A grant creates no revision, so a
 * lease gets its own link in that hash. The deletes of its keys follow in the link of their
 * revision.
 */
#include "storage/state/lease/lease.h"

#include "base/alloc.h"
#include "base/check.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/lease/lease_keys.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/kv/revision.h"

static int hash_lease(struct sr_change *change, const struct sr_lease *lease, bool revoked,
                      struct sr_err *err)
{
    struct sr_state *state = &change->store->apply;
    sr_check(change->events == 0); /* an event would have begun another link */
    sr_statehash_begin(change->hash, state->hash, state->revision);
    sr_statehash_lease(change->hash, lease, revoked);
    return sr_statehash_end(change->hash, state->hash, err);
}

static int grant(struct sr_change *change, const Etcdserverpb__LeaseGrantRequest *request,
                 uint64_t grantor, struct sr_reply *reply, struct sr_err *err)
{
    struct sr_store *store = change->store;
    /* As in etcd, a TTL below the minimum is raised, and the response reports the result. An
     * incremental backup selects the new leases by their revision. The grantor reserves the lease
     * while it has no keys, so that another user cannot revoke it or attach a key first. */
    struct sr_lease lease = {.id = request->id,
                             .ttl =
                                 request->ttl > SR_LEASE_TTL_MIN ? request->ttl : SR_LEASE_TTL_MIN,
                             .revision = store->apply.revision,
                             .grantor = grantor};
    struct sr_lease other;
    /* This is etcd's limit too. */
    if (lease.ttl > SR_LEASE_TTL_MAX) {
        return sr_reject(err, SR_API_LEASE_TTL_TOO_LARGE);
    }
    /* If the client has left the ID open, the receiving node has chosen one, since apply has no
     * random numbers. */
    if (lease.id == 0 || sr_lease_find(store, lease.id, &other)) {
        return sr_reject(err, SR_API_LEASE_EXISTS); /* ID 0 means no lease */
    }
    /* Every node keeps all leases in memory. */
    if (sr_lease_count(store) >= SR_LEASES_MAX) {
        return sr_reject(err, SR_API_TOO_MANY_LEASES);
    }
    /* Clients can reuse an ID. The number is never reused, so an expiry can name this very
     * grant. */
    lease.number = store->apply.leases_granted + 1;
    sr_lease_add(store, &lease);
    /* A node needs the response only if its client waits, or if the result is stored for
     * retries. */
    if (sr_reply_is_open(reply)) {
        Etcdserverpb__LeaseGrantResponse response = ETCDSERVERPB__LEASE_GRANT_RESPONSE__INIT;
        response.id = lease.id;
        response.ttl = lease.ttl;
        sr_message_append(&reply->buf, &response.base);
    }
    return hash_lease(change, &lease, false, err);
}

static int revoke_lease(struct sr_change *change, const struct sr_lease *lease, struct sr_err *err)
{
    SR_AUTO(sr_lease_search_close) struct sr_lease_search search = {.lease = lease->id};
    struct sr_lease_summary *summary = NULL;
    SR_TRY(sr_lease_summarize(change->view, lease->id, &summary, err));
    sr_cost_lease(change->cost, summary, SR_LEASE_REVOKE);
    /* If earlier commands have used up the work that one log entry may take, this one is proposed
     * again in another. It is never rejected as too expensive, because the lease could then never
     * end. Its keys were limited when they were attached. */
    if (sr_cost_error(change->cost) == SR_API_ENTRY_FULL) {
        return sr_reject(err, SR_API_ENTRY_FULL);
    }
    /* The search has no limit, because all keys must be deleted in one revision. */
    SR_TRY(sr_lease_search_step(&search, change->view, SIZE_MAX, err));
    size_t count = 0;
    /* The order in which keys are found depends on this node's encryption of names and on what it
     * has flushed, but all members must delete them in the same order. */
    SR_AUTO_PTR(sr_free) struct sr_bytes *keys = sr_lease_names_sort(&search.names, &count);
    /* The first delete begins the link of the revision, so this link must be complete before it. */
    SR_TRY(hash_lease(change, lease, true, err));
    SR_TRY(sr_change_delete_keys(change, keys, count, err));
    sr_lease_remove(change->store, lease->id);
    return SR_OK;
}

int sr_lease_apply(struct sr_change *change, const Strongroom__LeaseChange *command, uint64_t term,
                   uint64_t grantor, struct sr_reply *reply, struct sr_err *err)
{
    struct sr_store *store = change->store;
    struct sr_lease lease;
    if (command->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT) {
        return grant(change, command->grant, grantor, reply, err);
    }
    if (command->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE) {
        if (!sr_lease_find(store, command->revoke->id, &lease)) {
            return sr_reject(err, SR_API_LEASE_NOT_FOUND);
        }
        return revoke_lease(change, &lease, err);
    }
    const Strongroom__LeaseExpiry *expire = command->expire;
    /* A stale expiry does nothing. If it was decided in another term, another leader may have
     * renewed the lease since. If the number differs, the ID now belongs to a new lease. Unlike a
     * revocation, it has no client that would need an error. */
    if (expire->term != term || !sr_lease_find(store, expire->id, &lease) ||
        lease.number != expire->number) {
        return SR_OK;
    }
    SR_TRY(revoke_lease(change, &lease, err));
    sr_count(&store->metrics.leases_expired, 1);
    return SR_OK;
}
