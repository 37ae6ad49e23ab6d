/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and reads signed manifests and restore test results. The signature is verified before the
 * content is unpacked, and the content is validated before it is used.
 *
 * A signature only identifies the writer, so sizes, names, and links are validated as well.
 */
#include "storage/backup/manifest.h"

#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/generation.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/member.h"
#include "proto/message.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/signed.h"
#include "storage/state/backup/predecessor.h"

#define MANIFEST_LABEL    "strongroom manifest 1"
#define TEST_RESULT_LABEL "strongroom proof 1"

/* ---- Validating ---- */

static int invalid(struct sr_err *err, const char *what)
{
    return sr_err_set(err, SR_INVALID, "%s", what);
}

static bool is_hash(const ProtobufCBinaryData *data)
{
    return data->len == SR_SHA256_BYTES;
}

static bool is_hash_or_none(const ProtobufCBinaryData *data)
{
    return data->len == 0 || is_hash(data);
}

static bool is_id_or_none(const ProtobufCBinaryData *data)
{
    return data->len == 0 || data->len == SR_ARCHIVE_ID_BYTES;
}

/* Printable ASCII without blanks. */
static bool is_name(const char *name, size_t max)
{
    size_t size = strlen(name);
    for (size_t i = 0; i < size; i++) {
        if (name[i] <= ' ' || name[i] > '~') {
            return false;
        }
    }
    return size > 0 && size <= max;
}

/* Rejects the C0 controls, DEL, and U+0080 to U+009F, which some terminals read as single bytes. */
bool sr_manifest_is_text_byte(unsigned char before, unsigned char byte)
{
    bool is_second = byte >= 0x80 && byte < 0xa0;
    return byte >= ' ' && byte != 0x7f && !(is_second && (before < 0x80 || before == 0xc2));
}

/* This text is displayed, so it must not contain control characters. */
static bool is_text(const char *text)
{
    size_t size = strlen(text);
    unsigned char before = 0;
    for (size_t i = 0; i < size; i++) {
        unsigned char byte = (unsigned char)text[i];
        if (!sr_manifest_is_text_byte(before, byte)) {
            return false;
        }
        before = byte;
    }
    return size <= SR_MANIFEST_TEXT_CHARS_MAX;
}

/* A format is a feature level, and a version reads those of all earlier ones (decision 0314). */
static int check_format(uint32_t format, uint32_t incompatible, struct sr_err *err)
{
    if (format < SR_MANIFEST_FORMAT || format > SR_FEATURE_LEVEL || incompatible != 0) {
        return sr_err_set(
            err, SR_FORMAT,
            "it has format %u with features 0x%x, which this version does not support",
            (unsigned)format, (unsigned)incompatible);
    }
    return SR_OK;
}

static int check_names(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    if (!is_name(manifest->target, SR_BACKUP_NAME_BYTES_MAX)) {
        return invalid(err, "invalid target name");
    }
    if (!is_text(manifest->cluster_name) || !is_text(manifest->region)) {
        return invalid(err, "invalid cluster name or region");
    }
    return SR_OK;
}

static int check_revisions(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    bool full = manifest->kind == SR_ARCHIVE_FULL;
    if (!full && manifest->kind != SR_ARCHIVE_INCREMENTAL &&
        manifest->kind != SR_ARCHIVE_CONSOLIDATED) {
        return invalid(err, "unknown backup kind");
    }
    if (manifest->until_revision < 1 || manifest->since_revision < 0 ||
        manifest->since_revision > manifest->until_revision ||
        (full && manifest->since_revision != 0)) {
        return invalid(err, "invalid revisions");
    }
    if (manifest->generation != NULL && !sr_generation_is_valid(manifest->generation)) {
        return invalid(err, "its generation is malformed");
    }
    if ((full && (manifest->base_archive_id.len != 0 || manifest->oldest_sequence != 0)) ||
        (!full && manifest->n_kept != 0) || manifest->oldest_sequence > manifest->sequence) {
        return invalid(err, "it has fields of the other backup kind");
    }
    if (manifest->started_ms > manifest->finished_ms) {
        return invalid(err, "it finished before it started");
    }
    return SR_OK;
}

