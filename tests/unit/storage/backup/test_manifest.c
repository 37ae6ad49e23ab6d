/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests signing and reading manifests. An invalid manifest is rejected with an error that names the
 * kind of problem: truncated, edited, foreign, swapped, stale, or reordered.
 */
#include "tests/unit/cmocka.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/backup/manifest.h"
#include "storage/backup/signers.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/rotation_chain.h"
#include "storage/encryption/signed.h"

#define CLUSTER UINT64_C(0x1234abcd00000001)

static void assert_ok(int rc, const struct sr_err *err)
{
    if (rc != SR_OK) {
        print_error("%s: %s\n", sr_status_text(rc), err->text);
    }
    assert_int_equal(rc, SR_OK);
}

#define assert_text(err, part)                                                                     \
    do {                                                                                           \
        if (strstr((err).text, part) == NULL) {                                                    \
            print_error("\"%s\" is not in \"%s\"\n", part, (err).text);                            \
        }                                                                                          \
        assert_non_null(strstr((err).text, part));                                                 \
    } while (0)

/* ---- Helpers ---- */

static struct world {
    struct sr_backup_secret *secret;
    struct sr_backup_secret *other_secret;
    struct sr_recovery_private *recovery;
    struct sr_archive_keyring ring;
    uint8_t groups[3 * SR_ARCHIVE_DIGEST_BYTES];
    struct sr_archive_info info;
    struct sr_archive_digests digests;
} world;

static int setup(void **state)
{
    (void)state;
    struct sr_err err = {0};
    memset(&world, 0, sizeof(world));
    assert_ok(sr_backup_secret_generate(&world.secret, &err), &err);
    assert_ok(sr_backup_secret_generate(&world.other_secret, &err), &err);
    assert_ok(sr_recovery_generate(false, &world.recovery, &err), &err);
    world.ring = (struct sr_archive_keyring){
        .secret = world.secret, .recovery = &world.recovery->public_half, .recovery_count = 1};
    memset(world.groups, 0x67, sizeof(world.groups));
    world.digests = (struct sr_archive_digests){
        .bytes = 2 * SR_ARCHIVE_GROUP_BYTES + 5, .groups = world.groups, .group_count = 3};
    world.info = (struct sr_archive_info){.header = {.kind = SR_ARCHIVE_FULL,
                                                     .cluster_id = CLUSTER,
                                                     .revision = 70,
                                                     .index = 90,
                                                     .term = 3},
                                          .compact_revision = 20,
                                          .versions = 11,
                                          .newest_time_ms = 900};
    memset(world.info.header.id, 0x1d, sizeof(world.info.header.id));
    memset(world.info.keyed_content, 0xc0, sizeof(world.info.keyed_content));
    memset(world.info.state_hash, 0x11, sizeof(world.info.state_hash));
    memset(world.info.keyed_state, 0x5e, sizeof(world.info.keyed_state));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    sr_backup_secret_free(world.secret);
    sr_backup_secret_free(world.other_secret);
    sr_recovery_private_free(world.recovery);
    return 0;
}

struct file {
    struct sr_buf bytes;
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    uint64_t sequence;
};

static void fill(struct sr_manifest_builder *builder, uint64_t sequence,
                 const struct file *previous)
{
    static char name[] = "ward";
    static char target[] = "elsewhere";
    static char region[] = "eu-north-1";
    sr_manifest_builder_init(builder, sequence, &world.info, &world.digests, &world.ring);
    if (previous != NULL) {
        sr_manifest_builder_set_previous(builder, previous->sequence, previous->sha256);
    }
    builder->manifest.cluster_name = name;
    builder->manifest.member_id = 7;
    builder->manifest.target = target;
    builder->manifest.region = region;
    builder->manifest.started_ms = 1000;
    builder->manifest.finished_ms = 2000;
}

static struct file signed_by(const struct sr_backup_secret *secret,
                             struct sr_manifest_builder *builder)
{
    struct file file = {.sequence = builder->manifest.sequence};
    struct sr_err err = {0};
    assert_ok(
        sr_manifest_sign(&builder->manifest, secret->signing_seed, &file.bytes, file.sha256, &err),
        &err);
    sr_manifest_builder_close(builder);
    return file;
}

/* Returns the manifest of a full backup at revision 10 * @sequence. */
static struct file full_of(uint64_t sequence, const struct file *previous)
{
    struct sr_manifest_builder builder;
    world.info.header.revision = (int64_t)sequence * 10;
    fill(&builder, sequence, previous);
    return signed_by(world.secret, &builder);
}

/* Returns the manifest of an incremental backup of revisions (10 * sequence - 10, 10 *
 * sequence]. */
static struct file incremental_of(uint64_t sequence, const struct file *previous, uint64_t oldest)
{
    struct sr_manifest_builder builder;
    world.info.header.kind = SR_ARCHIVE_INCREMENTAL;
    world.info.header.since = (int64_t)sequence * 10 - 10;
    world.info.header.revision = (int64_t)sequence * 10;
    fill(&builder, sequence, previous);
    builder.manifest.base_archive_id = builder.manifest.archive_id;
    builder.manifest.oldest_sequence = oldest;
    struct file file = signed_by(world.secret, &builder);
    world.info.header.kind = SR_ARCHIVE_FULL;
    world.info.header.since = 0;
    return file;
}

