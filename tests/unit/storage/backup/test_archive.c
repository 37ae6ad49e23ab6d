/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the archive format: round trips, and detection of any modification.
 */
#include <openssl/evp.h>
#include <zstd.h>

#include "storage/backup/archive_digest.h"
#include "storage/snapshot/format.h"
#include "tests/unit/storage/archive_fixture.h"
#include "tests/unit/storage/backup_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"
#include "tests/wrap.h"

#define BLOCK_BYTES (SR_ARCHIVE_PREFIX_BYTES + SR_ARCHIVE_BLOCK_BYTES + SR_AEAD_TAG_BYTES)

/* Returns the offset of the first block. */
static size_t header_size(const struct sr_buf *archive)
{
    return SR_ARCHIVE_HEADER_BYTES + sr_get_u32(archive->data + SR_ARCHIVE_CONTEXT_BYTES);
}

static void assert_rejected(const struct sr_buf *archive)
{
    struct sr_archive_info info;
    struct sr_err err = {0};
    int rc = archive_verify(archive_of(archive), &info, &err);

    assert_true(rc == SR_CORRUPT || rc == SR_FORMAT || rc == SR_KEY);
    assert_true(strlen(err.text) > 0);
}

static void assert_rejected_with(const struct sr_buf *archive, const char *text)
{
    struct sr_archive_info info;
    struct sr_err err = {0};

    assert_int_equal(archive_verify(archive_of(archive), &info, &err), SR_CORRUPT);
    assert_string_equal(err.text, text);
}

static struct sr_buf copy_of(const struct sr_buf *archive)
{
    struct sr_buf copy = {0};

    sr_buf_append(&copy, archive->data, archive->size);
    return copy;
}

/* ---- Intact archives ---- */

static void a_full_archive_contains_the_snapshot_stream(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_info written;
    struct sr_archive_info read = {0};
    struct sr_snapshot_reader *snapshot = NULL;
    struct sr_archive_reader *reader = NULL;
    struct sr_snapshot_chunk wanted = {0};
    struct sr_snapshot_chunk chunk = {0};
    struct sr_err err = {0};
    archive_fill(fixture, 1, 300);
    struct sr_buf archive = archive_full(fixture, &written);
    struct archive_bytes from = {.bytes = archive_of(&archive), .read_bytes_max = 7};
    struct sr_archive_source source = {.get = archive_get, .arg = &from};
    fixture_ok(sr_snapshot_reader_open_backup(fixture->store, FIXTURE_CLUSTER, &snapshot, &err),
               &err);
    fixture_ok(sr_archive_reader_open(&source, &archive_keys, &reader, &err), &err);
    while (!wanted.last) {
        fixture_ok(sr_snapshot_reader_next(snapshot, &wanted, &err), &err);
        fixture_ok(sr_archive_reader_next(reader, &chunk, &err), &err);
        assert_int_equal(chunk.number, wanted.number);
        assert_int_equal(chunk.last, wanted.last);
        assert_true(sr_bytes_equal(chunk.data, wanted.data));
        assert_memory_equal(chunk.content, wanted.content, sizeof(chunk.content));
    }
    assert_int_equal(sr_archive_reader_next(reader, &chunk, &err), SR_NOT_FOUND);
    sr_archive_reader_info(reader, &read);
    assert_int_equal(read.chunks, written.chunks);
    assert_int_equal(read.versions, written.versions);
    assert_int_equal(read.requests, written.requests);
    assert_true(read.requests > 0);
    assert_int_equal(read.bytes, archive.size);
    assert_int_equal(read.plain_bytes, written.plain_bytes);
    assert_memory_equal(read.content, wanted.content, sizeof(read.content));
    int64_t revision;
    uint64_t index;
    uint8_t hash[32];
    sr_store_state_hash(fixture->store, hash, &revision, &index);
    assert_memory_equal(read.state_hash, hash, sizeof(hash));
    assert_int_equal(read.header.kind, SR_ARCHIVE_FULL);
    assert_int_equal(read.header.cluster_id, FIXTURE_CLUSTER);
    assert_int_equal(read.header.revision, revision);
    assert_int_equal(read.header.index, index);
    assert_int_equal(read.header.term, COMMANDS_TERM);
    sr_archive_reader_close(reader);
    sr_snapshot_reader_close(snapshot);
    sr_buf_close(&archive);
}

