/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the backup secret, recovery keys as text and as files, and the wrapping of archive keys. A
 * wrapped key can be unwrapped only by its recipients, only for its own archive, and only if it is
 * intact.
 */
#include "tests/unit/cmocka.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "storage/encryption/archive_key.h"
#include "storage/encryption/curves.h"

static void assert_ok(int rc, const struct sr_err *err)
{
    if (rc != SR_OK) {
        print_error("%s: %s\n", sr_status_text(rc), err->text);
    }
    assert_int_equal(rc, SR_OK);
}

static struct sr_bytes bytes_of(const void *data, size_t size)
{
    return (struct sr_bytes){data, size};
}

/* ---- Test vectors ---- */

static void from_hex(const char *hex, uint8_t *out)
{
    for (; *hex != 0; hex += 2, out++) {
        unsigned value = 0;
        assert_int_equal(sscanf(hex, "%2x", &value), 1);
        *out = (uint8_t)value;
    }
}

/* RFC 8032, section 7.1, test 2. */
static void ed25519_matches_the_rfc_vector(void **state)
{
    (void)state;
    uint8_t seed[32];
    uint8_t public_key[32];
    uint8_t expected_key[32];
    uint8_t signature[64];
    uint8_t expected[64];
    struct sr_err err = {0};
    from_hex("4ccd089b28ff96da9db6c346ec114e0f5b8a319f35aba624da8cf6ed4fb8a6fb", seed);
    from_hex("3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c", expected_key);
    from_hex("92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da"
             "085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00",
             expected);
    assert_ok(sr_ed25519_public(seed, public_key, &err), &err);
    assert_memory_equal(public_key, expected_key, 32);
    assert_ok(sr_ed25519_sign(seed, bytes_of("r", 1), signature, &err), &err);
    assert_memory_equal(signature, expected, 64);
    assert_ok(sr_ed25519_verify(public_key, bytes_of("r", 1), signature, &err), &err);
    assert_int_equal(sr_ed25519_verify(public_key, bytes_of("s", 1), signature, &err), SR_CORRUPT);
}

/* RFC 7748, section 5.2, first vector. */
static void x25519_matches_the_rfc_vector(void **state)
{
    (void)state;
    uint8_t own[32];
    uint8_t other[32];
    uint8_t shared[32];
    uint8_t expected[32];
    uint8_t nothing[32] = {0};
    struct sr_err err = {0};
    from_hex("a546e36bf0527c9d3b16154b82465edd62144c0ac1fc5a18506a2244ba449ac4", own);
    from_hex("e6db6867583030db3594c1a424b15f7c726624ec26b3353b10a903a6d0ab1c4c", other);
    from_hex("c3da55379de9c6908e94ea4df28d084f32eccf03491c71f754b4075577a28552", expected);
    assert_ok(sr_x25519(own, other, shared, &err), &err);
    assert_memory_equal(shared, expected, 32);
    assert_int_equal(sr_x25519(own, nothing, shared, &err),
                     SR_KEY); /* the shared secret would be zero */
}

/* Output of an independent implementation of docs/formats/manifest.md for fixed keys. */
#define KNOWN_PRIVATE                                                                              \
    "strongroom-recovery-private-1 AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh87nN+l"
#define KNOWN_PUBLIC                                                                               \
    "strongroom-recovery-public-1 kzCT32bKc913hGSpQqzENfuulIFj6NHWfWtGM4K6/QKLQt2iJYUFTKHkIKI3"    \
    "JE7KGedLjE17c3O6hS/F6CFmFHmWT6Q="
#define KNOWN_FOR_RECOVERY                                                                         \
    "520987bbb7ec00598e79a631eede1bf9c98f12032cdeadd0e7a079398fc786b88cc846ec89af85a51aa5222cf8"   \
    "ea1bb7e8903dc801bfa19d9df8c09f1ab4190858583ee540d815d0688281908216b2d4b3420180a06c61f448"
#define KNOWN_FOR_CLUSTER                                                                          \
    "4b2de1e8dda59a79523333333333333333333333333333333333333333333333333333333333333333"           \
    "92f822a4f37d8d3335a333c7b650666bedacd7841f9e11680b1cfb886d3b48258ab02bb1b658bea6c4e342222a8a" \
    "5"                                                                                            \
    "e4a"
