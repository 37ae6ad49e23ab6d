/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the position of the audit feed in a file, the cursor, for output that goes to a file.
 */
#ifndef SR_CLI_AUDIT_CURSOR_H
#define SR_CLI_AUDIT_CURSOR_H

#include "cli/audit/position.h"

/* Reads the cursor at @path. SR_NOT_FOUND: there is none yet. SR_INVALID, SR_IO. */
int audit_cursor_load(const char *path, struct audit_position *ret, struct sr_err *err);

/* Call this before the first output. If standard output is a file with an unfinished last line, it
 * ends that line. With @is_feed, it warns if the output cannot keep what the cursor has passed. */
void audit_cursor_prepare_output(bool is_feed);

/* Syncs standard output, which the caller has flushed, and then stores @position at @path. SR_IO.
 */
int audit_cursor_save(const char *path, const struct audit_position *position, struct sr_err *err);

#endif