/* Puts values with four bits of entropy per byte. They have no repetitions, so only a level with
 * entropy coding halves them. */
static void put_texts(struct fixture *fixture, const char *prefix, int count)
{
    char key[32];
    char value[801] = {0};
    for (int i = 0; i < count; i++) {
        sr_random_bytes(value, sizeof(value) - 1);
        for (size_t at = 0; at < sizeof(value) - 1; at++) {
            value[at] = (char)('a' + (value[at] & 15));
        }
        (void)snprintf(key, sizeof(key), "%s/%d", prefix, i);
        Strongroom__Command command = *encrypted(fixture, put_text(key, value));
        (void)apply(fixture, &command);
        commands_reset();
    }
    fixture_flush(fixture);
}

static unsigned ended_frames;

WRAP(size_t, ZSTD_compressStream2,
     (ZSTD_CCtx * context, ZSTD_outBuffer *out, ZSTD_inBuffer *in, ZSTD_EndDirective how));
size_t __wrap_ZSTD_compressStream2(ZSTD_CCtx *context, ZSTD_outBuffer *out, ZSTD_inBuffer *in,
                                   ZSTD_EndDirective how)
{
    size_t left = __real_ZSTD_compressStream2(context, out, in, how);
    ended_frames += how == ZSTD_e_end && left == 0;
    return left;
}

static void only_encrypted_values_get_a_frame_with_little_compression(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    struct sr_err err = {0};
    put_texts(fixture, "p/1", 1000);
    put_texts(fixture, "plain", 1000);
    ended_frames = 0;
    struct sr_buf archive = archive_full(fixture, &info);
    assert_int_equal(ended_frames, 3);
    assert_in_range(archive.size, 1000 * (800 + 400), 1000 * (900 + 600));
    fixture_ok(archive_verify(archive_of(&archive), &info, &err), &err);
    assert_int_equal(info.versions, 2000);
    sr_buf_close(&archive);
}

static bool has_secret(struct sr_bytes data)
{
    static const uint8_t secret[SR_BACKUP_SECRET_BYTES] = {[0 ... SR_BACKUP_SECRET_BYTES - 1] =
                                                               0x5a};
    return memmem(data.data, data.size, secret, sizeof(secret)) != NULL;
}

/* Decrypting an archive must not reveal the cluster's signing key. */
static void archives_do_not_contain_the_backup_secret(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    struct sr_archive_reader *reader = NULL;
    struct sr_snapshot_reader *snapshot = NULL;
    struct sr_snapshot_chunk chunk = {0};
    struct sr_err err = {0};
    (void)applied(fixture, init_backup(0x5a));
    (void)apply(fixture, put_text("k", "v"));
    fixture_flush(fixture);
    fixture_ok(sr_snapshot_reader_open(fixture->store, &snapshot, &err), &err);
    fixture_ok(sr_snapshot_reader_next(snapshot, &chunk, &err), &err);
    assert_true(has_secret(chunk.data)); /* a Raft snapshot does contain it */
    sr_snapshot_reader_close(snapshot);
    struct sr_buf archives[] = {archive_full(fixture, &info),
                                archive_incremental(fixture, 1, 0, &info)};
    for (size_t i = 0; i < 2; i++) {
        struct archive_bytes from = {.bytes = archive_of(&archives[i])};
        struct sr_archive_source source = {.get = archive_get, .arg = &from};
        fixture_ok(sr_archive_reader_open(&source, &archive_keys, &reader, &err), &err);
        for (chunk.last = false; !chunk.last;) {
            fixture_ok(sr_archive_reader_next(reader, &chunk, &err), &err);
            assert_false(has_secret(chunk.data));
        }
        sr_archive_reader_close(reader);
        sr_buf_close(&archives[i]);
    }
}