#define KNOWN_FINGERPRINT "SHA256:10ba682c8ad13513971e8b56881aab8bd702bb807796eca81932c735a94d6e6d"

enum { CONTEXT = SR_ARCHIVE_CONTEXT_BYTES, ENTRY = 1 + 8 + 32 + 48 };

static struct sr_backup_secret *known_secret(void)
{
    uint8_t packed[SR_BACKUP_SECRET_BYTES];
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    memset(packed, 0x11, 32);
    memset(packed + 32, 0x22, 32);
    assert_ok(sr_backup_secret_unpack(packed, &secret, &err), &err);
    return secret;
}

static struct sr_recovery_private *known_recovery(void)
{
    struct sr_recovery_private *key = NULL;
    struct sr_err err = {0};
    assert_ok(sr_recovery_private_parse(KNOWN_PRIVATE, strlen(KNOWN_PRIVATE), &key, &err), &err);
    return key;
}

static void keys_wrapped_by_another_implementation_are_unwrapped(void **state)
{
    (void)state;
    struct sr_backup_secret *secret = known_secret();
    struct sr_recovery_private *recovery = known_recovery();
    struct sr_archive_keyring rings[] = {{.secret = secret}, {.recovery_private = recovery}};
    uint8_t wrapped[2 * ENTRY];
    uint8_t context[CONTEXT];
    struct sr_err err = {0};
    from_hex(KNOWN_FOR_CLUSTER, wrapped);
    from_hex(KNOWN_FOR_RECOVERY, wrapped + ENTRY);
    for (size_t i = 0; i < CONTEXT; i++) {
        context[i] = (uint8_t)i;
    }
    for (size_t k = 0; k < 2; k++) {
        struct sr_archive_keys keys = sr_archive_keys_of(&rings[k]);
        uint8_t archive_key[SR_KEY_BYTES] = {0};
        assert_ok(keys.unwrap(keys.arg, bytes_of(wrapped, sizeof(wrapped)),
                              bytes_of(context, CONTEXT), archive_key, &err),
                  &err);
        for (size_t i = 0; i < SR_KEY_BYTES; i++) {
            assert_int_equal(archive_key[i], 0xd0 + i % 16);
        }
    }
    char text[SR_FINGERPRINT_CHARS + 1];
    sr_fingerprint(secret->public_key, text);
    assert_string_equal(text, KNOWN_FINGERPRINT);
    sr_backup_secret_free(secret);
    sr_recovery_private_free(recovery);
}

static void fingerprint_comparison_ignores_case_and_prefix(void **state)
{
    (void)state;
    struct sr_backup_secret *secret = known_secret();
    char text[SR_FINGERPRINT_CHARS + 1] = KNOWN_FINGERPRINT;
    assert_true(sr_fingerprint_matches(text, secret->public_key));
    assert_true(sr_fingerprint_matches(text + 7, secret->public_key));
    for (char *c = text; *c != 0; c++) {
        *c = (char)(*c >= 'a' && *c <= 'f' ? *c - 32 : *c);
    }
    assert_true(sr_fingerprint_matches(text, secret->public_key));
    text[10] = text[10] == '0' ? '1' : '0';
    assert_false(sr_fingerprint_matches(text, secret->public_key));
    assert_true(sr_is_fingerprint(text));
    text[SR_FINGERPRINT_CHARS - 1] = 0;
    assert_false(sr_is_fingerprint(text));
    assert_false(sr_is_fingerprint(""));
    assert_false(sr_fingerprint_matches("", secret->public_key));
    sr_backup_secret_free(secret);
}

static void a_backup_secret_is_random_and_round_trips(void **state)
{
    (void)state;
    struct sr_backup_secret *one = NULL;
    struct sr_backup_secret *other = NULL;
    struct sr_backup_secret *again = NULL;
    uint8_t packed[SR_BACKUP_SECRET_BYTES];
    struct sr_err err = {0};
    assert_ok(sr_backup_secret_generate(&one, &err), &err);
    assert_ok(sr_backup_secret_generate(&other, &err), &err);
    assert_memory_not_equal(one->wrapping_key, other->wrapping_key, 32);
    assert_memory_not_equal(one->signing_seed, other->signing_seed, 32);
    assert_memory_not_equal(one->wrapping_key, one->signing_seed, 32);
    sr_backup_secret_pack(one, packed);
    assert_ok(sr_backup_secret_unpack(packed, &again, &err), &err);
    assert_memory_equal(one, again, sizeof(*one));
    sr_backup_secret_free(one);
    sr_backup_secret_free(other);
    sr_backup_secret_free(again);
    sr_backup_secret_free(NULL);
}

