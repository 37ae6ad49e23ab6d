/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads all archives of a plan, several at a time. One thread can be busy with a large full
 * backup while others fetch the incremental ones.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_FETCH_ALL_H
#define SR_STORAGE_BACKUP_RESTORE_FETCH_ALL_H

#include "storage/backup/parallel.h"
#include "storage/backup/restore/fetch.h"

struct sr_fetch_all {
    struct sr_targets targets;
    /* The directory and the stop flag for all downloads, and the totals of all. Its target and its
     * progress function are not used. */
    struct sr_fetch *fetch;
    /* Called periodically, on any thread, but never on two at once: @completed archives are
     * complete, and @bytes of all archives are there. Optional. */
    void (*progress)(void *arg, size_t completed, uint64_t bytes);
    void *arg;
};

/* Call sr_fetch_archive for each of the @count @manifests. After a failure no further download
 * starts, and running ones finish, so that the next attempt can use them. *ret_failed is the lowest
 * index that failed, or @count. */
int sr_fetch_all(const struct sr_fetch_all *all, const struct sr_manifest *const *manifests,
                 size_t count, size_t *ret_failed, struct sr_err *err);

#endif
