/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts threads and sets their priority. A thread inherits its signal mask, so the creator briefly
 * blocks all signals.
 */
#include "base/thread.h"

#include <linux/ioprio.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"

int sr_thread_start(pthread_t *ret, void *(*run)(void *), void *arg)
{
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    /* A fault with its signal blocked kills the process without running the handler. */
    sigdelset(&all, SIGBUS);
    sigdelset(&all, SIGSEGV);
    sr_check(pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    int error = pthread_create(ret, NULL, run, arg);
    sr_check(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    return error;
}

void sr_thread_start_detached(const char *name, void *(*run)(void *))
{
    pthread_t thread;
    sr_check(sr_thread_start(&thread, run, NULL) == 0);
    pthread_setname_np(thread, name);
    sr_check(pthread_detach(thread) == 0);
}

#define NICE 10

void sr_background_thread(void)
{
    /* 0 is the calling thread. On Linux each thread has its own values. */
    (void)setpriority(PRIO_PROCESS, 0, NICE);
    (void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, IOPRIO_PRIO_VALUE(IOPRIO_CLASS_IDLE, 0));
}
