/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints records: as a table on a terminal, as "KEY<tab>VALUE" into a pipe, or as lines of JSON.
 */
#ifndef SR_CLIENT_CLI_KV_RECORDS_H
#define SR_CLIENT_CLI_KV_RECORDS_H

#include "client/cli/util/output.h"

/* Returns a new object for @record, in the format that `strongroom import` reads. */
json_t *records_json(const struct strongroom_record *record, bool has_value);
/* Prints @count @records. @table starts as {0}, and buffers the last rows until it is closed. */
void records_print(struct output_table *table, const struct strongroom_record *records,
                   size_t count, bool has_values);

#endif
