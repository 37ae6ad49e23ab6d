/* SPDX-License-Identifier: Apache-2.0
 *
 * A configuration as strangers may see it.
 */
#ifndef SR_NODE_CONFIG_REDACT_H
#define SR_NODE_CONFIG_REDACT_H

#include "base/buf.h"
#include "base/err.h"

/* Append the file @path, which sr_config_load has accepted, to @out. Comments are dropped. Each
 * value that is not known to be harmless becomes "x". Any thread. SR_IO, SR_INVALID. */
int sr_config_redact(const char *path, struct sr_buf *out, struct sr_err *err);

#endif
