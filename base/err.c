/* SPDX-License-Identifier: Apache-2.0
 *
 * Formats error messages of bounded size, names status codes, and aborts on a failed sr_check.
 */
#include "base/err.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"

#undef sr_err_set /* err.h redefines them for the analyzer */
#undef sr_err_errno
#undef sr_err_prefix

const char *sr_status_text(int status)
{
    static const char *const texts[] = {
#define X(name, text) text,
        SR_STATUS(X)
#undef X
    };
    return status >= 0 && status < SR_STATUS_COUNT ? texts[status] : "unknown status";
}

void sr_check_failed(const char *condition, const char *file, int line)
{
    sr_log(SR_LOG_FATAL, "check", "assertion failed", "condition=\"%s\" at=%s:%d", condition, file,
           line);
    abort();
}

int sr_err_set(struct sr_err *err, int status, const char *format, ...)
{
    sr_check(status != SR_OK);
    if (err == NULL) {
        return status;
    }
    va_list args;
    va_start(args, format);
    err->status = status;
    err->is_shortage = false;
    vsnprintf(err->text, sizeof(err->text), format, args);
    va_end(args);
    return status;
}

bool sr_err_is_shortage(int errno_value)
{
    switch (errno_value) {
    case ENOSPC:
    case EDQUOT:
    case EMFILE:
    case ENFILE:
    case ENOMEM:
    case ENOBUFS:
    case EAGAIN:
        return true;
    default:
        return false;
    }
}

int sr_err_errno(struct sr_err *err, int status, int errno_value, const char *format, ...)
{
    if (status == SR_IO && sr_err_is_shortage(errno_value)) {
        status = SR_NO_SPACE;
    }
    if (err == NULL) {
        return status;
    }
    char text[SR_ERR_TEXT_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    char reason[128];
    (void)sr_err_set(err, status, "%s: %s", text, strerror_r(errno_value, reason, sizeof(reason)));
    err->is_shortage = sr_err_is_shortage(errno_value);
    return status;
}

int sr_err_prefix(struct sr_err *err, const char *format, ...)
{
    if (err == NULL) {
        return SR_INTERNAL;
    }
    char combined[SR_ERR_TEXT_MAX];
    va_list args;
    va_start(args, format);
    int length = vsnprintf(combined, sizeof(combined), format, args);
    va_end(args);
    /* Truncate at the end, because the outer context is more useful than the innermost. */
    size_t used = length < 0 ? 0 : (size_t)length;
    const char *const parts[] = {": ", err->text};
    for (size_t i = 0; i < 2 && used < sizeof(combined) - 1; i++) {
        size_t space = sizeof(combined) - 1 - used;
        size_t size = strnlen(parts[i], space);
        memcpy(combined + used, parts[i], size);
        used += size;
        combined[used] = '\0';
    }
    memcpy(err->text, combined, sizeof(combined));
    return err->status == SR_OK ? SR_INTERNAL : err->status;
}
