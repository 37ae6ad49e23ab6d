/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes the rows of subjects that neither the state nor a backup needs (decision 0168). Each scan
 * that finds no version of a subject moves its row one step, and any put resets it:
 *
 *    in use ──► marked ──► unused since a revision ──no backup is of its time──► removed
 */
#ifndef SR_STORAGE_STATE_ERASURE_SWEEP_H
#define SR_STORAGE_STATE_ERASURE_SWEEP_H

#include "proto/api_error.h"
#include "storage/policy/backup.h"
#include "storage/state/erasure/erasure.h"

/* The leader's scan. Zero it at first. Any one thread. */
struct sr_sweep {
    uint8_t *seen;          /* a bit for each row that has a version; NULL: it has not begun */
    uint32_t rows;          /* at the beginning, and after the scan those not yet reported */
    uint64_t sweeps;        /* for the next command */
    struct sr_buf position; /* the scan continues at this key */
    bool is_scanned;
};

/* Scans a bounded number of keys. SR_AGAIN: there are more. Or the error of a view. */
int sr_sweep_scan(struct sr_sweep *sweep, struct sr_store *store, struct sr_err *err);
/* After the scan, and until sweep->rows is 0: fills @ret, whose `rows` has space for
 * SR_SUBJECT_BATCH_ROWS_MAX. If it has rows and is not applied, close the sweep. @backup may be
 * NULL. */
void sr_sweep_next(struct sr_sweep *sweep, struct sr_store *store,
                   const struct sr_config_backup *backup, Strongroom__ErasureSweep *ret);
/* Releases and zeroes @sweep. */
void sr_sweep_close(struct sr_sweep *sweep);

/* Apply thread: executes @command, and counts it in @state. The caller then starts a key epoch.
 * SR_API_ERASURE_INVALID: it is malformed, or another sweep has intervened. */
enum sr_api_error sr_sweep_apply(struct sr_store *store, Strongroom__ErasureState *state,
                                 const Strongroom__ErasureSweep *command);

#endif
