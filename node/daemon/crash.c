/* SPDX-License-Identifier: Apache-2.0
 *
 * Signal handlers for crashes. They may call only async-signal-safe functions.
 */
#include "node/daemon/crash.h"

#include <signal.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "node/datadir/needs_check.h"

static const char *volatile data_dir; /* for the handlers of crashes; NULL while none is in use */

/* Makes the next startup check all data. */
static void mark_needs_check(void)
{
    alarm(2); /* kills the process if the disk hangs: other threads still serve */
    const char *dir = data_dir;
    if (dir != NULL) {
        sr_needs_check_set(dir);
    }
}

/* LMDB's file is memory-mapped. If the disk fails to read a page, the accessing thread gets SIGBUS
 * and cannot continue. */
static void on_sigbus(int number)
{
    static const char text[] =
        "level=fatal component=node msg=\"stopped serving\" reason=\"failed to read a database "
        "page: the disk failed, or the file was truncated\" hint=\"check the disk before "
        "restarting this node\" exit_code=5\n";
    (void)number;
    sr_log_emergency(text, sizeof(text) - 1);
    mark_needs_check();
    _exit(EXIT_DISK);
}

/* Sanitizers install their own handler, which gives a better crash report. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static void handle_crashes(void)
{
}
#else
/* LMDB trusts the structure of its pages, so disk corruption, like a bug, can cause an invalid
 * memory access. The signal is raised again with its default action. */
static void on_crash(int number)
{
    static const char text[] =
        "level=fatal component=node msg=\"crashed\" reason=\"invalid memory access: a bug, or "
        "corrupt database pages\" hint=\"the next start checks the database\"\n";
    sr_log_emergency(text, sizeof(text) - 1);
    mark_needs_check();
    raise(number); /* SA_RESETHAND has set the default action */
}

/* Corruption can also fail one of LMDB's assertions. */
static void on_abort(int number)
{
    mark_needs_check();
    raise(number);
}

static void handle_crashes(void)
{
    struct sigaction crash = {.sa_handler = on_crash, .sa_flags = SA_RESETHAND | SA_NODEFER};
    sr_check(sigaction(SIGSEGV, &crash, NULL) == 0);
    crash.sa_handler = on_abort;
    sr_check(sigaction(SIGABRT, &crash, NULL) == 0);
}
#endif

void sr_crash_handle(void)
{
    struct sigaction lost = {.sa_handler = on_sigbus};
    sr_check(sigaction(SIGBUS, &lost, NULL) == 0);
    handle_crashes();
}

void sr_crash_set_data_dir(const char *dir)
{
    data_dir = dir;
}
