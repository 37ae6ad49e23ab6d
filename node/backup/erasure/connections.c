/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens further connections for subject keys, and runs requests on them.
 */
#include "node/backup/erasure/connections.h"

#include "node/backup/takeover/fence.h"
#include "proto/level.h"
#include "storage/state/cluster/cluster.h"

/* Fewer calls are not worth another connection. */
#define CALLS_PER_CONNECTION 2

bool sr_keys_are_protected(const struct sr_backup_context *context)
{
    return sr_store_feature_level(context->store) >= SR_LEVEL_PROTECTED_KEYS;
}

uint64_t sr_key_lock_ms(const struct sr_backup_context *context,
                        const struct sr_config_target *config)
{
    return sr_keys_are_protected(context) ? sr_config_key_lock_ms(context->config, config) : 0;
}

struct sr_key_target sr_key_target_of(const struct sr_backup_context *context,
                                      const struct sr_config_target *config,
                                      struct sr_target *target, struct sr_key_connections *more)
{
    return (struct sr_key_target){.context = context,
                                  .config = config,
                                  .target = target,
                                  .more = more,
                                  .is_mirrored = sr_keys_are_protected(context)};
}

struct selection {
    const struct sr_buf *indexes;
    sr_parallel_call_cb call;
    void *arg;
};

static int call_selected(void *arg, struct sr_target *target, size_t index, struct sr_err *err)
{
    const struct selection *selection = arg;
    return selection->call(selection->arg, target, sr_get_u32(selection->indexes->data + 4 * index),
                           err);
}

static int add_connection(const struct sr_key_target *to, struct sr_err *err)
{
    struct sr_target *backups = NULL;
    struct sr_target *keys = NULL;
    int status = sr_backup_open_target(to->context, to->config, &backups, &keys, err);
    if (status != SR_OK) {
        sr_target_close(backups);
        return status;
    }
    to->more->list[to->more->count] = keys != NULL ? keys : backups;
    to->more->guard_sources[to->more->count] = keys != NULL ? backups : NULL;
    to->more->count++;
    return SR_OK;
}

int sr_key_target_each(const struct sr_key_target *to, const struct sr_buf *indexes,
                       sr_parallel_call_cb call, void *arg, struct sr_err *err)
{
    struct sr_target *list[1 + SR_KEY_CONNECTIONS_MAX] = {to->target};
    struct selection selection = {indexes, call, arg};
    struct sr_parallel parallel = {{list, 1}, &to->context->stopping, call_selected, &selection};
    size_t count = indexes->size / 4;
    size_t wanted = to->more != NULL ? count / CALLS_PER_CONNECTION : 0;
    for (size_t i = 0; i < wanted && i < SR_KEY_CONNECTIONS_MAX; i++) {
        if (i == to->more->count) {
            SR_TRY(add_connection(to, err));
        }
        list[parallel.targets.count++] = to->more->list[i];
    }
    return sr_parallel_run(&parallel, count, NULL, err);
}

void sr_key_connections_cancel(struct sr_key_connections *connections)
{
    for (size_t i = 0; i < connections->count; i++) {
        sr_target_cancel(connections->list[i]);
        if (connections->guard_sources[i] != NULL) {
            sr_target_cancel(connections->guard_sources[i]);
        }
    }
}

void sr_key_connections_close(struct sr_key_connections *connections)
{
    while (connections->count > 0) {
        sr_target_close(connections->list[--connections->count]);
        sr_target_close(connections->guard_sources[connections->count]);
    }
}
