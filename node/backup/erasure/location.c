/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives a location's ID from its address and from random bytes that are stored there. The bytes
 * reveal another disk at the same address, and the address reveals a copy that includes the bytes.
 */
#include "node/backup/erasure/location.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "proto/command.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/curves.h"

#define ID_OBJECT        SR_TARGET_KEYS_PREFIX "location-id"
#define ID_BYTES         16
#define OBJECT_BYTES_MAX 4096

static void set_name(const struct sr_config_target *config, const struct sr_target *target,
                     struct sr_key_location *location)
{
    const char *url = sr_target_title(target);
    const char *endpoint = sr_target_is_local(url) ? NULL : config->settings.endpoint;
    (void)snprintf(location->name, sizeof(location->name), "%s%s%s", url,
                   endpoint != NULL ? " at " : "", endpoint != NULL ? endpoint : "");
}

static int create_id(struct sr_target *target, struct sr_err *err)
{
    uint8_t random[ID_BYTES];
    sr_random_bytes(random, sizeof(random));
    int status = sr_target_put_bytes(target, ID_OBJECT, random, sizeof(random), NULL, err);
    return status == SR_EXISTS ? SR_OK : status; /* another member was first */
}

int sr_key_location_read(const struct sr_config_target *config, struct sr_target *target,
                         bool may_create, struct sr_key_location *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *stored = NULL;
    size_t size = 0;
    int status = sr_target_get_bytes(target, ID_OBJECT, OBJECT_BYTES_MAX, &stored, &size, err);
    if (status == SR_NOT_FOUND && may_create) {
        SR_TRY(create_id(target, err));
        status = sr_target_get_bytes(target, ID_OBJECT, OBJECT_BYTES_MAX, &stored, &size, err);
    }
    SR_TRY(status);
    SR_AUTO(sr_buf_close) struct sr_buf input = {0};
    uint8_t digest[SR_SHA256_BYTES] = {0};
    set_name(config, target, ret);
    sr_buf_append(&input, ret->name, strlen(ret->name) + 1);
    sr_buf_append(&input, stored, size);
    SR_TRY(sr_sha256(sr_buf_bytes(&input), digest, err));
    ret->id = sr_get_u64(digest);
    for (char *at = ret->name; *at != 0; at++) {
        *at = (char)(*at < ' ' || *at > '~' ? '?' : *at);
    }
    return SR_OK;
}

static int commit(const struct sr_backup_env *env, const Strongroom__ErasureChange *change,
                  struct sr_err *err)
{
    enum sr_api_error error = env->erasure(env->arg, change);
    return error == SR_API_NONE || error == SR_API_NOT_A_FORMER_HOLDER
               ? SR_OK
               : sr_err_set(err, SR_AGAIN, "failed to record the location of the keys: %s",
                            sr_api_error_text(error));
}

int sr_key_location_record(const struct sr_backup_env *env, const struct sr_config_target *config,
                           struct sr_key_location *location, uint64_t destroyed, struct sr_err *err)
{
    Strongroom__KeyCopy copy = STRONGROOM__KEY_COPY__INIT;
    copy.id = location->id;
    copy.name = location->name;
    copy.target = config->name;
    copy.destroyed = destroyed;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(LOCATION, location, &copy);
    return commit(env, &change, err);
}

int sr_key_location_record_empty(const struct sr_backup_env *env, struct sr_key_location *location,
                                 struct sr_err *err)
{
    static char reason[] = "a listing of all versions shows no subject keys";
    Strongroom__ErasureWiped wiped = STRONGROOM__ERASURE_WIPED__INIT;
    wiped.id = location->id;
    wiped.name = location->name;
    wiped.reason = reason;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(WIPED, wiped, &wiped);
    return commit(env, &change, err);
}
