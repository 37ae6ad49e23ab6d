/* SPDX-License-Identifier: Apache-2.0
 *
 * Flips single bits in the rows of the table `entries` while the store is open, so after its check
 * at startup. Each read must then give the right result or SR_CORRUPT. That includes the reads of
 * the flush, which would otherwise store authentic rows that are wrong.
 */
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "storage/mvcc/index/block_editor.h"
#include "storage/mvcc/index/entries_impl.h"
#include "tests/unit/storage/mvcc/entry_blocks.h"

#define KEY_BYTES 40
/* The transaction that writes the records also carries out the first tombstone. */
#define FIRST_STORED ((size_t)1)

/* A record has a list and one entry. Every second one is deleted, and also has a tombstone. */
struct record {
    uint8_t key[KEY_BYTES];
    uint8_t list[1 + 2 + KEY_BYTES];
    bool is_deleted;
    struct sr_buf names[3]; /* of its list, its entry, and its tombstone */
    struct sr_buf values[3];
};

struct table {
    struct fixture fixture;
    struct record records[64];
    size_t count;
    size_t detected; /* reads that have failed */
};

static void record_init(struct record *record, size_t number)
{
    memset(record->key, (int)(1 + number), KEY_BYTES);
    const struct sr_bytes key = {record->key, KEY_BYTES};
    memcpy(record->list, (uint8_t[]){2 + KEY_BYTES, 1, 3}, 3); /* the size, index ID, and kind */
    memcpy(record->list + 3, key.data, key.size);
    record->is_deleted = number % 2 == 0;
    struct sr_bytes list_name = sr_entries_list_name(key, &record->names[0]);
    (void)sr_name_set_pack((struct sr_bytes){record->list, sizeof(record->list)},
                           &record->values[0]);
    sr_buf_append(&record->names[1], record->list + 1, record->list[0]);
    sr_buf_append(&record->values[1], key.data, key.size);
    (void)sr_entries_tombstone_name(list_name, &record->names[2]);
    if (record->is_deleted) {
        sr_buf_append_u8(&record->values[2], (uint8_t)list_name.size);
        sr_buf_append(&record->values[2], list_name.data, list_name.size);
    }
}

static int write_records(void *arg, MDB_txn *txn, struct sr_err *err)
{
    struct table *table = arg;
    SR_AUTO(sr_block_editor_close) struct sr_block_editor editor = {0};
    SR_TRY(sr_block_editor_open(&editor, table->fixture.store, txn, err));
    for (size_t kind = 0; kind < 3; kind++) {
        for (const struct record *one = table->records; one < table->records + table->count;
             one++) {
            struct sr_item item = {sr_buf_bytes(&one->names[kind]),
                                   sr_buf_bytes(&one->values[kind])};
            SR_TRY(sr_block_editor_set(&editor, item, err));
        }
    }
    return sr_block_editor_store(&editor, err);
}

/* ---- Reading ---- */

static bool has_result(struct table *table, int status)
{
    assert_true(status == SR_OK || status == SR_CORRUPT);
    table->detected += status == SR_CORRUPT;
    return status == SR_OK;
}

static void read_in_view(struct table *table)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    assert_int_equal(sr_view_open(table->fixture.store, &view, NULL), SR_OK);
    for (size_t i = FIRST_STORED; i < table->count; i++) {
        const struct record *one = &table->records[i];
        const struct sr_bytes name = sr_buf_bytes(&one->names[1]);
        SR_AUTO(sr_entry_close) struct sr_entry entry = {0};
        SR_AUTO(sr_buf_close) struct sr_buf list = {0};
        if (has_result(table, sr_entries_seek(view, name, false, &entry, NULL))) {
            assert_true(sr_bytes_equal(sr_buf_bytes(&entry.name), name));
            assert_int_equal(entry.is_stale, one->is_deleted);
        }
        if (has_result(table, sr_entries_list(view, sr_buf_bytes(&one->values[1]), &list, NULL))) {
            assert_int_equal(list.size, one->is_deleted ? 0 : sizeof(one->list));
        }
    }
}

