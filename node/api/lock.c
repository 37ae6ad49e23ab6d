/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Lock service, for clients that have no library for locks.
 */
#include "node/api/queue.h"
#include "proto/lock.pb-c.h"

static void locked(struct service_place *place, int64_t revision)
{
    V3lockpb__LockResponse response = V3LOCKPB__LOCK_RESPONSE__INIT;
    struct sr_buf key = place->key;
    place->key = (struct sr_buf){0}; /* the reply outlives the place */
    response.key = service_data(&key);
    api_subrequest_reply(&place->subrequest, revision, &response.base);
    sr_buf_close(&key);
}

void service_lock(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const V3lockpb__LockRequest *request = (V3lockpb__LockRequest *)message;
    struct service_place *place = sr_zalloc(sizeof(*place));
    service_queue_prefix(&place->prefix, request->name);
    place->lease = request->lease;
    place->keeps_value = true;
    place->expired_text = "mutex: session is expired";
    place->served = locked;
    service_queue_enter(service, place, call);
}

/* ---- Unlock ---- */

static void unlocked(struct service_place *place, int64_t revision)
{
    V3lockpb__UnlockResponse response = V3LOCKPB__UNLOCK_RESPONSE__INIT;
    api_subrequest_reply(&place->subrequest, revision, &response.base);
}

void service_unlock(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const V3lockpb__UnlockRequest *request = (V3lockpb__UnlockRequest *)message;
    struct service_place *place = sr_zalloc(sizeof(*place));
    sr_buf_append(&place->key, request->key.data, request->key.len);
    place->revision = SERVICE_ANY_REVISION;
    place->served = unlocked;
    place->subrequest.close = service_queue_close;
    place->subrequest.is_short_lived = true;
    api_subrequest_start(service, &place->subrequest, call, service_queue_release);
}