static int check_object(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    struct sr_object_parts parts;
    if (!sr_object_parse(manifest->object, &parts) || parts.type != SR_OBJECT_ARCHIVE ||
        parts.cluster_id != manifest->cluster_id || (uint32_t)parts.kind != manifest->kind ||
        parts.sequence != manifest->sequence || parts.revision != manifest->until_revision) {
        return invalid(err, "its object name does not match its fields");
    }
    uint64_t groups = manifest->size / SR_ARCHIVE_GROUP_BYTES +
                      (manifest->size % SR_ARCHIVE_GROUP_BYTES > 0 ? 1 : 0);
    if (manifest->size == 0 || manifest->n_groups != groups || groups > SR_MANIFEST_GROUPS_MAX) {
        return invalid(err, "the number of digests does not match the size of its object");
    }
    for (size_t i = 0; i < manifest->n_groups; i++) {
        if (!is_hash(&manifest->groups[i])) {
            return invalid(err, "a digest of its object has the wrong length");
        }
    }
    return SR_OK;
}

static int check_hashes(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    if (manifest->archive_id.len != SR_ARCHIVE_ID_BYTES ||
        !is_id_or_none(&manifest->base_archive_id) || !is_hash_or_none(&manifest->state_hash) ||
        !is_hash(&manifest->content_hash) ||
        manifest->audit_hash.len != (manifest->audit_until > 0 ? SR_AUDIT_HASH_BYTES : 0)) {
        return invalid(err, "a hash or an ID is missing or has the wrong length");
    }
    if (manifest->wrapping_key_id.len + manifest->n_recovery_key_ids == 0 ||
        (manifest->wrapping_key_id.len != 0 && manifest->wrapping_key_id.len != SR_KEY_ID_BYTES) ||
        manifest->n_recovery_key_ids > SR_RECOVERY_KEYS_MAX) {
        return invalid(err, "invalid list of keys that can decrypt the archive");
    }
    for (size_t i = 0; i < manifest->n_recovery_key_ids; i++) {
        if (manifest->recovery_key_ids[i].len != SR_KEY_ID_BYTES) {
            return invalid(err, "a recovery key ID has the wrong length");
        }
    }
    return SR_OK;
}

/* Links must be in order: first those in `kept`, then `previous`, then the manifest itself. */
static int check_links(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    uint64_t before = 0;
    if (manifest->n_kept > SR_MANIFEST_KEPT_MAX) {
        return invalid(err, "too many links to earlier manifests");
    }
    for (size_t i = 0; i <= manifest->n_kept; i++) {
        const Strongroom__ManifestLink *link =
            i < manifest->n_kept ? manifest->kept[i] : manifest->previous;
        if (link == NULL && manifest->n_kept == 0) {
            break; /* the first manifest */
        }
        if (link == NULL || link->sequence <= before || link->sequence >= manifest->sequence ||
            !is_hash(&link->sha256)) {
            return invalid(err, "its links to earlier manifests are out of order");
        }
        before = link->sequence;
    }
    return SR_OK;
}

static int check_previous_keys(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    bool is_valid =
        manifest->n_retired_keys <= SR_BACKUP_RETIRED_KEYS_MAX &&
        is_hash_or_none(&manifest->incremental_sha256) &&
        (manifest->incremental_sha256.len == 0 || manifest->kind != SR_ARCHIVE_INCREMENTAL) &&
        manifest->n_consolidated_sha256 <= SR_CONSOLIDATED_LINKS_MAX;
    for (size_t i = 0; is_valid && i < manifest->n_consolidated_sha256; i++) {
        is_valid =
            manifest->kind != SR_ARCHIVE_INCREMENTAL && is_hash(&manifest->consolidated_sha256[i]);
    }
    for (size_t i = 0; is_valid && i < manifest->n_retired_keys; i++) {
        is_valid = manifest->retired_keys[i]->public_key.len == SR_SIGNING_BYTES &&
                   manifest->retired_keys[i]->signature.len == SR_SIGNATURE_BYTES;
    }
    for (size_t i = 0; is_valid && i < manifest->n_renamed_sha256; i++) {
        is_valid = manifest->kind == SR_ARCHIVE_FULL && i < SR_BACKUP_RENAMED_MAX &&
                   manifest->renamed_sha256[i].len == SR_MANIFEST_HASH_BYTES;
    }
    return is_valid ? SR_OK : invalid(err, "invalid retired keys or hashes of earlier backups");
}

