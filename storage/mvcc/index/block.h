/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores a sorted map from names to values in the table `entries`. One name with its value is an
 * *item*. Most items have under 100 bytes, which is less than encryption and LMDB add to a row. So
 * a row holds a compressed *block* of consecutive items (decision 0442,
 * docs/formats/index-entries.md).
 *
 * In memory, a block is its items in ascending order, each of which is:
 *
 *    the size of its name u8; the name; the size of its value, as a varint; the value
 *
 * Invariants:
 *
 *    - A row's key is the name of its last item. So the first row at or after a name is the only
 *      one that can have it.
 *    - No block is empty, and the names in a block have the same first byte, their *group*.
 *    - A block of one item is stored as its bare value, which is the only form that release 0.9.0
 *      reads. No other form is written before the database has reached feature level 2.
 *
 * Blocks contain indexed values, so their buffers are wiped. Their content is built by this node
 * and authenticated, so it is not validated. A function fails only if the database cannot be read
 * or written.
 */
#ifndef SR_STORAGE_MVCC_INDEX_BLOCK_H
#define SR_STORAGE_MVCC_INDEX_BLOCK_H

#include "base/check.h"
#include "storage/mvcc/lmdb/record.h"

/* The limit for a block of several items, before compression. About four such rows fill a page. A
 * larger block would save little more space, and each lookup decrypts a whole one. Readers rely on
 * this limit, so raising it changes the format. */
#define SR_BLOCK_BYTES_MAX 1400

/* Both parts are borrowed from a block. The name has 1 to 255 bytes, and the value at least one. */
struct sr_item {
    struct sr_bytes name;
    struct sr_bytes value;
};

/* ---- In memory: any thread ---- */

/* Reads the next item of a block. False at the end. */
static inline bool sr_block_next(struct sr_reader *block, struct sr_item *ret)
{
    if (block->offset == block->size) {
        return false;
    }
    ret->name = sr_read_bytes(block, block->data[block->offset++]);
    ret->value = sr_read_bytes(block, sr_read_varint(block));
    sr_check(ret->name.data != NULL && ret->value.data != NULL); /* the item is complete */
    return true;
}
/* Returns the last item of @block, which is not empty. */
struct sr_item sr_block_last(struct sr_bytes block);
/* Returns the offset of the first item whose name is at or after @name, or else the size of @block.
 * The search begins at the offset @from, before which all names must be smaller. */
size_t sr_block_find(struct sr_bytes block, size_t from, struct sr_bytes name);
/* Inserts @item, which must not point into @block, at the offset @at. */
void sr_block_insert(struct sr_buf *block, size_t at, struct sr_item item);
/* Removes the next block from the start of the sorted, nonempty @items, and returns it. It has one
 * item, or as many of one group as fit into @bytes_max. */
struct sr_bytes sr_block_cut(struct sr_bytes *items, size_t bytes_max);

/* ---- Reading: any thread, after sr_lmdb_enter ---- */

/* Moves @cursor to the only row that can have @name, which has 1 to 256 bytes. Returns LMDB's code.
 * On 0, @ret_key and @ret_encrypted point into LMDB's map, and are not authenticated yet.
 * An altered key can misdirect the search, so a name is absent only if both of its neighbors are
 * authentic. */
int sr_block_seek(const struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes name,
                  MDB_val *ret_key, MDB_val *ret_encrypted);
/* Authenticates a row, and replaces the content of @ret with its block. SR_CORRUPT, SR_KEY. */
int sr_block_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, MDB_val key, MDB_val encrypted,
                     struct sr_buf *ret, struct sr_err *err);

/* ---- Writing: flush thread ---- */

/* Sets @ret to the limit for the blocks that @txn may write: SR_BLOCK_BYTES_MAX, or 0 if each must
 * have one item. */
int sr_block_bytes_max(struct sr_lmdb *lmdb, MDB_txn *txn, size_t *ret, struct sr_err *err);
/* Sets @ret to the key of the row for @block. */
void sr_block_key(const struct sr_lmdb *lmdb, struct sr_bytes block, struct sr_idx_key *ret);
/* Replaces the content of @out with the value of that row, which is only ciphertext. */
int sr_block_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes block,
                     struct sr_idx_key *key, struct sr_buf *out, struct sr_err *err);

#endif
