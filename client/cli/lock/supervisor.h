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

/* Returns the clock of deadlines, in milliseconds. It advances during a suspend. */
int64_t supervisor_now_ms(void);
/* Starts @argv as child_start does, to be killed at @deadline_ms. On failure, returns false and
 * sets errno. */
bool supervisor_start(struct supervisor *supervisor, const char *command, char **argv,
                      const sigset_t *blocked, int64_t deadline_ms);
/* Moves the deadline to @deadline_ms, if that is later. */
void supervisor_extend(struct supervisor *supervisor, int64_t deadline_ms);
/* Returns the command's exit code, or -1 while it runs. Call child_reap on `process` first. */
int supervisor_exit_code(const struct supervisor *supervisor);
/* Returns whether the command was still running at the deadline. */
bool supervisor_has_expired(const struct supervisor *supervisor);

#endif
