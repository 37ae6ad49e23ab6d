/* SPDX-License-Identifier: Apache-2.0
 *
 * Shows how far long work has come, on one line of standard error, if that is a terminal.
 */
#ifndef SR_CLIENT_CLI_PROGRESS_H
#define SR_CLIENT_CLI_PROGRESS_H

#include <stdint.h>

/* Begin with {.verb = "exported"}. */
struct progress {
    const char *verb;
    int64_t total; /* records; 0: not known */
    int64_t done;
    uint64_t next_ns; /* when the line is due again */
};

/* Count @records more. The line is drawn ten times a second at most. */
void progress_add(struct progress *progress, int64_t records);
/* Take the line away, before anything else is printed. */
void progress_clear(void);

#endif