static int open_bytes(const uint8_t *data, size_t size, const struct sr_manifest_expect *expect,
                      struct sr_err *err)
{
    struct sr_manifest *manifest = NULL;
    static const struct sr_manifest_expect nothing;
    memset(err, 0, sizeof(*err));
    int rc = sr_manifest_open((struct sr_bytes){data, size}, expect != NULL ? expect : &nothing,
                              &manifest, err);
    sr_manifest_free(manifest);
    return rc;
}

static int open_file(const struct file *file, const struct sr_manifest_expect *expect,
                     struct sr_err *err)
{
    return open_bytes(file->bytes.data, file->bytes.size, expect, err);
}

static struct sr_manifest *opened(const struct file *file)
{
    struct sr_manifest *manifest = NULL;
    struct sr_manifest_expect nothing = {0};
    struct sr_err err = {0};
    assert_ok(sr_manifest_open((struct sr_bytes){file->bytes.data, file->bytes.size}, &nothing,
                               &manifest, &err),
              &err);
    return manifest;
}

/* ---- One manifest ---- */

static void a_manifest_round_trips(void **state)
{
    (void)state;
    struct file first = full_of(4, NULL);
    struct file second = full_of(7, &first);
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    sr_fingerprint(world.secret->public_key, fingerprint);
    struct sr_manifest_expect all = {
        .name = "1234abcd00000001/full/0000000007-70.srm",
        .cluster_id = CLUSTER,
        .target = "elsewhere",
        .public_key = world.secret->public_key,
        .fingerprint = fingerprint,
        .sequence_min = 7,
        .revision_min = 70,
        .sha256 = second.sha256,
    };
    struct sr_manifest *manifest = NULL;
    struct sr_err err = {0};
    assert_ok(sr_manifest_open((struct sr_bytes){second.bytes.data, second.bytes.size}, &all,
                               &manifest, &err),
              &err);
    const Strongroom__Manifest *body = manifest->body;
    assert_memory_equal(manifest->sha256, second.sha256, 32);
    assert_memory_equal(manifest->public_key, world.secret->public_key, 32);
    assert_string_equal(body->object, "1234abcd00000001/full/0000000007-70.sra");
    assert_string_equal(body->cluster_name, "ward");
    assert_string_equal(body->region, "eu-north-1");
    assert_int_equal(body->previous->sequence, 4);
    assert_memory_equal(body->previous->sha256.data, first.sha256, 32);
    assert_int_equal(body->n_groups, 3);
    assert_int_equal(body->groups[2].data[31], 0x67);
    assert_int_equal(body->index, 90);
    assert_int_equal(body->term, 3);
    assert_int_equal(body->compact_revision, 20);
    assert_int_equal(body->newest_change_ms, 900);
    assert_memory_equal(body->wrapping_key_id.data, world.secret->wrapping_key_id, 8);
    assert_memory_equal(body->recovery_key_ids[0].data, world.recovery->public_half.id, 8);
    assert_int_equal(body->state_hash.data[0], 0x5e);
    sr_manifest_free(manifest);
    sr_buf_close(&first.bytes);
    sr_buf_close(&second.bytes);
}

/* Reads a file made by an independent implementation of docs/formats/manifest.md. It is in the fuzz
 * corpus, where its first byte belongs to the fuzz target. */
static void a_manifest_from_another_implementation_is_read(void **state)
{
    (void)state;
    uint8_t bytes[1024];
    struct sr_manifest *manifest = NULL;
    struct sr_err err = {0};
    struct sr_manifest_expect expect = {.name = "0000000000000001/full/0000000005-50.srm"};
    FILE *file = fopen(CORPUS "/file", "rb");
    assert_non_null(file);
    size_t size = fread(bytes, 1, sizeof(bytes), file);
    assert_int_equal(fclose(file), 0);
    assert_ok(sr_manifest_open((struct sr_bytes){bytes + 1, size - 1}, &expect, &manifest, &err),
              &err);
    assert_string_equal(manifest->body->region, "eu");
    assert_int_equal(manifest->body->previous->sequence, 3);
    assert_int_equal(manifest->body->kept[0]->sequence, 1);
    assert_int_equal(manifest->body->size, 9000000);
    sr_manifest_free(manifest);
}

static void a_manifest_describes_a_backup_of_the_largest_database(void **state)
{
    (void)state;
    struct sr_err err = {0};
    world.digests.bytes = UINT64_C(8) << 40;
    world.digests.group_count = world.digests.bytes / SR_ARCHIVE_GROUP_BYTES;
    SR_AUTO_PTR(sr_free)
    uint8_t *groups = sr_calloc(world.digests.group_count, SR_ARCHIVE_DIGEST_BYTES);
    world.digests.groups = groups;
    struct file file = full_of(1, NULL);
    assert_ok(open_file(&file, NULL, &err), &err);
    sr_buf_close(&file.bytes);
}