/* ---- Recovery keys as text ---- */

static void a_recovery_key_round_trips_through_text(void **state)
{
    (void)state;
    struct sr_recovery_private *key = NULL;
    struct sr_recovery_private *again = NULL;
    struct sr_recovery_public public_half;
    char text[SR_RECOVERY_TEXT_CHARS_MAX + 8];
    struct sr_err err = {0};
    assert_ok(sr_recovery_generate(false, &key, &err), &err);
    sr_recovery_private_format(key, text);
    assert_ok(sr_recovery_private_parse(text, strlen(text), &again, &err), &err);
    assert_memory_equal(key, again, sizeof(*key));
    sr_recovery_private_free(again);
    sr_recovery_public_format(&key->public_half, text);
    assert_ok(sr_recovery_public_parse(text, strlen(text), &public_half, &err), &err);
    assert_memory_equal(&public_half, &key->public_half, sizeof(public_half));
    sr_recovery_private_free(key);
    key = known_recovery();
    sr_recovery_private_format(key, text);
    assert_string_equal(text, KNOWN_PRIVATE);
    sr_recovery_public_format(&key->public_half, text);
    assert_string_equal(text, KNOWN_PUBLIC);
    assert_ok(sr_recovery_public_parse("\n\t " KNOWN_PUBLIC " \r\n", strlen(KNOWN_PUBLIC) + 6,
                                       &public_half, &err),
              &err);
    assert_memory_equal(public_half.id, "\x09\x87\xbb\xb7\xec\x00\x59\x8e", SR_KEY_ID_BYTES);
    sr_recovery_private_free(key);
}

/* Tries character substitutions and truncations at every position. */
static void typos_in_a_recovery_key_are_detected(void **state)
{
    (void)state;
    static const char others[] = "AZaz09+/=-# ";
    const char *lines[] = {KNOWN_PRIVATE, KNOWN_PUBLIC};
    for (size_t k = 0; k < 2; k++) {
        char text[SR_RECOVERY_TEXT_CHARS_MAX];
        size_t size = strlen(lines[k]);
        for (size_t at = 0; at < size; at++) {
            for (const char *other = others; *other != 0; other++) {
                struct sr_recovery_private *key = NULL;
                struct sr_recovery_public public_half;
                struct sr_err err = {0};
                (void)snprintf(text, sizeof(text), "%s", lines[k]);
                if (text[at] == *other || (*other == ' ' && (at == 0 || at + 1 == size))) {
                    continue;
                }
                text[at] = *other;
                assert_int_equal(k == 0 ? sr_recovery_private_parse(text, size, &key, &err)
                                        : sr_recovery_public_parse(text, size, &public_half, &err),
                                 SR_KEY);
                assert_null(strstr(err.text, "AAECAwQF")); /* the error does not leak the key */
            }
            struct sr_recovery_private *key = NULL;
            struct sr_recovery_public public_half;
            assert_int_equal(k == 0 ? sr_recovery_private_parse(lines[k], at, &key, NULL)
                                    : sr_recovery_public_parse(lines[k], at, &public_half, NULL),
                             SR_KEY);
        }
    }
}

static void public_and_private_keys_are_distinguished(void **state)
{
    (void)state;
    struct sr_recovery_private *key = NULL;
    struct sr_recovery_public public_half;
    struct sr_err err = {0};
    assert_int_equal(
        sr_recovery_public_parse(KNOWN_PRIVATE, strlen(KNOWN_PRIVATE), &public_half, &err), SR_KEY);
    assert_non_null(strstr(err.text, "this is a private recovery key"));
    assert_int_equal(sr_recovery_private_parse(KNOWN_PUBLIC, strlen(KNOWN_PUBLIC), &key, &err),
                     SR_KEY);
    assert_non_null(strstr(err.text, "this is a public recovery key"));
}

/* ---- Recovery keys in files ---- */

static char path[64];

static void write_file(const char *text, mode_t mode)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(chmod(path, mode), 0);
}

