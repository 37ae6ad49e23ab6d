/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints records: as a table on a terminal, as "KEY<tab>VALUE" into a pipe, or as lines of JSON.
 */
#ifndef SR_CLI_KV_RECORDS_H
#define SR_CLI_KV_RECORDS_H

#include "cli/core/command.h"

/* Returns a new object for @record, in the format that `strongroom import` reads. */
json_t *records_json(const struct strongroom_record *record, bool has_value);
/* The same for one version in the history, and for the size and digest of a blob. */
json_t *records_change_json(const struct strongroom_change *change, bool has_value);
json_t *records_blob_json(const struct strongroom_blob_info *info);
/* Whether @result is the failure to read a stored value, after which others may still be read. */
bool records_is_unreadable(const struct strongroom_result *result);
/* Reports on standard error that @record could not be exported because of @result. */
void records_warn_unreadable(const struct strongroom_record *record,
                             const struct strongroom_result *result);
/* Reports that an export lacks @count records. Returns an exit code. */
int records_fail_incomplete(const struct command_context *ctx, json_int_t count);
/* Sets options.revision from --at, if it is given. Returns an exit code. */
int records_resolve_time(struct command_context *ctx);
/* Prints @count @records. @table starts as {0}, and buffers the last rows until it is closed. */
void records_print(struct output_table *table, const struct strongroom_record *records,
                   size_t count, bool has_values);

#endif
