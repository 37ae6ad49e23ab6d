/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints records: as a table on a terminal, as "KEY<tab>VALUE" into a pipe, or as lines of JSON.
 */
#ifndef SR_CLIENT_CLI_KV_RECORDS_H
#define SR_CLIENT_CLI_KV_RECORDS_H

#include "client/cli/util/output.h"

/* A new object for @record. `strongroom import` reads it. */
json_t *records_json(const struct strongroom_record *record, bool has_value);
/* Print @count @records. @table begins as {0}, and holds the last rows until it is closed. */
void records_print(struct output_table *table, const struct strongroom_record *records,
                   size_t count, bool has_values);

#endif