static void expect_rejected(bool secret, int status, const char *part)
{
    struct sr_recovery_private *key = NULL;
    struct sr_recovery_public public_half;
    struct sr_err err = {0};
    assert_int_equal(secret ? sr_recovery_private_read(path, &key, &err)
                            : sr_recovery_public_read(path, &public_half, &err),
                     status);
    assert_non_null(strstr(err.text, path));
    assert_non_null(strstr(err.text, part));
}

static int file_setup(void **state)
{
    (void)state;
    (void)snprintf(path, sizeof(path), "recovery-XXXXXX");
    int fd = mkstemp(path);
    return fd < 0 ? -1 : close(fd);
}

static int file_teardown(void **state)
{
    (void)state;
    (void)unlink(path);
    return 0;
}

static void files_are_read(void **state)
{
    (void)state;
    struct sr_recovery_private *key = NULL;
    struct sr_recovery_public public_half;
    struct sr_err err = {0};
    write_file("# kept in the safe of the board\n\n" KNOWN_PRIVATE "\n", 0400);
    assert_ok(sr_recovery_private_read(path, &key, &err), &err);
    assert_int_equal(chmod(path, 0600), 0);
    write_file(KNOWN_PUBLIC, 0644); /* without a newline */
    assert_ok(sr_recovery_public_read(path, &public_half, &err), &err);
    assert_memory_equal(public_half.id, key->public_half.id, SR_KEY_ID_BYTES);
    sr_recovery_private_free(key);
}

static void invalid_files_are_rejected_with_a_reason(void **state)
{
    (void)state;
    char large[5000];
    write_file(KNOWN_PRIVATE "\n", 0644);
    expect_rejected(true, SR_KEY, "mode 644 is too permissive");
    write_file(KNOWN_PUBLIC "\n" KNOWN_PUBLIC "\n", 0600);
    expect_rejected(false, SR_KEY, "more than one line");
    write_file("# nothing\n", 0600);
    expect_rejected(false, SR_KEY, "the file contains no key");
    expect_rejected(true, SR_KEY, "the file contains no key");
    write_file(KNOWN_PRIVATE, 0600);
    expect_rejected(false, SR_KEY, "this is a private recovery key");
    memset(large, '\n', sizeof(large) - 1);
    large[sizeof(large) - 1] = 0;
    write_file(large, 0600);
    expect_rejected(false, SR_KEY, "larger than any");
    assert_int_equal(unlink(path), 0);
    expect_rejected(true, SR_NOT_FOUND, "No such file");
    assert_int_equal(mkfifo(path, 0600), 0);
    expect_rejected(true, SR_KEY, "not a regular file");
}

/* ---- Wrapping ---- */

static struct world {
    struct sr_backup_secret *secret;
    struct sr_recovery_private *recovery[2];
    struct sr_recovery_public public_halves[2];
    uint8_t archive_key[SR_KEY_BYTES];
    uint8_t context[CONTEXT];
    struct sr_buf wrapped; /* for the backup secret and both recovery keys */
} world;

static int wrap_setup(void **state)
{
    (void)state;
    struct sr_err err = {0};
    memset(&world, 0, sizeof(world));
    assert_ok(sr_backup_secret_generate(&world.secret, &err), &err);
    for (int i = 0; i < 2; i++) {
        assert_ok(sr_recovery_generate(false, &world.recovery[i], &err), &err);
        world.public_halves[i] = world.recovery[i]->public_half;
    }
    memset(world.archive_key, 0xd5, sizeof(world.archive_key));
    memset(world.context, 0xc0, sizeof(world.context));
    struct sr_archive_keyring ring = {
        .secret = world.secret, .recovery = world.public_halves, .recovery_count = 2};
    struct sr_archive_keys keys = sr_archive_keys_of(&ring);
    assert_ok(keys.wrap(keys.arg, world.archive_key, bytes_of(world.context, CONTEXT),
                        &world.wrapped, &err),
              &err);
    assert_int_equal(world.wrapped.size, 3 * ENTRY);
    return 0;
}

static int wrap_teardown(void **state)
{
    (void)state;
    sr_backup_secret_free(world.secret);
    sr_recovery_private_free(world.recovery[0]);
    sr_recovery_private_free(world.recovery[1]);
    sr_buf_close(&world.wrapped);
    return 0;
}

