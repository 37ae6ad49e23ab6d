/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and reads signed manifests and restore test results. The signature is verified before the
 * content is unpacked, and the content is validated before it is used.
 */
#include "storage/backup/manifest.h"

#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/message.h"
#include "storage/backup/manifest_rules.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/signed.h"

#define MANIFEST_LABEL    "strongroom manifest 1"
#define TEST_RESULT_LABEL "strongroom proof 1"

/* protobuf-c has no const fields, but packing does not modify them. */
static ProtobufCBinaryData unconst_bytes(const uint8_t *bytes, size_t size)
{
    union {
        const uint8_t *in;
        uint8_t *out;
    } data = {.in = bytes};
    return (ProtobufCBinaryData){size, data.out};
}

/* ---- Writing ---- */

static void add_keys(struct sr_manifest_builder *builder, const struct sr_archive_keyring *keyring)
{
    Strongroom__Manifest *manifest = &builder->manifest;
    sr_check(keyring->recovery_count <= SR_RECOVERY_KEYS_MAX);
    if (keyring->secret != NULL) {
        manifest->wrapping_key_id =
            unconst_bytes(keyring->secret->wrapping_key_id, SR_KEY_ID_BYTES);
    }
    for (size_t i = 0; i < keyring->recovery_count; i++) {
        builder->recovery_ids[i] = unconst_bytes(keyring->recovery[i].id, SR_KEY_ID_BYTES);
    }
    manifest->recovery_key_ids = builder->recovery_ids;
    manifest->n_recovery_key_ids = keyring->recovery_count;
}

static void add_digests(struct sr_manifest_builder *builder,
                        const struct sr_archive_digests *digests)
{
    Strongroom__Manifest *manifest = &builder->manifest;
    builder->groups = sr_calloc(digests->group_count, sizeof(*builder->groups));
    for (size_t i = 0; i < digests->group_count; i++) {
        builder->groups[i] =
            unconst_bytes(digests->groups + i * SR_ARCHIVE_DIGEST_BYTES, SR_ARCHIVE_DIGEST_BYTES);
    }
    manifest->groups = builder->groups;
    manifest->n_groups = digests->group_count;
    manifest->size = digests->bytes;
    manifest->sha256 = unconst_bytes(digests->sha256, SR_ARCHIVE_DIGEST_BYTES);
}

static void add_info(struct sr_manifest_builder *builder)
{
    static const uint8_t unknown[32];
    Strongroom__Manifest *manifest = &builder->manifest;
    const struct sr_archive_info *info = &builder->info;
    const struct sr_archive_header *header = &info->header;
    manifest->cluster_id = header->cluster_id;
    manifest->kind = (uint32_t)header->kind;
    manifest->archive_id = unconst_bytes(header->id, SR_ARCHIVE_ID_BYTES);
    manifest->since_revision = header->since;
    manifest->until_revision = header->revision;
    manifest->index = header->index;
    manifest->term = header->term;
    if (memcmp(info->state_hash, unknown, sizeof(unknown)) != 0) {
        manifest->state_hash = unconst_bytes(info->keyed_state, sizeof(info->keyed_state));
    }
    manifest->content_hash = unconst_bytes(info->keyed_content, sizeof(info->keyed_content));
    manifest->newest_change_ms = info->newest_time_ms;
    manifest->compact_revision = info->compact_revision;
    manifest->versions = info->versions;
    if (info->audit.head.number > 0) {
        manifest->audit_since = info->audit.base.number;
        manifest->audit_until = info->audit.head.number;
        manifest->audit_hash = unconst_bytes(info->audit.head.hash, SR_AUDIT_HASH_BYTES);
    }
}

void sr_manifest_builder_init(struct sr_manifest_builder *builder, uint64_t sequence,
                              const struct sr_archive_info *info,
                              const struct sr_archive_digests *digests,
                              const struct sr_archive_keyring *keyring)
{
    memset(builder, 0, sizeof(*builder));
    strongroom__manifest__init(&builder->manifest);
    builder->info = *info;
    builder->manifest.format = SR_MANIFEST_FORMAT;
    builder->manifest.sequence = sequence;
    add_info(builder);
    add_digests(builder, digests);
    add_keys(builder, keyring);
    sr_object_name(info->header.cluster_id, info->header.kind, sequence, info->header.revision,
                   SR_OBJECT_ARCHIVE, builder->object);
    builder->manifest.object = builder->object;
}

