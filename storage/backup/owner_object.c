/* SPDX-License-Identifier: Apache-2.0
 *
 * Names, signs, and verifies the versions of the owner object.
 */
#include "storage/backup/owner_object.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/rfc3339.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/backup/signers.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/signed.h"

#define LABEL            "strongroom owner 1"
#define FIELD_CHARS      ((size_t)17) /* a number and its separator */
#define READ_ATTEMPTS    3
#define OBJECT_BYTES_MAX ((size_t)4 * 1024 * 1024)

static const char *name_of(struct sr_owner_version version, char out[SR_TARGET_NAME_MAX])
{
    (void)snprintf(out, SR_TARGET_NAME_MAX,
                   SR_TARGET_OWNER_PREFIX "%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64,
                   version.epoch, version.cluster_id, version.heartbeat);
    return out;
}

/* ---- Writing ---- */

int sr_owner_write(struct sr_target *target, Strongroom__OwnerObject body,
                   const Strongroom__Lineage *lineage, const struct sr_backup_secret *secret,
                   const Strongroom__BackupCatalog *catalog, struct sr_err *err)
{
    struct sr_manifest_builder signers = {.manifest = STRONGROOM__MANIFEST__INIT};
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    SR_AUTO(sr_buf_close) struct sr_buf payload = {0};
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    char name[SR_TARGET_NAME_MAX];
    signers.manifest.kind = SR_ARCHIVE_FULL;
    sr_signers_fill(&signers, catalog, secret->public_key);
    if (lineage != NULL) {
        sr_message_append(&packed, &lineage->base);
    }
    body.lineage = (ProtobufCBinaryData){packed.size, packed.data};
    body.retired_keys = signers.manifest.retired_keys;
    body.n_retired_keys = signers.manifest.n_retired_keys;
    sr_message_append(&payload, &body.base);
    SR_TRY(sr_signed_pack(LABEL, secret->signing_seed, sr_buf_bytes(&payload), &file, err));
    /* Another member may be storing the same version. */
    name_of((struct sr_owner_version){body.epoch, body.cluster_id, body.heartbeat}, name);
    return sr_target_put_bytes(target, name, file.data, file.size,
                               &(struct sr_target_put_options){.replace = true}, err);
}

