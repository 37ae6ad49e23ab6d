/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces the daemon's logger, which has global state and a thread. In the library, only sr_check
 * logs, just before it aborts.
 */
#include <stdarg.h>
#include <stdio.h>

#include "base/log.h"

void sr_log(enum sr_log_level level, const char *component, const char *message, const char *fields,
            ...)
{
    (void)level;
    va_list arguments;
    va_start(arguments, fields);
    fprintf(stderr, "libstrongroom: %s: %s: ", component, message);
    vfprintf(stderr, fields, arguments);
    fputc('\n', stderr);
    va_end(arguments);
}
