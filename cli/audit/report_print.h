/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the JSON form of the compliance report (docs/compliance.md) as text or as HTML.
 */
#ifndef SR_CLI_AUDIT_REPORT_PRINT_H
#define SR_CLI_AUDIT_REPORT_PRINT_H

#include "cli/util/output.h"

void report_print_html(FILE *out, json_t *document);
void report_print_text(FILE *out, json_t *document);
/* Prints @rows, an array of objects, as a table whose columns are their keys. */
void report_print_text_rows(FILE *out, const json_t *rows);

/* ---- What both formats use. The results are borrowed from the arguments. ---- */

#define REPORT_LEGEND                                                                              \
    "Proved: the cluster has given evidence. Not met: it has given evidence to the contrary. Not " \
    "verifiable: it has given neither. The period selects events; settings and health are those "  \
    "at the time of the report."

/* Returns the string @name of @object, or NULL. */
const char *report_field(const json_t *object, const char *name);
/* Appends the cell @value as readable text, which is not yet escaped. */
void report_format_value(json_t *value, struct sr_buf *out);
/* Collects the keys that have a value in any of @rows, and returns their number. */
size_t report_find_columns(const json_t *rows, const char *ret[OUTPUT_COLUMNS_MAX]);
/* Returns the first finding that has caused the result of @section, or NULL if that is proved.
 * @ret_others receives the number of further findings with a remedy. */
const json_t *report_main_finding(const json_t *section, size_t *ret_others);

/* Returns the value to print in @column of @row, borrowed, or NULL for a blank cell. */
json_t *report_cell(const json_t *row, const char *column);

#endif
