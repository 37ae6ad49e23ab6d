/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes items of the table `entries` (block.h) in a write transaction. The editor keeps one block
 * in memory, and stores it when a name belongs elsewhere. Any order of names is correct, but in
 * ascending order each block is decrypted and encrypted only once.
 *
 *    open ──► get and set items ──► store ──► close
 *
 * Several editors can be open if no two use the same group of names. Until an editor has stored its
 * block, only that editor sees its changes. After an error, the transaction must be aborted. Flush
 * thread.
 */
#ifndef SR_STORAGE_MVCC_INDEX_BLOCK_EDITOR_H
#define SR_STORAGE_MVCC_INDEX_BLOCK_EDITOR_H

#include "storage/mvcc/index/block.h"
#include "storage/mvcc/store.h"

/* The fields are private. */
struct sr_block_editor {
    struct sr_store *store;
    MDB_cursor *cursor;
    size_t bytes_max;    /* of a stored block */
    struct sr_buf items; /* they may be too many for one block */
    /* `items` has all items from the name `low` until before `end`. An empty `end` means that no
     * block is loaded. */
    struct sr_buf low;
    struct sr_buf end;
    size_t at;               /* the offset in `items` at which `low` is, or belongs */
    struct sr_idx_key row;   /* from which `items` was loaded; without a name: none */
    bool is_changed;         /* since it was loaded */
    struct sr_buf encrypted; /* the row that is being written */
};

/* Opens the zeroed @editor, which must be closed before @txn ends, even after an error. */
int sr_block_editor_open(struct sr_block_editor *editor, struct sr_store *store, MDB_txn *txn,
                         struct sr_err *err);
/* Discards changes that are not stored. */
void sr_block_editor_close(struct sr_block_editor *editor);

/* Sets @ret to the value of @name, or to nothing. It is valid until the editor's next call. */
int sr_block_editor_get(struct sr_block_editor *editor, struct sr_bytes name, struct sr_bytes *ret,
                        struct sr_err *err);
/* Adds or replaces @item, which must not point into the editor. An empty value deletes the item, if
 * it exists. */
int sr_block_editor_set(struct sr_block_editor *editor, struct sr_item item, struct sr_err *err);
/* Writes the pending changes to the transaction. The editor stays usable. */
int sr_block_editor_store(struct sr_block_editor *editor, struct sr_err *err);

#endif