void sr_manifest_builder_set_previous(struct sr_manifest_builder *builder, uint64_t sequence,
                                      const uint8_t sha256[SR_MANIFEST_HASH_BYTES])
{
    strongroom__manifest_link__init(&builder->previous);
    builder->previous.sequence = sequence;
    builder->previous.sha256 = unconst_bytes(sha256, SR_MANIFEST_HASH_BYTES);
    builder->manifest.previous = &builder->previous;
}

void sr_manifest_builder_close(struct sr_manifest_builder *builder)
{
    sr_free(builder->groups);
    builder->groups = NULL;
    builder->manifest.groups = NULL;
    builder->manifest.n_groups = 0;
}

static int sign(const char *label, const ProtobufCMessage *message,
                const uint8_t seed[SR_SIGNING_BYTES], struct sr_buf *ret_file, struct sr_err *err)
{
    struct sr_buf payload = {0};
    size_t size = protobuf_c_message_get_packed_size(message);
    (void)protobuf_c_message_pack(message, sr_buf_extend(&payload, size));
    int status =
        sr_signed_pack(label, seed, (struct sr_bytes){payload.data, payload.size}, ret_file, err);
    sr_buf_close(&payload);
    return status;
}

int sr_manifest_sign(const Strongroom__Manifest *manifest, const uint8_t seed[SR_SIGNING_BYTES],
                     struct sr_buf *ret_file, uint8_t ret_sha256[SR_MANIFEST_HASH_BYTES],
                     struct sr_err *err)
{
    size_t before = ret_file->size;
    int status = sr_manifest_validate(manifest, err);
    if (status == SR_OK) {
        status = sign(MANIFEST_LABEL, &manifest->base, seed, ret_file, err);
    }
    if (status == SR_OK) {
        status = sr_sha256((struct sr_bytes){ret_file->data + before, ret_file->size - before},
                           ret_sha256, err);
    }
    return status == SR_OK ? SR_OK : sr_err_prefix(err, "sign a manifest");
}

/* ---- Reading ---- */

/* sr_manifest_open returns the first member. */
struct opened {
    struct sr_manifest manifest;
    struct sr_arena arena;
};

static int check_key(const struct sr_manifest *manifest, const struct sr_manifest_expect *expect,
                     struct sr_err *err)
{
    char signer[SR_FINGERPRINT_CHARS + 1];
    char expected[SR_FINGERPRINT_CHARS + 1];
    if (expect->public_key != NULL &&
        memcmp(expect->public_key, manifest->public_key, SR_SIGNING_BYTES) != 0) {
        sr_fingerprint(manifest->public_key, signer);
        sr_fingerprint(expect->public_key, expected);
        return sr_err_set(err, SR_REJECTED, "foreign: it is signed by %s, not by %s", signer,
                          expected);
    }
    if (expect->fingerprint != NULL &&
        !sr_fingerprint_matches(expect->fingerprint, manifest->public_key)) {
        sr_fingerprint(manifest->public_key, signer);
        return sr_err_set(err, SR_REJECTED, "foreign: it is signed by %s, not by %.80s", signer,
                          expect->fingerprint);
    }
    return SR_OK;
}

static int unpack_manifest(struct opened *opened, struct sr_bytes payload, struct sr_err *err)
{
    Strongroom__Manifest *body = (Strongroom__Manifest *)sr_message_unpack_known(
        &strongroom__manifest__descriptor, &opened->arena, payload.data, payload.size, err);
    if (body == NULL && err != NULL && err->status == SR_FORMAT) {
        return sr_err_set(err, SR_FORMAT, "it has a field that this version does not support");
    }
    if (body == NULL) {
        return sr_err_set(err, SR_CORRUPT, "malformed: the signed payload is not a manifest");
    }
    opened->manifest.body = body;
    int status = sr_manifest_validate(body, err);
    if (status != SR_INVALID) {
        return status;
    }
    if (err != NULL) {
        err->status = SR_CORRUPT;
    }
    (void)sr_err_prefix(err, "malformed");
    return SR_CORRUPT;
}

