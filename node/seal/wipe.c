/* SPDX-License-Identifier: Apache-2.0
 *
 * Re-executes the process and overwrites its old memory. execve alone is not enough: the kernel
 * frees the old pages without clearing them, and it waits for all threads to die, which one on a
 * hung disk does not.
 *
 * So a second process, the wiper, shares the old memory and overwrites it. It must not start while
 * a thread can still run, which would then write records under an all-zero key.
 */
#include "node/seal/wipe.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/log.h"
#include "base/thread.h"

#define STACK_BYTES (64 * 1024)
#define POLL_MS     100
/* execve itself may hang before it has killed a thread, on the disk of the binary. */
#define POLLS_TO_DISCONNECT 5
#define POLLS_TO_KILL       50

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define HAS_WIPER false /* a sanitizer cannot lose its own memory */
#else
#define HAS_WIPER true
#endif

struct wiper {
    int pipe[2]; /* closed when execve completes */
    pid_t process;
    _Atomic pid_t canary; /* an idle thread: once it is dead, the kernel has killed all */
    uintptr_t own_start;  /* the stack of the calling thread, with the wiper's own in it */
    size_t own_bytes;
    size_t page_bytes;
    long descriptors_max;
};

/* ---- In the wiper. It has no heap, and takes no lock. ---- */

static void wipe_range(const struct wiper *wiper, uintptr_t at, uintptr_t end)
{
    unsigned char resident[1024];
    while (at < end) {
        size_t count = (end - at) / wiper->page_bytes;
        count = count < sizeof(resident) ? count : sizeof(resident);
        if (syscall(SYS_mincore, at, count * wiper->page_bytes, resident) != 0) {
            return;
        }
        for (size_t i = 0; i < count; i++, at += wiper->page_bytes) {
            if ((resident[i] & 1) != 0 && at - wiper->own_start >= wiper->own_bytes) {
                explicit_bzero((void *)at,
                               wiper->page_bytes); /* NOLINT(performance-no-int-to-ptr) */
            }
        }
    }
}

/* Wipe the private memory that has no file behind it, where its VmFlags have @flag. */
static void wipe_memory(const struct wiper *wiper, const char *flag)
{
    int fd = (int)syscall(SYS_openat, AT_FDCWD, "/proc/self/smaps", O_RDONLY);
    char chunk[4096];
    char line[160];
    size_t used = 0;
    uintptr_t start = 0;
    uintptr_t end = 0;
    for (long got = 0; (got = syscall(SYS_read, fd, chunk, sizeof(chunk))) > 0;) {
        for (long i = 0; i < got; i++) {
            line[used] = chunk[i];
            if (chunk[i] != '\n') {
                used += used + 1 < sizeof(line);
                continue;
            }
            line[used] = '\0';
            used = 0;
            if (strstr(line, " rw-p 00000000 00:00 0") != NULL) {
                char *rest = NULL;
                start = strtoul(line, &rest, 16);
                end = strtoul(rest + 1, NULL, 16);
            } else if (strncmp(line, "VmFlags:", 8) == 0) {
                wipe_range(wiper, start, strstr(line, flag) != NULL ? end : start);
                start = end = 0;
            }
        }
    }
}

static bool is_exec_done(int timeout_ms)
{
    return poll(&(struct pollfd){.fd = 0, .events = POLLIN}, 1, timeout_ms) > 0;
}

static void shut_down_connections(const struct wiper *wiper)
{
    for (int fd = 3; fd < wiper->descriptors_max; fd++) {
        (void)shutdown(fd, SHUT_RDWR);
    }
}

/* True: execve is done. False: it is stuck, but no thread will run our code again. */
static bool wait_for_threads(const struct wiper *wiper)
{
    for (int polls = 1; !is_exec_done(POLL_MS); polls++) {
        if (syscall(SYS_tgkill, wiper->process, wiper->canary, 0) != 0) {
            return is_exec_done(POLL_MS);
        }
        if (polls == POLLS_TO_DISCONNECT) {
            shut_down_connections(wiper);
        } else if (polls == POLLS_TO_KILL) {
            kill(wiper->process, SIGKILL);
        }
    }
    return true;
}

static int run_wiper(void *arg)
{
    const struct wiper *wiper = arg;
    close(wiper->pipe[1]);
    dup2(wiper->pipe[0], 0);
    if (!wait_for_threads(wiper)) {
        shut_down_connections(wiper);
    }
    closefrom(1);
    /* First wipe what is excluded from core dumps: keys and memtables. The rest must wait for a
     * stuck thread, since the disk may still read the buffer that it is writing. */
    wipe_memory(wiper, " dd");
    while (!is_exec_done(-1)) {
    }
    wipe_memory(wiper, "");
    return 0;
}

/* ---- In the node ---- */

static struct wiper prepared;

static void *run_canary(void *arg)
{
    prepared.canary = gettid();
    for (;;) {
        pause();
    }
    return arg;
}

void sr_wipe_prepare(void)
{
    if (HAS_WIPER && pipe2(prepared.pipe, O_CLOEXEC) == 0) {
        sr_thread_start_detached("sr-canary", run_canary);
        while (prepared.canary == 0) {
            usleep(100);
        }
    }
}

static bool start_wiper(struct wiper *wiper, char *stack_top)
{
    pthread_attr_t attributes;
    void *own = NULL;
    if (wiper->canary == 0 || pthread_getattr_np(pthread_self(), &attributes) != 0 ||
        pthread_attr_getstack(&attributes, &own, &wiper->own_bytes) != 0) {
        return false;
    }
    long limit = sysconf(_SC_OPEN_MAX);
    wiper->descriptors_max = limit < 1 << 20 ? limit : 1 << 20;
    wiper->own_start = (uintptr_t)own;
    wiper->process = getpid();
    wiper->page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    return clone(run_wiper, stack_top, CLONE_VM | SIGCHLD, wiper) > 0;
}

void sr_wipe_and_exec(char *const argv[], char *const envp[], int exit_code)
{
    static const char text[] =
        "level=fatal component=node msg=\"sealed, but failed to re-execute\"\n";
    _Alignas(16) char stack[STACK_BYTES];
    struct wiper wiper = prepared; /* on the one stack that is not wiped */
    if (HAS_WIPER && !start_wiper(&wiper, stack + sizeof(stack))) {
        static const char warning[] = "level=error component=node msg=\"failed to start the wiper "
                                      "process: the old memory is freed, but not overwritten\"\n";
        sr_log_emergency(warning, sizeof(warning) - 1);
    }
    execve("/proc/self/exe", argv, envp);
    sr_log_emergency(text, sizeof(text) - 1);
    _exit(exit_code);
}
