/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads files and passwords. A password is read byte by byte, so that no buffer keeps a copy and
 * the following input stays unread.
 */
#include "cli/util/input.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "base/file.h"

int input_read(const char *path, size_t bytes_max, struct sr_buf *out, struct sr_err *err)
{
    if (path == NULL || strcmp(path, "-") == 0) {
        if (isatty(STDIN_FILENO)) {
            fputs("reading from the terminal; finish with Ctrl-D\n", stderr);
        }
        return sr_file_read_fd(STDIN_FILENO, bytes_max, out, err) == SR_OK
                   ? SR_OK
                   : sr_err_prefix(err, "standard input");
    }
    int status = sr_file_read(path, bytes_max, out, err);
    if (status == SR_NOT_FOUND) { /* for a command, that status means a missing key */
        status = err->status = SR_IO;
    }
    return status;
}

static int reject_length(struct sr_err *err)
{
    return sr_err_set(err, SR_INVALID, "the password has more than %d bytes",
                      INPUT_PASSWORD_BYTES - 1);
}

static int read_line(int fd, char *ret, struct sr_err *err)
{
    for (size_t at = 0; at < INPUT_PASSWORD_BYTES; at++) {
        ssize_t size = read(fd, ret + at, 1);
        if (size < 0) {
            return sr_err_errno(err, SR_IO, errno, "read the password");
        }
        if (size == 0 || ret[at] == '\n' || ret[at] == '\r') {
            ret[at] = 0;
            return at > 0 ? SR_OK : sr_err_set(err, SR_INVALID, "the password is empty");
        }
    }
    return reject_length(err);
}

/* While echo is off, signals only interrupt the wait, so that the terminal is always restored. */
static int prompt_terminal(int fd, const char *prompt, char *ret, struct sr_err *err)
{
    struct termios saved;
    sigset_t signals;
    sigset_t before;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGQUIT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGTSTP);
    int signal_fd = tcgetattr(fd, &saved) == 0 ? signalfd(-1, &signals, SFD_CLOEXEC) : -1;
    if (signal_fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "disable terminal echo");
    }
    struct termios hidden = saved;
    hidden.c_lflag &= ~(tcflag_t)ECHO;
    sigprocmask(SIG_BLOCK, &signals, &before);
    tcsetattr(fd, TCSAFLUSH, &hidden);
    dprintf(fd, "%s: ", prompt);
    struct pollfd fds[] = {{.fd = fd, .events = POLLIN}, {.fd = signal_fd, .events = POLLIN}};
    int status = poll(fds, 2, -1) > 0 && fds[1].revents == 0
                     ? read_line(fd, ret, err)
                     : sr_err_set(err, SR_INVALID, "no password was typed");
    tcsetattr(fd, TCSAFLUSH, &saved);
    dprintf(fd, "\n");
    close(signal_fd);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return status;
}

int input_password(const char *path, const char *variable, const char *prompt,
                   char ret[INPUT_PASSWORD_BYTES], struct sr_err *err)
{
    const char *given = path != NULL || variable == NULL ? NULL : getenv(variable);
    if (given != NULL && *given != 0) {
        return memccpy(ret, given, 0, INPUT_PASSWORD_BYTES) != NULL ? SR_OK : reject_length(err);
    }
    int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : open("/dev/tty", O_RDWR | O_CLOEXEC);
    if (fd < 0) {
        return path != NULL
                   ? sr_err_errno(err, SR_IO, errno, "open %s", path)
                   : sr_err_set(err, SR_INVALID, "no terminal is available for a password prompt");
    }
    int status = path != NULL ? read_line(fd, ret, err) : prompt_terminal(fd, prompt, ret, err);
    close(fd);
    return status == SR_OK || path == NULL ? status : sr_err_prefix(err, "%s", path);
}