/* Returns the keyring of a recipient. 0: the cluster; 1, 2: a recovery key. */
static struct sr_archive_keyring ring_of(size_t recipient)
{
    struct sr_archive_keyring ring = {0};
    if (recipient == 0) {
        ring.secret = world.secret;
    } else {
        ring.recovery_private = world.recovery[recipient - 1];
    }
    return ring;
}

static int unwrap_by(const struct sr_archive_keyring *ring, struct sr_bytes wrapped,
                     struct sr_err *err)
{
    struct sr_archive_keys keys = sr_archive_keys_of(ring);
    uint8_t archive_key[SR_KEY_BYTES] = {0};
    int rc = keys.unwrap(keys.arg, wrapped, bytes_of(world.context, CONTEXT), archive_key, err);
    if (rc == SR_OK) {
        assert_memory_equal(archive_key, world.archive_key, sizeof(archive_key));
    } else {
        assert_memory_not_equal(archive_key, world.archive_key, sizeof(archive_key));
    }
    return rc;
}

static struct sr_bytes all_wrapped(void)
{
    return bytes_of(world.wrapped.data, world.wrapped.size);
}

static void each_recipient_can_unwrap_the_key(void **state)
{
    (void)state;
    struct sr_err err = {0};
    for (size_t recipient = 0; recipient < 3; recipient++) {
        struct sr_archive_keyring ring = ring_of(recipient);
        assert_ok(unwrap_by(&ring, all_wrapped(), &err), &err);
    }
    for (size_t i = 0; i + SR_KEY_BYTES <= world.wrapped.size; i++) {
        assert_memory_not_equal(world.wrapped.data + i, world.archive_key, SR_KEY_BYTES);
    }
}

static void other_keys_cannot_unwrap_the_key(void **state)
{
    (void)state;
    struct sr_backup_secret *other_secret = NULL;
    struct sr_recovery_private *other = NULL;
    struct sr_archive_keyring ring = {0};
    struct sr_err err = {0};
    char id[32];
    assert_int_equal(unwrap_by(&ring, all_wrapped(), &err), SR_KEY);
    assert_non_null(strstr(err.text, "no key is available: it is encrypted for wrapping key "));
    assert_ok(sr_recovery_generate(false, &other, &err), &err);
    ring.recovery_private = other;
    assert_int_equal(unwrap_by(&ring, all_wrapped(), &err), SR_KEY);
    (void)snprintf(id, sizeof(id), "recovery key %016llx",
                   (unsigned long long)sr_get_u64(world.public_halves[1].id));
    assert_non_null(strstr(err.text, id)); /* the error lists the recipients */
    assert_ok(sr_backup_secret_generate(&other_secret, &err), &err);
    ring = (struct sr_archive_keyring){.secret = other_secret};
    assert_int_equal(unwrap_by(&ring, all_wrapped(), &err), SR_KEY);
    /* A wrong key with the ID of the right one fails too. */
    memcpy(other_secret->wrapping_key_id, world.secret->wrapping_key_id, SR_KEY_ID_BYTES);
    assert_int_equal(unwrap_by(&ring, all_wrapped(), &err), SR_CORRUPT);
    other->public_half = world.public_halves[0];
    ring = (struct sr_archive_keyring){.recovery_private = other};
    assert_int_equal(unwrap_by(&ring, all_wrapped(), &err), SR_CORRUPT);
    sr_recovery_private_free(other);
    sr_backup_secret_free(other_secret);
}

static void a_wrapped_key_is_bound_to_its_archive(void **state)
{
    (void)state;
    struct sr_err err = {0};
    for (size_t at = 0; at < CONTEXT; at++) {
        world.context[at] ^= 1;
        for (size_t recipient = 0; recipient < 3; recipient++) {
            struct sr_archive_keyring ring = ring_of(recipient);
            assert_int_equal(unwrap_by(&ring, all_wrapped(), &err), SR_CORRUPT);
            assert_non_null(strstr(err.text, "another archive"));
        }
        world.context[at] ^= 1;
    }
}

