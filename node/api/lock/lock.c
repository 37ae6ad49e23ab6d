/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Lock service, for clients that have no library for locks.
 */
#include "node/api/lock/queue.h"
#include "proto/lock.pb-c.h"

static void on_locked(struct api_waiter *waiter, int64_t revision)
{
    V3lockpb__LockResponse response = V3LOCKPB__LOCK_RESPONSE__INIT;
    struct sr_buf key = waiter->key;
    waiter->key = (struct sr_buf){0}; /* the reply outlives the place */
    response.key = api_binary_data(&key);
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
    sr_buf_close(&key);
}

void api_lock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3lockpb__LockRequest *request = (V3lockpb__LockRequest *)message;
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    api_queue_prefix(&waiter->prefix, request->name);
    waiter->lease = request->lease;
    waiter->keeps_value = true;
    waiter->expired_text = "mutex: session is expired";
    waiter->on_done = on_locked;
    api_queue_enter(api, waiter, call);
}

/* ---- Unlock ---- */

static void on_unlocked(struct api_waiter *waiter, int64_t revision)
{
    V3lockpb__UnlockResponse response = V3LOCKPB__UNLOCK_RESPONSE__INIT;
    api_subrequest_reply(&waiter->subrequest, revision, &response.base);
}

void api_unlock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const V3lockpb__UnlockRequest *request = (V3lockpb__UnlockRequest *)message;
    struct api_waiter *waiter = sr_zalloc(sizeof(*waiter));
    sr_buf_append(&waiter->key, request->key.data, request->key.len);
    waiter->revision = API_ANY_REVISION;
    waiter->on_done = on_unlocked;
    waiter->subrequest.close = api_queue_close;
    waiter->subrequest.is_short_lived = true;
    api_subrequest_start(api, &waiter->subrequest, call, api_queue_release);
}
