/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines errors: a status code and a bounded message to which each layer adds a prefix ("open log:
 * segment 12: frame 7: authentication failed"). Libraries return errors; only the layer that
 * responds to the request or stops the node logs them. An error must never contain a secret, a key
 * name, or a value.
 */
#ifndef SR_BASE_ERR_H
#define SR_BASE_ERR_H

#include <stdbool.h>

#include "base/cleanup.h"
#include "base/status.h"

#define SR_ERR_TEXT_MAX 512

struct sr_err {
    int status;
    bool is_shortage; /* the cause satisfies sr_err_is_shortage, whatever the status has become */
    unsigned short api_error; /* valid only with SR_COMMAND_REJECTED; see proto/rejection.h */
    char text[SR_ERR_TEXT_MAX];
};

/* Fills @err (may be NULL) and returns @status, which must not be SR_OK. */
int sr_err_set(struct sr_err *err, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Like sr_err_set, but appends ": <strerror(errno_value)>". If sr_err_is_shortage(@errno_value),
 * SR_IO becomes SR_NO_SPACE, because a full disk is not a failed disk. */
int sr_err_errno(struct sr_err *err, int status, int errno_value, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Returns whether @errno_value reports temporary exhaustion of space, quota, descriptors, memory,
 * or processes. */
bool sr_err_is_shortage(int errno_value);

/* Prepends "<prefix>: " to @err (may be NULL). Returns its status, or SR_INTERNAL. */
int sr_err_prefix(struct sr_err *err, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Evaluates @call, and returns its status from the enclosing function unless it is SR_OK. Whatever
 * the function must release at that point needs automatic cleanup (base/cleanup.h). A compound
 * literal in @call does not outlive the call. */
/* NOLINTBEGIN(readability-braces-around-statements): braces would count as nesting in callers */
#define SR_TRY(call)                                                                               \
    ({                                                                                             \
        int sr_tried = (call);                                                                     \
        if (sr_tried != SR_OK)                                                                     \
            return sr_tried;                                                                       \
    })

/* Like SR_TRY, but first adds context to a failure, as sr_err_prefix(@err, ...) does. */
#define SR_TRY_PREFIX(call, err, ...)                                                              \
    ({                                                                                             \
        int sr_tried = (call);                                                                     \
        if (sr_tried != SR_OK)                                                                     \
            return ((void)sr_err_prefix(err, __VA_ARGS__), sr_tried);                              \
    })
/* NOLINTEND(readability-braces-around-statements) */

/* Shows the analyzer, which sees one file at a time, that these functions never return SR_OK. */
#ifdef __clang_analyzer__
static inline int sr_err_not_ok(int status)
{
    if (status == SR_OK) {
        __builtin_unreachable();
    }
    return status;
}
#define sr_err_set(...)    sr_err_not_ok(sr_err_set(__VA_ARGS__))
#define sr_err_errno(...)  sr_err_not_ok(sr_err_errno(__VA_ARGS__))
#define sr_err_prefix(...) sr_err_not_ok(sr_err_prefix(__VA_ARGS__))
#endif

#endif
