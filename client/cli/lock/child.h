/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a command so that it can be ended with all that it has started. A process has one job, and
 * no threads. Its other children count as processes of the job.
 */
#ifndef SR_CLIENT_CLI_LOCK_CHILD_H
#define SR_CLIENT_CLI_LOCK_CHILD_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

struct child {
    pid_t pid;     /* of the command; 0: it does not run */
    int exit_code; /* once it has ended, as a shell gives it */
};

/* Start @argv, with the signals of @blocked blocked. If that fails, @command tells it on standard
 * error, and the job ends with 126 or 127. The command is killed if this process dies. */
void child_start(struct child *child, const char *command, char **argv, const sigset_t *blocked);
/* Take note of the processes that have ended. Returns whether any is left. It does not wait. */
bool child_reap(struct child *child);
/* Send the signal @number to all processes of the job but @excluded, which may be 0. */
void child_signal(const struct child *child, int number, pid_t excluded);

#endif
