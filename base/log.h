/* SPDX-License-Identifier: Apache-2.0
 *
 * The one way to log: one line a fact, logfmt or JSON, to standard error. No secret, no value, no
 * key name ever goes in. Any thread may log, and lines never mix.
 *
 * No thread waits for a slow reader of the log: after sr_log_start a thread of its own writes the
 * lines. If its queue is full, lines are dropped and counted. A later line tells how many.
 */
#ifndef SR_BASE_LOG_H
#define SR_BASE_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum sr_log_level { SR_LOG_DEBUG, SR_LOG_INFO, SR_LOG_WARN, SR_LOG_ERROR, SR_LOG_FATAL };
enum sr_log_format { SR_LOG_LOGFMT, SR_LOG_JSON };

/* Call once, before there are threads. @node (may be NULL) names this node in every line. */
void sr_log_init(enum sr_log_level level, enum sr_log_format format, const char *node);
/* Change these two. Any thread. */
void sr_log_set(enum sr_log_level level, enum sr_log_format format);
/* Start the thread that writes. Call it once, after sr_log_init, in a process that serves. */
void sr_log_start(void);
/* Wait until the queue is written, for a second at most. Call it before the process ends. */
void sr_log_flush(void);

bool sr_log_enabled(enum sr_log_level level);

/* sr_log(SR_LOG_WARN, "peer", "link lost", "member=%s reason=\"%s\"", name, reason);
 * @component is the module, @message a fixed phrase, @fields (may be "") a printf format of
 * key=value pairs with spaces between them. Arguments are escaped, so that none can end its value
 * or begin another. When this returns, a line of SR_LOG_FATAL is written, unless nobody reads the
 * log. */
void sr_log(enum sr_log_level level, const char *component, const char *message, const char *fields,
            ...) __attribute__((format(printf, 4, 5)));

/* Write the line @text at once, past the queue. Signal handlers may call it. It waits for a second
 * at most if nobody reads the log. */
void sr_log_emergency(const char *text, size_t size);

/* How many lines were dropped so far. Any thread. */
uint64_t sr_log_dropped(void);

#endif
