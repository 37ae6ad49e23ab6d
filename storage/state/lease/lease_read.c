/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the keys of a lease, one batch per step, then sorts them and packs the
 * LeaseTimeToLiveResponse.
 */
#include "storage/state/lease/lease_read.h"

#include "base/alloc.h"
#include "storage/mvcc/lease/lease_keys.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/kv/response.h"
#include "storage/state/lease/lease_access.h"

enum { RESPONSE_ID = 2, RESPONSE_TTL = 3, RESPONSE_GRANTED_TTL = 4, RESPONSE_KEYS = 5 };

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
    read->revision = sr_view_revision(view);
    if (!sr_lease_find(view->store, read->search.lease, &read->lease)) {
        read->lease = (struct sr_lease){0}; /* possibly revoked since the last batch */
        return SR_OK;
    }
    return read->with_keys ? sr_lease_search_step(&read->search, view, work_max, err) : SR_OK;
}

bool sr_lease_read_permitted(const struct sr_lease_read *read, struct sr_access *access,
                             const Strongroom__Caller *caller)
{
    return sr_lease_keys_permitted(&read->search.names, access, caller, SR_RIGHT_READ);
}

void sr_lease_read_pack(const struct sr_lease_read *read, struct sr_buf *body)
{
    int64_t ttl = -1;
    sr_response_number(body, SR_RESPONSE_NUMBER(RESPONSE_ID), read->search.lease);
    if (read->lease.id != 0) {
        /* Some time has always passed, so etcd, which rounds down, never reports the full TTL. */
        ttl = read->lease.ttl - 1;
        if (read->remaining_ms / 1000 < (uint64_t)ttl) {
            ttl = (int64_t)(read->remaining_ms / 1000);
        }
    }
    sr_response_number(body, SR_RESPONSE_NUMBER(RESPONSE_TTL), ttl);
    sr_response_number(body, SR_RESPONSE_NUMBER(RESPONSE_GRANTED_TTL), read->lease.ttl);
    if (read->lease.id == 0) {
        return;
    }
    size_t count = 0;
    SR_AUTO_PTR(sr_free) struct sr_bytes *keys = sr_lease_names_sort(&read->search.names, &count);
    for (size_t i = 0; i < count; i++) {
        size_t content = sr_response_begin(body, SR_RESPONSE_BYTES(RESPONSE_KEYS));
        sr_buf_append(body, keys[i].data, keys[i].size);
        sr_response_end(body, content);
    }
}

int64_t sr_lease_read_revision(const struct sr_lease_read *read)
{
    return read->revision;
}

size_t sr_lease_read_held_bytes(const struct sr_lease_read *read)
{
    return read->search.names.packed.size;
}
