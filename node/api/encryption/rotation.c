/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Encryption. A rotation may block on a KMS or the disk, so it runs on a worker
 * thread. Every method responds with the list of keys.
 */
#include <stdio.h>
#include <string.h>

#include "node/api/core/worker.h"
#include "node/api/encryption/encryption.h"
#include "node/config/config.h"
#include "node/encryption/key_list.h"
#include "proto/encryption.pb-c.h"

static void describe(const struct sr_key_info *from, Strongroom__V1__Key *key)
{
    strongroom__v1__key__init(key);
    key->kind = sr_unconst(sr_key_kind_name(from->kind));
    key->id = from->id;
    key->fingerprint = sr_unconst(from->fingerprint);
    key->source = sr_unconst(from->source);
    key->algorithm = sr_unconst(from->algorithm);
    key->state = sr_unconst(from->state == NULL ? "active" : from->state);
    key->created_ms = from->created_ms;
    key->uses = from->uses;
    key->due_ms = from->due_ms;
    key->has_erased_values = from->has_erased_values;
    key->percent = from->percent;
    key->blocked_reason = sr_unconst(from->blocker == NULL ? "" : from->blocker);
}

static bool is_below(const char *path, const char *directory)
{
    size_t size = strlen(directory);
    while (size > 0 && directory[size - 1] == '/') {
        size--;
    }
    return path != NULL && strncmp(path, directory, size) == 0 && path[size] == '/';
}

/* Compares only the configured paths, because resolving them could block. */
static bool is_master_key_with_data(const struct sr_config *config)
{
    static const char scheme[] = "file://";
    bool is_inside = is_below(config->master_key_file, config->data_dir);
    for (unsigned i = 0; config->backup != NULL && i < config->backup->targets_count; i++) {
        const char *url = config->backup->targets[i].url;
        is_inside |= strncmp(url, scheme, strlen(scheme)) == 0 &&
                     is_below(config->master_key_file, url + strlen(scheme));
    }
    return is_inside;
}

static void handle_key_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    struct sr_key_list *list = api->env->list_keys(api->env->arg);
    Strongroom__V1__Key *keys = sr_calloc(list->count, sizeof(*keys));
    Strongroom__V1__Key *pointers[SR_KEYS_LISTED_MAX];
    for (size_t i = 0; i < list->count; i++) {
        describe(&list->keys[i], &keys[i]);
        keys[i].stored_with_data =
            list->keys[i].kind == SR_MASTER_KEY && is_master_key_with_data(api->env->config);
        pointers[i] = &keys[i];
    }
    Strongroom__V1__KeyListResponse response = STRONGROOM__V1__KEY_LIST_RESPONSE__INIT;
    response.node = sr_unconst(list->node);
    response.keys = pointers;
    response.n_keys = list->count;
    api_reply(api, call, 0, &response.base);
    sr_free(keys);
    sr_free(list);
}

struct rotation {
    struct api_worker worker;
    const struct sr_api_env *env;
    enum sr_key_kind kind;
    char *actor;
    int status;
    struct sr_err err;
};

static void run_rotation(struct api_worker *worker)
{
    struct rotation *rotation = sr_container(worker, struct rotation, worker);
    rotation->status = rotation->env->rotate_key(rotation->env->arg, (int)rotation->kind,
                                                 rotation->actor, &rotation->err);
}

static void poll_rotation(struct sr_api *api, struct api_stream *stream)
{
    struct rotation *rotation = sr_container(stream, struct rotation, worker.stream);
    struct sr_call *call = stream->call;
    if (!atomic_load(&rotation->worker.exited)) {
        return;
    }
    api_stream_cancel(api, stream);
    if (rotation->status == SR_OK) {
        handle_key_list(api, call, NULL);
        return;
    }
    sr_err_prefix(&rotation->err, "strongroom");
    sr_call_fail(call,
                 rotation->status == SR_AGAIN ? SR_GRPC_UNAVAILABLE : SR_GRPC_FAILED_PRECONDITION,
                 rotation->err.text);
}

static void free_rotation(struct api_worker *worker)
{
    struct rotation *rotation = sr_container(worker, struct rotation, worker);
    sr_free(rotation->actor);
    sr_free(rotation);
}

static void start_rotation(struct sr_api *api, struct sr_call *call, enum sr_key_kind kind)
{
    static const struct api_worker_kind worker_kind = {
        .stream = {.poll = poll_rotation, .free = api_worker_cancel, .ignores_node_state = true},
        .name = "sr-key-change",
        .run = run_rotation,
        .free = free_rotation};
    struct rotation *rotation = sr_zalloc(sizeof(*rotation));
    rotation->env = api->env;
    rotation->kind = kind;
    rotation->actor = sr_strdup(call->actor);
    if (!api_worker_start(api, &rotation->worker, call, &worker_kind)) {
        free_rotation(&rotation->worker);
    }
}

static void handle_key_rotate(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const char *kind = ((const Strongroom__V1__KeyRotateRequest *)message)->kind;
    if (strcmp(kind, "data") == 0) {
        start_rotation(api, call, SR_DATA_KEY);
    } else if (strcmp(kind, "backup") == 0 && api->is_standby) {
        sr_call_fail_api(call, SR_API_NOT_FROM_STANDBY);
    } else if (strcmp(kind, "backup") == 0) {
        start_rotation(api, call, SR_BACKUP_SECRET_KEY);
    } else {
        sr_call_fail(call, SR_GRPC_INVALID_ARGUMENT, "strongroom: kind: must be data or backup");
    }
}

static void handle_key_rewrap(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    start_rotation(api, call, SR_MASTER_KEY);
}

static const struct api_method methods[] = {
    {"/strongroom.v1.Encryption/List", &strongroom__v1__key_list_request__descriptor,
     handle_key_list, .flags = ON_ANY | ADMIN_ONLY, .audit_name = "keys.list"},
    {"/strongroom.v1.Encryption/Rotate", &strongroom__v1__key_rotate_request__descriptor,
     handle_key_rotate, .flags = ON_LEARNER | ADMIN_ONLY | AUDITED, .audit_name = "keys.rotate"},
    {"/strongroom.v1.Encryption/Rewrap", &strongroom__v1__key_rewrap_request__descriptor,
     handle_key_rewrap, .flags = ON_ANY | ADMIN_ONLY | AUDITED, .audit_name = "keys.rewrap"},
    {0},
};

const struct api_service api_encryption_service = {.methods = methods};
