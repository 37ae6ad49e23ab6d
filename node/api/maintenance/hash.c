/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Hash and HashKV, for comparing members. HashKV reads the entire state on a worker thread.
 * Hash returns part of the state hash, which is equal on all members at the same log index.
 *
 * Both reveal values to a client that can guess them, so they count as reads of all keys.
 */
#include "storage/etcd/hash.h"
#include "node/api/auth/auth.h"
#include "node/api/core/worker.h"
#include "node/api/maintenance/maintenance.h"

struct hash_worker {
    struct api_worker worker;
    int64_t revision;           /* 0: the newest */
    struct sr_etcd_hash result; /* this and the rest are valid once the thread has exited */
    int status;
    struct sr_err err;
};

void api_hash(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__HashResponse response = ETCDSERVERPB__HASH_RESPONSE__INIT;
    uint8_t hash[32];
    int64_t revision = 0;
    uint64_t index = 0;
    (void)message;
    sr_store_state_hash(api->env->store, hash, &revision, &index);
    response.hash = sr_get_u32(hash);
    api_reply(api, call, revision, &response.base);
}

static void run_hash(struct api_worker *worker)
{
    struct hash_worker *task = sr_container(worker, struct hash_worker, worker);
    task->status = api_worker_wait_flushed(worker, &task->err);
    if (task->status == SR_OK) {
        task->status = sr_etcd_hash(worker->store, task->revision, &worker->stopping, &task->result,
                                    &task->err);
    }
}

static void poll_hash(struct sr_api *api, struct api_stream *stream)
{
    struct hash_worker *task = sr_container(stream, struct hash_worker, worker.stream);
    if (!atomic_load(&task->worker.exited)) {
        return;
    }
    if (task->status == SR_INVALID) {
        api_stream_fail(api, stream, SR_API_COMPACTED);
        return;
    }
    if (task->status != SR_OK) {
        api_stream_fail_read(api, stream, &task->err);
        return;
    }
    struct sr_call *call = stream->call;
    enum sr_api_error error = api_reauthorize(api, call);
    if (error != SR_API_NONE) {
        api_stream_fail(api, stream, error);
        return;
    }
    Etcdserverpb__HashKVResponse response = ETCDSERVERPB__HASH_KVRESPONSE__INIT;
    response.hash = task->result.hash;
    response.compact_revision = task->result.compact_revision;
    response.hash_revision = task->result.revision;
    api_stream_cancel(api, stream);
    api_reply(api, call, sr_store_revision(api->env->store), &response.base);
}

static void free_hash(struct api_worker *worker)
{
    sr_free(sr_container(worker, struct hash_worker, worker));
}

void api_hash_kv(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_worker_kind kind = {
        .stream = {.poll = poll_hash, .free = api_worker_cancel},
        .name = "sr-hash",
        .run = run_hash,
        .free = free_hash};
    const struct sr_store *store = api->env->store;
    int64_t revision = ((const Etcdserverpb__HashKVRequest *)message)->revision;
    if (revision > sr_store_revision(store)) {
        sr_call_fail_api(call, SR_API_FUTURE_REVISION);
        return;
    }
    if (revision > 0 && revision < sr_store_compact_revision(store)) {
        sr_call_fail_api(call, SR_API_COMPACTED);
        return;
    }
    struct hash_worker *task = sr_zalloc(sizeof(*task));
    task->revision = revision > 0 ? revision : 0;
    if (!api_worker_start(api, &task->worker, call, &kind)) {
        sr_free(task);
    }
}