static void the_header_is_readable_without_keys(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    struct sr_archive_header header = {0};
    struct sr_err err = {0};
    archive_fill(fixture, 2, 20);
    struct sr_buf archive = archive_incremental(fixture, 3, 0, &info);
    fixture_ok(sr_archive_peek(archive.data, archive.size, &header, &err), &err);
    assert_int_equal(header.kind, SR_ARCHIVE_INCREMENTAL);
    assert_int_equal(header.since, 3);
    assert_int_equal(header.revision, sr_store_revision(fixture->store));
    assert_memory_equal(header.id, info.header.id, sizeof(header.id));
    assert_int_equal(sr_archive_peek(archive.data, SR_ARCHIVE_HEADER_BYTES - 1, &header, &err),
                     SR_CORRUPT);
    archive.data[8 + 3] = 3; /* its format */
    assert_int_equal(sr_archive_peek(archive.data, archive.size, &header, &err), SR_FORMAT);
    archive.data[8 + 3] = 1;
    assert_int_equal(sr_archive_peek(archive.data, archive.size, &header, &err), SR_FORMAT);
    assert_non_null(strstr(err.text, "strongroom cluster import-etcd"));
    archive.data[8 + 3] = 2;
    archive.data[8 + 4 + 4] = 1; /* an incompatible feature */
    assert_int_equal(sr_archive_peek(archive.data, archive.size, &header, &err), SR_FORMAT);
    assert_string_equal(err.text, "unsupported archive format 2, features 0x1000000");
    sr_buf_close(&archive);
}

/* Two archives of the same state have unrelated ciphertexts. */
static void each_archive_has_a_unique_ciphertext(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    archive_fill(fixture, 3, 20);
    struct sr_buf a = archive_full(fixture, &info);
    struct sr_buf b = archive_full(fixture, &info);
    size_t same = 0;
    assert_int_equal(a.size, b.size);
    for (size_t i = header_size(&a); i < a.size; i++) {
        same += a.data[i] == b.data[i];
    }
    assert_true(same < (a.size - header_size(&a)) / 64 + 16);
    sr_buf_close(&a);
    sr_buf_close(&b);
}

static int fail_later(void *arg, const void *data, size_t size, struct sr_err *err)
{
    size_t *left = arg;

    (void)data;
    if (*left < size) {
        return sr_err_set(err, SR_NETWORK, "the target is gone");
    }
    *left -= size;
    return SR_OK;
}

static void a_sink_error_aborts_the_write(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_options options = {.keys = &archive_keys};
    struct sr_archive_info info;
    struct sr_err err = {0};
    archive_fill(fixture, 4, 120);
    struct sr_buf archive = archive_full(fixture, &info);
    for (size_t left = 0; left < archive.size; left += 100 + archive.size / 40) {
        size_t capacity = left;
        struct sr_archive_sink sink = {.put = fail_later, .arg = &capacity};
        assert_int_equal(sr_archive_write_full(fixture->store, &options, &sink, &info, &err),
                         SR_NETWORK);
        assert_string_equal(err.text, "write an archive: the target is gone");
    }
    sr_buf_close(&archive); /* the failures left nothing pinned: */
    archive = archive_full(fixture, &info);
    sr_buf_close(&archive);
}

static void digests_cover_the_archive_and_each_group(void **state)
{
    static uint8_t data[SR_ARCHIVE_GROUP_BYTES * 2 + 12345];
    struct sr_buf passed = {0};
    struct sr_archive_sink next = {.put = archive_put, .arg = &passed};
    struct sr_archive_digest *digest = sr_archive_digest_new(&next);
    const struct sr_archive_sink *sink = sr_archive_digest_sink(digest);
    struct sr_archive_digests digests = {0};
    struct sr_err err = {0};
    uint8_t expected[EVP_MAX_MD_SIZE];
    (void)state;
    for (size_t i = 0; i < sizeof(data); i++) {
        data[i] = (uint8_t)(i * 7 + (i >> 9));
    }
    for (size_t at = 0, size = 1; at < sizeof(data); at += size, size = size * 3 + 1) {
        size = size < sizeof(data) - at ? size : sizeof(data) - at;
        fixture_ok(sink->put(sink->arg, data + at, size, &err), &err);
    }
    fixture_ok(sr_archive_digest_end(digest, &digests, &err), &err);
    assert_int_equal(digests.bytes, sizeof(data));
    assert_int_equal(passed.size, sizeof(data));
    assert_memory_equal(passed.data, data, sizeof(data));
    assert_int_equal(digests.group_count, 3);
    for (size_t i = 0; i < 3; i++) {
        size_t size = i < 2 ? SR_ARCHIVE_GROUP_BYTES : 12345;
        assert_int_equal(
            EVP_Digest(data + i * SR_ARCHIVE_GROUP_BYTES, size, expected, NULL, EVP_sha256(), NULL),
            1);
        assert_memory_equal(digests.groups + i * SR_ARCHIVE_DIGEST_BYTES, expected,
                            SR_ARCHIVE_DIGEST_BYTES);
    }
    sr_archive_digest_free(digest);
    sr_buf_close(&passed);
}

