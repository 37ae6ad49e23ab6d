/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the bytes of a client safe to show to a person. Any thread, but not apply, because the
 * result depends on the version of the C library.
 */
#ifndef SR_BASE_TEXT_ESCAPE_H
#define SR_BASE_TEXT_ESCAPE_H

#include "base/buf.h"

/* Appends @bytes so that they cannot control a terminal: anything but visible UTF-8 becomes \n,
 * \t, or \xNN, and a backslash is doubled. @keeps_lines preserves newlines and tabs. Returns the
 * width in columns. */
size_t sr_escape(struct sr_bytes bytes, bool keeps_lines, struct sr_buf *out);

#endif
