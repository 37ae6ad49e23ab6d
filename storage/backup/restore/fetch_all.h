/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads all archives that a restore needs, several at a time (see fetch.h for one). Most are
 * small incremental backups, for which the target's latency dominates. One thread can also be busy
 * with a large full backup while others fetch the incremental ones.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_FETCH_ALL_H
#define SR_STORAGE_BACKUP_RESTORE_FETCH_ALL_H

#include "storage/backup/parallel.h"
#include "storage/backup/restore/fetch.h"

struct sr_fetch_all {
    /* Connections to one target. Each thread needs its own, so their number limits the
     * concurrency. */
    struct sr_targets targets;
    /* Supplies the directory and the stop flag, and receives the byte totals. Its other fields are
     * not used, because each thread has its own connection and progress. That includes
     * is_background, so this is not for a disk that a running node uses. */
    struct sr_fetch *fetch;
    /* Called periodically, on any thread, under a lock that all downloads share. So it needs no
     * lock of its own, but delays them if it blocks. @completed archives are complete, and @bytes
     * of all archives are on disk, which decreases when a corrupt part is downloaded again.
     * Optional. */
    void (*progress)(void *arg, size_t completed, uint64_t bytes);
    void *arg;
};

/* Calls sr_fetch_archive for each of the @count @manifests, blocks until all threads exit,
 * and fails as that function does. After a failure no further download starts, but running ones
 * finish, so that the next attempt can use them. *ret_failed is the lowest index that failed, so
 * that it does not depend on the timing of the threads. It is @count if none has failed, as when
 * the stop flag is set between downloads (SR_CLOSED). A restore uses it to plan again without a
 * corrupt archive. The manifests must be distinct, because two threads would otherwise write the
 * same file. */
int sr_fetch_all(const struct sr_fetch_all *all, const struct sr_manifest *const *manifests,
                 size_t count, size_t *ret_failed, struct sr_err *err);

#endif