static void bit_flips_are_rejected(void **state)
{
    (void)state;
    struct file first = full_of(4, NULL);
    struct file file = full_of(7, &first);
    size_t bits = file.bytes.size * 8;
    uint64_t seed = 1;
    for (int i = 0; i < 2000; i++) {
        struct sr_err err = {0};
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        /* Flip each of the first and last 160 bits, then random ones. */
        size_t bit = i < 160   ? (size_t)i
                     : i < 320 ? bits - 1 - (size_t)(i - 160)
                               : (size_t)(seed >> 20) % bits;
        file.bytes.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(open_file(&file, NULL, &err), SR_CORRUPT);
        assert_true(strstr(err.text, "edited: ") != NULL ||
                    strstr(err.text, "truncated: ") != NULL ||
                    strstr(err.text, "not a signed document") != NULL);
        file.bytes.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    struct sr_err err = {0};
    assert_ok(open_file(&file, NULL, &err), &err);
    sr_buf_close(&first.bytes);
    sr_buf_close(&file.bytes);
}

static void every_truncation_is_rejected(void **state)
{
    (void)state;
    struct file file = full_of(4, NULL);
    for (size_t size = 0; size < file.bytes.size; size++) {
        struct sr_err err = {0};
        uint8_t *cut = sr_memdup(file.bytes.data, size); /* so that a sanitizer detects overreads */
        assert_int_equal(open_bytes(cut, size, NULL, &err), SR_CORRUPT);
        assert_text(err, "truncated: ");
        sr_free(cut);
    }
    struct sr_err err = {0};
    sr_buf_append_u8(&file.bytes, 0);
    assert_int_equal(open_file(&file, NULL, &err), SR_CORRUPT);
    assert_text(err, "edited: 1 trailing bytes");
    sr_buf_close(&file.bytes);
}

/* Covers changed content with the old signature, and a signature for another document type. */
static void an_edited_manifest_is_rejected(void **state)
{
    (void)state;
    struct file file = full_of(4, NULL);
    struct sr_err err = {0};
    uint8_t *found = memmem(file.bytes.data, file.bytes.size, "eu-north-1", 10);
    assert_non_null(found);
    memcpy(found, "us-east-1a", 10);
    assert_int_equal(open_file(&file, NULL, &err), SR_CORRUPT);
    assert_text(err, "edited: the signature does not match the content");
    sr_buf_close(&file.bytes);

    struct sr_manifest_builder builder;
    uint8_t packed[4096];
    struct sr_buf other = {0};
    fill(&builder, 4, NULL);
    world.info.header.revision = 40;
    size_t size = strongroom__manifest__pack(&builder.manifest, packed);
    assert_ok(sr_signed_pack("strongroom proof 1", world.secret->signing_seed,
                             (struct sr_bytes){packed, size}, &other, &err),
              &err);
    assert_int_equal(open_bytes(other.data, other.size, NULL, &err), SR_CORRUPT);
    assert_text(err, "edited: the signature does not match the content");
    sr_manifest_builder_close(&builder);
    sr_buf_close(&other);
}

static void a_foreign_manifest_is_rejected(void **state)
{
    (void)state;
    struct file file = full_of(4, NULL);
    struct sr_manifest_builder builder;
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    struct sr_err err = {0};
    struct sr_manifest_expect expect = {.cluster_id = CLUSTER + 1};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "foreign: it belongs to cluster 1234abcd00000001, not to 1234abcd00000002");
    expect = (struct sr_manifest_expect){.target = "here"};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "foreign: it was made for target elsewhere, not for here");
    sr_buf_close(&file.bytes);

    /* The same content, signed with another key. */
    fill(&builder, 4, NULL);
    file = signed_by(world.other_secret, &builder);
    expect = (struct sr_manifest_expect){.public_key = world.secret->public_key};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "foreign: it is signed by SHA256:");
    sr_fingerprint(world.secret->public_key, fingerprint);
    expect = (struct sr_manifest_expect){.fingerprint = fingerprint};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "foreign: it is signed by SHA256:");
    sr_fingerprint(world.other_secret->public_key, fingerprint);
    assert_ok(open_file(&file, &expect, &err), &err);
    sr_buf_close(&file.bytes);
}

static void a_swapped_manifest_is_rejected(void **state)
{
    (void)state;
    struct file file = full_of(4, NULL);
    struct file other = full_of(5, &file);
    struct sr_err err = {0};
    struct sr_manifest_expect expect = {.name = "1234abcd00000001/full/0000000003-40.srm"};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "swapped: it is 1234abcd00000001/full/0000000004-40.srm, stored under the");
    expect.name = "1234abcd00000001/incremental/0000000004-40.srm";
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "swapped: ");
    expect = (struct sr_manifest_expect){.sha256 = other.sha256};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "swapped: it differs from the known manifest of sequence 4");
    sr_buf_close(&file.bytes);
    sr_buf_close(&other.bytes);
}

static void a_stale_manifest_is_rejected(void **state)
{
    (void)state;
    struct file file = full_of(4, NULL);
    struct sr_err err = {0};
    struct sr_manifest_expect expect = {.name = "1234abcd00000001/full/0000000009-90.srm"};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err,
                "stale: it is the older 1234abcd00000001/full/0000000004-40.srm, stored under");
    expect = (struct sr_manifest_expect){.sequence_min = 5};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "stale: its sequence is 4, and 5 is known to exist");
    expect = (struct sr_manifest_expect){.revision_min = 41};
    assert_int_equal(open_file(&file, &expect, &err), SR_REJECTED);
    assert_text(err, "stale: it ends at revision 40, and 41 is known to have been backed up");
    sr_buf_close(&file.bytes);
}

