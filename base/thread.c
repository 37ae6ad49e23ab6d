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

int sr_thread_start(pthread_t *ret, const char *name, void *(*run)(void *), void *arg)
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
    if (error == 0) {
        (void)pthread_setname_np(*ret, name);
    }
    return error;
}

void sr_thread_start_detached(const char *name, void *(*run)(void *))
{
    pthread_t thread;
    sr_check(sr_thread_start(&thread, name, run, NULL) == 0);
    sr_check(pthread_detach(thread) == 0);
}

void sr_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attributes;
    sr_check(pthread_condattr_init(&attributes) == 0);
    sr_check(pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC) == 0);
    sr_check(pthread_cond_init(cond, &attributes) == 0);
    pthread_condattr_destroy(&attributes);
}

#define NICE 10

void sr_background_thread(void)
{
    /* 0 is the calling thread. On Linux each thread has its own values. */
    (void)setpriority(PRIO_PROCESS, 0, NICE);
    (void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, IOPRIO_PRIO_VALUE(IOPRIO_CLASS_IDLE, 0));
}
