/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the formats of blobs and indexes against the vectors that all clients share.
 */
#include "tests/unit/cmocka.h"

#include <jansson.h>
#include <openssl/crypto.h>

#include "client/lib/api/formats.h"

static json_t *vectors;
static struct sr_arena arena;

struct strongroom_bytes strongroom_text(const char *text)
{
    return (struct strongroom_bytes){text, strlen(text)};
}

static struct strongroom_bytes text_of(const json_t *string)
{
    assert_true(json_is_string(string));
    return strongroom_text(json_string_value(string));
}

static struct strongroom_bytes unhex(const json_t *string)
{
    size_t size = text_of(string).size / 2;
    uint8_t *bytes = sr_arena_alloc(&arena, size + 1);
    assert_int_equal(OPENSSL_hexstr2buf_ex(bytes, size + 1, &size, text_of(string).data, 0), 1);
    return (struct strongroom_bytes){(char *)bytes, size};
}

static struct sr_bytes raw(struct strongroom_bytes bytes)
{
    return (struct sr_bytes){(const uint8_t *)bytes.data, bytes.size};
}

static void assert_same(struct strongroom_bytes one, struct strongroom_bytes other)
{
    assert_int_equal(one.size, other.size);
    assert_memory_equal(one.data, other.data, one.size);
}

static const json_t *list_of(const char *name)
{
    assert_true(json_array_size(json_object_get(vectors, name)) > 0);
    return json_object_get(vectors, name);
}

#define FIELD(name) json_object_get(vector, name)

static void check_blob(const json_t *vector)
{
    struct strongroom_bytes manifest = unhex(FIELD("manifest_hex"));
    struct strongroom_bytes data = text_of(FIELD("data"));
    struct blob_header header;
    struct blob_keys keys;
    uint8_t bytes[BLOB_HEADER_BYTES];
    assert_true(blob_manifest_decode(manifest, &header));
    assert_int_equal(header.size, data.size);
    assert_int_equal(header.chunk_size, json_integer_value(FIELD("chunk_size")));
    assert_memory_equal(header.id, unhex(FIELD("id")).data, BLOB_ID_BYTES);
    blob_header_encode(&header, bytes);
    assert_memory_equal(bytes, manifest.data, BLOB_HEADER_BYTES);
    struct strongroom_bytes hashes = {manifest.data + BLOB_HEADER_BYTES,
                                      manifest.size - BLOB_HEADER_BYTES};
    assert_true(blob_hash(hashes, bytes));
    assert_memory_equal(bytes, unhex(FIELD("digest_hex")).data, BLOB_HASH_BYTES);

    assert_true(blob_keys_make(&arena, text_of(FIELD("key")), header.id, &keys));
    assert_same(keys.marker, text_of(FIELD("marker")));
    assert_true(sr_key_is_upload_marker(raw(keys.marker)));
    assert_false(sr_key_is_blob_chunk(raw(keys.marker)));
    for (uint32_t i = 0; i < json_array_size(FIELD("chunk_keys")); i++) {
        struct strongroom_bytes key = blob_chunk_key(&keys, i);
        assert_same(key, text_of(json_array_get(FIELD("chunk_keys"), i)));
        assert_true(sr_key_is_blob_chunk(raw(key)));
        assert_false(sr_key_is_upload_marker(raw(key)));
        size_t size = data.size < header.chunk_size ? data.size : header.chunk_size;
        assert_true(blob_hash((struct strongroom_bytes){data.data, size}, bytes));
        assert_memory_equal(bytes, hashes.data + (size_t)i * BLOB_HASH_BYTES, BLOB_HASH_BYTES);
        data = (struct strongroom_bytes){data.data + size, data.size - size};
    }
    assert_int_equal(data.size, 0);
}

static void test_blobs(void **state)
{
    (void)state;
    struct blob_header header;
    size_t i = 0;
    json_t *vector = NULL;
    json_array_foreach (list_of("blobs"), i, vector) {
        check_blob(vector);
    }
    json_array_foreach (list_of("invalid_manifests_hex"), i, vector) {
        assert_false(blob_manifest_decode(unhex(vector), &header));
    }
}

static void test_keys(void **state)
{
    (void)state;
    size_t i = 0;
    json_t *vector = NULL;
    json_array_foreach (list_of("invalid_keys"), i, vector) {
        assert_false(key_is_ordinary(text_of(vector)));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_blobs), cmocka_unit_test(test_keys)};
    vectors = json_load_file(VECTORS, 0, NULL);
    sr_arena_init(&arena, 1 << 20);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    sr_arena_close(&arena);
    json_decref(vectors);
    return failed;
}
