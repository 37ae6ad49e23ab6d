/* SPDX-License-Identifier: Apache-2.0
 *
 * Persists subject keys. They have their own file, because LMDB leaves deleted data in free pages.
 * LMDB records the current file and its valid length, so both are always at the same log position,
 * and startup has every key that later entries need.
 *
 *    meta "subjects"   epoch u32, rows u32, file number u64, file size u64
 *    subjects.NUMBER   frames, each zero-padded to a multiple of 512 bytes: size u32,
 *                      data key ID u32, salt 32, encrypted chunk (storage/erasure/subject_table.h)
 *
 *    a flush:  append new rows, or write the next file ──► sync ──► LMDB commits
 *              ──► overwrite and remove the previous file ──► wipe erased keys in memory
 *
 * Call from the flush thread, or while the store is being opened.
 */
#ifndef SR_STORAGE_MVCC_ERASURE_SUBJECT_FILE_H
#define SR_STORAGE_MVCC_ERASURE_SUBJECT_FILE_H

#include "storage/erasure/subject_table.h"
#include "storage/mvcc/lmdb/lmdb.h"

struct sr_store;

struct sr_subject_file {
    struct sr_subjects_point point;
    uint64_t number;
    uint64_t bytes;
    uint64_t started_ns;    /* when the file was created or loaded */
    bool old_files_removed; /* earlier files are gone */
};

/* Any thread: reads the file's metadata from @txn. Leaves @ret unchanged if there are no
 * subjects. */
int sr_subject_file_find(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_subject_file *ret,
                         struct sr_err *err);
/* Loads the store's subject table. SR_CORRUPT if the file is missing or corrupt; SR_IO. */
int sr_subject_file_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Makes the table durable as of @point and records that in @txn. SR_NO_SPACE, SR_IO. */
int sr_subject_file_write(struct sr_store *store, MDB_txn *txn, struct sr_subjects_point point,
                          struct sr_subject_file *ret, struct sr_err *err);
/* Reports that the transaction that wrote the file's metadata has committed. */
void sr_subject_file_committed(struct sr_store *store, const struct sr_subject_file *file);
/* Destroy the files and the keys that the durable state no longer has, and set the metrics.
 * SR_NO_SPACE, SR_IO. */
int sr_subject_file_cleanup(struct sr_store *store, struct sr_err *err);

#endif
