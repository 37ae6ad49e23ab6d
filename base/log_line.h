/* SPDX-License-Identifier: Apache-2.0
 *
 * One line of the log as bytes: key=value pairs, in logfmt or JSON. Whatever the values contain, it
 * stays one line that programs can parse.
 */
#ifndef SR_BASE_LOG_LINE_H
#define SR_BASE_LOG_LINE_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/log.h"

/* Below PIPE_BUF, so that writing a line to a pipe is atomic. */
#define SR_LOG_LINE_BYTES_MAX 2048

struct sr_log_line {
    enum sr_log_format format;
    size_t used;
    char text[SR_LOG_LINE_BYTES_MAX];
};

void sr_log_line_begin(struct sr_log_line *line, enum sr_log_format format);
/* Append a pair. What does not fit is cut: the end of the value, or the whole pair. @quoted puts
 * the value in quotes in logfmt, too, where only values with blanks and the like need them. */
void sr_log_line_put(struct sr_log_line *line, const char *key, const char *value, bool quoted);
/* Append all pairs of a printf format like: key=%u other="%s and %s". */
void sr_log_line_put_fields(struct sr_log_line *line, const char *fields, va_list args)
    __attribute__((format(printf, 2, 0)));
void sr_log_line_end(struct sr_log_line *line);

#endif
