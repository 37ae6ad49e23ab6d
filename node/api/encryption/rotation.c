/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Encryption. A rotation may block on a KMS or the disk, so it runs on a worker
 * thread, as does the search for the master key's disk. Every method responds with the list of
 * keys.
 */
#include <stdio.h>
#include <string.h>

#include "node/api/auth/auth.h"
#include "node/api/core/worker.h"
#include "node/api/encryption/encryption.h"
#include "node/api/encryption/placement.h"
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

/* A call that compares the disks of the master key, the data, and the backup targets. */
struct locator {
    struct api_worker worker;
    const struct sr_config *config;
    const char *master_key_location;                   /* as in Key.location */
    char *targets_on_data_disk[SR_BACKUP_TARGETS_MAX]; /* the names belong to the configuration */
    size_t target_count;
};

/* @locator is NULL unless the request has set locate. */
static void reply_with_keys(struct sr_api *api, struct sr_call *call, struct locator *locator)
{
    struct sr_key_list *list = api->env->list_keys(api->env->arg);
    Strongroom__V1__Key *keys = sr_calloc(list->count, sizeof(*keys));
    Strongroom__V1__Key *pointers[SR_KEYS_LISTED_MAX];
    for (size_t i = 0; i < list->count; i++) {
        describe(&list->keys[i], &keys[i]);
        if (locator != NULL && list->keys[i].kind == SR_MASTER_KEY) {
            keys[i].location = sr_unconst(locator->master_key_location);
        }
        pointers[i] = &keys[i];
    }
    Strongroom__V1__KeyListResponse response = STRONGROOM__V1__KEY_LIST_RESPONSE__INIT;
    response.node = sr_unconst(list->node);
    response.keys = pointers;
    response.n_keys = list->count;
    if (locator != NULL) {
        response.targets_on_data_disk = locator->targets_on_data_disk;
        response.n_targets_on_data_disk = locator->target_count;
    }
    api_reply(api, call, 0, &response.base);
    sr_free(keys);
    sr_free(list);
}

static const char *locate_master_key(const struct sr_config *config)
{
    static const char *const names[] = {[SR_PLACEMENT_UNKNOWN] = "",
                                        [SR_PLACEMENT_SAME_DISK] = "data disk",
                                        [SR_PLACEMENT_OTHER_DISK] = "other disk"};
    const char *file = config->master_key_file;
    if (file == NULL) {
        return "";
    }
    if (sr_placement_is_below(file, config->data_dir)) {
        return "data directory";
    }
    for (unsigned i = 0; config->backup != NULL && i < config->backup->targets_count; i++) {
        const char *directory = sr_target_directory(config->backup->targets[i].settings.url);
        if (directory != NULL && sr_placement_is_below(file, directory)) {
            return "backup target";
        }
    }
    return names[sr_placement_of_paths(file, config->data_dir)];
}

static void run_locator(struct api_worker *worker)
{
    struct locator *locator = sr_container(worker, struct locator, worker);
    const struct sr_config *config = locator->config;
    locator->master_key_location = locate_master_key(config);
    for (unsigned i = 0; config->backup != NULL && i < config->backup->targets_count; i++) {
        const struct sr_config_target *target = &config->backup->targets[i];
        const char *directory = sr_target_directory(target->settings.url);
        if (directory != NULL &&
            sr_placement_of_paths(directory, config->data_dir) == SR_PLACEMENT_SAME_DISK) {
            locator->targets_on_data_disk[locator->target_count++] = target->name;
        }
    }
}

static void poll_locator(struct sr_api *api, struct api_stream *stream)
{
    struct locator *locator = sr_container(stream, struct locator, worker.stream);
    struct sr_call *call = stream->call;
    if (atomic_load(&locator->worker.exited)) {
        api_stream_cancel(api, stream);
        reply_with_keys(api, call, locator);
    }
}

static void free_locator(struct api_worker *worker)
{
    sr_free(sr_container(worker, struct locator, worker));
}

static void handle_key_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_worker_kind worker_kind = {
        .stream = {.poll = poll_locator, .free = api_worker_cancel, .ignores_node_state = true},
        .name = "sr-key-locate",
        .run = run_locator,
        .free = free_locator};
    if (!((const Strongroom__V1__KeyListRequest *)message)->locate) {
        reply_with_keys(api, call, NULL);
        return;
    }
    struct locator *locator = sr_zalloc(sizeof(*locator));
    locator->config = api->env->config;
    if (!api_worker_start(api, &locator->worker, call, &worker_kind)) {
        free_locator(&locator->worker);
    }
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
        reply_with_keys(api, call, NULL);
        return;
    }
    sr_err_prefix(&rotation->err, "strongroom");
    sr_call_fail(
        call, rotation->status == SR_AGAIN ? SR_API_ROTATION_INTERRUPTED : SR_API_ROTATION_REJECTED,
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
    rotation->actor = sr_strdup(api_actor(call));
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
        sr_call_fail_api(call, SR_API_KEY_KIND_INVALID);
    }
}

static void handle_key_rewrap(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    start_rotation(api, call, SR_MASTER_KEY);
}

static const struct api_method methods[] = {
    {SR_METHOD_ENCRYPTION_LIST, handle_key_list, .flags = ON_ANY | ADMIN_ONLY | READS_AUDIT},
    {SR_METHOD_ENCRYPTION_ROTATE, handle_key_rotate, .flags = ON_LEARNER | ADMIN_ONLY},
    {SR_METHOD_ENCRYPTION_REWRAP, handle_key_rewrap, .flags = ON_ANY | ADMIN_ONLY},
    {0},
};

const struct api_service api_encryption_service = {.methods = methods};
