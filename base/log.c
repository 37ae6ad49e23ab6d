/* SPDX-License-Identifier: Apache-2.0
 *
 * Formats log lines and writes them to standard error.
 *
 *    sr_log ─► line ─► bounded queue ─► log thread ─► standard error
 *                 └── before sr_log_start ────────────────┘
 *
 * Standard error may be a pipe with a stalled reader. It cannot be made non-blocking, because
 * O_NONBLOCK would also affect other processes that share it. So a dedicated thread does the
 * blocking writes, and no other thread waits for it.
 */
#include "base/log.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log_line.h"
#include "base/mailbox.h"
#include "base/thread.h"

#define LINES_WAITING_MAX 4096
#define FLUSH_TIMEOUT_MS  1000

static struct {
    _Atomic enum sr_log_level level;
    _Atomic enum sr_log_format format;
    char node[64];
    bool is_journal;
} settings = {.level = SR_LOG_INFO, .format = SR_LOG_LOGFMT};

struct queued {
    struct sr_msg msg;
    enum sr_log_level level;
    size_t size;
    char text[];
};

static struct sr_mailbox queue;
static atomic_bool is_queued;   /* the thread runs: lines go through the queue */
static atomic_size_t unwritten; /* lines in the queue or being written */
static _Atomic uint64_t dropped;

/* The variable alone is not enough: a process with a different stderr may have inherited it. */
static bool writes_to_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat file;
    if (stream == NULL || fstat(STDERR_FILENO, &file) != 0) {
        return false;
    }
    char own[48];
    (void)snprintf(own, sizeof(own), "%ju:%ju", (uintmax_t)file.st_dev, (uintmax_t)file.st_ino);
    return strcmp(stream, own) == 0;
}

void sr_log_init(enum sr_log_level level, enum sr_log_format format, const char *node)
{
    settings.is_journal = writes_to_journal();
    sr_log_set(level, format);
    snprintf(settings.node, sizeof(settings.node), "%s", node == NULL ? "" : node);
}

void sr_log_set(enum sr_log_level level, enum sr_log_format format)
{
    settings.level = level;
    settings.format = format;
}

bool sr_log_enabled(enum sr_log_level level)
{
    return level >= settings.level;
}

uint64_t sr_log_dropped(void)
{
    return atomic_load(&dropped);
}

/* ---- Lines ---- */

static void begin_line(struct sr_log_line *line, enum sr_log_level level, const char *component,
                       const char *message)
{
    static const char *const level_names[] = {"debug", "info", "warn", "error", "fatal"};
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    struct tm parts;
    gmtime_r(&now.tv_sec, &parts);
    char seconds[32];
    (void)strftime(seconds, sizeof(seconds), "%Y-%m-%dT%H:%M:%S", &parts);
    char text[64];
    (void)snprintf(text, sizeof(text), "%s.%03ldZ", seconds, now.tv_nsec / 1000000);
    sr_log_line_begin(line, settings.format);
    sr_log_line_put(line, "ts", text, false);
    sr_log_line_put(line, "level", level_names[level], false);
    sr_log_line_put(line, "node", settings.node, false);
    sr_log_line_put(line, "component", component, false);
    sr_log_line_put(line, "msg", message, true);
}

/* ---- Writing ---- */

/* Writes a line with a single write so that lines do not interleave; a writable pipe has space for
 * one. Returns false if the write failed or blocked for @timeout_ms (negative: no limit). */
static bool write_line(enum sr_log_level level, const char *text, size_t size, int timeout_ms)
{
    static const char priorities[][4] = {"<7>", "<6>", "<4>", "<3>", "<2>"}; /* sd-daemon(3) */
    char prefixed[3 + SR_LOG_LINE_BYTES_MAX];
    if (settings.is_journal && size <= SR_LOG_LINE_BYTES_MAX) {
        memcpy(prefixed, priorities[level], 3);
        memcpy(prefixed + 3, text, size);
        text = prefixed;
        size += 3;
    }
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    while (size > 0) {
        int ready = poll(&output, 1, timeout_ms);
        ssize_t written = ready == 1 ? write(STDERR_FILENO, text, size) : -1;
        if (written > 0) {
            text += written;
            size -= (size_t)written;
        } else if (ready == 0 || (errno != EINTR && errno != EAGAIN)) {
            return false;
        }
    }
    return true;
}

void sr_log_emergency(const char *text, size_t size)
{
    (void)write_line(SR_LOG_FATAL, text, size, FLUSH_TIMEOUT_MS);
}

static void enqueue(enum sr_log_level level, const struct sr_log_line *line)
{
    if (atomic_fetch_add(&unwritten, 1) >= LINES_WAITING_MAX) {
        atomic_fetch_sub(&unwritten, 1);
        atomic_fetch_add(&dropped, 1);
        return;
    }
    struct queued *queued = sr_alloc(sizeof(*queued) + line->used);
    queued->level = level;
    queued->size = line->used;
    memcpy(queued->text, line->text, line->used);
    sr_mailbox_post_always(&queue, &queued->msg);
}

void sr_log_flush(void)
{
    const struct timespec pause = {.tv_nsec = 1000000};
    for (unsigned i = 0; i < FLUSH_TIMEOUT_MS && atomic_load(&unwritten) > 0; i++) {
        nanosleep(&pause, NULL);
    }
}

void sr_log(enum sr_log_level level, const char *component, const char *message, const char *fields,
            ...)
{
    if (!sr_log_enabled(level)) {
        return;
    }
    struct sr_log_line line;
    va_list args;
    va_start(args, fields);
    begin_line(&line, level, component, message);
    sr_log_line_put_fields(&line, fields, args);
    sr_log_line_end(&line);
    va_end(args);
    if (!atomic_load(&is_queued)) {
        (void)write_line(level, line.text, line.used, -1);
    } else if (level == SR_LOG_FATAL) {
        sr_log_flush();
        sr_log_emergency(line.text, line.used);
    } else {
        enqueue(level, &line);
    }
}

/* ---- The thread ---- */

static void write_list(struct sr_msg *list)
{
    while (list != NULL) {
        struct queued *queued = sr_container(list, struct queued, msg);
        list = list->next;
        if (!write_line(queued->level, queued->text, queued->size, -1)) {
            atomic_fetch_add(&dropped, 1);
        }
        atomic_fetch_sub(&unwritten, 1);
        sr_free(queued);
    }
}

/* Bypasses the queue, which may still be full. */
static bool report_dropped(uint64_t count)
{
    struct sr_log_line line;
    char text[24];
    (void)snprintf(text, sizeof(text), "%llu", (unsigned long long)count);
    begin_line(&line, SR_LOG_WARN, "log", "log lines dropped because the log reader was too slow");
    sr_log_line_put(&line, "count", text, false);
    sr_log_line_end(&line);
    return write_line(SR_LOG_WARN, line.text, line.used, -1);
}

static void *write_queue(void *arg)
{
    uint64_t reported = 0;
    (void)arg;
    for (;;) {
        sr_mailbox_wait(&queue, -1);
        write_list(sr_mailbox_take(&queue));
        uint64_t now = sr_log_dropped();
        if (now != reported && report_dropped(now - reported)) {
            reported = now;
        }
    }
    return NULL;
}

void sr_log_start(void)
{
    sr_check(!atomic_load(&is_queued));
    sr_mailbox_init(&queue, SIZE_MAX, NULL, NULL); /* enqueue bounds it by LINES_WAITING_MAX */
    sr_thread_start_detached("sr-log", write_queue);
    atomic_store(&is_queued, true);
}
