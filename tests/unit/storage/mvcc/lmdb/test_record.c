/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the encoding of version headers in the index and log tables, and the space that a key
 * takes.
 */
#include "tests/unit/storage/store_fixture.h"

#include "storage/mvcc/lmdb/lmdb_format.h"
#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/version_author.h"

static void assert_same(const struct sr_version *a, const struct sr_version *b)
{
    uint8_t packed[2][SR_ANY_HEADER_BYTES] = {{0}};
    sr_header_pack(packed[0], a);
    sr_header_pack(packed[1], b);
    assert_memory_equal(packed[0], packed[1], SR_ANY_HEADER_BYTES);
}

static void check_header(struct sr_version version)
{
    uint8_t bytes[SR_ANY_HEADER_BYTES + 1 + SR_VERSION_AUTHOR_BYTES_MAX] = {0};
    struct sr_version got = {.mod_revision = version.mod_revision};
    struct sr_bytes packed = {bytes, sr_header_pack_index(bytes, &version)};

    assert_true(packed.size <= SR_ANY_HEADER_BYTES);
    assert_int_equal(sr_header_unpack_index(packed, &got, NULL), SR_OK);
    assert_same(&got, &version);
    for (struct sr_bytes other = {bytes, 0}; other.size <= packed.size + 1; other.size++) {
        assert_int_equal(sr_header_unpack_index(other, &got, NULL),
                         other.size == packed.size ? SR_OK : SR_CORRUPT);
    }
    version.value_size = 1;
    packed.size = version.value_size + version.author_size;
    packed.size += sr_header_pack_record(bytes + packed.size, &version);
    got = (struct sr_version){.mod_revision = version.mod_revision, .sub = version.sub};
    assert_int_equal(sr_header_unpack_record(packed, &got, NULL), SR_OK);
    assert_same(&got, &version);
}

static void extreme_header_values_round_trip(void **state)
{
    static const struct sr_version versions[] = {
        {.create_revision = 2, .mod_revision = 2, .version = 1},
        {.mod_revision = INT64_MAX, .tombstone = true},
        {1, INT64_MAX, INT64_MAX, -1, UINT32_MAX, INT32_MAX / 16, 0, false, false, 0, UINT64_MAX,
         0},
        {1, 129, 64, INT64_MIN, 128, 16384, 0, false, false, 0, 0, 0},
        {2, 2, 1, 0, 0, 34, 0, false, true, 0, 1800000000000, 0},
        {2, 2, 1, 0, 0, 34, 4096, false, true, 0, 1800000000000, 0},
        {2, 2, 1, 0, 0, 34, 0, false, true, 0, 1800000000000, 1},
        {1, INT64_MAX, INT64_MAX, -1, UINT32_MAX, 1, SR_REQUEST_BYTES_CEILING, false, false,
         SR_VERSION_AUTHOR_BYTES_MAX, UINT64_MAX, UINT64_MAX},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
        check_header(versions[i]);
    }
}

/* New keys of @key_bytes with values of 256 bytes: in random order, or ascending if @seed is NULL.
 */
static void add_keys(struct fixture *fixture, int count, int key_bytes, uint64_t *seed)
{
    static const uint8_t value[256];
    char key[SR_SHORT_NAME_BYTES_MAX + 1];

    for (int i = 0; i < count; i++) {
        int64_t revision = fixture->store->apply.revision + 1;
        struct sr_version version = {revision, revision, 1, .value_size = sizeof(value)};
        (void)snprintf(key, sizeof(key), "%-*llu", key_bytes,
                       (unsigned long long)(seed != NULL ? fixture_random(seed)
                                                         : 1000000u + (uint64_t)revision));
        sr_writer_add(fixture->store, sr_bytes_of(key), (struct sr_bytes){value, sizeof(value)},
                      (struct sr_bytes){0}, &version);
        fixture_publish(fixture);
    }
    fixture_flush(fixture);
}

static int64_t table_bytes(struct sr_lmdb *lmdb)
{
    const MDB_dbi tables[] = {lmdb->meta, lmdb->epoch, lmdb->idx, lmdb->log, lmdb->request};
    size_t pages = 0;
    MDB_txn *txn;
    assert_int_equal(mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &txn), 0);
    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
        MDB_stat stat;
        assert_int_equal(mdb_stat(txn, tables[i], &stat), 0);
        pages += stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages;
    }
    mdb_txn_abort(txn);
    return (int64_t)(pages * lmdb->page_bytes);
}

