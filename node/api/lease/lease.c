/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Lease service, without the renewals (keepalive.c). Grants and revokes go through the
 * log. How long a lease still lives, only the leader knows: a read index brings that along.
 */
#include "base/clock.h"
#include "node/api/core/internal.h"
#include "storage/mvcc/lease/leases.h"

void api_lease_grant(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__LeaseGrantRequest *request = (Etcdserverpb__LeaseGrantRequest *)message;
    if (!api_accepts_puts(api) || request->ttl > SR_LEASE_TTL_MAX) {
        sr_call_fail_api(call, request->ttl > SR_LEASE_TTL_MAX ? SR_API_LEASE_TTL_TOO_LARGE
                                                               : SR_API_NO_SPACE);
        return;
    }
    while (request->id == 0) {
        request->id = (int64_t)(api_generate_id() & INT64_MAX);
    }
    api_propose_lease(api, call,
                      &(Strongroom__LeaseChange){
                          PROTOBUF_C_MESSAGE_INIT(&strongroom__lease_change__descriptor),
                          .change_case = STRONGROOM__LEASE_CHANGE__CHANGE_GRANT, .grant = request});
}

void api_lease_revoke(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    api_propose_lease(
        api, call,
        &(Strongroom__LeaseChange){PROTOBUF_C_MESSAGE_INIT(&strongroom__lease_change__descriptor),
                                   .change_case = STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE,
                                   .revoke = (Etcdserverpb__LeaseRevokeRequest *)message});
}

void api_propose_lease(struct sr_api *api, struct sr_call *call, Strongroom__LeaseChange *change)
{
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_LEASE;
    command.lease = change;
    (void)api_propose(api, call, &command, API_PENDING_WRITE);
}

/* ---- How long, and which keys ---- */

void api_lease_time_to_live(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__LeaseTimeToLiveRequest *request =
        (Etcdserverpb__LeaseTimeToLiveRequest *)message;
    struct api_pending *pending = api_pending_add(api, call, API_PENDING_LEASE);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    pending->lease = request->id;
    pending->with_keys = request->keys;
    (void)api_leases_read_index(api, pending, &request->id, 1, false);
}

bool api_leases_read_index(struct sr_api *api, struct api_pending *pending, const int64_t *ids,
                           size_t count, bool renews)
{
    struct sr_read *read = sr_zalloc(sizeof(*read));
    read->origin = api->origin;
    read->sequence = pending->sequence;
    read->renews = renews;
    read->leases = sr_calloc(count, sizeof(*read->leases));
    for (size_t i = 0; i < count; i++) {
        read->leases[i] = (struct sr_read_lease){.id = ids[i], .left_ms = SR_LEASE_UNKNOWN};
    }
    read->lease_count = count;
    if (sr_consensus_read(api->env->consensus, read)) {
        return true;
    }
    sr_read_free(read);
    api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
    return false;
}

/* ---- All of them ---- */

void api_lease_leases(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    struct sr_store *store = api->env->store;
    int64_t revision = sr_store_revision(store);
    size_t count = 0;
    int64_t *ids = sr_leases_list(store, sr_clock_monotonic_ns() / 1000000, &count);
    Etcdserverpb__LeaseLeasesResponse response = ETCDSERVERPB__LEASE_LEASES_RESPONSE__INIT;
    Etcdserverpb__LeaseStatus *leases = sr_calloc(count + 1, sizeof(*leases));
    response.leases = sr_calloc(count + 1, sizeof(*response.leases));
    response.n_leases = count;
    for (size_t i = 0; i < count; i++) {
        etcdserverpb__lease_status__init(&leases[i]);
        leases[i].id = ids[i];
        response.leases[i] = &leases[i];
    }
    api_reply(api, call, revision, &response.base);
    sr_free(response.leases);
    sr_free(leases);
    sr_free(ids);
}
