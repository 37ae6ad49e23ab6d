/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the plan and the progress of `backup restore` and `backup verify`.
 */
#ifndef SR_CLI_BACKUP_RESTORE_PRINT_H
#define SR_CLI_BACKUP_RESTORE_PRINT_H

#include "storage/backup/restore/plan.h"

/* Prints the plan on standard output. A failed plan shows what was found before the failure. */
void restore_print_plan(const struct sr_plan *plan);

/* Reports progress on standard error: every second on a terminal, otherwise every 30 seconds. */
struct restore_progress {
    const struct sr_plan *plan;
    const char *command;
    bool terminal;
    uint64_t printed_ns;     /* when it was last printed */
    size_t step;             /* the step of the plan that is being restored */
    uint64_t previous_bytes; /* bytes of the steps before it */
};
void restore_progress_begin(struct restore_progress *progress, const char *command,
                            const struct sr_plan *plan);
/* For sr_fetch_all.progress and sr_stage.progress; @arg is the progress. */
void restore_progress_fetch(void *arg, size_t completed, uint64_t bytes);
void restore_progress_stage(void *arg, size_t number, uint64_t bytes);

#endif
