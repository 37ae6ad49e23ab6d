/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts between blocks of items and the rows of the table `entries` (block.h).
 *
 * A row's key has the form of the table `idx`, whose comparator it shares: an encrypted name and a
 * revision. Items have no revisions, so that field shows the form of the row's value instead. The
 * value's authentication covers the key, and thus the form.
 *
 * Neighboring items repeat most of their names and keys, and a list repeats each indexed value for
 * each scope, so blocks are compressed. That uses LZ4 instead of zstd, because each lookup and each
 * change handles a whole block, and LZ4 needs no context.
 */
#include "storage/mvcc/index/block.h"

#include <lz4.h>

#include "base/check.h"
#include "base/secret.h"
#include "proto/limits.h"
#include "storage/mvcc/index/name_set.h"
#include "storage/mvcc/lmdb/lmdb_format.h"

enum form {
    FORM_VALUE, /* the value of the only item, whose name is in the key */
    FORM_ITEMS, /* several items, compressed in LZ4's block format */
};

/* The largest value is a list with all entries and a mark for each index, each of up to 255 bytes,
 * with its size and its offset. */
#define VALUE_BYTES_MAX                                                                            \
    ((size_t)(SR_INDEX_ENTRIES_MAX + SR_INDEXES_MAX) * (UINT8_MAX + 1 + SR_NAME_SET_OFFSET_BYTES))
#define COMPRESSED_BYTES_MAX LZ4_COMPRESSBOUND(SR_BLOCK_BYTES_MAX)
/* What precedes the value of an item, at most. */
#define HEAD_BYTES_MAX (1 + UINT8_MAX + 10)

/* ---- In memory ---- */

struct sr_item sr_block_last(struct sr_bytes block)
{
    sr_check(block.size > 0);
    struct sr_reader reader = sr_reader_of(block.data, block.size);
    struct sr_item item = {0};
    while (sr_block_next(&reader, &item)) {
    }
    return item;
}

size_t sr_block_find(struct sr_bytes block, size_t from, struct sr_bytes name)
{
    struct sr_reader reader = sr_reader_of(block.data, block.size);
    reader.offset = from;
    for (struct sr_item item;
         sr_block_next(&reader, &item) && sr_bytes_compare(item.name, name) < 0;) {
        from = reader.offset;
    }
    return from;
}

static size_t head_size_of(size_t name_size, size_t value_size)
{
    uint8_t varint[10];
    return 1 + name_size + (size_t)(sr_put_varint(varint, value_size) - varint);
}

/* Writes what precedes the value of an item, and returns the place of that value. */
static uint8_t *put_head(uint8_t *out, struct sr_bytes name, size_t value_size)
{
    sr_check(name.size > 0 && name.size <= UINT8_MAX && value_size > 0);
    *out = (uint8_t)name.size;
    memcpy(out + 1, name.data, name.size);
    return sr_put_varint(out + 1 + name.size, value_size);
}

void sr_block_insert(struct sr_buf *block, size_t at, struct sr_item item)
{
    size_t size = head_size_of(item.name.size, item.value.size) + item.value.size;
    sr_buf_reserve_wiping(block, size);
    memmove(block->data + at + size, block->data + at, block->size - at);
    memcpy(put_head(block->data + at, item.name, item.value.size), item.value.data,
           item.value.size);
    block->size += size;
}

struct sr_bytes sr_block_cut(struct sr_bytes *items, size_t bytes_max)
{
    struct sr_reader reader = sr_reader_of(items->data, items->size);
    struct sr_item first;
    sr_check(sr_block_next(&reader, &first));
    struct sr_bytes block = {items->data, reader.offset};
    for (struct sr_item item; sr_block_next(&reader, &item) && reader.offset <= bytes_max &&
                              item.name.data[0] == first.name.data[0];) {
        block.size = reader.offset;
    }
    *items = (struct sr_bytes){items->data + block.size, items->size - block.size};
    return block;
}

/* ---- Reading ---- */

static struct sr_bytes bytes_of(MDB_val val)
{
    return (struct sr_bytes){val.mv_data, val.mv_size};
}

int sr_block_seek(const struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes name,
                  MDB_val *ret_key, MDB_val *ret_encrypted)
{
    struct sr_idx_key sought;
    sought.encrypted_name_size = sr_name_encrypt(lmdb->codec, name.data, name.size, sought.bytes);
    sr_idx_key_set_first(&sought); /* before either form */
    *ret_key = sr_idx_key_val(&sought);
    return mdb_cursor_get(cursor, ret_key, ret_encrypted, MDB_SET_RANGE);
}

static bool has_form(MDB_val key, enum form form)
{
    return key.mv_size > SR_IDX_SUFFIX_BYTES &&
           ~sr_get_u64((uint8_t *)key.mv_data + key.mv_size - SR_IDX_SUFFIX_BYTES) == form;
}

