/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints an audit entry as JSON for a SIEM, in lines of a bounded size.
 */
#ifndef SR_CLI_AUDIT_FEED_LINES_H
#define SR_CLI_AUDIT_FEED_LINES_H

#include "storage/audit/block.h"

/* The lowest bound. Half of it fits the names of an entry's fields, its position, and a takeover.
 */
#define AUDIT_LINE_BYTES_MIN 2048

/* Prints @entry with its @position. No line has more than @line_bytes_max bytes, including its
 * newline. That bound is at least AUDIT_LINE_BYTES_MIN, or 0 for none. */
void audit_feed_print(const struct sr_audit_entry *entry, const char *position,
                      size_t line_bytes_max);

#endif
