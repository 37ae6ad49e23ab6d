/* SPDX-License-Identifier: Apache-2.0
 *
 * Draws the progress line. It needs no terminal feature other than a carriage return.
 */
#include "client/cli/util/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"

#define PAUSE_NS     100000000
#define LINE_COLUMNS 72

void progress_add(struct progress *progress, int64_t records)
{
    static const char bar[] = "####################";
    uint64_t now_ns = sr_clock_monotonic_ns();
    progress->done += records;
    if (now_ns < progress->next_ns) {
        return;
    }
    progress->next_ns = now_ns + PAUSE_NS;
    if (!isatty(STDERR_FILENO)) {
        return;
    }
    if (progress->total == 0) {
        fprintf(stderr, "\r%s %" PRId64 " records", progress->verb, progress->done);
        return;
    }
    int percent = (int)(100 * progress->done / progress->total);
    fprintf(stderr, "\r[%-20.*s] %3d%% %s %" PRId64 " of %" PRId64, percent / 5, bar, percent,
            progress->verb, progress->done, progress->total);
}

void progress_clear(void)
{
    if (isatty(STDERR_FILENO)) {
        fprintf(stderr, "\r%*s\r", LINE_COLUMNS, "");
    }
}
