/* SPDX-License-Identifier: Apache-2.0
 *
 * What restore and verify print for people: which backups a target has, and how far the work is.
 */
#ifndef SR_CLIENT_CLI_BACKUP_RESTORE_PRINT_H
#define SR_CLIENT_CLI_BACKUP_RESTORE_PRINT_H

#include "storage/backup/restore/plan.h"

/* Print the plan on standard output. A plan that failed has what was found until then. */
void restore_print_plan(const struct sr_plan *plan);

/* Prints how far the work is, on standard error: each second on a terminal, otherwise twice a
 * minute. */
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
/* End the line on a terminal. */
void restore_progress_end(struct restore_progress *progress);

#endif