/* ---- Corrupt archives ---- */

/* Tries 2,000 bit flips and truncations. */
static void sweep(const struct sr_buf *archive, uint64_t seed)
{
    struct sr_buf corrupt = copy_of(archive);

    for (unsigned i = 0; i < 1500; i++) { /* first each bit of the header, then anywhere */
        size_t bit = i < 8 * SR_ARCHIVE_HEADER_BYTES ? i : below(&seed, archive->size * 8);
        corrupt.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_rejected(&corrupt);
        corrupt.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    for (unsigned i = 0; i < 500; i++) { /* each of the last 100 lengths, then random ones */
        corrupt.size = i < 100 ? archive->size - 1 - i : below(&seed, archive->size);
        assert_rejected(&corrupt);
    }
    sr_buf_close(&corrupt);
}

static void every_bit_flip_and_truncation_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    struct sr_err err = {0};
    archive_fill(fixture, 5, 45);
    struct sr_buf full = archive_full(fixture, &info);
    struct sr_buf incremental = archive_incremental(fixture, 4, 0, &info);
    sweep(&full, 1);
    sweep(&incremental, 2);
    fixture_ok(archive_verify(archive_of(&full), &info, &err), &err);
    fixture_ok(archive_verify(archive_of(&incremental), &info, &err), &err);
    sr_buf_close(&full);
    sr_buf_close(&incremental);
}

/* Returns an archive of at least four blocks. */
static struct sr_buf make_long(struct fixture *fixture, uint64_t seed)
{
    struct sr_archive_info info;

    for (int i = 0; i < 6; i++) {
        (void)apply(fixture, archive_large(&seed, 700000));
        commands_reset();
    }
    fixture_flush(fixture);
    struct sr_buf archive = archive_full(fixture, &info);
    assert_true(archive.size > header_size(&archive) + 3 * BLOCK_BYTES);
    return archive;
}

static void corruption_at_block_boundaries_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_buf archive = make_long(fixture, 6);
    size_t start = header_size(&archive);

    for (size_t block = 0; block < 4; block++) {
        size_t at = start + block * BLOCK_BYTES;
        for (size_t byte = at - 3; byte < at + 6; byte++) {
            archive.data[byte] ^= 0x80;
            assert_rejected(&archive);
            archive.data[byte] ^= 0x80;
        }
    }
    struct sr_buf cut = copy_of(&archive);
    for (size_t block = 0; block < 4; block++) {
        cut.size = start + block * BLOCK_BYTES;
        assert_rejected(&cut);
    }
    cut.size = start + 2 * BLOCK_BYTES;
    assert_rejected_with(&cut, "read an archive: block 2: it is truncated");
    sr_buf_close(&cut);
    sr_buf_close(&archive);
}

static void swap_bytes(uint8_t *a, uint8_t *b, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = a[i];
        a[i] = b[i];
        b[i] = byte;
    }
}

