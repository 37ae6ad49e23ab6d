/* SPDX-License-Identifier: Apache-2.0
 *
 * The daemon's exit codes and crash handlers.
 */
#ifndef SR_NODE_DAEMON_CRASH_H
#define SR_NODE_DAEMON_CRASH_H

/* Exit codes let a supervisor decide whether a restart can help. */
enum {
    EXIT_STOPPED = 0,
    EXIT_FAILED = 1,
    EXIT_CONFIG = 2,
    EXIT_REMOVED = 3,
    EXIT_CORRUPT = 4,
    EXIT_DISK = 5,
    EXIT_DIVERGED = 6
};

/* Handle SIGBUS, SIGSEGV and SIGABRT from now on. */
void sr_crash_handle(void);
/* After a crash the next start checks all data in @dir, which is borrowed. NULL: none is in use. */
void sr_crash_set_data_dir(const char *dir);

#endif