static int sign_packed(const Strongroom__Manifest *manifest, struct sr_err *err)
{
    uint8_t packed[4096];
    struct sr_buf file = {0};
    size_t size = strongroom__manifest__pack(manifest, packed);
    assert_ok(sr_signed_pack("strongroom manifest 1", world.secret->signing_seed,
                             (struct sr_bytes){packed, size}, &file, err),
              err);
    int rc = open_bytes(file.data, file.size, NULL, err);
    sr_buf_close(&file);
    return rc;
}

/* A manifest with invalid fields cannot be signed, and is rejected even with a valid signature. */
static void invalid_fields_are_rejected(void **state)
{
    (void)state;
    static char blank[] = "a b";
    static char wrong_name[] = "1234abcd00000001/full/0000000005-40.sra";
    /* U+009B is a terminal control character. Test it as UTF-8 and as a single byte. */
    static char control[] = "ward \xc2\x9b"
                            "31m";
    static char control_byte[] = "ward \x9b"
                                 "31m";
    for (int what = 0; what < 17; what++) {
        struct sr_manifest_builder builder;
        struct sr_buf out = {0};
        uint8_t sha256[32];
        struct sr_err err = {0};
        Strongroom__ManifestLink link = STRONGROOM__MANIFEST_LINK__INIT;
        link.sequence = 4;
        link.sha256 = (ProtobufCBinaryData){32, world.groups};
        world.info.header.revision = 40;
        fill(&builder, 4, NULL);
        Strongroom__Manifest *manifest = &builder.manifest;
        switch (what) {
        case 0:
            manifest->kind = 'X';
            break;
        case 1:
            manifest->target = blank;
            break;
        case 2:
            manifest->object = wrong_name;
            break;
        case 3:
            manifest->n_groups--;
            break;
        case 4:
            manifest->groups[1].len--;
            break;
        case 5:
            manifest->groups[0].len = 0;
            break;
        case 6:
            manifest->archive_id.len--;
            break;
        case 7:
            manifest->content_hash.len = 0;
            break;
        case 8:
            manifest->wrapping_key_id.len = 0;
            manifest->n_recovery_key_ids = 0;
            break;
        case 9:
            manifest->recovery_key_ids[0].len--;
            break;
        case 10:
            manifest->previous = &link; /* links to its own sequence */
            break;
        case 11:
            manifest->since_revision = 1; /* not allowed in a full backup */
            break;
        case 12:
            manifest->finished_ms = 999;
            break;
        case 13:
            manifest->size = UINT64_MAX; /* the group count overflows to zero */
            manifest->n_groups = 0;
            break;
        case 14:
            manifest->cluster_name = control;
            break;
        case 15:
            manifest->region = control_byte;
            break;
        default:
            manifest->size = 0;
            break;
        }
        assert_int_equal(sr_manifest_sign(manifest, world.secret->signing_seed, &out, sha256, &err),
                         SR_INVALID);
        assert_int_equal(out.size, 0);
        assert_int_equal(sign_packed(manifest, &err), SR_CORRUPT);
        assert_text(err, "malformed: ");
        sr_manifest_builder_close(&builder);
    }
}

static void unsupported_formats_are_rejected(void **state)
{
    (void)state;
    struct sr_manifest_builder builder;
    struct sr_err err = {0};
    uint8_t value[] = {1};
    ProtobufCMessageUnknownField unknown = {
        .tag = 99, .wire_type = PROTOBUF_C_WIRE_TYPE_VARINT, .len = 1, .data = value};
    world.info.header.revision = 40;
    fill(&builder, 4, NULL);
    builder.manifest.compatible = 1; /* may be ignored */
    assert_ok(sign_packed(&builder.manifest, &err), &err);
    builder.manifest.incompatible = 1;
    assert_int_equal(sign_packed(&builder.manifest, &err), SR_FORMAT);
    assert_text(err, "it has format 1 with features 0x1, which this version does not support");
    builder.manifest.incompatible = 0;
    builder.manifest.format = 3;
    assert_int_equal(sign_packed(&builder.manifest, &err), SR_FORMAT);
    builder.manifest.format = SR_MANIFEST_FORMAT;
    builder.manifest.base.n_unknown_fields = 1;
    builder.manifest.base.unknown_fields = &unknown;
    assert_int_equal(sign_packed(&builder.manifest, &err), SR_FORMAT);
    assert_text(err, "a field that this version does not support");
    builder.manifest.base.n_unknown_fields = 0;
    sr_manifest_builder_close(&builder);
}

/* ---- Matching a manifest to its archive ---- */

