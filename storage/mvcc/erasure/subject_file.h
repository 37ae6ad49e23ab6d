/* SPDX-License-Identifier: Apache-2.0
 *
 * The subjects' keys on disk. They have a file of their own, since LMDB keeps what was deleted in
 * its free pages. LMDB says which file counts, and how much of it: so both are always at the same
 * point of the log, and a start has every key that the entries after that point need.
 *
 *   meta "subjects"   epoch u32, rows u32, number of the file u64, its bytes u64
 *   subjects.NUMBER   frames, each filled with zeros to a multiple of 512 bytes:
 *                     size u32, DEK id u32, salt 32, sealed piece (storage/erasure/subject_table.h)
 *
 *   a flush:  append new rows, or write the next file ──► sync ──► LMDB commits
 *             ──► overwrite and remove the last file ──► wipe erased keys in memory
 *
 * For the flush thread, or while the store opens.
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
    uint64_t started_ns;    /* when it was begun, or read */
    bool old_files_removed; /* earlier files are gone */
};

/* Any thread: what @txn says of the file. Without subjects, @ret stays unchanged. */
int sr_subject_file_find(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_subject_file *ret,
                         struct sr_err *err);
/* Fill the store's table. SR_CORRUPT: the file is missing or damaged. SR_IO. */
int sr_subject_file_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Make the table durable as of @point, and say so in @txn. SR_NO_SPACE, SR_IO. */
int sr_subject_file_write(struct sr_store *store, MDB_txn *txn, struct sr_subjects_point point,
                          struct sr_subject_file *ret, struct sr_err *err);
/* That transaction is committed. */
void sr_subject_file_committed(struct sr_store *store, const struct sr_subject_file *file);
/* Destroy the files and the keys that the durable state no longer has, and set the metrics.
 * SR_NO_SPACE, SR_IO. */
int sr_subject_file_cleanup(struct sr_store *store, struct sr_err *err);

#endif
