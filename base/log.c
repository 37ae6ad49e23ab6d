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
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/mailbox.h"
#include "base/thread.h"
#include "base/utf8.h"

/* Below PIPE_BUF, so that writing a line to a pipe is atomic. */
#define LINE_BYTES_MAX 2048

struct log_line {
    enum sr_log_format format;
    size_t used;
    char text[LINE_BYTES_MAX];
};

#define TAIL_BYTES 4 /* a quote, a brace and the newline always fit */
#define SPEC_BYTES 24
#define KEY_BYTES  64

struct text {
    char data[LINE_BYTES_MAX];
    size_t used;
};

static bool has_space(const struct log_line *line, size_t size)
{
    return line->used + size <= sizeof(line->text) - TAIL_BYTES;
}

static void put_raw(struct log_line *line, const char *data, size_t size)
{
    sr_check(size <= sizeof(line->text) - line->used);
    memcpy(line->text + line->used, data, size);
    line->used += size;
}

/* Escapes the same way for both formats. Control characters become spaces, to protect terminals. */
static void put_escaped(struct log_line *line, const char *text)
{
    while (*text != '\0') {
        const unsigned char *at = (const unsigned char *)text;
        size_t size = sr_utf8_size(text);
        char pair[2] = {'\\', *text};
        bool is_special = *text == '"' || *text == '\\';
        if (!has_space(line, size + 1)) {
            return;
        }
        if (is_special) {
            put_raw(line, pair, 2);
        } else if (size == 0) {
            put_raw(line, "?", 1);
        } else if (*at < ' ' || *at == 0x7f) {
            put_raw(line, " ", 1);
        } else {
            put_raw(line, text, size);
        }
        text += size == 0 ? 1 : size;
    }
}

static bool is_plain(const char *value)
{
    return *value != '\0' && value[strcspn(value, " \"\\=")] == '\0';
}

/* Append a pair. What does not fit is cut: the end of the value, or the whole pair. @quoted puts
 * the value in quotes in logfmt, too, where only values with blanks and the like need them. */
static void line_put(struct log_line *line, const char *key, const char *value, bool quoted)
{
    bool json = line->format == SR_LOG_JSON;
    bool first = line->used == (json ? 1 : 0);
    if (!has_space(line, strlen(key) + 8)) {
        return;
    }
    quoted = quoted || json || !is_plain(value);
    put_raw(line, json ? "," : " ", first ? 0 : 1);
    put_raw(line, "\"", json ? 1 : 0);
    put_raw(line, key, strlen(key));
    put_raw(line, json ? "\":" : "=", json ? 2 : 1);
    put_raw(line, "\"", quoted ? 1 : 0);
    put_escaped(line, value);
    put_raw(line, "\"", quoted ? 1 : 0);
}

static void line_init(struct log_line *line, enum sr_log_format format)
{
    line->format = format;
    line->used = 0;
    put_raw(line, "{", format == SR_LOG_JSON ? 1 : 0);
}

static void line_end(struct log_line *line)
{
    put_raw(line, "}", line->format == SR_LOG_JSON ? 1 : 0);
    put_raw(line, "\n", 1);
}

/* ---- Fields ----
 *
 * Only the format string delimits values, never an argument. So each conversion is formatted
 * separately, and its result is escaped. */

/* Skip the argument of the conversion @spec. */
static void skip_argument(const char *spec, size_t size, va_list *args)
{
    char kind = spec[size - 1];
    if (memchr(spec, '*', size) != NULL) {
        (void)va_arg(*args, int);
    }
    /* NOLINTNEXTLINE(bugprone-branch-clone): the types differ */
    if (kind == 's' || kind == 'p') {
        (void)va_arg(*args, void *);
    } else if (strchr("aefgAEFG", kind) != NULL) {
        (void)va_arg(*args, double);
    } else if (memchr(spec, 'l', size) != NULL || memchr(spec, 'z', size) != NULL ||
               memchr(spec, 'j', size) != NULL) {
        (void)va_arg(*args, long long);
    } else if (kind != '%') {
        (void)va_arg(*args, int);
    }
}

