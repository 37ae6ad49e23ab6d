/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves LeaseTimeToLive, which reports how long a lease has left, and optionally its keys. Only
 * the leader tracks renewals, so the caller passes the remaining time in.
 *
 * A lease can have very many keys. So that the client loop is not blocked, each step collects one
 * batch, in a new view of the store. At the end, the caller checks the permissions, and the keys
 * are sorted and packed. The result is not that of a single revision, but it has every visible key
 * that stays attached throughout.
 */
#include "storage/state/lease/lease_read.h"

#include "base/alloc.h"
#include "proto/message.h"
#include "storage/mvcc/lease/lease_keys.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/lease/lease_access.h"

struct sr_lease_read {
    struct sr_lease_search search;
    bool with_keys;
    uint64_t remaining_ms;
    struct sr_lease lease; /* id 0: there is none */
    int64_t revision;
};

struct sr_lease_read *sr_lease_read_new(int64_t id, bool with_keys, uint64_t remaining_ms)
{
    struct sr_lease_read *read = sr_zalloc(sizeof(*read));
    read->search.lease = id;
    /* The records of a person who waits for erasure are hidden. They stay attached, but no read may
     * reveal their keys. */
    read->search.omits_hidden = true;
    read->with_keys = with_keys;
    read->remaining_ms = remaining_ms;
    return read;
}

void sr_lease_read_free(struct sr_lease_read *read)
{
    if (read != NULL) {
        sr_lease_search_close(&read->search);
        sr_free(read);
    }
}

int sr_lease_read_step(struct sr_lease_read *read, struct sr_view *view, size_t work_max,
                       struct sr_err *err)
{
    /* The response header gets the revision of the last view, since the keys can be as new as
     * that. */
    read->revision = sr_view_revision(view);
    if (!sr_lease_find(view->store, read->search.lease, &read->lease)) {
        read->lease = (struct sr_lease){0}; /* possibly revoked since the last batch */
        return SR_OK;
    }
    return read->with_keys ? sr_lease_search_step(&read->search, view, work_max, err) : SR_OK;
}

/* The request names no keys, so it can be authorized only once they are found. Without this, any
 * user could list the keys of others through their leases. */
bool sr_lease_read_permitted(const struct sr_lease_read *read, struct sr_access *access,
                             const Strongroom__Caller *caller)
{
    return sr_lease_keys_permitted(&read->search.names, access, caller, SR_RIGHT_READ);
}

void sr_lease_read_pack(const struct sr_lease_read *read, struct sr_buf *body)
{
    Etcdserverpb__LeaseTimeToLiveResponse response =
        ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    response.id = read->search.lease;
    response.grantedttl = read->lease.ttl;
    if (read->lease.id == 0) {
        response.ttl = -1; /* how etcd reports a lease that does not exist */
        sr_message_append(body, &response.base);
        return;
    }
    /* Some time has always passed, so etcd, which rounds down, never reports the full TTL. */
    response.ttl = read->lease.ttl - 1;
    /* The comparison is unsigned, because the time can be SR_LEASE_UNKNOWN, which is UINT64_MAX. In
     * that case the leader did not have the lease yet, so the lease is new, and the TTL above
     * stands. */
    if (read->remaining_ms / 1000 < (uint64_t)response.ttl) {
        response.ttl = (int64_t)(read->remaining_ms / 1000);
    }
    size_t count = 0;
    /* The search finds the keys in an order that differs between nodes, and can find one both in
     * memory and in the database. Sorting also removes those duplicates. */
    SR_AUTO_PTR(sr_free) struct sr_bytes *names = sr_lease_names_sort(&read->search.names, &count);
    /* Nothing depends on the spare element. */
    SR_AUTO_PTR(sr_free) ProtobufCBinaryData *keys = sr_calloc(count + 1, sizeof(*keys));
    for (size_t i = 0; i < count; i++) {
        keys[i] = sr_binary_from(names[i]);
    }
    response.keys = keys;
    response.n_keys = count;
    sr_message_append(body, &response.base);
}

int64_t sr_lease_read_revision(const struct sr_lease_read *read)
{
    return read->revision;
}

/* The keys stay in memory between steps, so they count toward the node's budget for responses. */
size_t sr_lease_read_held_bytes(const struct sr_lease_read *read)
{
    return read->search.names.packed.size;
}
