/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the parsers of backup metadata and keys. The first byte selects the format:
 *
 *   0  a manifest file
 *   1  a validly signed manifest payload; an accepted one must be one that could be signed
 *   2  the payload of a restore test result
 *   3  a line with a recovery key
 *   4  a wrapped key
 *   5  an object name
 *   6  subject keys: an object, its signed trailer, a table
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/manifest.h"
#include "storage/backup/subject_keys.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/signed.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t seed[SR_SIGNING_BYTES] = "the signing key of these inputs";

static void read_file(struct sr_bytes file)
{
    struct sr_manifest_expect nothing = {0};
    struct sr_manifest *manifest = NULL;
    struct sr_buf again = {0};
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    struct sr_err err;
    if (sr_manifest_open(file, &nothing, &manifest, &err) == SR_OK) {
        struct sr_manifest_chain chain;
        sr_check(sr_manifest_sign(manifest->body, seed, &again, sha256, &err) == SR_OK);
        sr_check(sr_manifest_chain_check(&manifest, 1, &chain, &err) == SR_OK && chain.count == 1);
        sr_buf_close(&again);
    }
    sr_manifest_free(manifest);
}

static void read_signed(const char *label, struct sr_bytes payload, bool proof)
{
    struct sr_buf file = {0};
    uint8_t key[1][SR_SIGNING_BYTES];
    Strongroom__RestoreTestResult *read = NULL;
    struct sr_err err;
    sr_check(sr_ed25519_public(seed, key[0], &err) == SR_OK);
    sr_check(sr_signed_pack(label, seed, payload, &file, &err) == SR_OK);
    struct sr_bytes bytes = {file.data, file.size};
    if (!proof) {
        read_file(bytes);
    } else if (sr_test_result_open(bytes, 0, (const uint8_t(*)[SR_SIGNING_BYTES])key, 1, &read,
                                   &err) == SR_OK) {
        strongroom__restore_test_result__free_unpacked(read, NULL);
    }
    sr_buf_close(&file);
}

static void read_key(struct sr_bytes text)
{
    struct sr_recovery_public public_half;
    struct sr_recovery_private *private_half = NULL;
    char line[SR_RECOVERY_TEXT_CHARS_MAX];
    struct sr_err err;
    if (sr_recovery_public_parse((const char *)text.data, text.size, &public_half, &err) == SR_OK) {
        sr_recovery_public_format(&public_half, line);
        sr_check(memmem(text.data, text.size, line, strlen(line)) != NULL);
    }
    if (sr_recovery_private_parse((const char *)text.data, text.size, &private_half, &err) ==
        SR_OK) {
        sr_recovery_private_format(private_half, line);
        sr_check(memmem(text.data, text.size, line, strlen(line)) != NULL);
        sr_recovery_private_free(private_half);
    }
}

static void unwrap(struct sr_bytes wrapped)
{
    static struct sr_backup_secret *secret;
    uint8_t packed[SR_BACKUP_SECRET_BYTES] = {1};
    uint8_t data_key[SR_KEY_BYTES];
    struct sr_err err;
    if (secret == NULL) {
        sr_check(sr_backup_secret_unpack(packed, &secret, &err) == SR_OK);
    }
    struct sr_archive_keyring ring = {.secret = secret};
    struct sr_archive_keys keys = sr_archive_keys_of(&ring);
    (void)keys.unwrap(keys.arg, wrapped, (struct sr_bytes){0}, data_key, &err);
}

static void read_name(struct sr_bytes text)
{
    struct sr_object_parts parts;
    char again[SR_OBJECT_NAME_BYTES_MAX];
    char *name = sr_zalloc(text.size + 1);
    memcpy(name, text.data, text.size);
    if (sr_object_parse(name, &parts)) {
        sr_object_name(parts.cluster_id, parts.kind, parts.sequence, parts.revision, parts.type,
                       again);
        sr_check(strcmp(name, again) == 0);
    }
    struct sr_subject_keys_name keys;
    sr_check(!sr_subject_keys_parse(name, &keys) || strcmp(name, keys.text) == 0);
    sr_free(name);
}

static void read_subject_keys(struct sr_bytes bytes)
{
    SR_AUTO(sr_key_pages_close) struct sr_key_pages pages = {0};
    struct sr_subjects *table = sr_subjects_new();
    struct sr_buf file = {0};
    uint8_t key[SR_SIGNING_BYTES];
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    struct sr_err err;
    sr_check(sr_ed25519_public(seed, key, &err) == SR_OK);
    sr_fingerprint(key, fingerprint);
    sr_buf_append(&file, bytes.data, bytes.size);
    (void)sr_object_open("", fingerprint, NULL, &file, NULL, &err);
    size_t sealed = file.size;
    sr_check(sr_signed_pack("strongroom subject keys 1", seed, bytes, &file, &err) == SR_OK);
    sr_buf_append_u32(&file, (uint32_t)(file.size - sealed));
    (void)sr_object_open("", fingerprint, NULL, &file, &pages, &err);
    if (sr_subjects_unpack(table, (struct sr_subjects_point){.epoch = INT32_MAX}, bytes, &err) ==
        SR_OK) {
        struct sr_subjects_point point = sr_subjects_point(table);
        for (uint32_t part = 0; part <= sr_subjects_pages(point); part++) {
            sr_check(sr_subjects_pack(table, point, part, &file, &err) == SR_OK);
        }
    }
    sr_subjects_free(table);
    sr_buf_close(&file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) {
        return 0;
    }
    struct sr_bytes rest = {data + 1, size - 1};
    switch (data[0] % 7) {
    case 0:
        read_file(rest);
        break;
    case 1:
        read_signed("strongroom manifest 1", rest, false);
        break;
    case 2:
        read_signed("strongroom proof 1", rest, true);
        break;
    case 3:
        read_key(rest);
        break;
    case 4:
        unwrap(rest);
        break;
    case 6:
        read_subject_keys(rest);
        break;
    default:
        read_name(rest);
        break;
    }
    return 0;
}
