/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the compliance report as text. Cells come from clients, and are escaped here. Conclusions
 * and findings were escaped when they were added.
 */
#include <string.h>

#include "cli/audit/report_print.h"

_Static_assert(REPORT_COLUMNS_MAX <= OUTPUT_COLUMNS_MAX, "a table has space for all columns");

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
    const json_t *findings = json_object_get(section, "findings");
    for (size_t i = 0; i < json_array_size(findings); i++) {
        if (report_is_event(json_array_get(findings, i))) {
            fprintf(out, "    Event: %s\n", report_field(json_array_get(findings, i), "text"));
        }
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
