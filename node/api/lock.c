/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Lock service, for clients that have no library for locks.
 */
#include "node/api/queue.h"
#include "proto/lock.pb-c.h"

static void locked(struct api_waiter *waiter, int64_t revision)
{
    V3lockpb__LockResponse response = V3LOCKPB__LOCK_RESPONSE__INIT;
    struct sr_buf key = waiter->key;
    waiter->key = (struct sr_buf){0}; /* the reply outlives the place */
    response.key = service_data(&key);
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
    sr_buf_close(&key);
}

void service_lock(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const V3lockpb__LockRequest *request = (V3lockpb__LockRequest *)message;
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    service_queue_prefix(&waiter->prefix, request->name);
    waiter->lease = request->lease;
    waiter->keeps_value = true;
    waiter->expired_text = "mutex: session is expired";
    waiter->served = locked;
    service_queue_enter(service, waiter, call);
}

/* ---- Unlock ---- */

static void unlocked(struct api_waiter *waiter, int64_t revision)
{
    V3lockpb__UnlockResponse response = V3LOCKPB__UNLOCK_RESPONSE__INIT;
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
}

void service_unlock(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const V3lockpb__UnlockRequest *request = (V3lockpb__UnlockRequest *)message;
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    sr_buf_append(&waiter->key, request->key.data, request->key.len);
    waiter->revision = SERVICE_ANY_REVISION;
    waiter->served = unlocked;
    waiter->subrequest.close = service_queue_close;
    waiter->subrequest.is_short_lived = true;
    api_subrequest_start(service, &waiter->subrequest, call, service_queue_release);
}