static void reordered_blocks_are_rejected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_buf archive = make_long(fixture, 7);
    struct sr_buf other = make_long(fixture, 8);
    size_t start = header_size(&archive);
    uint8_t *blocks = archive.data + start;
    struct sr_archive_info info;
    struct sr_err err = {0};

    swap_bytes(blocks, blocks + BLOCK_BYTES, BLOCK_BYTES); /* reordered */
    assert_rejected_with(&archive, "read an archive: block 0: authentication failed");
    swap_bytes(blocks, blocks + BLOCK_BYTES, BLOCK_BYTES);
    swap_bytes(blocks + BLOCK_BYTES, other.data + start + BLOCK_BYTES,
               BLOCK_BYTES); /* from another archive */
    assert_rejected_with(&archive, "read an archive: block 1: authentication failed");
    assert_rejected_with(&other, "read an archive: block 1: authentication failed");
    swap_bytes(blocks + BLOCK_BYTES, other.data + start + BLOCK_BYTES, BLOCK_BYTES);
    swap_bytes(archive.data, other.data, start); /* all blocks from another archive */
    assert_rejected_with(&archive, "read an archive: block 0: authentication failed");
    swap_bytes(archive.data, other.data, start);
    blocks[BLOCK_BYTES] |= 0x80; /* flag it as the last block, to hide a truncation */
    archive.size = start + 2 * BLOCK_BYTES;
    assert_rejected_with(&archive, "read an archive: block 1: authentication failed");
    blocks[BLOCK_BYTES] &= 0x7f;

    struct sr_buf without = {0}; /* a block is missing */
    sr_buf_append(&without, other.data, start + BLOCK_BYTES);
    sr_buf_append(&without, other.data + start + 2 * BLOCK_BYTES,
                  other.size - start - 2 * BLOCK_BYTES);
    assert_rejected_with(&without, "read an archive: block 1: authentication failed");
    sr_buf_clear(&without); /* a block is repeated */
    sr_buf_append(&without, other.data, start + BLOCK_BYTES);
    sr_buf_append(&without, other.data + start, other.size - start);
    assert_rejected_with(&without, "read an archive: block 1: authentication failed");
    sr_buf_close(&without);
    fixture_ok(archive_verify(archive_of(&other), &info, &err), &err);
    sr_buf_close(&archive);
    sr_buf_close(&other);
}

static void trailing_data_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    archive_fill(fixture, 9, 30);
    struct sr_buf a = archive_full(fixture, &info);
    struct sr_buf b = archive_full(fixture, &info);
    struct sr_buf joined = copy_of(&a);
    sr_buf_append(&joined, b.data, b.size);
    assert_rejected_with(&joined, "read an archive: trailing data after its end");
    joined.size = a.size;
    sr_buf_append(&joined, b.data + header_size(&b), b.size - header_size(&b));
    assert_rejected_with(&joined, "read an archive: trailing data after its end");
    joined.size = a.size;
    sr_buf_append_u8(&joined, 0);
    assert_rejected_with(&joined, "read an archive: trailing data after its end");
    sr_buf_close(&joined);
    sr_buf_close(&a);
    sr_buf_close(&b);
}

static void a_wrong_key_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    struct sr_err err = {0};
    archive_fill(fixture, 10, 10);
    struct sr_buf archive = archive_full(fixture, &info);
    archive_wrapping_key[0] ^= 1;
    assert_int_equal(archive_verify(archive_of(&archive), &info, &err), SR_KEY);
    archive_wrapping_key[0] ^= 1;
    fixture_ok(archive_verify(archive_of(&archive), &info, &err), &err);
    sr_buf_close(&archive);
}

/* ---- Authentic archives with invalid content ---- */

/* Returns a correctly encrypted archive whose only block is @frame. */
static struct sr_buf encrypt_frame(const struct sr_archive_header *header, struct sr_bytes frame)
{
    static const uint8_t salt[SR_SALT_BYTES];
    static const uint8_t archive_key[SR_KEY_BYTES] = {9};
    struct sr_archive_cipher cipher = {0};
    struct sr_buf archive = {0};
    struct sr_buf wrapped = {0};
    struct sr_err err = {0};
    sr_archive_header_pack(header, salt, &archive);
    fixture_ok(
        archive_wrap(archive_wrapping_key, archive_key, archive_of(&archive), &wrapped, &err),
        &err);
    sr_buf_append_u32(&archive, (uint32_t)wrapped.size);
    sr_buf_append(&archive, wrapped.data, wrapped.size);
    sr_buf_close(&wrapped);
    fixture_ok(sr_archive_cipher_init(&cipher, archive_key, archive_of(&archive), &err), &err);
    uint8_t *block =
        sr_buf_extend(&archive, SR_ARCHIVE_PREFIX_BYTES + frame.size + SR_AEAD_TAG_BYTES);
    memcpy(block + SR_ARCHIVE_PREFIX_BYTES, frame.data, frame.size);
    fixture_ok(sr_archive_block_encrypt(&cipher, block, frame.size, true, &err), &err);
    sr_archive_cipher_close(&cipher);
    return archive;
}

