/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the plan and the progress of `takeover restore` and `backup verify`.
 */
#ifndef SR_CLI_BACKUP_RESTORE_PRINT_H
#define SR_CLI_BACKUP_RESTORE_PRINT_H

#include "cli/backup/restore_estimate.h"
#include "storage/backup/restore/plan.h"

/* Prints the plan on standard output. A failed plan shows what was found before the failure. */
void restore_print_plan(const struct sr_plan *plan);

/* Reports the phase and the remaining time on standard error. A terminal has one line that is
 * redrawn. A file gets a line when a phase begins, and then every 10 seconds. */
struct restore_progress {
    const struct sr_plan *plan;
    bool has_indexes; /* the caller sets this before restore_progress_begin */
    bool terminal;
    struct restore_estimate estimate;
    uint64_t printed_ns;     /* when it was last printed */
    size_t step;             /* the step of the plan that is being restored */
    uint64_t previous_bytes; /* bytes of the steps before it */
};
void restore_progress_begin(struct restore_progress *progress, const struct sr_plan *plan);
/* For sr_fetch_all.progress, sr_stage.progress, and struct sr_staging_progress; @arg is the
 * progress. */
void restore_progress_fetch(void *arg, size_t completed, uint64_t bytes);
void restore_progress_stage(void *arg, size_t number, uint64_t bytes);
void restore_progress_phase(void *arg, enum sr_staging_phase phase, double fraction);

#endif
