/* SPDX-License-Identifier: Apache-2.0
 *
 * Rejects the fields of a line that `strongroom import` would discard. A successful import would
 * otherwise suggest that the cluster has all of the input, whose source may then be deleted.
 */
#ifndef SR_CLI_KV_IMPORT_FIELDS_H
#define SR_CLI_KV_IMPORT_FIELDS_H

#include "cli/core/command.h"

/* The groups of fields that a line may have. */
enum import_fields {
    IMPORT_VALUE = 1 << 0,
    IMPORT_BLOB = 1 << 1,
    IMPORT_BLOB_DATA = 1 << 2,
    IMPORT_ORIGIN = 1 << 3,
    IMPORT_HISTORY = 1 << 4, /* the other fields of `strongroom history --json` */
};

/* Removes the fields that --ignore-field names from @line. */
void import_fields_remove_ignored(const struct command_context *ctx, json_t *line);
/* SR_INVALID: @line has a field outside @groups, or one of the wrong type. The error names that
 * field, but not its value. */
int import_fields_check(const json_t *line, unsigned groups, struct sr_err *err);

#endif