/* Returns an archive of @chunks, which holds the chunks (size u32, bytes) and the terminator. */
static struct sr_buf encrypt_chunks(const struct sr_archive_header *header, struct sr_bytes chunks)
{
    /* An uncompressed zstd frame: magic, descriptor (2 MiB window), raw block. */
    const uint8_t start[] = {0x28,
                             0xb5,
                             0x2f,
                             0xfd,
                             0,
                             11 << 3,
                             (uint8_t)(chunks.size << 3 | 1),
                             (uint8_t)(chunks.size >> 5),
                             (uint8_t)(chunks.size >> 13)};
    struct sr_buf frame = {0};
    assert_true(chunks.size < 128 * 1024);
    sr_buf_append(&frame, start, sizeof(start));
    sr_buf_append(&frame, chunks.data, chunks.size);
    struct sr_buf archive = encrypt_frame(header, archive_of(&frame));
    sr_buf_close(&frame);
    return archive;
}

/* Input must not reach libzstd's decoders for legacy formats. */
static void non_standard_zstd_frames_are_rejected(void **state)
{
    static const struct sr_archive_header header = {
        .kind = SR_ARCHIVE_FULL, .cluster_id = FIXTURE_CLUSTER, .revision = 2, .index = 1};
    static const uint8_t frames[][16] = {{0x27, 0xb5, 0x2f, 0xfd},    /* of zstd 0.7 */
                                         {0x25, 0xb5, 0x2f, 0xfd},    /* of zstd 0.5 */
                                         {0x50, 0x2a, 0x4d, 0x18, 8}, /* a skippable frame */
                                         {0}};
    (void)state;
    for (size_t i = 0; i < sizeof(frames) / sizeof(frames[0]); i++) {
        struct sr_buf archive =
            encrypt_frame(&header, (struct sr_bytes){frames[i], sizeof(frames[i])});
        assert_rejected_with(&archive, "read an archive: block 0: a zstd frame was expected");
        sr_buf_close(&archive);

        /* The same after a valid, empty frame. */
        uint8_t both[9 + sizeof(frames[i])] = {0x28, 0xb5, 0x2f, 0xfd, 0, 11 << 3, 1};
        memcpy(both + 9, frames[i], sizeof(frames[i]));
        archive = encrypt_frame(&header, (struct sr_bytes){both, sizeof(both)});
        assert_rejected_with(&archive, "read an archive: block 0: a zstd frame was expected");
        sr_buf_close(&archive);
    }
    struct sr_buf archive = encrypt_frame(&header, (struct sr_bytes){frames[0], 3});
    assert_rejected_with(&archive, "read an archive: block 0: a zstd frame was expected");
    sr_buf_close(&archive);
}

#define LIST_MAX 16
struct list {
    struct sr_archive_header header;
    struct sr_buf chunks[LIST_MAX];
    size_t count;
};

static void list_read(struct list *list, const struct sr_buf *archive)
{
    struct archive_bytes from = {.bytes = archive_of(archive)};
    struct sr_archive_source source = {.get = archive_get, .arg = &from};
    struct sr_archive_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    struct sr_err err = {0};
    fixture_ok(sr_archive_reader_open(&source, &archive_keys, &reader, &err), &err);
    list->header = *sr_archive_reader_header(reader);
    while (!chunk.last) {
        fixture_ok(sr_archive_reader_next(reader, &chunk, &err), &err);
        assert_true(list->count < LIST_MAX);
        sr_buf_append(&list->chunks[list->count++], chunk.data.data, chunk.data.size);
    }
    sr_archive_reader_close(reader);
}

/* Returns an archive of the chunks whose indexes are in @order, which ends with -1. */
static struct sr_buf list_encrypt(const struct list *list, const int *order)
{
    struct sr_buf plain = {0};
    uint8_t content[SR_SNAPSHOT_HASH_BYTES] = {0};
    struct sr_err err = {0};
    for (uint64_t number = 0; *order >= 0; order++, number++) {
        const struct sr_buf *chunk = &list->chunks[*order];
        sr_buf_append_u32(&plain, (uint32_t)chunk->size);
        sr_buf_append(&plain, chunk->data, chunk->size);
        fixture_ok(sr_snapshot_content_add(content, number, archive_of(chunk), &err), &err);
    }
    sr_buf_append_u32(&plain, 0);
    sr_buf_append(&plain, content, sizeof(content));
    struct sr_buf archive = encrypt_chunks(&list->header, archive_of(&plain));
    sr_buf_close(&plain);
    return archive;
}