static void read_in_flush(struct table *table)
{
    struct sr_store *store = table->fixture.store;
    MDB_txn *txn = NULL;
    sr_lmdb_enter(&store->lmdb);
    assert_int_equal(mdb_txn_begin(store->lmdb.env, NULL, 0, &txn), 0);
    for (size_t i = 3 * FIRST_STORED; i < 3 * table->count; i++) {
        const struct record *one = &table->records[i / 3];
        SR_AUTO(sr_block_editor_close) struct sr_block_editor editor = {0};
        struct sr_bytes value;
        assert_int_equal(sr_block_editor_open(&editor, store, txn, NULL), SR_OK);
        int status = sr_block_editor_get(&editor, sr_buf_bytes(&one->names[i % 3]), &value, NULL);
        if (has_result(table, status)) {
            assert_true(sr_bytes_equal(value, sr_buf_bytes(&one->values[i % 3])));
        }
    }
    mdb_txn_abort(txn);
}

/* ---- Corrupting ---- */

/* Appends the offsets in @file of the bytes to corrupt: in each row, the start and the end of the
 * name, the form, and the start and the middle of the value. */
static void find_targets(struct sr_store *store, struct sr_bytes file, struct sr_buf *out)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    assert_int_equal(sr_view_open(store, &view, NULL), SR_OK);
    assert_int_equal(mdb_cursor_open(view->txn, store->lmdb.entries, &cursor), 0);
    for (MDB_val key, value; mdb_cursor_get(cursor, &key, &value, MDB_NEXT) == 0;) {
        /* In a leaf, a small value directly follows its key. */
        const uint8_t *row = memmem(file.data, file.size, key.mv_data, key.mv_size + value.mv_size);
        assert_non_null(row);
        const size_t at = (size_t)(row - file.data);
        const size_t end = at + key.mv_size;
        const size_t targets[] = {at, end - SR_IDX_SUFFIX_BYTES - 1, end - 1, end + 4,
                                  end + value.mv_size / 2};
        sr_buf_append(out, targets, sizeof(targets));
    }
}

static void corrupt_each_row(struct table *table, size_t count, void (*read)(struct table *table))
{
    struct fixture *fixture = &table->fixture;
    for (; table->count < count; table->count++) {
        record_init(&table->records[table->count], table->count);
    }
    assert_int_equal(sr_store_write_direct(fixture->store, write_records, table, NULL), SR_OK);
    read(table);
    assert_int_equal(table->detected, 0);

    char path[128];
    struct stat status;
    fixture_path(fixture, "data.mdb", path);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    assert_int_equal(fstat(fd, &status), 0);
    const size_t size = (size_t)status.st_size;
    uint8_t *file = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    assert_true(file != MAP_FAILED);
    close(fd);
    SR_AUTO(sr_buf_close) struct sr_buf targets = {0};
    find_targets(fixture->store, (struct sr_bytes){file, size}, &targets);
    for (size_t i = 0; i < targets.size; i += sizeof(size_t)) {
        size_t at = 0;
        memcpy(&at, targets.data + i, sizeof(at));
        file[at] ^= 1;
        read(table);
        file[at] ^= 1;
        fixture_reopen(fixture); /* a view has failed the store */
    }
    assert_true(table->detected > 0);
    assert_int_equal(munmap(file, size), 0);
}

static void a_view_detects_a_corrupt_row_of_level_1(void **state)
{
    corrupt_each_row(*state, 8, read_in_view);
}

static void a_flush_detects_a_corrupt_row_of_level_1(void **state)
{
    corrupt_each_row(*state, 8, read_in_flush);
}

static void a_view_detects_a_corrupt_block(void **state)
{
    struct table *table = *state;
    allow_blocks(&table->fixture);
    corrupt_each_row(table, 64, read_in_view);
}

static void a_flush_detects_a_corrupt_block(void **state)
{
    struct table *table = *state;
    allow_blocks(&table->fixture);
    corrupt_each_row(table, 64, read_in_flush);
}

static int start(void **state)
{
    struct table *table = *state = sr_zalloc(sizeof(*table));
    fixture_init(&table->fixture);
    table->fixture.options.memtable_entries_max = 1; /* the other tombstones stay */
    fixture_open(&table->fixture);
    return 0;
}

static int stop(void **state)
{
    struct table *table = *state;
    fixture_close(&table->fixture);
    for (size_t i = 0; i < 3 * table->count; i++) {
        sr_buf_close(&table->records[i / 3].names[i % 3]);
        sr_buf_close(&table->records[i / 3].values[i % 3]);
    }
    sr_free(table);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_view_detects_a_corrupt_row_of_level_1, start, stop),
        cmocka_unit_test_setup_teardown(a_view_detects_a_corrupt_block, start, stop),
        cmocka_unit_test_setup_teardown(a_flush_detects_a_corrupt_row_of_level_1, start, stop),
        cmocka_unit_test_setup_teardown(a_flush_detects_a_corrupt_block, start, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