static int check_predecessor(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    const Strongroom__PredecessorBackups *predecessor = manifest->predecessor;
    bool is_valid =
        predecessor == NULL ||
        (manifest->kind == SR_ARCHIVE_INCREMENTAL && manifest->generation != NULL &&
         predecessor->cluster_id != manifest->cluster_id && sr_predecessor_is_valid(predecessor));
    return is_valid ? SR_OK : invalid(err, "invalid link to the backups of its predecessor");
}

/* A restore prints the members, and may copy them into its membership. */
static int check_members(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    for (size_t i = 0; i < manifest->n_members; i++) {
        if (i == SR_MEMBERS_MAX || !sr_is_member(manifest->members[i], false)) {
            return invalid(err, "invalid list of members");
        }
    }
    return SR_OK;
}

/* SR_INVALID, with what is wrong. */
static int validate_manifest(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    SR_TRY(check_names(manifest, err));
    SR_TRY(check_revisions(manifest, err));
    SR_TRY(check_object(manifest, err));
    SR_TRY(check_hashes(manifest, err));
    SR_TRY(check_links(manifest, err));
    SR_TRY(check_predecessor(manifest, err));
    SR_TRY(check_members(manifest, err));
    return check_previous_keys(manifest, err);
}

static int validate_test_result(const Strongroom__RestoreTestResult *result, struct sr_err *err)
{
    SR_TRY(check_format(result->format, result->incompatible, err));
    if (!is_name(result->target, SR_BACKUP_NAME_BYTES_MAX) || !is_text(result->tester) ||
        !is_text(result->reason) || result->cluster_id == 0 || result->sequence == 0) {
        return invalid(err, "invalid target, tester, reason, cluster, or sequence");
    }
    if (result->archive_id.len != SR_ARCHIVE_ID_BYTES || !is_hash(&result->manifest_sha256) ||
        !is_hash_or_none(&result->state_hash)) {
        return invalid(err, "a hash or an ID is missing or has the wrong length");
    }
    if (result->started_ms > result->finished_ms || (!result->success && result->reason[0] == 0)) {
        return invalid(err, "it finished before it started, or failed without a reason");
    }
    return SR_OK;
}

