/* SPDX-License-Identifier: Apache-2.0
 *
 * Draws the progress line. It needs no terminal feature other than a carriage return.
 */
#include "cli/util/progress.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"

#define DELAY_S         2
#define PAUSE_MS        200
#define TEXT_BYTES      200
#define DEFAULT_COLUMNS 80

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the next two */
static char text[TEXT_BYTES];                             /* empty: there is no line */
static int drawn_columns;
static uint64_t started_ns;
static bool is_terminal;

/* A line that wraps could not be overwritten. */
static int usable_columns(void)
{
    struct winsize size = {0};
    (void)ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
    return (size.ws_col > 1 ? size.ws_col : DEFAULT_COLUMNS) - 1;
}

/* Draws the line, if there is one and @delay_s have elapsed. Requires the mutex. */
static void draw(uint64_t delay_s)
{
    uint64_t elapsed_s = (sr_clock_monotonic_ns() - started_ns) / 1000000000;
    pid_t foreground =
        tcgetpgrp(STDERR_FILENO); /* a background job must not write over the shell */
    if (text[0] == 0 || elapsed_s < delay_s || (foreground >= 0 && foreground != getpgrp())) {
        return;
    }
    char line[TEXT_BYTES + 32];
    int columns = snprintf(line, sizeof(line), "[%" PRIu64 ":%02" PRIu64 "] %s", elapsed_s / 60,
                           elapsed_s % 60, text);
    int limit = usable_columns();
    columns = columns > drawn_columns ? columns : drawn_columns;
    drawn_columns = columns < limit ? columns : limit;
    dprintf(STDERR_FILENO, "%-*.*s\r", drawn_columns, drawn_columns, line);
}

static void *redraw(void *arg)
{
    while (sr_clock_sleep(PAUSE_MS, NULL)) {
        pthread_mutex_lock(&mutex);
        draw(drawn_columns > 0 ? 0 : DELAY_S);
        pthread_mutex_unlock(&mutex);
    }
    return arg;
}

static void start(void)
{
    is_terminal = isatty(STDERR_FILENO) == 1;
    if (is_terminal) {
        started_ns = sr_clock_monotonic_ns();
        (void)atexit(progress_clear);
        sr_thread_start_detached("sr-progress", redraw);
    }
}

void progress_show(const char *format, ...)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, start);
    if (!is_terminal) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    pthread_mutex_lock(&mutex);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    for (char *at = text; *at != 0; at++) { /* the text may come from a server */
        if (*at < ' ' || *at > '~') {
            *at = '?';
        }
    }
    pthread_mutex_unlock(&mutex);
    va_end(arguments);
}

void progress_clear(void)
{
    pthread_mutex_lock(&mutex);
    if (drawn_columns > 0) {
        dprintf(STDERR_FILENO, "\r%*s\r", drawn_columns, "");
    }
    text[0] = 0;
    drawn_columns = 0;
    pthread_mutex_unlock(&mutex);
}

void progress_add(struct progress *progress, int64_t records)
{
    static const char bar[] = "####################";
    progress->done += records;
    if (progress->total == 0) {
        progress_show("%s %" PRId64 " records", progress->verb, progress->done);
    } else {
        int percent = (int)(100 * progress->done / progress->total);
        progress_show("[%-20.*s] %3d%% %s %" PRId64 " of %" PRId64, percent / 5, bar, percent,
                      progress->verb, progress->done, progress->total);
    }
    pthread_mutex_lock(&mutex);
    if (is_terminal && drawn_columns == 0) {
        draw(0);
    }
    pthread_mutex_unlock(&mutex);
}
