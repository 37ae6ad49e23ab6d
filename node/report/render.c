/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the compliance report as JSON, and selects the cells, columns, and findings that the
 * other formats show. Cells come from clients, so each format must escape them.
 *
 * Every format is rendered from the JSON form alone, so the formats cannot disagree. A table has no
 * declared columns: they are the keys of its rows, in the order of their first use.
 */
#include "node/report/render.h"

#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"

static int append(const char *text, size_t size, void *out)
{
    sr_buf_append(out, text, size);
    return 0;
}

/* In ASCII, so that a client's key cannot control a terminal. */
void report_render_json(const json_t *document, struct sr_buf *out)
{
    sr_check(json_dump_callback(document, append, out, JSON_COMPACT | JSON_ENSURE_ASCII) == 0);
    sr_buf_append_u8(out, '\n');
}

void report_format_value(json_t *value, struct sr_buf *out)
{
    char number[24];
    const char *text = json_is_true(value) ? "yes" : json_is_false(value) ? "no" : "";
    const char *name = NULL;
    json_t *field = NULL;
    size_t before = out->size;
    if (json_is_integer(value)) {
        (void)snprintf(number, sizeof(number), "%lld", json_integer_value(value));
        text = number;
    }
    /* Jansson treats a value of another type as empty, so only the part for this type adds text. */
    sr_buf_append(out, text, strlen(text));
    sr_buf_append(out, json_string_value(value), json_string_length(value));
    for (size_t i = 0; i < json_array_size(value); i++) {
        sr_buf_append(out, ", ", i > 0 ? 2 : 0);
        report_format_value(json_array_get(value, i), out);
    }
    json_object_foreach (value, name, field) {
        sr_buf_append(out, " ", out->size > before ? 1 : 0);
        sr_buf_append(out, name, strlen(name));
        sr_buf_append_u8(out, '=');
        const char *string = json_string_value(field);
        size_t size = json_string_length(field);
        if (size == 0 || (memchr(string, ' ', size) == NULL && string[0] != '"')) {
            report_format_value(field, out);
            continue;
        }
        sr_buf_append_u8(out, '"'); /* so that a client's key cannot pass for several */
        for (size_t i = 0; i < size; i++) {
            sr_buf_append(out, "\"", string[i] == '"');
            sr_buf_append(out, &string[i], 1);
        }
        sr_buf_append_u8(out, '"');
    }
}

/* Without an end user, "verified: no" would read as a fault. */
json_t *report_cell(const json_t *row, const char *column)
{
    bool is_moot = strcmp(column, "end_user_verified") == 0 &&
                   json_string_length(json_object_get(row, "on_behalf_of")) == 0;
    return is_moot ? NULL : json_object_get(row, column);
}

static bool is_blank(json_t *value)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    report_format_value(value, &text);
    return text.size == 0;
}

/* Removes the @columns that are blank in all @rows, and returns how many remain. */
static size_t drop_blank_columns(const json_t *rows, const char **columns, size_t count)
{
    size_t kept = 0;
    for (size_t k = 0; k < count; k++) {
        size_t i = 0;
        while (i < json_array_size(rows) &&
               is_blank(report_cell(json_array_get(rows, i), columns[k]))) {
            i++;
        }
        if (i < json_array_size(rows)) {
            columns[kept++] = columns[k];
        }
    }
    return kept;
}

size_t report_find_columns(const json_t *rows, const char *ret[REPORT_COLUMNS_MAX])
{
    /* An audit entry nearly fills a table, so its blank fields must not displace others. */
    const char *all[2 * REPORT_COLUMNS_MAX];
    const char *name = NULL;
    json_t *value = NULL;
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_object_foreach (json_array_get(rows, i), name, value) {
            size_t at = 0;
            while (at < count && strcmp(all[at], name) != 0) {
                at++;
            }
            if (at == count && count < sizeof(all) / sizeof(all[0])) {
                all[count++] = name;
            }
        }
    }
    count = drop_blank_columns(rows, all, count);
    count = count < REPORT_COLUMNS_MAX ? count : REPORT_COLUMNS_MAX;
    memcpy(ret, all, count * sizeof(all[0]));
    return count;
}

const char *report_field(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

bool report_is_event(const json_t *finding)
{
    return strcmp(report_field(finding, "result"), "event") == 0;
}

const json_t *report_main_finding(const json_t *section, size_t *ret_others)
{
    const json_t *first = NULL;
    json_t *finding = NULL;
    size_t i = 0;
    *ret_others = 0;
    json_array_foreach (json_object_get(section, "findings"), i, finding) {
        if (report_field(finding, "remedy") == NULL) {
            continue;
        }
        if (first == NULL &&
            strcmp(report_field(finding, "result"), report_field(section, "result")) == 0) {
            first = finding;
        } else {
            ++*ret_others;
        }
    }
    return first;
}
