/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the JSON form of the compliance report (docs/compliance.md) as text.
 */
#ifndef SR_CLI_AUDIT_REPORT_PRINT_H
#define SR_CLI_AUDIT_REPORT_PRINT_H

#include "cli/util/output.h"
#include "node/report/render.h"

void report_print_text(FILE *out, json_t *document);
/* Prints @rows, an array of objects, as a table whose columns are their keys. */
void report_print_text_rows(FILE *out, const json_t *rows);

#endif
