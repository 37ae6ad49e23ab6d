/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Hash and HashKV: whether members have the same state. HashKV reads all of it, on a thread
 * of its own. Hash is about the files of etcd, and means little there. Ours is a part of the state
 * hash, which all members have in common at the same point of the log.
 *
 * Both reveal values to a client that can guess them, so they count as reads of all keys.
 */
#include "storage/etcd/hash.h"
#include "node/api/job.h"
#include "node/api/method.h"

struct hash_job {
    struct service_job job;
    int64_t revision;              /* the revision; 0: the newest */
    struct sr_etcd_hash result; /* these two: once the thread has ended */
    int status;
};

void service_hash(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__HashResponse response = ETCDSERVERPB__HASH_RESPONSE__INIT;
    uint8_t hash[32];
    int64_t revision = 0;
    uint64_t index = 0;
    (void)message;
    sr_store_state_hash(service->context->store, hash, &revision, &index);
    response.hash = sr_get_u32(hash);
    service_reply(service, call, revision, &response.base);
}

static void run_hash(struct service_job *job)
{
    struct hash_job *own = sr_container(job, struct hash_job, job);
    struct sr_err err = {0};
    own->status = service_job_wait_flushed(job, &err);
    if (own->status == SR_OK) {
        own->status = sr_etcd_hash(job->store, own->revision, &job->stopping, &own->result, &err);
    }
    if (own->status != SR_OK && !atomic_load(&job->stopping)) {
        sr_log(SR_LOG_WARN, "service", "no hash for etcd", "reason=\"%s\"", err.text);
    }
}

static void hash_turn(struct sr_service *service, struct service_stream *stream)
{
    struct hash_job *own = sr_container(stream, struct hash_job, job.stream);
    if (!atomic_load(&own->job.ended)) {
        return;
    }
    if (own->status != SR_OK) {
        service_stream_fail(service, stream,
                            own->status == SR_INVALID ? SR_API_COMPACTED
                                                      : service_job_error(own->status));
        return;
    }
    struct sr_call *call = stream->call;
    enum sr_api_error error = api_reauthorize(service, call);
    if (error != SR_API_NONE) {
        service_stream_fail(service, stream, error);
        return;
    }
    Etcdserverpb__HashKVResponse response = ETCDSERVERPB__HASH_KVRESPONSE__INIT;
    response.hash = own->result.hash;
    response.compact_revision = own->result.compact_revision;
    response.hash_revision = own->result.revision;
    service_stream_cancel(service, stream);
    service_reply(service, call, sr_store_revision(service->context->store), &response.base);
}

static void hash_tick(struct sr_service *service, struct service_stream *stream, uint64_t now_ns)
{
    (void)now_ns;
    hash_turn(service, stream);
}

/* The thread still uses the job. */
static void leave_hash(struct sr_service *service, struct service_stream *stream)
{
    (void)service;
    atomic_store(&sr_container(stream, struct hash_job, job.stream)->job.stopping, true);
}

static void free_hash(struct service_job *job)
{
    sr_free(sr_container(job, struct hash_job, job));
}

void service_hash_kv(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct service_job_kind kind = {
        .stream = {.turn = hash_turn, .tick = hash_tick, .free = leave_hash},
        .name = "sr-hash",
        .run = run_hash,
        .free = free_hash};
    const struct sr_store *store = service->context->store;
    int64_t revision = ((const Etcdserverpb__HashKVRequest *)message)->revision;
    if (revision > sr_store_revision(store)) {
        sr_call_fail_api(call, SR_API_FUTURE_REVISION);
        return;
    }
    if (revision > 0 && revision < sr_store_compact_revision(store)) {
        sr_call_fail_api(call, SR_API_COMPACTED);
        return;
    }
    struct hash_job *own = sr_zalloc(sizeof(*own));
    own->revision = revision > 0 ? revision : 0;
    if (!service_job_begin(service, &own->job, call, &kind)) {
        sr_free(own);
    }
}
