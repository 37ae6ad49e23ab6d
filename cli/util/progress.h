/* SPDX-License-Identifier: Apache-2.0
 *
 * Shows the progress of a long operation on one line of standard error, if that is a terminal. The
 * line appears after two seconds, so a quick command prints nothing. Thread-safe.
 */
#ifndef SR_CLI_PROGRESS_H
#define SR_CLI_PROGRESS_H

#include <stdint.h>

/* Sets the text of the line, which is escaped and truncated. A thread redraws it with the elapsed
 * time, also while the caller blocks. */
void progress_show(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Removes the line until the next progress_show. The functions of output.h do this; call it before
 * printing in any other way. */
void progress_clear(void);

/* Counts records. Initialize as {.verb = "exported"}. */
struct progress {
    const char *verb;
    int64_t total; /* records; 0: not known */
    int64_t done;
};

/* Counts @records more, and shows the result without the initial delay. */
void progress_add(struct progress *progress, int64_t records);

#endif
