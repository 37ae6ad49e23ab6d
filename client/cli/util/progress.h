/* SPDX-License-Identifier: Apache-2.0
 *
 * Shows the progress of a long operation on one line of standard error, if that is a terminal.
 */
#ifndef SR_CLIENT_CLI_PROGRESS_H
#define SR_CLIENT_CLI_PROGRESS_H

#include <stdint.h>

/* Initialize as {.verb = "exported"}. */
struct progress {
    const char *verb;
    int64_t total; /* records; 0: not known */
    int64_t done;
    uint64_t next_ns; /* when to redraw the line */
};

/* Counts @records more. Redraws the line at most ten times per second. */
void progress_add(struct progress *progress, int64_t records);
/* Clears the line. Call it before printing anything else. */
void progress_clear(void);

#endif
