/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a command and tracks its descendants. It stays in this process group, so that the terminal,
 * Ctrl-C, and pipelines behave normally. Descendants are therefore found by their parent IDs, and
 * this process is a subreaper, so that orphans cannot escape.
 */
#include "client/cli/lock/child.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "client/cli/core/command.h"
#include "client/cli/util/output.h"

#define GENERATIONS_MAX 1024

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
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    *child = (struct child){.pid = fork()};
    if (child->pid < 0) {
        *child = (struct child){.exit_code = report_start_failure(command, argv[0])};
    } else if (child->pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != parent) {
            _exit(EXIT_LOST);
        }
        umask(callers_umask);
        sigprocmask(SIG_SETMASK, blocked, NULL);
        execvp(argv[0], argv);
        _exit(report_start_failure(command, argv[0]));
    }
}

bool child_reap(struct child *child)
{
    int status = 0;
    pid_t pid = 0;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid == child->pid) {
            child->pid = 0;
            child->exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        }
    }
    return pid == 0;
}

/* Returns the parent of @pid, or 0 if it has none or has exited. */
static pid_t parent_of(pid_t pid)
{
    char path[32];
    char line[128] = ""; /* "PID (NAME) STATE PARENT ..." */
    snprintf(path, sizeof(path), "/proc/%d/stat", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return 0;
    }
    const char *end = read(fd, line, sizeof(line) - 1) > 0 ? strrchr(line, ')') : NULL;
    close(fd);
    return end == NULL || strlen(end) < 4 ? 0 : (pid_t)strtol(end + 3, NULL, 10);
}

static bool is_descendant(pid_t pid)
{
    for (int i = 0; i < GENERATIONS_MAX && pid > 0; i++) {
        pid = parent_of(pid);
        if (pid == getpid()) {
            return true;
        }
    }
    return false;
}

void child_signal(const struct child *child, int number, pid_t excluded)
{
    /* List the processes first, so that those started for cleanup do not receive the signal. */
    SR_AUTO_PTR(sr_free) struct dirent **entries = NULL;
    int count = scandir("/proc", &entries, NULL, NULL);
    if (child->pid > 0 && child->pid != excluded) {
        kill(child->pid, number);
    }
    for (int i = 0; i < count; i++) {
        pid_t pid = (pid_t)strtol(entries[i]->d_name, NULL, 10);
        if (pid != child->pid && is_descendant(pid)) {
            kill(pid, number);
        }
        sr_free(entries[i]);
    }
}
