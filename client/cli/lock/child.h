/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a command so that it can be terminated with all of its descendants. The calling process must
 * be single-threaded and run only one job. Its other children count as processes of that job.
 */
#ifndef SR_CLIENT_CLI_LOCK_CHILD_H
#define SR_CLIENT_CLI_LOCK_CHILD_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

struct child {
    pid_t pid;     /* of the command; 0: not running */
    int exit_code; /* after it has exited, in the shell's convention */
};

/* Starts @argv with the signal mask @blocked. On failure, prints an error for @command, and the job
 * exits with 126 or 127. The command is killed if this process dies. */
void child_start(struct child *child, const char *command, char **argv, const sigset_t *blocked);
/* Reaps exited processes without blocking. Returns whether any is still running. */
bool child_reap(struct child *child);
/* Sends the signal @number to all processes of the job except @excluded, which may be 0. */
void child_signal(const struct child *child, int number, pid_t excluded);

#endif
