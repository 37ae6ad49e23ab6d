/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the fields of manifests and restore test results. A signature only identifies the
 * writer, so sizes, names, and links are checked as well.
 */
#include "storage/backup/manifest_rules.h"

#include <string.h>

#include "proto/level.h"
#include "proto/limits.h"
#include "storage/encryption/curves.h"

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

static int check_format(uint32_t format, uint32_t incompatible, struct sr_err *err)
{
    if (format < SR_MANIFEST_FORMAT) {
        return sr_err_set(err, SR_FORMAT, "the backup was " SR_OLD_FORMAT_HINT);
    }
    if (format != SR_MANIFEST_FORMAT || incompatible != 0) {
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
    if (!full && manifest->kind != SR_ARCHIVE_INCREMENTAL) {
        return invalid(err, "unknown backup kind");
    }
    if (manifest->until_revision < 1 || manifest->since_revision < 0 ||
        manifest->since_revision > manifest->until_revision ||
        (full && manifest->since_revision != 0)) {
        return invalid(err, "invalid revisions");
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
        manifest->audit_hash.len != (manifest->audit_until > 0 ? SR_AUDIT_HASH_BYTES : 0) ||
        !is_hash(&manifest->sha256)) {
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
    bool is_valid = manifest->n_retired_keys <= SR_BACKUP_RETIRED_KEYS_MAX &&
                    is_hash_or_none(&manifest->incremental_sha256) &&
                    (manifest->incremental_sha256.len == 0 || manifest->kind == SR_ARCHIVE_FULL);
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

int sr_manifest_validate(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    int status = check_format(manifest->format, manifest->incompatible, err);
    if (status == SR_OK) {
        status = check_names(manifest, err);
    }
    if (status == SR_OK) {
        status = check_revisions(manifest, err);
    }
    if (status == SR_OK) {
        status = check_object(manifest, err);
    }
    if (status == SR_OK) {
        status = check_hashes(manifest, err);
    }
    if (status == SR_OK) {
        status = check_links(manifest, err);
    }
    return status == SR_OK ? check_previous_keys(manifest, err) : status;
}

int sr_test_result_validate(const Strongroom__RestoreTestResult *result, struct sr_err *err)
{
    int status = check_format(result->format, result->incompatible, err);
    if (status != SR_OK) {
        return status;
    }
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