static void an_archive_must_match_its_manifest(void **state)
{
    (void)state;
    struct file file = full_of(7, NULL);
    struct sr_manifest *manifest = opened(&file);
    struct sr_archive_info info = world.info;
    struct sr_err err = {0};
    assert_ok(sr_manifest_check_info(manifest, &info, &err), &err);
    info.header.id[3] ^= 1;
    assert_int_equal(sr_manifest_check_header(manifest, &info.header, &err), SR_REJECTED);
    assert_text(err, "swapped: 1234abcd00000001/full/0000000007-70.sra is not the archive of "
                     "its manifest: archive ID mismatch");
    info = world.info;
    info.header.cluster_id++;
    assert_int_equal(sr_manifest_check_header(manifest, &info.header, &err), SR_REJECTED);
    info = world.info;
    info.header.kind = SR_ARCHIVE_INCREMENTAL;
    assert_int_equal(sr_manifest_check_header(manifest, &info.header, &err), SR_REJECTED);
    info = world.info;
    info.header.index++;
    assert_int_equal(sr_manifest_check_header(manifest, &info.header, &err), SR_REJECTED);
    info = world.info;
    info.keyed_content[0] ^= 1;
    assert_int_equal(sr_manifest_check_info(manifest, &info, &err), SR_REJECTED);
    assert_text(err, "content mismatch");
    info = world.info;
    info.keyed_state[31] ^= 1;
    assert_int_equal(sr_manifest_check_info(manifest, &info, &err), SR_REJECTED);
    assert_text(err, "state hash mismatch");

    uint64_t size = world.digests.bytes;
    assert_ok(sr_manifest_check_size(manifest, size, &err), &err);
    assert_int_equal(sr_manifest_check_size(manifest, size - 1, &err), SR_CORRUPT);
    assert_text(err, "truncated: 1234abcd00000001/full/0000000007-70.sra has 16777220 bytes, "
                     "but its manifest records 16777221");
    assert_int_equal(sr_manifest_check_size(manifest, size + 1, &err), SR_CORRUPT);
    assert_text(err, "edited: ");
    sr_manifest_free(manifest);
    sr_buf_close(&file.bytes);
}

/* ---- Names ---- */

static void object_names_are_parsed_strictly(void **state)
{
    (void)state;
    struct sr_object_parts parts;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(CLUSTER, SR_ARCHIVE_INCREMENTAL, 12, 345, SR_OBJECT_ARCHIVE, name);
    assert_string_equal(name, "1234abcd00000001/incremental/0000000012-345.sra");
    assert_true(sr_object_parse(name, &parts));
    assert_true(parts.cluster_id == CLUSTER && parts.kind == SR_ARCHIVE_INCREMENTAL &&
                parts.type == SR_OBJECT_ARCHIVE && parts.sequence == 12 && parts.revision == 345);
    sr_object_name(UINT64_MAX, SR_ARCHIVE_FULL, 9999999999, INT64_MAX, SR_OBJECT_MANIFEST, name);
    assert_true(sr_object_parse(name, &parts));
    assert_true(parts.cluster_id == UINT64_MAX && parts.kind == SR_ARCHIVE_FULL &&
                parts.type == SR_OBJECT_MANIFEST && parts.sequence == 9999999999 &&
                parts.revision == INT64_MAX);
    sr_object_prefix(CLUSTER, SR_ARCHIVE_FULL, name);
    assert_string_equal(name, "1234abcd00000001/full/");
    sr_test_result_name(1, 7, name);
    assert_string_equal(name, "0000000000000001/restore-tests/0000000007.srp");
    const char *bad[] = {"",
                         "x",
                         "1234abcd00000001/incremental/12-345.sra",
                         "1234abcd00000001/incremental/0000000012-345.srx",
                         "1234abcd00000001/incremental/0000000012-0345.sra",
                         "1234ABCD00000001/incremental/0000000012-345.sra",
                         "1234abcd00000001/change/0000000012-345.sra",
                         "1234abcd00000001/incremental/0000000000-345.sra",
                         "1234abcd00000001/incremental/0000000012-0.sra",
                         "1234abcd00000001/incremental/0000000012--5.sra",
                         "1234abcd00000001/incremental/0000000012-.sra",
                         "1234abcd00000001/incremental/0000000012-9223372036854775808.sra",
                         "1234abcd00000001/incremental/0000000012-18446744073709551617.sra",
                         "1234abcd00000001/incremental/10000000012-345.sra",
                         "1234abcd/incremental/0000000012-345.sra",
                         "1234abcd00000001/incremental/0000000012-345.sra.part",
                         "../1234abcd00000001/incremental/0000000012-345.sra",
                         "1234abcd00000001/restore-tests/0000000012.srp"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_false(sr_object_parse(bad[i], &parts));
    }
}

/* ---- Chains ---- */

enum { LINKS = 6 };

struct set {
    struct file files[LINKS];
    struct sr_manifest *list[LINKS + 1];
    size_t count;
};

/* Opens the manifests in shuffled order, except those whose bit is set in @missing. */
static void set_open(struct set *set, unsigned missing)
{
    static const size_t order[LINKS] = {3, 0, 5, 1, 4, 2};
    set->count = 0;
    for (size_t i = 0; i < LINKS; i++) {
        if ((missing & 1u << order[i]) == 0) {
            set->list[set->count++] = opened(&set->files[order[i]]);
        }
    }
}

static void set_release(struct set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        sr_manifest_free(set->list[i]);
    }
    set->count = 0;
}

static void set_close(struct set *set)
{
    set_release(set);
    for (size_t i = 0; i < LINKS; i++) {
        sr_buf_close(&set->files[i].bytes);
    }
}

