/* SPDX-License-Identifier: Apache-2.0
 *
 * Signal handlers: they may call only what is safe there.
 */
#include "node/crash.h"

#include <signal.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "node/datadir/needs_check.h"

static const char *volatile data_dir; /* for the handlers of crashes; NULL while none is in use */

/* Let the next start check all data. */
static void mark_needs_check(void)
{
    alarm(2); /* ends the process if the disk does not answer: the other threads still serve */
    const char *dir = data_dir;
    if (dir != NULL) {
        sr_needs_check_set(dir);
    }
}

/* LMDB's file is mapped into memory. If the disk cannot give a page of it, the thread that reads
 * the page gets SIGBUS. It cannot go on from there. */
static void on_sigbus(int number)
{
    static const char text[] =
        "level=fatal component=node msg=\"stopped serving\" reason=\"a page of the database cannot "
        "be "
        "read: the disk failed, or the file was cut\" hint=\"see to the disk before starting "
        "this node again\" exit_code=5\n";
    (void)number;
    sr_log_emergency(text, sizeof(text) - 1);
    mark_needs_check();
    _exit(EXIT_DISK);
}

/* A sanitizer has its own handler, which tells more about a crash. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static void handle_crashes(void)
{
}
#else
/* LMDB trusts the structure of its pages. So damage on the disk may lead to an invalid memory
 * access, and so may a bug. The signal is raised again with its default action, as it would be
 * without us. */
static void on_crash(int number)
{
    static const char text[] =
        "level=fatal component=node msg=\"crashed\" reason=\"invalid memory access: a bug, or "
        "pages of "
        "the database that changed under it\" hint=\"the next start checks the database\"\n";
    sr_log_emergency(text, sizeof(text) - 1);
    mark_needs_check();
    raise(number); /* SA_RESETHAND has set the default action */
}

/* Damage may also break one of LMDB's assertions. */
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