static void assert_list_rejected(const struct list *list, const int *order)
{
    struct sr_buf archive = list_encrypt(list, order);
    assert_rejected(&archive);
    sr_buf_close(&archive);
}

static void list_close(struct list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        sr_buf_close(&list->chunks[i]);
    }
}

/* The valid order is header, requests, versions, trailer. */
static void chunk_order_of_a_full_archive_is_checked(void **state)
{
    static const int valid[] = {0, 1, 2, 3, -1};
    static const int bad[][6] = {{1, 2, 3, -1},       {0, 2, 3, -1},
                                 {0, 1, 3, -1},       {0, 1, 2, -1},
                                 {0, 2, 1, 3, -1},    {0, 1, 1, 2, 3, -1},
                                 {0, 1, 2, 2, -1},    {0, 0, 1, 2, 3, -1},
                                 {0, 1, 2, 3, 3, -1}, {-1}};
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    struct sr_err err = {0};
    struct list list = {0};
    for (int i = 0; i < 30; i++) {
        (void)apply(fixture, with_id(put_text("k", "v"), (uint64_t)i + 1));
    }
    fixture_flush(fixture);
    struct sr_buf archive = archive_full(fixture, &info);
    list_read(&list, &archive);
    assert_int_equal(list.count, 4);
    sr_buf_close(&archive);
    archive = list_encrypt(&list, valid);
    fixture_ok(archive_verify(archive_of(&archive), &info, &err), &err);
    sr_buf_close(&archive);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_list_rejected(&list, bad[i]);
    }
    list.header.revision++; /* the archive header disagrees with the stream header */
    assert_list_rejected(&list, valid);
    list.header.revision--;
    list.header.cluster_id++;
    assert_list_rejected(&list, valid);
    list.header.cluster_id--;
    list.chunks[2].data[8] += 20; /* the first revision is later than the second */
    assert_list_rejected(&list, valid);
    list_close(&list);
}

/* The valid order is header, versions, requests, trailer. */
static void chunk_order_of_an_incremental_archive_is_checked(void **state)
{
    static const int valid[] = {0, 1, 2, 3, -1};
    static const int bad[][6] = {{1, 2, 3, -1},      {0, 2, 3, -1},    {0, 1, 3, -1},
                                 {0, 1, 2, -1},      {0, 2, 1, 3, -1}, {0, 1, 1, 2, 3, -1},
                                 {0, 1, 2, 2, 3, -1}};
    struct fixture *fixture = *state;
    struct sr_archive_info info;
    struct sr_err err = {0};
    struct list list = {0};
    for (int i = 0; i < 30; i++) {
        (void)apply(fixture, with_id(put_text("k", "v"), (uint64_t)i + 1));
    }
    fixture_flush(fixture);
    struct sr_buf archive = archive_incremental(fixture, 5, 0, &info);
    list_read(&list, &archive);
    assert_int_equal(list.count, 4);
    sr_buf_close(&archive);
    archive = list_encrypt(&list, valid);
    fixture_ok(archive_verify(archive_of(&archive), &info, &err), &err);
    assert_int_equal(info.versions, 26);
    assert_int_equal(info.requests, 27); /* includes the request at the starting revision */
    sr_buf_close(&archive);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_list_rejected(&list, bad[i]);
    }
    list.header.since++;
    assert_list_rejected(&list, valid);
    list_close(&list);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(a_full_archive_contains_the_snapshot_stream),
        commands_test(archives_do_not_contain_the_backup_secret),
        commands_test(the_header_is_readable_without_keys),
        commands_test(each_archive_has_a_unique_ciphertext),
        commands_test(a_sink_error_aborts_the_write),
        cmocka_unit_test(digests_cover_the_archive_and_each_group),
        commands_test(every_bit_flip_and_truncation_is_rejected),
        commands_test(corruption_at_block_boundaries_is_rejected),
        commands_test(reordered_blocks_are_rejected),
        commands_test(trailing_data_is_rejected),
        commands_test(a_wrong_key_is_rejected),
        subjects_test(only_encrypted_values_get_a_frame_with_little_compression),
        commands_test(non_standard_zstd_frames_are_rejected),
        commands_test(chunk_order_of_a_full_archive_is_checked),
        commands_test(chunk_order_of_an_incremental_archive_is_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