/* Makes sequences 1 to 6. The claim for 3 was taken over, so 4 follows 2. */
static void fill_incrementals(struct set *set, uint64_t oldest)
{
    memset(set, 0, sizeof(*set));
    for (uint64_t i = 0; i < LINKS; i++) {
        const struct file *previous = i == 0 ? NULL : &set->files[i == 3 ? 1 : i - 1];
        set->files[i] = incremental_of(i + 1, previous, oldest > i + 1 ? 0 : oldest);
    }
}

static void check_chain(struct set *set, const char *sequences, size_t missing)
{
    struct sr_manifest_chain chain = {0};
    struct sr_err err = {0};
    char text[64] = "";
    assert_ok(sr_manifest_chain_check(set->list, set->count, &chain, &err), &err);
    for (size_t i = 0; i < chain.count; i++) {
        size_t used = strlen(text);
        (void)snprintf(text + used, sizeof(text) - used, "%s%d", i == 0 ? "" : " ",
                       (int)set->list[i]->body->sequence);
    }
    assert_string_equal(text, sequences);
    assert_int_equal(chain.missing, missing);
}

static void incrementals_form_a_chain(void **state)
{
    (void)state;
    struct set set;
    fill_incrementals(&set, 1);
    set_open(&set, 0);
    check_chain(&set, "1 2 4 5 6", 0);
    assert_int_equal(set.list[5]->body->sequence, 3); /* not in the chain, but still in the list */
    set_release(&set);
    set_open(&set, 1u << 2);
    check_chain(&set, "1 2 4 5 6", 0);
    set_release(&set);
    /* The oldest were pruned after the newest was made. That is reported, but is not an error. */
    set_open(&set, 1u << 0);
    check_chain(&set, "2 4 5 6", 1);
    set_release(&set);
    set_open(&set, 1u << 0 | 1u << 1 | 1u << 2 | 1u << 3);
    check_chain(&set, "5 6", 1);
    set_close(&set);
    /* It was pruned before the newest was made, so nothing is missing. */
    fill_incrementals(&set, 2);
    set_open(&set, 1u << 0);
    check_chain(&set, "2 4 5 6", 0);
    set_close(&set);
    /* Pruning deleted 4 but failed to delete the older ones. They are not needed, so this is not a
     * gap. */
    fill_incrementals(&set, 5);
    set_open(&set, 1u << 3);
    check_chain(&set, "5 6", 0);
    set_close(&set);
}

static void a_chain_with_a_gap_is_rejected(void **state)
{
    (void)state;
    struct set set;
    struct sr_manifest_chain chain;
    static const unsigned holes[] = {1, 3, 4};
    fill_incrementals(&set, 1);
    for (size_t i = 0; i < 3; i++) {
        struct sr_err err = {0};
        char text[64];
        set_open(&set, 1u << holes[i]);
        assert_int_equal(sr_manifest_chain_check(set.list, set.count, &chain, &err), SR_CORRUPT);
        (void)snprintf(text, sizeof(text), "truncated: incremental backup %u is missing",
                       holes[i] + 1);
        assert_text(err, text);
        set_release(&set);
    }
    set_close(&set);
}

static void a_chain_with_mismatched_manifests_is_rejected(void **state)
{
    (void)state;
    struct set set;
    struct sr_manifest_chain chain;
    struct sr_err err = {0};
    fill_incrementals(&set, 1);
    /* Sequence 5 is signed again with different content, but 6 links to the original. */
    sr_buf_close(&set.files[4].bytes);
    world.info.versions++;
    set.files[4] = incremental_of(5, &set.files[3], 1);
    set_open(&set, 0);
    assert_int_equal(sr_manifest_chain_check(set.list, set.count, &chain, &err), SR_CORRUPT);
    assert_text(err, "reordered: manifest 6 follows a different manifest 5 than the stored one");
    /* Two manifests have the same sequence. */
    struct file twice = incremental_of(6, &set.files[4], 1);
    set.list[set.count++] = opened(&twice);
    assert_int_equal(sr_manifest_chain_check(set.list, set.count, &chain, &err), SR_REJECTED);
    assert_text(err, "swapped: there are two manifests of sequence 6");
    set_release(&set);
    sr_buf_close(&twice.bytes);
    /* A full backup is among the incremental ones. */
    set_open(&set, 1u << 2);
    struct file full = full_of(3, NULL);
    set.list[set.count++] = opened(&full);
    assert_int_equal(sr_manifest_chain_check(set.list, set.count, &chain, &err), SR_REJECTED);
    assert_text(err, "foreign: ");
    set_release(&set);
    sr_buf_close(&full.bytes);
    assert_int_equal(sr_manifest_chain_check(NULL, 0, &chain, &err), SR_NOT_FOUND);
    set_close(&set);
}

static void a_chain_with_decreasing_revisions_is_rejected(void **state)
{
    (void)state;
    struct sr_manifest_chain chain;
    struct sr_manifest_builder builder;
    struct sr_err err = {0};
    struct file later = full_of(5, NULL); /* at revision 50 */
    world.info.header.revision = 40;
    fill(&builder, 6, &later);
    struct file newest = signed_by(world.secret, &builder);
    struct sr_manifest *list[] = {opened(&newest), opened(&later)};
    assert_int_equal(sr_manifest_chain_check(list, 2, &chain, &err), SR_CORRUPT);
    assert_text(err, "reordered: manifest 6 ends at an earlier revision than manifest 5, which it");
    sr_manifest_free(list[0]);
    sr_manifest_free(list[1]);
    sr_buf_close(&later.bytes);
    sr_buf_close(&newest.bytes);
}

