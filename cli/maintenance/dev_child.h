/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the command of `strongroom dev -- COMMAND`. The calling process must be single-threaded,
 * because the child formats an error message after the fork if it cannot start the command.
 */
#ifndef SR_CLI_MAINTENANCE_DEV_CHILD_H
#define SR_CLI_MAINTENANCE_DEV_CHILD_H

#include <signal.h>

struct child {
    pid_t pid;     /* of the command; 0: not running */
    int exit_code; /* after it has exited, in the shell's convention */
};

/* Starts @argv with the signal mask @blocked. On failure, prints an error for @command, and the
 * child exits with 126 or 127. The command is killed if this process dies. */
void child_start(struct child *child, const char *command, char **argv, const sigset_t *blocked);
/* Reaps all exited children of this process without blocking, and updates @child if it is one. */
void child_reap(struct child *child);

#endif
