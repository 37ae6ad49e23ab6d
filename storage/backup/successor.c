/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the successor marker. Ed25519 is deterministic, so all members write the same bytes.
 */
#include "storage/backup/successor.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/backup/signers.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/signed.h"

#define LABEL "strongroom successor 1"
/* More than the longest lineage and key rotation chain need. */
#define FILE_BYTES_MAX ((size_t)64 * 1024)

static void name_of(uint64_t cluster_id, char out[SR_OBJECT_NAME_BYTES_MAX])
{
    (void)snprintf(out, SR_OBJECT_NAME_BYTES_MAX, "%016" PRIx64 SR_SUCCESSOR_OBJECT, cluster_id);
}

static void append_packed(const ProtobufCMessage *message, struct sr_buf *out)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    (void)protobuf_c_message_pack(message, sr_buf_extend(out, size));
}

static int sign(const Strongroom__Lineage *lineage, const struct sr_backup_secret *secret,
                const Strongroom__BackupCatalog *catalog, struct sr_buf *ret_file,
                struct sr_err *err)
{
    struct sr_manifest_builder signers = {.manifest = STRONGROOM__MANIFEST__INIT};
    Strongroom__SuccessorMarker body = STRONGROOM__SUCCESSOR_MARKER__INIT;
    struct sr_buf packed = {0};
    struct sr_buf payload = {0};
    signers.manifest.kind = SR_ARCHIVE_FULL;
    sr_signers_fill(&signers, catalog, secret->public_key);
    append_packed(&lineage->base, &packed);
    body.lineage = (ProtobufCBinaryData){packed.size, packed.data};
    body.retired_keys = signers.manifest.retired_keys;
    body.n_retired_keys = signers.manifest.n_retired_keys;
    append_packed(&body.base, &payload);
    int status = sr_signed_pack(LABEL, secret->signing_seed,
                                (struct sr_bytes){payload.data, payload.size}, ret_file, err);
    sr_buf_close(&packed);
    sr_buf_close(&payload);
    return status;
}

int sr_successor_put(struct sr_target *target, uint64_t cluster_id,
                     const Strongroom__Lineage *lineage, const struct sr_backup_secret *secret,
                     const Strongroom__BackupCatalog *catalog, bool *ret_stored, struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_buf file = {0};
    struct sr_err ignored = {0};
    uint8_t *found = NULL;
    size_t size = 0;
    name_of(cluster_id, name);
    int status = sign(lineage, secret, catalog, &file, err);
    *ret_stored = status == SR_OK &&
                  (sr_target_get_bytes(target, name, file.size, &found, &size, &ignored) != SR_OK ||
                   size != file.size || memcmp(found, file.data, size) != 0);
    if (*ret_stored) {
        status = sr_target_put_bytes(target, name, file.data, file.size,
                                     &(struct sr_target_put_options){.replace = true}, err);
        *ret_stored = status == SR_OK;
    }
    sr_free(found);
    sr_buf_close(&file);
    return status;
}

/* ---- Reading ---- */

static void *unpack(const ProtobufCMessageDescriptor *descriptor, const uint8_t *data, size_t size)
{
    return sr_message_check(descriptor, data, size, NULL) == SR_OK
               ? protobuf_c_message_unpack(descriptor, NULL, size, data)
               : NULL;
}

static bool is_valid(const struct sr_successor *marker, uint64_t cluster_id)
{
    for (size_t i = 0; i < marker->body->n_retired_keys; i++) {
        const Strongroom__RetiredKey *previous = marker->body->retired_keys[i];
        if (i == SR_BACKUP_RETIRED_KEYS_MAX || previous->public_key.len != SR_SIGNING_BYTES ||
            previous->signature.len != SR_SIGNATURE_BYTES) {
            return false;
        }
    }
    return sr_lineage_is_valid(marker->lineage) &&
           sr_lineage_successor(marker->lineage, cluster_id) != NULL;
}

static int open_marker(struct sr_bytes file, uint64_t cluster_id, struct sr_successor *ret,
                       struct sr_err *err)
{
    uint8_t *payload = NULL;
    size_t size = 0;
    int status = sr_signed_open(LABEL, file, &payload, &size, ret->signer, err);
    if (status != SR_OK) {
        return status;
    }
    ret->body = unpack(&strongroom__successor_marker__descriptor, payload, size);
    sr_free(payload);
    if (ret->body != NULL) {
        ret->lineage = unpack(&strongroom__lineage__descriptor, ret->body->lineage.data,
                              ret->body->lineage.len);
    }
    if (ret->body == NULL || ret->lineage == NULL || !is_valid(ret, cluster_id)) {
        return sr_err_set(err, SR_CORRUPT, "it is malformed, or was written for another cluster");
    }
    ret->cluster_id = sr_lineage_last(ret->lineage)->cluster_id;
    return SR_OK;
}

int sr_successor_get(struct sr_target *target, uint64_t cluster_id, struct sr_successor *ret,
                     struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    uint8_t *file = NULL;
    size_t size = 0;
    *ret = (struct sr_successor){0};
    name_of(cluster_id, name);
    int status = sr_target_get_bytes(target, name, FILE_BYTES_MAX, &file, &size, err);
    if (status == SR_OK &&
        open_marker((struct sr_bytes){file, size}, cluster_id, ret, err) != SR_OK) {
        status = sr_err_prefix(err, "%s", name);
    }
    sr_free(file);
    return status;
}

bool sr_successor_descends_from(const struct sr_successor *marker,
                                const uint8_t key[SR_SIGNING_BYTES])
{
    Strongroom__Manifest chain = {.retired_keys = marker->body->retired_keys,
                                  .n_retired_keys = marker->body->n_retired_keys};
    struct sr_manifest signers = {.body = &chain};
    memcpy(signers.public_key, marker->signer, SR_SIGNING_BYTES);
    return memcmp(marker->signer, key, SR_SIGNING_BYTES) == 0 || sr_signers_include(&signers, key);
}

void sr_successor_close(struct sr_successor *marker)
{
    strongroom__lineage__free_unpacked(marker->lineage, NULL);
    strongroom__successor_marker__free_unpacked(marker->body, NULL);
    *marker = (struct sr_successor){0};
}