static int64_t bytes_a_key(uint64_t *seed)
{
    struct fixture fixture;
    fixture_init(&fixture);
    fixture.options.index_buffer_entries_max = 4000;
    fixture_open(&fixture);
    fixture_put(&fixture, "z", "so that no name is the last");
    for (int i = 0; i < 20; i++) {
        add_keys(&fixture, 500, 24, seed);
    }
    assert_int_equal(sr_store_drain_index_buffer(fixture.store, NULL), SR_OK);
    int64_t bytes = table_bytes(&fixture.store->lmdb);
    fixture_close(&fixture);
    return bytes / 10000;
}

static void a_key_of_280_bytes_takes_less_than_530(void **state)
{
    uint64_t seed = 1;
    (void)state;
    assert_in_range(bytes_a_key(&seed), 280, 529);
    assert_in_range(bytes_a_key(NULL), 280, 490);
}

/* The records are flushed a few at a time, read back, and then compacted away. */
static void records_of_any_size_fill_their_pages(void **state)
{
    static const size_t sizes[] = {1400, 2048, 3000, 16384};
    static uint8_t value[16384];
    uint64_t seed = 1;
    (void)state;
    for (size_t i = 0; i < sizeof(value); i++) {
        value[i] = (uint8_t)('a' + fixture_random(&seed) % 26);
    }
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        struct fixture fixture;
        struct sr_bytes bytes = {value, sizes[i]};
        fixture_init(&fixture);
        fixture_open(&fixture);
        int64_t empty = table_bytes(&fixture.store->lmdb);
        for (int put = 1; put <= 300; put++) {
            fixture_change(&fixture, 0, sr_bytes_of("key"), &bytes);
            fixture_publish(&fixture);
            if (put % 20 == 0) {
                fixture_flush(&fixture);
            }
        }
        int64_t each = (table_bytes(&fixture.store->lmdb) - empty) / 300;
        assert_in_range(each, sizes[i], sizes[i] + sizes[i] / 4);
        fixture_reopen(&fixture);
        for (int64_t revision = 2; revision <= 301; revision++) {
            assert_memory_equal(fixture_get(&fixture, "key", revision), value, 255);
        }
        fixture_compact(&fixture, 301);
        fixture_finish_compaction(&fixture);
        assert_in_range(table_bytes(&fixture.store->lmdb) - empty, sizes[i], 65536);
        fixture_reopen(&fixture);
        fixture_close(&fixture);
    }
}

/* Long names spread the index over many leaves, so one index batch writes fewer headers than a
 * memtable adds. */
static void a_large_index_keeps_up_between_flushes(void **state)
{
    struct fixture fixture;
    uint64_t seed = 1;
    (void)state;
    fixture_init(&fixture);
    fixture.options.index_buffer_entries_max = 8000;
    fixture_open(&fixture);
    add_keys(&fixture, 24000, SR_SHORT_NAME_BYTES_MAX, &seed);
    assert_int_equal(sr_store_drain_index_buffer(fixture.store, NULL), SR_OK);
    for (int i = 0; i < 4; i++) {
        add_keys(&fixture, 4000, SR_SHORT_NAME_BYTES_MAX, &seed);
        while (sr_store_has_work(fixture.store)) {
            assert_int_equal(sr_store_flush(fixture.store, NULL), SR_OK);
        }
        assert_false(sr_index_buffer_is_full(fixture.store));
    }
    fixture_close(&fixture);
}

static void a_header_must_agree_with_its_record_on_encryption(void **state)
{
    struct fixture fixture;
    struct sr_view *view;
    struct sr_version version;
    struct sr_err err = {0};
    struct sr_bytes key = sr_bytes_of("key");
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    (void)state;
    fixture_init(&fixture);
    fixture_open(&fixture);
    fixture_put(&fixture, "key", "value");
    fixture_flush(&fixture);
    fixture_ok(sr_view_open(fixture.store, &view, &err), &err);
    fixture_ok(sr_view_get(view, key, 2, &version, &err), &err);
    fixture_ok(sr_view_value(view, key, &version, &value, &err), &err);
    version.encrypted = true;
    assert_int_equal(sr_view_value(view, key, &version, &value, &err), SR_CORRUPT);
    sr_view_close(view);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(extreme_header_values_round_trip),
        cmocka_unit_test(a_key_of_280_bytes_takes_less_than_530),
        cmocka_unit_test(records_of_any_size_fill_their_pages),
        cmocka_unit_test(a_large_index_keeps_up_between_flushes),
        cmocka_unit_test(a_header_must_agree_with_its_record_on_encryption),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
