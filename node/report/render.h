/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the JSON form of the compliance report (docs/compliance.md). Any thread.
 */
#ifndef SR_NODE_REPORT_RENDER_H
#define SR_NODE_REPORT_RENDER_H

#include "base/json/object.h"

#define REPORT_COLUMNS_MAX 16

/* Append @document to @out, as a page or as one line. Both are UTF-8 without a NUL. */
void report_render_html(json_t *document, struct sr_buf *out);
void report_render_json(const json_t *document, struct sr_buf *out);

/* ---- What HTML and text use. The results are borrowed from the arguments. ---- */

#define REPORT_LEGEND                                                                              \
    "Proved: the cluster has given evidence. Attested: it cannot, and its policy has a statement " \
    "by two people. Not met: it has given evidence to the contrary. Not verifiable: it has given " \
    "none. Events are not graded. The period selects events; settings and health are those "       \
    "at the time of the report."

/* Returns the string @name of @object, or NULL. */
const char *report_field(const json_t *object, const char *name);
/* Appends the cell @value as readable text, which is not yet escaped. */
void report_format_value(json_t *value, struct sr_buf *out);
/* Collects the keys that have a value in any of @rows, and returns their number. */
size_t report_find_columns(const json_t *rows, const char *ret[REPORT_COLUMNS_MAX]);
/* Returns the first finding that has caused the result of @section, or NULL if that is proved.
 * @ret_others receives the number of further findings with a remedy. */
const json_t *report_main_finding(const json_t *section, size_t *ret_others);

/* Returns the value to print in @column of @row, borrowed, or NULL for a blank cell. */
json_t *report_cell(const json_t *row, const char *column);
/* Whether @finding is an event. A summary shows all of those, because no result hints at them. */
bool report_is_event(const json_t *finding);

#endif