/* The chain is 1, 2, 3, 5, 6; the claim for 4 was taken over. Manifest 6 lists 1, 3, and 5 as
 * kept. */
static void fill_full(struct set *set)
{
    struct sr_manifest_builder builder;
    Strongroom__ManifestLink links[2];
    Strongroom__ManifestLink *kept[2] = {&links[0], &links[1]};
    memset(set, 0, sizeof(*set));
    for (uint64_t i = 0; i < LINKS - 1; i++) {
        set->files[i] = full_of(i + 1, i == 0 ? NULL : &set->files[i == 4 ? 2 : i - 1]);
    }
    world.info.header.revision = 60;
    fill(&builder, 6, &set->files[4]);
    for (size_t i = 0; i < 2; i++) {
        strongroom__manifest_link__init(&links[i]);
        links[i].sequence = 1 + 2 * i;
        links[i].sha256 = (ProtobufCBinaryData){32, set->files[2 * i].sha256};
    }
    builder.manifest.kept = kept;
    builder.manifest.n_kept = 2;
    set->files[5] = signed_by(world.secret, &builder);
}

static void the_newest_manifest_lists_the_kept_full_backups(void **state)
{
    (void)state;
    struct set set;
    fill_full(&set);
    set_open(&set, 1u << 1); /* 2 was pruned before */
    check_chain(&set, "1 3 5 6", 0);
    assert_int_equal(set.list[4]->body->sequence, 4);
    set_release(&set);
    set_open(&set,
             1u << 1 | 1u << 2); /* 3 was deleted later: reported, but nothing depends on it */
    check_chain(&set, "1 5 6", 1);
    set_release(&set);
    /* 3 exists, but with different content. */
    sr_buf_close(&set.files[2].bytes);
    world.info.versions++;
    set.files[2] = full_of(3, &set.files[1]);
    set_open(&set, 1u << 1);
    struct sr_manifest_chain chain;
    struct sr_err err = {0};
    assert_int_equal(sr_manifest_chain_check(set.list, set.count, &chain, &err), SR_CORRUPT);
    assert_text(err, "reordered: manifest 6 follows a different manifest 3");
    set_close(&set);
}

/* ---- Key rotation chains ---- */

enum { KEYS = 4 };

/* The secrets and catalog of a cluster that has rotated its backup secret three times. */
struct rotations {
    struct sr_backup_secret *secrets[KEYS];
    uint8_t signatures[KEYS][SR_SIGNATURE_BYTES];
    Strongroom__BackupRetiredKey retired[KEYS];
    Strongroom__BackupRetiredKey *list[KEYS];
    Strongroom__BackupCatalog catalog;
};

static void rotations_open(struct rotations *rotations)
{
    struct sr_err err = {0};
    strongroom__backup_catalog__init(&rotations->catalog);
    for (size_t i = 0; i < KEYS; i++) {
        assert_ok(sr_backup_secret_generate(&rotations->secrets[i], &err), &err);
    }
    for (size_t i = 0; i + 1 < KEYS; i++) {
        Strongroom__BackupRetiredKey *retired = rotations->list[i] = &rotations->retired[i];
        assert_ok(sr_rotation_chain_sign(rotations->secrets[i]->signing_seed,
                                         rotations->secrets[i + 1]->public_key,
                                         rotations->signatures[i], &err),
                  &err);
        strongroom__backup_retired_key__init(retired);
        retired->public_key = (ProtobufCBinaryData){32, rotations->secrets[i]->public_key};
        retired->signature = (ProtobufCBinaryData){SR_SIGNATURE_BYTES, rotations->signatures[i]};
    }
    rotations->catalog.retired_keys = rotations->list;
    rotations->catalog.n_retired_keys = KEYS - 1;
}

static struct sr_manifest *sign_with(const struct rotations *rotations, size_t signer)
{
    struct sr_manifest_builder builder;
    fill(&builder, 7, NULL);
    sr_signers_fill(&builder, &rotations->catalog, rotations->secrets[signer]->public_key);
    struct file file = signed_by(rotations->secrets[signer], &builder);
    struct sr_manifest *manifest = opened(&file);
    sr_buf_close(&file.bytes);
    return manifest;
}

static void retired_keys_form_a_signed_chain(void **state)
{
    (void)state;
    struct rotations rotations = {0};
    rotations_open(&rotations);
    for (size_t signer = 0; signer < KEYS; signer++) {
        struct sr_manifest *manifest = sign_with(&rotations, signer);
        assert_int_equal(manifest->body->n_retired_keys, signer);
        for (size_t key = 0; key < KEYS; key++) {
            assert_int_equal(
                sr_signers_include(sr_signers_of(manifest), rotations.secrets[key]->public_key),
                key < signer);
        }
        assert_false(sr_signers_include(sr_signers_of(manifest), world.other_secret->public_key));
        sr_manifest_free(manifest);
    }
    /* An invalid signature breaks the chain: keys before that link are not included. */
    rotations.signatures[1][5] ^= 1;
    struct sr_manifest *manifest = sign_with(&rotations, 3);
    assert_true(sr_signers_include(sr_signers_of(manifest), rotations.secrets[2]->public_key));
    assert_false(sr_signers_include(sr_signers_of(manifest), rotations.secrets[1]->public_key));
    assert_false(sr_signers_include(sr_signers_of(manifest), rotations.secrets[0]->public_key));
    sr_manifest_free(manifest);
    for (size_t i = 0; i < KEYS; i++) {
        sr_backup_secret_free(rotations.secrets[i]);
    }
}

