/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes the rows of subjects that neither the state nor a backup needs (decision 0168). Each scan
 * that finds no version of a subject moves its row at most one step, and any put resets it:
 *
 *    in use ──► marked ──► unused since a revision ──no backup is of its time──► removed
 *
 * The subject table has a row for each person, with the key of their records or the mark of their
 * erasure. Its size is limited, but removing a row too early would make records in backups
 * unreadable. Members compact at different times, so apply cannot find unused subjects
 * deterministically, and the leader scans instead. The first step is only a mark, because a scan
 * can miss a concurrent put. Such a put clears the mark, so a mark that survives the next scan
 * proves that the subject is unused.
 */
#ifndef SR_STORAGE_STATE_ERASURE_SWEEP_H
#define SR_STORAGE_STATE_ERASURE_SWEEP_H

#include "proto/api_error.h"
#include "storage/policy/backup.h"
#include "storage/state/subject/erasure.h"

/* The leader's scan. Zero it at first. Any one thread. */
struct sr_sweep {
    /* A bit for each row that has a version; NULL: the scan has not begun. A row has only a hash of
     * its subject, so the scan must go from the keys to the rows. */
    uint8_t *seen;
    /* The number of rows at the beginning, and after the scan those not yet reported. They are
     * reported from the last to the first, because a removal moves the last row into the gap. */
    uint32_t rows;
    /* How many sweep commands the state must have applied before the next one. Another count shows
     * that the row numbers may be outdated. */
    uint64_t sweeps;
    struct sr_buf position; /* the scan continues at this key */
    /* Only after the last key does a clear bit mean that no version was found. */
    bool is_scanned;
};

/* Scans a bounded number of keys. Call it again while it returns SR_AGAIN. SR_OK: the scan is
 * finished. Other errors are those of a view. A sweep can be closed at any point, because the rows
 * keep the steps that were applied. The bound keeps a sweep from occupying its thread, or keeping a
 * view open, for long. */
int sr_sweep_scan(struct sr_sweep *sweep, struct sr_store *store, struct sr_err *err);
/* Call this after the scan, until sweep->rows is 0. It fills the next command @ret, whose `rows`
 * must have space for SR_SUBJECT_BATCH_ROWS_MAX. Each call examines a bounded number of rows, so an
 * empty command does not mean the end. Propose the command only if it has rows, because `sweeps`
 * counts only those. If it is then not applied, close the sweep, because its later commands would
 * be rejected. @backup has the policy's targets, and may be NULL. It is needed because the backup
 * catalog does not list a new target yet. */
void sr_sweep_next(struct sr_sweep *sweep, struct sr_store *store,
                   const struct sr_config_backup *backup, Strongroom__ErasureSweep *ret);
/* Releases and zeroes @sweep, which is then ready for another scan. */
void sr_sweep_close(struct sr_sweep *sweep);

/* Apply thread: executes @command, and counts it in @state. The caller then starts a key epoch, a
 * new version of the subject table, so that puts in progress look up their rows again. They could
 * otherwise leave a mark in place, or store a value whose key is gone. A row that has become needed
 * since the leader's check is skipped.
 *
 * SR_API_ERASURE_INVALID, without any change: the command is malformed, @state is still that of a
 * previous cluster, or another sweep has intervened, and may have renumbered rows. A previous
 * cluster's state does not yet record which rows that cluster's backups need. */
enum sr_api_error sr_sweep_apply(struct sr_store *store, Strongroom__ErasureState *state,
                                 const Strongroom__ErasureSweep *command);

#endif
