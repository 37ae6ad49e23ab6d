/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Maintenance/Snapshot: streams the state as a file that etcd can restore
 * (storage/etcd/export.h). A worker thread fills a bounded buffer, and waits while it is full.
 */
#include "node/api/auth/auth.h"
#include "node/api/core/worker.h"
#include "node/api/maintenance/maintenance.h"
#include "proto/gateway.h"
#include "proto/message.h"
#include "storage/etcd/export.h"

/* The same as in etcd. */
#define BLOB_BYTES_MAX  ((size_t)32 * 1024)
#define READY_BYTES_MAX ((size_t)1024 * 1024)
/* The file's SHA-256 is sent alone in the last message. */
#define DIGEST_BYTES ((uint64_t)32)

struct export
{
    struct api_worker worker;
    uint64_t remaining; /* bytes not sent yet */
    int status;         /* this and err are valid once the thread has exited */
    struct sr_err err;

    pthread_mutex_t mutex; /* guards the fields below */
    pthread_cond_t drained;
    struct sr_buf ready;
    uint64_t bytes; /* of the file; 0: not known yet */
};

/* ---- The thread ---- */

static int begin_file(void *arg, uint64_t bytes, struct sr_err *err)
{
    struct export *export = arg;
    (void)err;
    pthread_mutex_lock(&export->mutex);
    export->bytes = bytes;
    pthread_mutex_unlock(&export->mutex);
    return SR_OK;
}

static int put_bytes(void *arg, struct sr_bytes data, struct sr_err *err)
{
    struct export *export = arg;
    pthread_mutex_lock(&export->mutex);
    while (export->ready.size >= READY_BYTES_MAX && !atomic_load(&export->worker.stopping)) {
        pthread_cond_wait(&export->drained, &export->mutex);
    }
    bool was_empty = export->ready.size < BLOB_BYTES_MAX;
    sr_buf_append(&export->ready, data.data, data.size);
    bool should_wake = was_empty && export->ready.size >= BLOB_BYTES_MAX;
    pthread_mutex_unlock(&export->mutex);
    if (should_wake) {
        sr_mailbox_wake(export->worker.mailbox);
    }
    return atomic_load(&export->worker.stopping)
               ? sr_err_set(err, SR_CLOSED, "the client disconnected")
               : SR_OK;
}

static void run_export(struct api_worker *worker)
{
    struct export *export = sr_container(worker, struct export, worker);
    struct sr_export_sink sink = {.begin = begin_file, .put = put_bytes, .arg = export};
    export->status = api_worker_wait_flushed(worker, &export->err);
    if (export->status == SR_OK) {
        export->status = sr_export(worker->store, &sink, &worker->stopping, &export->err);
    }
}

/* ---- The loop ---- */

/* Packs the next message, if all of it is ready. Returns the number of file bytes in it. */
static size_t pack_blob(struct export *export, struct sr_buf *out)
{
    pthread_mutex_lock(&export->mutex);
    if (export->remaining == 0) {
        export->remaining = export->bytes; /* nothing has been sent yet */
    }
    uint64_t data =
        export->remaining > DIGEST_BYTES ? export->remaining - DIGEST_BYTES : export->remaining;
    size_t size = data < BLOB_BYTES_MAX ? (size_t)data : BLOB_BYTES_MAX;
    if (size == 0 || export->ready.size < size) {
        pthread_mutex_unlock(&export->mutex);
        return 0;
    }
    Etcdserverpb__SnapshotResponse response = ETCDSERVERPB__SNAPSHOT_RESPONSE__INIT;
    response.version = sr_unconst(SR_ETCD_VERSION);
    response.remaining_bytes = export->remaining - size;
    response.blob = (ProtobufCBinaryData){size, export->ready.data};
    sr_message_append(out, &response.base);
    pthread_mutex_unlock(&export->mutex);
    return size;
}

/* Sends as much as is ready and the client can receive. True: the file is complete. */
static bool send_blobs(struct sr_api *api, struct export *export)
{
    for (;;) {
        struct sr_buf *message = api_reply_buffer(api);
        size_t size = pack_blob(export, message);
        if (size == 0 || !sr_call_send(export->worker.stream.call, message)) {
            return false;
        }
        pthread_mutex_lock(&export->mutex);
        sr_buf_consume(&export->ready, size);
        pthread_cond_signal(&export->drained);
        pthread_mutex_unlock(&export->mutex);
        export->remaining -= size;
        if (export->remaining == 0) {
            return true;
        }
    }
}

static void poll_export(struct sr_api *api, struct api_stream *stream)
{
    struct export *export = sr_container(stream, struct export, worker.stream);
    bool exited = atomic_load(&export->worker.exited);
    enum sr_api_error error = api_reauthorize(api, stream->call);
    if (error == SR_API_NONE) {
        error = api_permits_export(api, stream->call);
    }
    if (error != SR_API_NONE) {
        api_stream_fail(api, stream, error);
    } else if (send_blobs(api, export)) {
        api_stream_end(api, stream);
    } else if (exited && export->status != SR_OK) {
        api_stream_fail_read(api, stream, &export->err);
    }
}

/* Stops the thread, which may still use the export. */
static void cancel_export(struct sr_api *api, struct api_stream *stream)
{
    struct export *export = sr_container(stream, struct export, worker.stream);
    (void)api;
    pthread_mutex_lock(&export->mutex);
    atomic_store(&export->worker.stopping, true);
    pthread_cond_signal(&export->drained);
    pthread_mutex_unlock(&export->mutex);
}

static void free_export(struct api_worker *worker)
{
    struct export *export = sr_container(worker, struct export, worker);
    pthread_mutex_destroy(&export->mutex);
    pthread_cond_destroy(&export->drained);
    sr_buf_wipe(&export->ready);
    sr_free(export);
}

void api_etcd_snapshot(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_worker_kind kind = {
        .stream = {.poll = poll_export, .free = cancel_export},
        .name = "sr-export",
        .run = run_export,
        .free = free_export};
    (void)message;
    enum sr_api_error error = api_permits_export(api, call);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    struct export *export = sr_zalloc(sizeof(*export));
    pthread_mutex_init(&export->mutex, NULL);
    pthread_cond_init(&export->drained, NULL);
    if (!api_worker_start(api, &export->worker, call, &kind)) {
        free_export(&export->worker);
    }
}