/* Appends the head of the only item of the row @key to @block. */
static int append_head(const struct sr_lmdb *lmdb, MDB_val key, size_t value_size,
                       struct sr_buf *block, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    key.mv_size -= SR_IDX_SUFFIX_BYTES;
    SR_TRY(sr_name_decrypt(lmdb->codec, (struct sr_bytes){0}, bytes_of(key), &name, err));
    /* The name is authenticated only afterward, with the value. */
    if (name.size == 0 || name.size > UINT8_MAX) {
        return sr_err_set(err, SR_CORRUPT, "entries: invalid size of a name");
    }
    (void)put_head(sr_buf_extend(block, head_size_of(name.size, value_size)), sr_buf_bytes(&name),
                   value_size);
    return SR_OK;
}

static int decrypt_items(struct sr_decryptor *decryptor, MDB_txn *txn, MDB_val key,
                         MDB_val encrypted, struct sr_buf *ret, struct sr_err *err)
{
    uint8_t compressed[COMPRESSED_BYTES_MAX];
    size_t size = encrypted.mv_size - SR_ENCRYPTED_OVERHEAD_BYTES;
    int status = sr_value_decrypt(decryptor, txn, SR_DOMAIN_ENTRIES, bytes_of(key),
                                  bytes_of(encrypted), compressed, err);
    if (status == SR_OK) {
        sr_buf_reserve_wiping(ret, SR_BLOCK_BYTES_MAX);
        int plain_size = LZ4_decompress_safe((const char *)compressed, (char *)ret->data, (int)size,
                                             SR_BLOCK_BYTES_MAX);
        status = plain_size > 0 ? SR_OK : sr_err_set(err, SR_CORRUPT, "entries: invalid block");
        ret->size = plain_size > 0 ? (size_t)plain_size : 0;
    }
    sr_secret_wipe(compressed, size);
    return status;
}

int sr_block_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, MDB_val key, MDB_val encrypted,
                     struct sr_buf *ret, struct sr_err *err)
{
    const bool is_value = has_form(key, FORM_VALUE);
    const size_t size = encrypted.mv_size - SR_ENCRYPTED_OVERHEAD_BYTES;
    /* The size is not authenticated yet, and must fit a buffer. */
    if (encrypted.mv_size <= SR_ENCRYPTED_OVERHEAD_BYTES ||
        size > (is_value ? VALUE_BYTES_MAX : COMPRESSED_BYTES_MAX)) {
        return sr_err_set(err, SR_CORRUPT, "entries: invalid size of a row");
    }
    sr_buf_clear(ret);
    if (!is_value) {
        return decrypt_items(decryptor, txn, key, encrypted, ret, err);
    }
    sr_buf_reserve_wiping(ret, HEAD_BYTES_MAX + size);
    SR_TRY(append_head(decryptor->lmdb, key, size, ret, err));
    return sr_value_decrypt(decryptor, txn, SR_DOMAIN_ENTRIES, bytes_of(key), bytes_of(encrypted),
                            sr_buf_extend(ret, size), err);
}

/* ---- Writing ---- */

int sr_block_bytes_max(struct sr_lmdb *lmdb, MDB_txn *txn, size_t *ret, struct sr_err *err)
{
    /* The file's flag is the condition, and not the cluster's level. Only the flag keeps release
     * 0.9.0 from opening the file, in whose blocks it would find no entries. */
    bool has_level = false;
    SR_TRY(sr_lmdb_format_has(lmdb, txn, SR_STORE_LEVEL_2, &has_level, err));
    *ret = has_level ? SR_BLOCK_BYTES_MAX : 0;
    return SR_OK;
}

void sr_block_key(const struct sr_lmdb *lmdb, struct sr_bytes block, struct sr_idx_key *ret)
{
    struct sr_bytes name = sr_block_last(block).name;
    bool is_only_item = name.data == block.data + 1;
    ret->encrypted_name_size = sr_name_encrypt(lmdb->codec, name.data, name.size, ret->bytes);
    sr_idx_key_set_revision(ret, is_only_item ? FORM_VALUE : FORM_ITEMS);
}

int sr_block_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes block,
                     struct sr_idx_key *key, struct sr_buf *out, struct sr_err *err)
{
    MDB_val row = sr_idx_key_val(key);
    sr_buf_clear(out);
    if (has_form(row, FORM_VALUE)) {
        return sr_value_encrypt(lmdb, txn, SR_DOMAIN_ENTRIES, bytes_of(row),
                                sr_block_last(block).value, out, err);
    }
    uint8_t compressed[COMPRESSED_BYTES_MAX];
    sr_check(block.size <= SR_BLOCK_BYTES_MAX);
    int size = LZ4_compress_default((const char *)block.data, (char *)compressed, (int)block.size,
                                    sizeof(compressed));
    sr_check(size > 0); /* the buffer suffices for any content */
    int status = sr_value_encrypt(lmdb, txn, SR_DOMAIN_ENTRIES, bytes_of(row),
                                  (struct sr_bytes){compressed, (size_t)size}, out, err);
    sr_secret_wipe(compressed, sizeof(compressed));
    return status;
}