/* The compiler checked the complete format at the sr_log call; this is a fragment of it. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"

/* Performs the conversion at @at and appends the result. Returns the rest of the format. */
static const char *convert(struct text *value, const char *at, va_list *args)
{
    char spec[SPEC_BYTES];
    size_t size = 1 + strspn(at + 1, "-+ #*.0123456789hlzj");
    size += at[size] != '\0';
    if (size >= sizeof(spec)) {
        return at + size;
    }
    memcpy(spec, at, size);
    spec[size] = '\0';
    size_t space = sizeof(value->data) - value->used;
    va_list copy;
    va_copy(copy, *args);
    int made = vsnprintf(value->data + value->used, space, spec, copy);
    va_end(copy);
    skip_argument(spec, size, args);
    value->used += made < 0 ? 0 : (size_t)made < space ? (size_t)made : space - 1;
    return at + size;
}

#pragma GCC diagnostic pop

/* Append all pairs of a printf format like: key=%u other="%s and %s". */
__attribute__((format(printf, 2, 0))) static void line_put_fields(struct log_line *line,
                                                                  const char *fields, va_list args)
{
    const char *at = fields;
    va_list rest;
    va_copy(rest, args);
    while (*(at += strspn(at, " ")) != '\0') {
        char key[KEY_BYTES];
        struct text value = {.used = 0};
        (void)snprintf(key, sizeof(key), "%.*s", (int)strcspn(at, "="), at);
        at += strcspn(at, "=");
        at += *at == '=';
        bool quoted = *at == '"';
        at += quoted;
        while (*at != '\0' && *at != (quoted ? '"' : ' ')) {
            if (*at == '%') {
                at = convert(&value, at, &rest);
            } else if (value.used < sizeof(value.data) - 1) {
                value.data[value.used++] = *at++;
            } else {
                at++;
            }
        }
        at += quoted && *at == '"';
        value.data[value.used] = '\0';
        line_put(line, key, value.data, quoted);
    }
    va_end(rest);
}

/* ---- Settings ---- */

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

static void begin_line(struct log_line *line, enum sr_log_level level, const char *component,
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
    line_init(line, settings.format);
    line_put(line, "ts", text, false);
    line_put(line, "level", level_names[level], false);
    line_put(line, "node", settings.node, false);
    line_put(line, "component", component, false);
    line_put(line, "msg", message, true);
}

/* ---- Writing ---- */

/* Writes a line with a single write so that lines do not interleave; a writable pipe has space for
 * one. Returns false if the write failed or blocked for @timeout_ms (negative: no limit). */
static bool write_line(enum sr_log_level level, const char *text, size_t size, int timeout_ms)
{
    static const char priorities[][4] = {"<7>", "<6>", "<4>", "<3>", "<2>"}; /* sd-daemon(3) */
    char prefixed[3 + LINE_BYTES_MAX];
    if (settings.is_journal && size <= LINE_BYTES_MAX) {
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

static void enqueue(enum sr_log_level level, const struct log_line *line)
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
    sr_mailbox_post(&queue, &queued->msg);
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
    struct log_line line;
    va_list args;
    va_start(args, fields);
    begin_line(&line, level, component, message);
    line_put_fields(&line, fields, args);
    line_end(&line);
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
    struct log_line line;
    char text[24];
    (void)snprintf(text, sizeof(text), "%llu", (unsigned long long)count);
    begin_line(&line, SR_LOG_WARN, "log", "log lines dropped because the log reader was too slow");
    line_put(&line, "count", text, false);
    line_end(&line);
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
    sr_mailbox_init(&queue, NULL, NULL); /* enqueue bounds it by LINES_WAITING_MAX */
    sr_thread_start_detached("sr-log", write_queue);
    atomic_store(&is_queued, true);
}

/* ---- Rate limit ---- */

#define INTERVAL_NS (UINT64_C(1000) * 1000000)

bool sr_log_rate_allows(struct sr_log_rate *rate, unsigned *ret_suppressed)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint_fast64_t not_before_ns = atomic_load(&rate->not_before_ns);
    if (now_ns < not_before_ns || !atomic_compare_exchange_strong(
                                      &rate->not_before_ns, &not_before_ns, now_ns + INTERVAL_NS)) {
        atomic_fetch_add(&rate->suppressed, 1);
        return false;
    }
    *ret_suppressed = atomic_exchange(&rate->suppressed, 0);
    return true;
}
