/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Keys. A change may wait for a KMS and for the disk, so it has a thread of its own.
 * Each call answers with the list of keys.
 */
#include <stdio.h>
#include <string.h>

#include "node/api/job.h"
#include "node/api/v1.h"

static void describe(const struct sr_key_info *from, Strongroom__V1__Key *key)
{
    strongroom__v1__key__init(key);
    key->kind = service_unconst(sr_key_kind_name(from->kind));
    key->id = from->id;
    key->fingerprint = service_unconst(from->fingerprint);
    key->source = service_unconst(from->source);
    key->state = service_unconst(from->state == NULL ? "active" : from->state);
    key->created_ms = from->created_ms;
    key->uses = from->uses;
    key->due_ms = from->due_ms;
    key->percent = from->percent;
    key->blocked_reason = service_unconst(from->obstacle == NULL ? "" : from->obstacle);
}

void service_key_list(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    struct sr_key_list *list = service->context->list_keys(service->context->arg);
    Strongroom__V1__Key *keys = sr_calloc(list->count, sizeof(*keys));
    Strongroom__V1__Key *pointers[SR_KEYS_LISTED_MAX];
    for (size_t i = 0; i < list->count; i++) {
        describe(&list->keys[i], &keys[i]);
        pointers[i] = &keys[i];
    }
    Strongroom__V1__KeyListResponse response = STRONGROOM__V1__KEY_LIST_RESPONSE__INIT;
    response.node = service_unconst(list->node);
    response.keys = pointers;
    response.n_keys = list->count;
    service_reply(service, call, 0, &response.base);
    sr_free(keys);
    sr_free(list);
}

struct rotation {
    struct api_worker worker;
    const struct sr_service_context *context;
    enum sr_key_kind kind;
    char *actor;
    int status;
    struct sr_err err;
};

static void run_rotation(struct api_worker *worker)
{
    struct rotation *rotation = sr_container(worker, struct rotation, worker);
    rotation->status = rotation->context->rotate_key(rotation->context->arg, rotation->kind, rotation->actor,
                                                 &rotation->err);
}

static void poll_rotation(struct sr_service *service, struct service_stream *stream)
{
    struct rotation *rotation = sr_container(stream, struct rotation, worker.stream);
    struct sr_call *call = stream->call;
    if (!atomic_load(&rotation->worker.exited)) {
        return;
    }
    service_stream_cancel(service, stream);
    if (rotation->status == SR_OK) {
        service_key_list(service, call, NULL);
        return;
    }
    sr_err_prefix(&rotation->err, "strongroom");
    sr_call_fail(call,
                 rotation->status == SR_AGAIN ? SR_GRPC_UNAVAILABLE : SR_GRPC_FAILED_PRECONDITION,
                 rotation->err.text);
}

static void cancel_rotation(struct sr_service *service, struct service_stream *stream)
{
    (void)service;
    atomic_store(&sr_container(stream, struct api_worker, stream)->stopping, true);
}

static void free_rotation(struct api_worker *worker)
{
    struct rotation *rotation = sr_container(worker, struct rotation, worker);
    sr_free(rotation->actor);
    sr_free(rotation);
}

static void start_rotation(struct sr_service *service, struct sr_call *call, enum sr_key_kind kind)
{
    static const struct api_worker_kind worker_kind = {
        .stream = {.turn = poll_rotation, .free = cancel_rotation, .serves_always = true},
        .name = "sr-key-change",
        .run = run_rotation,
        .free = free_rotation};
    struct rotation *rotation = sr_zalloc(sizeof(*rotation));
    rotation->context = service->context;
    rotation->kind = kind;
    rotation->actor = sr_strdup(call->actor);
    if (!api_worker_start(service, &rotation->worker, call, &worker_kind)) {
        free_rotation(&rotation->worker);
    }
}

void service_key_rotate(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const char *kind = ((const Strongroom__V1__KeyRotateRequest *)message)->kind;
    if (strcmp(kind, "data") == 0) {
        start_rotation(service, call, SR_DATA_KEY);
    } else if (strcmp(kind, "archive") == 0) {
        start_rotation(service, call, SR_BACKUP_SECRET_KEY);
    } else {
        sr_call_fail(call, SR_GRPC_INVALID_ARGUMENT, "strongroom: kind: must be data or archive");
    }
}

void service_key_rewrap(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    start_rotation(service, call, SR_MASTER_KEY);
}