/* Flips every bit of the recipient's entry, and tries every truncation. */
static void a_corrupt_wrapped_key_is_rejected(void **state)
{
    (void)state;
    struct sr_err err = {0};
    for (size_t recipient = 0; recipient < 3; recipient++) {
        struct sr_archive_keyring ring = ring_of(recipient);
        for (size_t bit = 0; bit < (size_t)8 * ENTRY; bit++) {
            uint8_t *byte = &world.wrapped.data[recipient * ENTRY + bit / 8];
            *byte ^= (uint8_t)(1u << bit % 8);
            bool unused = recipient > 0 && bit / 8 == 1 + 8 + 31 && bit % 8 == 7;
            int rc = unwrap_by(&ring, all_wrapped(), &err);
            /* X25519 ignores the highest bit of a public key, but the KDF includes it. */
            assert_true(rc == SR_CORRUPT || rc == SR_KEY);
            assert_true(!unused || rc == SR_CORRUPT);
            *byte ^= (uint8_t)(1u << bit % 8);
        }
    }
    struct sr_archive_keyring ring = ring_of(1);
    for (size_t size = 0; size < (size_t)2 * ENTRY; size++) {
        int rc = unwrap_by(&ring, bytes_of(world.wrapped.data, size), &err);
        assert_int_equal(rc, size == ENTRY ? SR_KEY : SR_CORRUPT);
    }
}

static void wrapping_without_a_valid_recipient_is_rejected(void **state)
{
    (void)state;
    struct sr_archive_keyring ring = {0};
    struct sr_archive_keys keys = sr_archive_keys_of(&ring);
    struct sr_buf out = {0};
    struct sr_err err = {0};
    assert_int_equal(
        keys.wrap(keys.arg, world.archive_key, bytes_of(world.context, CONTEXT), &out, &err),
        SR_INVALID);
    assert_int_equal(out.size, 0);
    /* This public key gives an all-zero shared secret. */
    struct sr_recovery_public nothing = {0};
    ring = (struct sr_archive_keyring){
        .secret = world.secret, .recovery = &nothing, .recovery_count = 1};
    assert_int_equal(
        keys.wrap(keys.arg, world.archive_key, bytes_of(world.context, CONTEXT), &out, &err),
        SR_KEY);
    assert_int_equal(out.size, 0);
    sr_buf_close(&out);
}

/* Wrapping the same key for the same archive twice gives different bytes. */
static void wrapping_is_random(void **state)
{
    (void)state;
    struct sr_archive_keyring ring = {
        .secret = world.secret, .recovery = world.public_halves, .recovery_count = 2};
    struct sr_archive_keys keys = sr_archive_keys_of(&ring);
    struct sr_buf again = {0};
    struct sr_err err = {0};
    assert_ok(
        keys.wrap(keys.arg, world.archive_key, bytes_of(world.context, CONTEXT), &again, &err),
        &err);
    for (size_t recipient = 0; recipient < 3; recipient++) {
        assert_memory_not_equal(again.data + recipient * ENTRY + 9,
                                world.wrapped.data + recipient * ENTRY + 9, 32);
        assert_memory_not_equal(again.data + recipient * ENTRY + 41,
                                world.wrapped.data + recipient * ENTRY + 41, 48);
    }
    sr_buf_close(&again);
}

#define FILE_TEST(name) cmocka_unit_test_setup_teardown(name, file_setup, file_teardown)
#define WRAP_TEST(name) cmocka_unit_test_setup_teardown(name, wrap_setup, wrap_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ed25519_matches_the_rfc_vector),
        cmocka_unit_test(x25519_matches_the_rfc_vector),
        cmocka_unit_test(keys_wrapped_by_another_implementation_are_unwrapped),
        cmocka_unit_test(fingerprint_comparison_ignores_case_and_prefix),
        cmocka_unit_test(a_backup_secret_is_random_and_round_trips),
        cmocka_unit_test(a_recovery_key_round_trips_through_text),
        cmocka_unit_test(typos_in_a_recovery_key_are_detected),
        cmocka_unit_test(public_and_private_keys_are_distinguished),
        FILE_TEST(files_are_read),
        FILE_TEST(invalid_files_are_rejected_with_a_reason),
        WRAP_TEST(each_recipient_can_unwrap_the_key),
        WRAP_TEST(other_keys_cannot_unwrap_the_key),
        WRAP_TEST(a_wrapped_key_is_bound_to_its_archive),
        WRAP_TEST(a_corrupt_wrapped_key_is_rejected),
        WRAP_TEST(wrapping_without_a_valid_recipient_is_rejected),
        WRAP_TEST(wrapping_is_random),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