static int check_origin(const Strongroom__Manifest *body, const struct sr_manifest_expect *expect,
                        struct sr_err *err)
{
    if (expect->cluster_id != 0 && body->cluster_id != expect->cluster_id) {
        return sr_err_set(err, SR_REJECTED,
                          "foreign: it belongs to cluster %016" PRIx64 ", not to %016" PRIx64,
                          body->cluster_id, expect->cluster_id);
    }
    if (expect->target != NULL && strcmp(body->target, expect->target) != 0) {
        return sr_err_set(err, SR_REJECTED, "foreign: it was made for target %s, not for %.64s",
                          body->target, expect->target);
    }
    return SR_OK;
}

static int check_name(const Strongroom__Manifest *body, const char *name, struct sr_err *err)
{
    char own[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_object_parts parts;
    sr_object_name(body->cluster_id, (enum sr_archive_kind)body->kind, body->sequence,
                   body->until_revision, SR_OBJECT_MANIFEST, own);
    if (strcmp(name, own) == 0) {
        return SR_OK;
    }
    if (sr_object_parse(name, &parts) && parts.cluster_id == body->cluster_id &&
        (uint32_t)parts.kind == body->kind && parts.sequence > body->sequence) {
        return sr_err_set(err, SR_REJECTED,
                          "stale: it is the older %s, stored under the name %.95s", own, name);
    }
    return sr_err_set(err, SR_REJECTED, "swapped: it is %s, stored under the name %.95s", own,
                      name);
}

static int check_age(const Strongroom__Manifest *body, const struct sr_manifest_expect *expect,
                     struct sr_err *err)
{
    if (body->sequence < expect->sequence_min) {
        return sr_err_set(err, SR_REJECTED,
                          "stale: its sequence is %" PRIu64 ", and %" PRIu64 " is known to exist",
                          body->sequence, expect->sequence_min);
    }
    if (body->until_revision < expect->revision_min) {
        return sr_err_set(err, SR_REJECTED,
                          "stale: it ends at revision %" PRId64 ", and %" PRId64
                          " is known to have been backed up",
                          body->until_revision, expect->revision_min);
    }
    return SR_OK;
}

static int check_expected(const struct sr_manifest *manifest,
                          const struct sr_manifest_expect *expect, struct sr_err *err)
{
    int status = check_origin(manifest->body, expect, err);
    if (status == SR_OK && expect->name != NULL) {
        status = check_name(manifest->body, expect->name, err);
    }
    if (status == SR_OK) {
        status = check_age(manifest->body, expect, err);
    }
    if (status == SR_OK && expect->sha256 != NULL &&
        memcmp(expect->sha256, manifest->sha256, SR_MANIFEST_HASH_BYTES) != 0) {
        status = sr_err_set(err, SR_REJECTED,
                            "swapped: it differs from the known manifest of sequence %" PRIu64,
                            manifest->body->sequence);
    }
    return status;
}

static int open_file(struct opened *opened, struct sr_bytes file,
                     const struct sr_manifest_expect *expect, struct sr_err *err)
{
    struct sr_manifest *manifest = &opened->manifest;
    uint8_t *payload = NULL;
    size_t size = 0;
    int status = sr_signed_open(MANIFEST_LABEL, file, &payload, &size, manifest->public_key, err);
    if (status == SR_OK) {
        status = sr_sha256(file, manifest->sha256, err);
    }
    if (status == SR_OK) {
        status = check_key(manifest, expect, err);
    }
    if (status == SR_OK) {
        status = unpack_manifest(opened, (struct sr_bytes){payload, size}, err);
    }
    sr_free(payload);
    return status == SR_OK ? check_expected(manifest, expect, err) : status;
}

int sr_manifest_open(struct sr_bytes file, const struct sr_manifest_expect *expect,
                     struct sr_manifest **ret, struct sr_err *err)
{
    struct opened *opened = sr_zalloc(sizeof(*opened));
    struct sr_err local = {0};
    sr_arena_init(&opened->arena, 4 * SR_SIGNED_BYTES_MAX);
    int status = open_file(opened, file, expect, &local);
    if (status != SR_OK) {
        sr_manifest_free(&opened->manifest);
        return sr_err_set(err, status, "manifest%s%.95s: %.380s", expect->name != NULL ? " " : "",
                          expect->name != NULL ? expect->name : "", local.text);
    }
    *ret = &opened->manifest;
    return SR_OK;
}

void sr_manifest_free(struct sr_manifest *manifest)
{
    if (manifest == NULL) {
        return;
    }
    struct opened *opened = (struct opened *)(void *)manifest;
    sr_arena_close(&opened->arena);
    sr_free(opened);
}

/* ---- Restore test results ---- */

int sr_test_result_sign(const Strongroom__RestoreTestResult *result,
                        const uint8_t seed[SR_SIGNING_BYTES], struct sr_buf *ret_file,
                        struct sr_err *err)
{
    int status = sr_test_result_validate(result, err);
    if (status == SR_OK) {
        status = sign(TEST_RESULT_LABEL, &result->base, seed, ret_file, err);
    }
    return status == SR_OK ? SR_OK : sr_err_prefix(err, "sign a restore test result");
}

static int check_tester(const uint8_t key[SR_SIGNING_BYTES],
                        const uint8_t (*keys)[SR_SIGNING_BYTES], size_t key_count,
                        struct sr_err *err)
{
    char signer[SR_FINGERPRINT_CHARS + 1];
    for (size_t i = 0; i < key_count; i++) {
        if (memcmp(keys[i], key, SR_SIGNING_BYTES) == 0) {
            return SR_OK;
        }
    }
    sr_fingerprint(key, signer);
    return sr_err_set(err, SR_REJECTED, "foreign: it is signed by %s, which is not a trusted key",
                      signer);
}

static int unpack_test_result(struct sr_bytes payload, uint64_t cluster_id,
                              Strongroom__RestoreTestResult **ret, struct sr_err *err)
{
    int status = sr_message_check(&strongroom__restore_test_result__descriptor, payload.data,
                                  payload.size, err);
    Strongroom__RestoreTestResult *result =
        status == SR_OK ? strongroom__restore_test_result__unpack(NULL, payload.size, payload.data)
                        : NULL;
    if (result == NULL) {
        return sr_err_set(err, SR_CORRUPT,
                          "malformed: the signed payload is not a restore test result");
    }
    status = result->base.n_unknown_fields > 0
                 ? sr_err_set(err, SR_FORMAT, "it has a field that this version does not support")
                 : sr_test_result_validate(result, err);
    if (status == SR_INVALID) {
        status = SR_CORRUPT;
        (void)sr_err_prefix(err, "malformed");
    }
    if (status == SR_OK && cluster_id != 0 && result->cluster_id != cluster_id) {
        status = sr_err_set(err, SR_REJECTED,
                            "foreign: it belongs to cluster %016" PRIx64 ", not to %016" PRIx64,
                            result->cluster_id, cluster_id);
    }
    if (status != SR_OK) {
        strongroom__restore_test_result__free_unpacked(result, NULL);
        return status;
    }
    *ret = result;
    return SR_OK;
}

int sr_test_result_open(struct sr_bytes file, uint64_t cluster_id,
                        const uint8_t (*keys)[SR_SIGNING_BYTES], size_t key_count,
                        Strongroom__RestoreTestResult **ret, struct sr_err *err)
{
    uint8_t key[SR_SIGNING_BYTES];
    uint8_t *payload = NULL;
    size_t size = 0;
    struct sr_err local = {0};
    int status = sr_signed_open(TEST_RESULT_LABEL, file, &payload, &size, key, &local);
    if (status == SR_OK) {
        status = check_tester(key, keys, key_count, &local);
    }
    if (status == SR_OK) {
        status = unpack_test_result((struct sr_bytes){payload, size}, cluster_id, ret, &local);
    }
    sr_free(payload);
    return status == SR_OK ? SR_OK
                           : sr_err_set(err, status, "restore test result: %.480s", local.text);
}
