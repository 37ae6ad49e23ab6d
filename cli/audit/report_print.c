/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the compliance report as text, and formats the cells of its tables. Cells come from
 * clients, and are escaped here. Conclusions and findings were escaped when they were added.
 */
#include <string.h>

#include "cli/audit/report_print.h"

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

size_t report_find_columns(const json_t *rows, const char *ret[OUTPUT_COLUMNS_MAX])
{
    /* An audit entry nearly fills a table, so its blank fields must not displace others. */
    const char *all[2 * OUTPUT_COLUMNS_MAX];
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
    count = count < OUTPUT_COLUMNS_MAX ? count : OUTPUT_COLUMNS_MAX;
    memcpy(ret, all, count * sizeof(all[0]));
    return count;
}

const char *report_field(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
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

void report_print_text_rows(FILE *out, const json_t *rows)
{
    const char *columns[OUTPUT_COLUMNS_MAX];
    size_t count = report_find_columns(rows, columns);
    if (count == 0) {
        fputs("None.\n", out);
        return;
    }
    struct output_table table = {0};
    output_table_open(&table, columns, count);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        output_table_row(&table);
        for (size_t k = 0; k < count; k++) {
            SR_AUTO(sr_buf_close) struct sr_buf cell = {0};
            report_format_value(report_cell(json_array_get(rows, i), columns[k]), &cell);
            output_table_add(&table, k, text_of(&cell));
        }
    }
    output_table_close_to(out, &table);
}

static void print_summary(FILE *out, const json_t *section)
{
    size_t others = 0;
    const json_t *finding = report_main_finding(section, &others);
    fprintf(out, "[%s] %s\n    %s\n", report_field(section, "result"),
            report_field(section, "question"), report_field(section, "conclusion"));
    if (finding != NULL) {
        fprintf(out, "    %s\n    Remedy: %s\n", report_field(finding, "text"),
                report_field(finding, "remedy"));
    }
    if (others > 0) {
        fprintf(out, "    Further findings: %zu.\n", others);
    }
}

static void print_section(FILE *out, const json_t *section)
{
    json_t *item = NULL;
    size_t i = 0;
    fprintf(out, "\n== [%s] %s\n%s\n", report_field(section, "result"),
            report_field(section, "question"), report_field(section, "conclusion"));
    json_array_foreach (json_object_get(section, "findings"), i, item) {
        fprintf(out, "[%s] %s\n", report_field(item, "result"), report_field(item, "text"));
        if (report_field(item, "remedy") != NULL) {
            fprintf(out, "    Remedy: %s\n", report_field(item, "remedy"));
        }
    }
    json_array_foreach (json_object_get(section, "tables"), i, item) {
        fprintf(out, "\n%s\n$ %s\n", report_field(item, "title"), report_field(item, "command"));
        report_print_text_rows(out, json_object_get(item, "rows"));
    }
}

void report_print_text(FILE *out, json_t *document)
{
    const char *name = NULL;
    json_t *item = NULL;
    size_t i = 0;
    fputs("Strongroom compliance report\n", out);
    json_object_foreach (document, name, item) {
        if (json_is_string(item)) {
            fprintf(out, "%s: %s\n", name, json_string_value(item));
        }
    }
    fputs("\n== Summary\n", out);
    json_array_foreach (json_object_get(document, "sections"), i, item) {
        print_summary(out, item);
    }
    fputs("\n" REPORT_LEGEND "\n", out);
    json_array_foreach (json_object_get(document, "sections"), i, item) {
        print_section(out, item);
    }
}
