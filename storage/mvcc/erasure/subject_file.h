/* SPDX-License-Identifier: Apache-2.0
 *
 * Persists subject keys. They have their own files, because LMDB leaves deleted data in free pages.
 * LMDB lists the current files, so both are always at the same log position, and startup has every
 * key that later entries need.
 *
 *    meta "subjects"   epoch u32, rows u32, version u64, the last file number u64, and the file
 *                      number u64 of each part (storage/erasure/subject_pages.h)
 *    subjects.NUMBER   data key ID u32, salt 32, one encrypted part
 *
 *    a flush:  write a new file for each changed part ──► sync ──► LMDB commits
 *              ──► overwrite and remove the replaced files ──► wipe erased keys in memory
 *
 * Call from the flush thread, or while the store is being opened.
 */
#ifndef SR_STORAGE_MVCC_ERASURE_SUBJECT_FILE_H
#define SR_STORAGE_MVCC_ERASURE_SUBJECT_FILE_H

#include "storage/erasure/subject_pages.h"
#include "storage/mvcc/lmdb/lmdb.h"

struct sr_store;

/* Zero it at first, and close it also after an error. */
struct sr_subject_files {
    struct sr_subjects_point point;
    uint64_t last_number;
    struct sr_subject_file *list; /* one for each part */
    bool are_others_removed;
};

void sr_subject_files_close(struct sr_subject_files *files);
/* Any thread: reads the list from @txn. Leaves @ret unchanged if there are no subjects. */
int sr_subject_files_find(struct sr_decryptor *decryptor, MDB_txn *txn,
                          struct sr_subject_files *ret, struct sr_err *err);
/* Loads the store's subject table. SR_CORRUPT if a file is missing or corrupt; SR_IO. */
int sr_subject_files_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Makes the table durable as of @point and records that in @txn. SR_NO_SPACE, SR_IO. */
int sr_subject_files_write(struct sr_store *store, MDB_txn *txn, struct sr_subjects_point point,
                           struct sr_subject_files *ret, struct sr_err *err);
/* Moves @files into the store, once that transaction has committed. */
void sr_subject_files_committed(struct sr_store *store, struct sr_subject_files *files);
/* Destroys the files and the keys that the durable state no longer has. SR_NO_SPACE, SR_IO. */
int sr_subject_files_cleanup(struct sr_store *store, struct sr_err *err);

#endif
