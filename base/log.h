/* SPDX-License-Identifier: Apache-2.0
 *
 * Logs one event per line to standard error, as logfmt or JSON. Never log a secret, a value, or a
 * key name. Thread-safe; lines never interleave.
 *
 * After sr_log_start, a dedicated thread writes the lines, so a slow log reader blocks no caller.
 * If the queue is full, lines are dropped, and a later line reports how many.
 */
#ifndef SR_BASE_LOG_H
#define SR_BASE_LOG_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum sr_log_level { SR_LOG_DEBUG, SR_LOG_INFO, SR_LOG_WARN, SR_LOG_ERROR, SR_LOG_FATAL };
enum sr_log_format { SR_LOG_LOGFMT, SR_LOG_JSON };

/* Configures logging. Call once, before there are threads. @node (may be NULL) names this node in
 * every line. */
void sr_log_init(enum sr_log_level level, enum sr_log_format format, const char *node);
/* Changes the log level and format. Thread-safe. */
void sr_log_set(enum sr_log_level level, enum sr_log_format format);
/* Starts the log thread. Call it once, after sr_log_init, in a server process. */
void sr_log_start(void);
/* Waits up to a second for the queue to drain. Call it before the process exits. */
void sr_log_flush(void);

bool sr_log_enabled(enum sr_log_level level);

/* Logs one line, for example:
 *    sr_log(SR_LOG_WARN, "peer", "link lost", "member=%s reason=\"%s\"", name, reason);
 * @component is the module, @message is a fixed phrase, and @fields (may be "") is a printf format
 * of space-separated key=value pairs. Arguments are escaped, so they cannot inject fields. An
 * SR_LOG_FATAL line is written before the call returns, unless the log reader is stalled. */
void sr_log(enum sr_log_level level, const char *component, const char *message, const char *fields,
            ...) __attribute__((format(printf, 4, 5)));

/* Writes @text immediately, bypassing the queue. Async-signal-safe. Blocks for up to a second. */
void sr_log_emergency(const char *text, size_t size);

/* Returns the number of dropped lines. Thread-safe. */
uint64_t sr_log_dropped(void);

/* Limits log lines that external input can trigger to one per second. The zero value is valid. */
struct sr_log_rate {
    atomic_uint_fast64_t not_before_ns;
    atomic_uint suppressed;
};

/* Returns whether a line may be logged now. If so, sets @ret_suppressed to the number suppressed
 * since the last one. Thread-safe. */
bool sr_log_rate_allows(struct sr_log_rate *rate, unsigned *ret_suppressed);

#endif
