/* SPDX-License-Identifier: Apache-2.0
 *
 * Persists subject keys. They have their own files, because LMDB leaves deleted data in free pages.
 * LMDB lists the current files, so both are always at the same log position, and startup has every
 * key that later entries need.
 *
 * A subject is a person whose records are encrypted with one key, and an erasure destroys that
 * key. The table of keys is split into parts, so that a change rewrites only a small file. A
 * point identifies the table as of one log entry.
 *
 *    meta "subjects"   epoch u32, rows u32, version u64, the last file number u64, and the file
 *                      number u64 of each part (storage/erasure/subject_pages.h)
 *    subjects.NUMBER   data key ID u32, salt 32, one encrypted part
 *
 *    a flush:  write a new file for each changed part ──► sync ──► LMDB commits
 *              ──► overwrite and remove the replaced files ──► wipe erased keys in memory
 *
 * A crash before the commit leaves the old files valid. One after it leaves unlisted files, which
 * the next cleanup destroys.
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
    uint64_t last_number;         /* new files get higher numbers, so they replace no listed file */
    struct sr_subject_file *list; /* one for each part */
    bool are_others_removed;      /* the cleanup has run for this list; not stored */
};

void sr_subject_files_close(struct sr_subject_files *files);
/* Any thread: reads the list from @txn. Leaves @ret unchanged if the table of subjects was never
 * created. Unlike sr_subject_files_load, it opens no file. Reading the stored state needs only the
 * point. */
int sr_subject_files_find(struct sr_decryptor *decryptor, MDB_txn *txn,
                          struct sr_subject_files *ret, struct sr_err *err);
/* Loads the store's subject table. SR_CORRUPT if a file is missing or corrupt; SR_IO. */
int sr_subject_files_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Makes the table durable as of @point and records that in @txn. SR_NO_SPACE, SR_IO. The new list
 * goes to @ret and not into the store, because @txn may still fail. @point is that of the flushed
 * memtable, because apply may have changed the table since, and the files must match LMDB. After an
 * error or an aborted transaction, the store's list is still valid. The new files are unlisted, and
 * a retry overwrites or removes them. */
int sr_subject_files_write(struct sr_store *store, MDB_txn *txn, struct sr_subjects_point point,
                           struct sr_subject_files *ret, struct sr_err *err);
/* Moves @files into the store, once that transaction has committed. If it came earlier, a cleanup
 * could destroy files that LMDB still lists. @files is left zeroed. */
void sr_subject_files_committed(struct sr_store *store, struct sr_subject_files *files);
/* Destroys the files and the keys that the durable state no longer has. SR_NO_SPACE, SR_IO. Until
 * this has succeeded, an erased key can still be read from a replaced file. It is separate from the
 * commit, because it must be repeated after an error, and at startup in case of a crash. It does
 * nothing in a read-only store. */
int sr_subject_files_cleanup(struct sr_store *store, struct sr_err *err);

#endif
