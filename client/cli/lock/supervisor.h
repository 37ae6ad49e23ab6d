/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a job below a supervisor process, which kills all processes of the job when a deadline
 * passes or this process dies. That also works while this process is stopped (decision 0072).
 * The rules of child.h apply.
 */
#ifndef SR_CLIENT_CLI_LOCK_SUPERVISOR_H
#define SR_CLIENT_CLI_LOCK_SUPERVISOR_H

#include "client/cli/lock/child.h"

struct supervisor {
    struct child process; /* the supervisor: it forwards signals from this process to the command */
    struct supervisor_shared *shared; /* mapped until this process exits */
};

/* The clock of deadlines, in milliseconds. It runs during a suspend. */
int64_t supervisor_now_ms(void);
/* Start @argv as job_start does, to be killed at @deadline_ms. False:
 * nothing was started, and errno says why. */
bool supervisor_start(struct supervisor *supervisor, const char *command, char **argv,
                      const sigset_t *blocked, int64_t deadline_ms);
/* Move the deadline to @deadline_ms, if that is later. */
void supervisor_extend(struct supervisor *supervisor, int64_t deadline_ms);
/* The exit code of the command, or -1 while it runs. Call job_reap on `process` first. */
int supervisor_exit_code(const struct supervisor *supervisor);
/* Whether the command was still running at the deadline. */
bool supervisor_has_expired(const struct supervisor *supervisor);

#endif
