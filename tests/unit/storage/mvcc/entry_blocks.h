/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the whole table `entries`, and asserts the invariants of its blocks.
 */
#ifndef SR_TESTS_UNIT_STORAGE_MVCC_ENTRY_BLOCKS_H
#define SR_TESTS_UNIT_STORAGE_MVCC_ENTRY_BLOCKS_H

#include "storage/mvcc/flush.h"
#include "storage/mvcc/index/block.h"
#include "storage/mvcc/lmdb/lmdb_format.h"
#include "tests/unit/storage/store_fixture.h"

struct block_counts {
    size_t rows;
    size_t items;
};

static inline int add_level_2(void *arg, MDB_txn *txn, struct sr_err *err)
{
    struct sr_store *store = arg;
    return sr_lmdb_format_add(&store->lmdb, txn, SR_STORE_LEVEL_2, err);
}

/* Marks the file as one of feature level 2, without changing how commands are applied. */
static inline void allow_blocks(struct fixture *fixture)
{
    fixture_flush(fixture);
    assert_int_equal(sr_store_write_direct(fixture->store, add_level_2, fixture->store, NULL),
                     SR_OK);
}

/* Returns the number of items in @block, which must follow the name @last. Advances that. */
static inline size_t verify_block(struct sr_bytes block, struct sr_buf *last)
{
    size_t count = 0;
    struct sr_reader reader = sr_reader_of(block.data, block.size);
    for (struct sr_item item; sr_block_next(&reader, &item); count++) {
        assert_true(sr_bytes_compare(sr_buf_bytes(last), item.name) < 0 && item.value.size > 0);
        assert_true(count == 0 || item.name.data[0] == last->data[0]);
        sr_buf_clear(last);
        sr_buf_append(last, item.name.data, item.name.size);
    }
    assert_true(count == 1 || (count > 1 && block.size <= SR_BLOCK_BYTES_MAX));
    return count;
}

/* Also verifies the table's digest. */
static inline struct block_counts verify_blocks(struct sr_store *store)
{
    struct block_counts counts = {0};
    SR_AUTO(sr_buf_close) struct sr_buf block = {0};
    SR_AUTO(sr_buf_close) struct sr_buf last = {0};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    assert_int_equal(sr_view_open(store, &view, NULL), SR_OK);
    assert_int_equal(sr_table_digest_verify(&store->lmdb.digests, SR_DIGEST_ENTRIES, view->txn,
                                            store->lmdb.entries, NULL),
                     SR_OK);
    assert_int_equal(mdb_cursor_open(view->txn, store->lmdb.entries, &cursor), 0);
    for (MDB_val key, value; mdb_cursor_get(cursor, &key, &value, MDB_NEXT) == 0; counts.rows++) {
        struct sr_idx_key expected;
        assert_int_equal(sr_block_decrypt(&view->decryptor, view->txn, key, value, &block, NULL),
                         SR_OK);
        counts.items += verify_block(sr_buf_bytes(&block), &last);
        sr_block_key(&store->lmdb, sr_buf_bytes(&block), &expected);
        assert_int_equal(key.mv_size, sr_idx_key_val(&expected).mv_size);
        assert_memory_equal(key.mv_data, expected.bytes, key.mv_size);
    }
    return counts;
}

#endif
