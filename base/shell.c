/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the command in its own process group and reads its output from a pipe.
 */
#include "base/shell.h"
#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"

#define TIMEOUT_NS       ((uint64_t)SR_SHELL_TIMEOUT_S * 1000 * 1000 * 1000)
#define POLL_INTERVAL_MS 100

extern char **environ;

static int spawn(const char *command, int output, pid_t *ret, struct sr_err *err)
{
    char *text = sr_strdup(command);
    char *const arguments[] = {(char[]){"sh"}, (char[]){"-c"}, text, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    sigset_t defaults;
    sigemptyset(&none);
    sigemptyset(&defaults);
    sigaddset(&defaults, SIGPIPE); /* the node ignores it, but pipes in a shell need it */
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&actions, output, 1);
    posix_spawn_file_actions_addopen(&actions, 2, "/dev/null", O_WRONLY, 0);
    posix_spawn_file_actions_addclosefrom_np(&actions, 3); /* also closes sockets of libraries */
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setpgroup(&attributes, 0);
    posix_spawnattr_setsigmask(&attributes, &none); /* worker threads block the signals of the
                                                     * node */
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                              POSIX_SPAWN_SETSIGDEF);
    int number = posix_spawn(ret, "/bin/sh", &actions, &attributes, arguments, environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    sr_free(text);
    if (number != 0) {
        return sr_err_errno(err, sr_err_is_shortage(number) ? SR_AGAIN : SR_REJECTED, number,
                            "start the command");
    }
    return SR_OK;
}

/* SR_OK: keep waiting for the command. */
static int check_deadline(uint64_t deadline_ns, const atomic_bool *canceled, struct sr_err *err)
{
    if (canceled != NULL && atomic_load(canceled)) {
        return sr_err_set(err, SR_CLOSED, "the node is shutting down");
    }
    if (sr_clock_monotonic_ns() > deadline_ns) {
        return sr_err_set(err, SR_TIMEOUT, "the command timed out after %d s", SR_SHELL_TIMEOUT_S);
    }
    return SR_OK;
}

static int read_output(int fd, uint64_t deadline_ns, const atomic_bool *canceled, char *text,
                       size_t capacity, size_t *ret_size, struct sr_err *err)
{
    size_t size = 0;
    for (;;) {
        struct pollfd wait = {.fd = fd, .events = POLLIN};
        SR_TRY(check_deadline(deadline_ns, canceled, err));
        if (poll(&wait, 1, POLL_INTERVAL_MS) <= 0) {
            continue;
        }
        ssize_t got = read(fd, text + size, capacity - size);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got <= 0) {
            *ret_size = size;
            return SR_OK;
        }
        size += (size_t)got;
        if (size == capacity) {
            return sr_err_set(err, SR_LIMIT, "the command's output is too large");
        }
    }
}

/* Waits for the command to exit. Kills it if reading failed (@status) or the deadline passes. */
static int reap(pid_t child, int status, uint64_t deadline_ns, const atomic_bool *canceled,
                struct sr_err *err)
{
    int wait_status = 0;
    pid_t reaped = 0;
    while (status == SR_OK && (reaped = waitpid(child, &wait_status, WNOHANG)) == 0) {
        poll(NULL, 0, POLL_INTERVAL_MS / 10);
        status = check_deadline(deadline_ns, canceled, err);
    }
    if (status != SR_OK) {
        kill(-child, SIGKILL);
        while (waitpid(child, &wait_status, 0) < 0 && errno == EINTR) {
        }
        return status;
    }
    if (reaped < 0) {
        return sr_err_errno(err, SR_REJECTED, errno, "command");
    }
    if (WIFSIGNALED(wait_status)) {
        return sr_err_set(err, SR_REJECTED, "the command was killed by signal %d",
                          WTERMSIG(wait_status));
    }
    if (WEXITSTATUS(wait_status) != 0) {
        return sr_err_set(err, SR_REJECTED, "the command failed with exit code %d",
                          WEXITSTATUS(wait_status));
    }
    return SR_OK;
}

int sr_shell_run(const char *command, const atomic_bool *canceled, char *text, size_t capacity,
                 size_t *ret_size, struct sr_err *err)
{
    uint64_t deadline_ns = sr_clock_monotonic_ns() + TIMEOUT_NS;
    int ends[2];
    pid_t child = 0;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return sr_err_errno(err, sr_err_is_shortage(errno) ? SR_AGAIN : SR_REJECTED, errno,
                            "command");
    }
    SR_AUTO(sr_fd_close) int output = ends[0];
    int status = spawn(command, ends[1], &child, err);
    close(ends[1]);
    SR_TRY(status);
    status = read_output(output, deadline_ns, canceled, text, capacity, ret_size, err);
    return reap(child, status, deadline_ns, canceled, err);
}