int sr_owner_remove(struct sr_target *target, struct sr_owner_version version, struct sr_err *err)
{
    char name[SR_TARGET_NAME_MAX];
    int status = sr_target_remove(target, name_of(version, name), err);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* ---- Reading ---- */

static int add_version(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct sr_owner *owner = arg;
    const char *fields = object->name + strlen(SR_TARGET_OWNER_PREFIX);
    char name[SR_TARGET_NAME_MAX];
    (void)err;
    if (strlen(fields) != 3 * FIELD_CHARS - 1) {
        return SR_OK;
    }
    struct sr_owner_version version = {strtoull(fields, NULL, 16),
                                       strtoull(fields + FIELD_CHARS, NULL, 16),
                                       strtoull(fields + 2 * FIELD_CHARS, NULL, 16)};
    if (version.cluster_id != 0 && strcmp(name_of(version, name), object->name) == 0) {
        memmove(owner->older + 1, owner->older, sizeof(owner->older) - sizeof(version));
        owner->older[0] = owner->current;
        owner->current = version;
    }
    return SR_OK;
}

int sr_owner_list(struct sr_target *target, struct sr_owner *ret, struct sr_err *err)
{
    *ret = (struct sr_owner){0};
    return sr_target_list(target, SR_TARGET_OWNER_PREFIX, add_version, ret, err);
}

static void *unpack(const ProtobufCMessageDescriptor *descriptor, const uint8_t *data, size_t size)
{
    return size > 0 && sr_message_check(descriptor, data, size, NULL) == SR_OK
               ? protobuf_c_message_unpack(descriptor, NULL, size, data)
               : NULL;
}

static bool is_valid(const struct sr_owner *owner)
{
    const Strongroom__OwnerObject *body = owner->body;
    const Strongroom__Promotion *last = sr_lineage_last(owner->lineage);
    for (size_t i = 0; i < body->n_retired_keys; i++) {
        const Strongroom__RetiredKey *previous = body->retired_keys[i];
        if (i == SR_BACKUP_RETIRED_KEYS_MAX || previous->public_key.len != SR_SIGNING_BYTES ||
            previous->signature.len != SR_SIGNATURE_BYTES) {
            return false;
        }
    }
    return body->epoch == owner->current.epoch && body->cluster_id == owner->current.cluster_id &&
           body->heartbeat == owner->current.heartbeat && sr_lineage_is_valid(owner->lineage) &&
           (last == NULL || last->cluster_id == body->cluster_id);
}

static void open_object(struct sr_bytes file, struct sr_owner *owner)
{
    struct sr_err ignored = {0};
    uint8_t *payload = NULL;
    size_t size = 0;
    if (sr_signed_open(LABEL, file, &payload, &size, owner->signer, &ignored) == SR_OK) {
        owner->body = unpack(&strongroom__owner_object__descriptor, payload, size);
        sr_free(payload);
    }
    if (owner->body != NULL) {
        owner->lineage = unpack(&strongroom__lineage__descriptor, owner->body->lineage.data,
                                owner->body->lineage.len);
        if (!is_valid(owner)) {
            sr_owner_close(owner);
        }
    }
}

int sr_owner_read(struct sr_target *target, struct sr_owner *ret, struct sr_err *err)
{
    int status = SR_NOT_FOUND; /* later heartbeats delete the listed version */
    for (unsigned i = 0; i < READ_ATTEMPTS && status == SR_NOT_FOUND; i++) {
        char name[SR_TARGET_NAME_MAX];
        SR_AUTO_PTR(sr_free) uint8_t *file = NULL;
        size_t size = 0;
        status = sr_owner_list(target, ret, err);
        SR_TRY(status);
        if (ret->current.cluster_id == 0) {
            return SR_OK;
        }
        status = sr_target_get_bytes(target, name_of(ret->current, name), OBJECT_BYTES_MAX, &file,
                                     &size, err);
        if (status == SR_OK) {
            open_object((struct sr_bytes){file, size}, ret);
        }
    }
    return status == SR_LIMIT ? SR_OK : status;
}

void sr_owner_close(struct sr_owner *owner)
{
    sr_message_free(owner->lineage);
    sr_message_free(owner->body);
    owner->lineage = NULL;
    owner->body = NULL;
}

bool sr_owner_descends_from(const struct sr_owner *owner, const uint8_t key[SR_SIGNING_BYTES])
{
    if (owner->body == NULL) {
        return false;
    }
    Strongroom__Manifest chain = {.retired_keys = owner->body->retired_keys,
                                  .n_retired_keys = owner->body->n_retired_keys};
    struct sr_manifest signers = {.body = &chain};
    memcpy(signers.public_key, owner->signer, SR_SIGNING_BYTES);
    return memcmp(owner->signer, key, SR_SIGNING_BYTES) == 0 || sr_signers_include(&signers, key);
}

const char *sr_owner_text(const struct sr_owner *owner, char out[SR_OWNER_TEXT_BYTES])
{
    const Strongroom__OwnerObject *body = owner->body;
    char when[SR_RFC3339_CHARS];
    int used = snprintf(out, SR_OWNER_TEXT_BYTES, "cluster %016" PRIx64, owner->current.cluster_id);
    if (body != NULL) {
        (void)snprintf(out + used, SR_OWNER_TEXT_BYTES - (size_t)used,
                       " (%.32s, heartbeat by %.32s at %s)", body->cluster_name, body->member_name,
                       sr_rfc3339_text(body->time_ms, when));
    }
    for (char *at = out; *at != 0; at++) {
        *at = (char)(*at < ' ' || *at > '~' || *at == '"' || *at == '\\' ? '?' : *at);
    }
    return out;
}
