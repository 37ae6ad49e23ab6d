/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the supervisor, which is the parent of the command and the subreaper of its orphans.
 * It has its own session and name, so that signals to the process group or to "strongroom" do not
 * reach it. If it is killed anyway, its parent inherits the job.
 */
#include "client/cli/lock/supervisor.h"

#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"

#define POLL_MS 20

struct supervisor_shared {
    _Atomic int64_t deadline_ms; /* of CLOCK_BOOTTIME */
    atomic_int exit_code;
    atomic_bool has_expired;
};

int64_t supervisor_now_ms(void)
{
    struct timespec now;
    sr_check(clock_gettime(CLOCK_BOOTTIME, &now) == 0);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static _Noreturn void supervise(struct supervisor_shared *shared, pid_t parent, const char *command,
                                char **argv, const sigset_t *blocked)
{
    struct child child;
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    child_start(&child, command, argv, blocked);
    setsid();
    prctl(PR_SET_NAME, "lock-supervisor");
    (void)close_range(0, ~0U, 0); /* do not keep inherited connections and pipes open */
    for (bool is_killing = false;;) {
        bool has_processes = child_reap(&child);
        if (child.pid == 0) {
            shared->exit_code = child.exit_code;
        }
        if (!has_processes) {
            _exit(0);
        }
        if (!is_killing && (getppid() != parent || supervisor_now_ms() >= shared->deadline_ms)) {
            is_killing = true;
            shared->has_expired = child.pid > 0;
        }
        if (is_killing) {
            child_signal(&child, SIGKILL, 0);
        }
        siginfo_t info;
        int number = sigtimedwait(&all, &info, &(struct timespec){.tv_nsec = POLL_MS * 1000000L});
        if (number > 0 && number != SIGCHLD && info.si_pid == parent && child.pid > 0) {
            kill(child.pid, number);
        }
    }
}

bool supervisor_start(struct supervisor *supervisor, const char *command, char **argv,
                      const sigset_t *blocked, int64_t deadline_ms)
{
    struct supervisor_shared *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) {
        return false;
    }
    shared->deadline_ms = deadline_ms;
    shared->exit_code = -1;
    (void)signal(SIGCHLD, SIG_DFL);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        supervise(shared, parent, command, argv, blocked);
    }
    *supervisor = (struct supervisor){.process.pid = pid > 0 ? pid : 0, .shared = shared};
    return pid > 0;
}

void supervisor_extend(struct supervisor *supervisor, int64_t deadline_ms)
{
    if (deadline_ms > supervisor->shared->deadline_ms) {
        supervisor->shared->deadline_ms = deadline_ms;
    }
}

int supervisor_exit_code(const struct supervisor *supervisor)
{
    int code = supervisor->shared->exit_code;
    /* The command dies with the supervisor. */
    return code < 0 && supervisor->process.pid == 0 ? 128 + SIGKILL : code;
}

bool supervisor_has_expired(const struct supervisor *supervisor)
{
    return supervisor->shared->has_expired;
}