/* ---- Restore test results ---- */

static void a_restore_test_result_needs_a_trusted_signer(void **state)
{
    (void)state;
    static char target[] = "elsewhere";
    static char tester[] = "test-host";
    uint8_t keys[2][SR_SIGNING_BYTES];
    Strongroom__RestoreTestResult result = STRONGROOM__RESTORE_TEST_RESULT__INIT;
    Strongroom__RestoreTestResult *read = NULL;
    struct sr_buf file = {0};
    struct sr_err err = {0};
    result.format = SR_MANIFEST_FORMAT;
    result.cluster_id = CLUSTER;
    result.target = target;
    result.tester = tester;
    result.sequence = 7;
    result.revision = 70;
    result.archive_id = (ProtobufCBinaryData){16, world.info.header.id};
    result.manifest_sha256 = (ProtobufCBinaryData){32, world.groups};
    result.state_hash = (ProtobufCBinaryData){32, world.info.state_hash};
    assert_int_equal(sr_test_result_sign(&result, world.recovery->signing_seed, &file, &err),
                     SR_INVALID);
    static char control[] = "a terminal obeys \xc2\x9b";
    result.reason = control;
    assert_int_equal(sr_test_result_sign(&result, world.recovery->signing_seed, &file, &err),
                     SR_INVALID);
    static char reason[] =
        "r\xc3\xa9sum\xc3\x9f \xe2\x80\x99 differs"; /* contains no control characters */
    result.reason = reason;                          /* a failed test needs a reason */
    assert_ok(sr_test_result_sign(&result, world.recovery->signing_seed, &file, &err), &err);
    memcpy(keys[0], world.secret->public_key, 32);
    memcpy(keys[1], world.recovery->public_half.signing_key, 32);
    struct sr_bytes bytes = {file.data, file.size};
    assert_ok(sr_test_result_open(bytes, CLUSTER, (const uint8_t(*)[SR_SIGNING_BYTES])keys, 2,
                                  &read, &err),
              &err);
    assert_string_equal(read->tester, "test-host");
    assert_string_equal(read->reason, reason);
    assert_int_equal(read->sequence, 7);
    strongroom__restore_test_result__free_unpacked(read, NULL);
    assert_int_equal(sr_test_result_open(bytes, CLUSTER, (const uint8_t(*)[SR_SIGNING_BYTES])keys,
                                         1, &read, &err),
                     SR_REJECTED);
    assert_text(err, "foreign: it is signed by SHA256:");
    assert_int_equal(sr_test_result_open(bytes, CLUSTER + 1,
                                         (const uint8_t(*)[SR_SIGNING_BYTES])keys, 2, &read, &err),
                     SR_REJECTED);
    assert_text(err, "foreign: it belongs to cluster");
    for (size_t bit = 0; bit < file.size * 8; bit++) {
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(
            sr_test_result_open(bytes, 0, (const uint8_t(*)[SR_SIGNING_BYTES])keys, 2, &read, &err),
            SR_CORRUPT);
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    /* A result is not accepted as a manifest, nor a manifest as a result. */
    assert_int_equal(open_bytes(file.data, file.size, NULL, &err), SR_CORRUPT);
    sr_buf_close(&file);
    struct file manifest = full_of(4, NULL);
    assert_int_equal(
        sr_test_result_open((struct sr_bytes){manifest.bytes.data, manifest.bytes.size}, 0,
                            (const uint8_t(*)[SR_SIGNING_BYTES])keys, 2, &read, &err),
        SR_CORRUPT);
    sr_buf_close(&manifest.bytes);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_manifest_round_trips),
        TEST(a_manifest_from_another_implementation_is_read),
        TEST(a_manifest_describes_a_backup_of_the_largest_database),
        TEST(bit_flips_are_rejected),
        TEST(every_truncation_is_rejected),
        TEST(an_edited_manifest_is_rejected),
        TEST(a_foreign_manifest_is_rejected),
        TEST(a_swapped_manifest_is_rejected),
        TEST(a_stale_manifest_is_rejected),
        TEST(invalid_fields_are_rejected),
        TEST(unsupported_formats_are_rejected),
        TEST(an_archive_must_match_its_manifest),
        cmocka_unit_test(object_names_are_parsed_strictly),
        TEST(incrementals_form_a_chain),
        TEST(a_chain_with_a_gap_is_rejected),
        TEST(a_chain_with_mismatched_manifests_is_rejected),
        TEST(a_chain_with_decreasing_revisions_is_rejected),
        TEST(the_newest_manifest_lists_the_kept_full_backups),
        TEST(retired_keys_form_a_signed_chain),
        TEST(a_restore_test_result_needs_a_trusted_signer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