/* protobuf-c has no const fields, but packing does not modify them. */
static ProtobufCBinaryData unconst_bytes(const uint8_t *bytes, size_t size)
{
    return (ProtobufCBinaryData){size, sr_unconst(bytes)};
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
    manifest->control_rows = info->control_rows;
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

void sr_manifest_builder_set_consolidated(struct sr_manifest_builder *builder)
{
    Strongroom__Manifest *manifest = &builder->manifest;
    sr_check(manifest->kind == SR_ARCHIVE_INCREMENTAL);
    manifest->kind = SR_ARCHIVE_CONSOLIDATED;
    sr_object_name(manifest->cluster_id, SR_ARCHIVE_CONSOLIDATED, manifest->sequence,
                   manifest->until_revision, SR_OBJECT_ARCHIVE, builder->object);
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
    SR_AUTO(sr_buf_close) struct sr_buf payload = {0};
    sr_message_append(&payload, message);
    return sr_signed_pack(label, seed, sr_buf_bytes(&payload), ret_file, err);
}

int sr_manifest_sign(const Strongroom__Manifest *manifest, const uint8_t seed[SR_SIGNING_BYTES],
                     struct sr_buf *ret_file, uint8_t ret_sha256[SR_MANIFEST_HASH_BYTES],
                     struct sr_err *err)
{
    size_t before = ret_file->size;
    SR_TRY_PREFIX(validate_manifest(manifest, err), err, "sign a manifest");
    SR_TRY_PREFIX(sign(MANIFEST_LABEL, &manifest->base, seed, ret_file, err), err,
                  "sign a manifest");
    SR_TRY_PREFIX(sr_sha256((struct sr_bytes){ret_file->data + before, ret_file->size - before},
                            ret_sha256, err),
                  err, "sign a manifest");
    return SR_OK;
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
    SR_TRY(check_format(body->format, body->incompatible, err));
    int status = validate_manifest(body, err);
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
    SR_TRY(check_origin(manifest->body, expect, err));
    if (expect->name != NULL) {
        SR_TRY(check_name(manifest->body, expect->name, err));
    }
    SR_TRY(check_age(manifest->body, expect, err));
    if (expect->sha256 != NULL &&
        memcmp(expect->sha256, manifest->sha256, SR_MANIFEST_HASH_BYTES) != 0) {
        return sr_err_set(err, SR_REJECTED,
                          "swapped: it differs from the known manifest of sequence %" PRIu64,
                          manifest->body->sequence);
    }
    return SR_OK;
}

static int open_file(struct opened *opened, struct sr_bytes file,
                     const struct sr_manifest_expect *expect, struct sr_err *err)
{
    struct sr_manifest *manifest = &opened->manifest;
    SR_AUTO_PTR(sr_free) uint8_t *payload = NULL;
    size_t size = 0;
    SR_TRY(sr_signed_open(MANIFEST_LABEL, file, &payload, &size, manifest->public_key, err));
    SR_TRY(sr_sha256(file, manifest->sha256, err));
    SR_TRY(check_key(manifest, expect, err));
    SR_TRY(unpack_manifest(opened, (struct sr_bytes){payload, size}, err));
    return check_expected(manifest, expect, err);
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
    SR_TRY_PREFIX(validate_test_result(result, err), err, "sign a restore test result");
    SR_TRY_PREFIX(sign(TEST_RESULT_LABEL, &result->base, seed, ret_file, err), err,
                  "sign a restore test result");
    return SR_OK;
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

static int check_test_result(const Strongroom__RestoreTestResult *result, uint64_t cluster_id,
                             struct sr_err *err)
{
    if (result->base.n_unknown_fields > 0) {
        return sr_err_set(err, SR_FORMAT, "it has a field that this version does not support");
    }
    int status = validate_test_result(result, err);
    if (status == SR_INVALID) {
        (void)sr_err_prefix(err, "malformed");
        return SR_CORRUPT;
    }
    SR_TRY(status);
    if (cluster_id != 0 && result->cluster_id != cluster_id) {
        return sr_err_set(err, SR_REJECTED,
                          "foreign: it belongs to cluster %016" PRIx64 ", not to %016" PRIx64,
                          result->cluster_id, cluster_id);
    }
    return SR_OK;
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
    status = check_test_result(result, cluster_id, err);
    if (status != SR_OK) {
        sr_message_free(result);
        return status;
    }
    *ret = result;
    return SR_OK;
}

static int verify_test_result(struct sr_bytes file, uint64_t cluster_id,
                              const uint8_t (*keys)[SR_SIGNING_BYTES], size_t key_count,
                              Strongroom__RestoreTestResult **ret, struct sr_err *err)
{
    uint8_t key[SR_SIGNING_BYTES];
    SR_AUTO_PTR(sr_free) uint8_t *payload = NULL;
    size_t size = 0;
    SR_TRY(sr_signed_open(TEST_RESULT_LABEL, file, &payload, &size, key, err));
    SR_TRY(check_tester(key, keys, key_count, err));
    return unpack_test_result((struct sr_bytes){payload, size}, cluster_id, ret, err);
}

int sr_test_result_open(struct sr_bytes file, uint64_t cluster_id,
                        const uint8_t (*keys)[SR_SIGNING_BYTES], size_t key_count,
                        Strongroom__RestoreTestResult **ret, struct sr_err *err)
{
    struct sr_err local = {0};
    int status = verify_test_result(file, cluster_id, keys, key_count, ret, &local);
    return status == SR_OK ? SR_OK
                           : sr_err_set(err, status, "restore test result: %.480s", local.text);
}
