/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes sensitive values from a configuration file, for bug reports.
 */
#ifndef SR_NODE_CONFIG_REDACT_H
#define SR_NODE_CONFIG_REDACT_H

#include "base/buf.h"
#include "base/err.h"

/* Appends the file @path, which sr_config_load has accepted, to @out. Comments are dropped, and
 * each value that is not on the allowlist becomes "x". Any thread. Errors: SR_IO, SR_INVALID. */
int sr_config_redact(const char *path, struct sr_buf *out, struct sr_err *err);

#endif
