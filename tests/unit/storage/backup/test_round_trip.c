/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests archives, keys, and manifests together: a backup of a store is encrypted for the backup
 * secret and a recovery key, described by a manifest, and decrypted with either key.
 */
#include "tests/unit/storage/backup_commands.h"

#include "storage/backup/archive.h"
#include "storage/backup/archive_digest.h"
#include "storage/backup/manifest.h"
#include "storage/state/state.h"

struct backup {
    struct sr_backup_secret *secret;
    struct sr_recovery_private *recovery;
    struct sr_buf archive;
    struct sr_buf manifest;
    size_t read; /* read offset in the archive */
};

static int put_bytes(void *arg, const void *data, size_t size, struct sr_err *err)
{
    (void)err;
    sr_buf_append(arg, data, size);
    return SR_OK;
}

static int get_bytes(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    struct backup *backup = arg;
    size_t left = backup->archive.size - backup->read;
    (void)err;
    *ret_size = left < size ? left : size;
    memcpy(data, backup->archive.data + backup->read, *ret_size);
    backup->read += *ret_size;
    return SR_OK;
}

static void make_full_backup(struct fixture *fixture, struct backup *backup)
{
    static char target[] = "vault";
    struct sr_archive_sink memory = {.put = put_bytes, .arg = &backup->archive};
    struct sr_archive_digest *digest = sr_archive_digest_new(&memory);
    struct sr_archive_digests digests;
    struct sr_archive_info info;
    struct sr_manifest_builder builder;
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    struct sr_err err = {0};
    fixture_ok(sr_store_backup_secret(fixture->store, &backup->secret, &err), &err);
    fixture_ok(sr_recovery_generate(false, &backup->recovery, &err), &err);
    struct sr_archive_keyring ring = {
        .secret = backup->secret, .recovery = &backup->recovery->public_half, .recovery_count = 1};
    struct sr_archive_keys keys = sr_archive_keys_of(&ring);
    struct sr_archive_options options = {.keys = &keys};
    fixture_ok(sr_archive_write_full(fixture->store, &options, sr_archive_digest_sink(digest),
                                     &info, &err),
               &err);
    fixture_ok(sr_archive_digest_end(digest, &digests, &err), &err);
    sr_manifest_builder_init(&builder, 1, &info, &digests, &ring);
    builder.manifest.target = target;
    fixture_ok(sr_manifest_sign(&builder.manifest, backup->secret->signing_seed, &backup->manifest,
                                sha256, &err),
               &err);
    sr_manifest_builder_close(&builder);
    sr_archive_digest_free(digest);
}

static int setup(void **state)
{
    struct sr_err err = {0};
    commands_setup(state);
    struct fixture *fixture = *state;
    fixture_ok(sr_store_apply_configuration(fixture->store, 1, COMMANDS_TERM,
                                            (const uint8_t *)"who votes", 9, &err),
               &err);
    applied(fixture, init_voters(3));
    applied(fixture, init_backup(0xa7));
    for (int i = 0; i < 300; i++) {
        applied(fixture, put_text(random_key(&(uint64_t){(uint64_t)i + 1}), "some value"));
    }
    fixture_flush(fixture);
    return 0;
}

static void backup_close(struct backup *backup)
{
    sr_backup_secret_free(backup->secret);
    sr_recovery_private_free(backup->recovery);
    sr_buf_close(&backup->archive);
    sr_buf_close(&backup->manifest);
}

static int verify_with(struct backup *backup, const struct sr_archive_keyring *ring,
                       struct sr_archive_info *info, struct sr_err *err)
{
    struct sr_archive_keys keys = sr_archive_keys_of(ring);
    struct sr_archive_source source = {.get = get_bytes, .arg = backup};
    backup->read = 0;
    return sr_archive_verify(&source, &keys, info, err);
}

static void a_backup_round_trips(void **state)
{
    struct fixture *fixture = *state;
    struct backup backup = {0};
    struct sr_manifest_expect expect = {.cluster_id = FIXTURE_CLUSTER, .target = "vault"};
    struct sr_manifest *manifest = NULL;
    struct sr_archive_info info;
    struct sr_err err = {0};
    uint8_t hash[32];
    int64_t revision = 0;
    uint64_t index = 0;
    make_full_backup(fixture, &backup);
    expect.public_key = backup.secret->public_key;
    fixture_ok(sr_manifest_open((struct sr_bytes){backup.manifest.data, backup.manifest.size},
                                &expect, &manifest, &err),
               &err);
    /* The backup secret decrypts it, and so does the recovery key alone. */
    struct sr_archive_keyring rings[] = {{.secret = backup.secret},
                                         {.recovery_private = backup.recovery}};
    for (size_t i = 0; i < 2; i++) {
        fixture_ok(verify_with(&backup, &rings[i], &info, &err), &err);
        fixture_ok(sr_manifest_check_info(manifest, &info, &err), &err);
    }
    sr_store_state_hash(fixture->store, hash, &revision, &index);
    assert_int_equal(manifest->body->until_revision, revision);
    assert_int_equal(manifest->body->index, index);
    assert_int_equal(manifest->body->size, backup.archive.size);
    assert_int_equal(manifest->body->state_hash.len, 32);
    assert_memory_equal(info.state_hash, hash, 32);
    assert_memory_equal(manifest->body->state_hash.data, info.keyed_state, 32);
    /* Another recovery key does not. */
    struct sr_recovery_private *other = NULL;
    fixture_ok(sr_recovery_generate(false, &other, &err), &err);
    struct sr_archive_keyring ring = {.recovery_private = other};
    assert_int_equal(verify_with(&backup, &ring, &info, &err), SR_KEY);
    sr_recovery_private_free(other);
    sr_manifest_free(manifest);
    backup_close(&backup);
}

/* Two archives of the same state have equal content, but different manifests. */
static void a_manifest_matches_only_its_own_archive(void **state)
{
    struct backup one = {0};
    struct backup other = {0};
    struct sr_manifest_expect nothing = {0};
    struct sr_manifest *manifest = NULL;
    struct sr_archive_info info;
    struct sr_err err = {0};
    make_full_backup(*state, &one);
    make_full_backup(*state, &other);
    fixture_ok(sr_manifest_open((struct sr_bytes){one.manifest.data, one.manifest.size}, &nothing,
                                &manifest, &err),
               &err);
    struct sr_archive_keyring ring = {.recovery_private = other.recovery};
    fixture_ok(verify_with(&other, &ring, &info, &err), &err);
    /* Equal records give other hashes, so a manifest cannot confirm a guess. */
    assert_memory_not_equal(info.keyed_content, manifest->body->content_hash.data, 32);
    assert_memory_not_equal(info.keyed_state, manifest->body->state_hash.data, 32);
    assert_null(memmem(one.manifest.data, one.manifest.size, info.content, 32));
    assert_null(memmem(one.manifest.data, one.manifest.size, info.state_hash, 32));
    assert_int_equal(sr_manifest_check_info(manifest, &info, &err), SR_REJECTED);
    assert_non_null(strstr(err.text, "swapped: "));
    sr_manifest_free(manifest);
    backup_close(&one);
    backup_close(&other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_backup_round_trips, setup, commands_teardown),
        cmocka_unit_test_setup_teardown(a_manifest_matches_only_its_own_archive, setup,
                                        commands_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
