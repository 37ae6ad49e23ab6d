/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the command of `strongroom dev -- COMMAND` as if the shell had started it. It gets the
 * caller's umask and signal mask, and stays in this process group, so that the terminal, Ctrl-C,
 * and pipelines behave normally.
 */
#include "cli/maintenance/dev_child.h"

#include <errno.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/core/command.h"
#include "cli/util/output.h"

static int report_start_failure(const char *command, const char *program)
{
    return output_failure(command, errno == ENOENT ? 127 : 126,
                          "check that the command runs by itself", "%s: %s", program,
                          strerror(errno));
}

void child_start(struct child *child, const char *command, char **argv, const sigset_t *blocked)
{
    pid_t parent = getpid();
    (void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, exit codes are lost */
    *child = (struct child){.pid = fork()};
    if (child->pid < 0) {
        *child = (struct child){.exit_code = report_start_failure(command, argv[0])};
    } else if (child->pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        /* A parent that died before the prctl call causes no signal. */
        if (getppid() != parent) {
            _exit(EXIT_FAILED);
        }
        umask(callers_umask);
        sigprocmask(SIG_SETMASK, blocked, NULL);
        execvp(argv[0], argv);
        _exit(report_start_failure(command, argv[0]));
    }
}

void child_reap(struct child *child)
{
    int status = 0;
    pid_t pid = 0;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid == child->pid) {
            child->pid = 0;
            child->exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        }
    }
}
