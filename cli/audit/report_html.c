/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the compliance report as one HTML file that prints on A4: the summary first, and the
 * evidence from a new page on. Many strings come from clients, so all are escaped, and the page
 * allows no scripts.
 *
 * An audit entry has more fields than fit across a page. So long and rarely needed columns are
 * printed below their row, over the full width.
 */
#include <string.h>

#include "cli/audit/report_print.h"
#include "storage/audit/detail.h"

#define SHORT_CELL_BYTES     24 /* fits a timestamp; longer cells may wrap anywhere */
#define ENTRY_COLUMNS_ACROSS "entry|time|operation|user|certificate|outcome"
#define OTHER_COLUMNS_BELOW  "sha256|head|methods|used|end_user_audiences|required_claims"

static const char page_head[] =
    "<!DOCTYPE html>\n<html lang=en><meta charset=utf-8>\n"
    "<title>Strongroom compliance report</title>\n"
    "<meta name=viewport content='width=device-width,initial-scale=1'>\n"
    "<meta http-equiv=Content-Security-Policy\n"
    " content=\"default-src 'none';style-src 'unsafe-inline'\">\n"
    "<style>\n"
    "body{font:15px/1.35 Helvetica,Arial,sans-serif;max-width:62em;margin:auto;padding:1em}\n"
    "h1{font-size:1.7em;margin:0 0 .3em}\n"
    "h2{font-size:1.25em;margin:1.3em 0 .3em;padding-top:.5em;border-top:2px solid #444}\n"
    "h3{font-size:1em;margin:.9em 0 0}\n"
    "h2,h3,.command{break-after:avoid}\n"
    "p{margin:.3em 0}td p{margin:.2em 0 0}p,dd,.long,.below{overflow-wrap:anywhere}\n"
    "ul{columns:2;gap:2.5em;margin:0;padding-left:1.2em}li{break-inside:avoid}\n"
    "td:not([class]){white-space:nowrap}\n"
    "a{color:inherit;text-decoration:none}\n"
    "dl{display:grid;grid-template-columns:max-content 1fr;gap:0 1em;margin:0}dd{margin:0}\n"
    "dt,i,.command,.legend{color:#555}.command,.legend{font-size:.87em}\n"
    "dt::first-letter,th::first-letter{text-transform:uppercase}\n"
    "div{overflow-x:auto}div table{font-size:.87em}\n"
    "table{border-collapse:collapse;width:100%}thead{background:#eee}\n"
    "tbody{border-bottom:1px solid #bbb;break-inside:avoid}\n"
    "th,td{padding:.25em .5em;text-align:left;vertical-align:top}\n"
    ".below{padding:0 .5em .3em 2em}#summary tbody th{width:27%;font-weight:normal}\n"
    "b{font-size:.85em;padding:0 .4em;border:1px solid;border-radius:.3em;white-space:nowrap}\n"
    "h2 b{font-size:.7em}b{print-color-adjust:exact}\n"
    "[data-result=proved]{color:#17672e}[data-result=note]{color:#555}\n"
    "[data-result='not met']{color:#fff;background:#a8260f;border-color:#a8260f}\n"
    "[data-result='not verifiable']{color:#5c4000;background:#ffe9a8;border-style:dashed}\n"
    "@page{size:A4;margin:14mm 15mm 16mm;\n"
    " @bottom-right{content:'Page ' counter(page) ' of ' counter(pages);font:8pt sans-serif}}\n"
    "@media print{body{font-size:8.5pt;max-width:none;padding:0}\n"
    " div{overflow:visible}main{break-before:page}}\n"
    "</style>\n"
    "<h1>Strongroom compliance report</h1>\n";

static void print_bytes(FILE *out, struct strongroom_bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        fprintf(out, strchr("<>&\"'", text.data[i]) != NULL ? "&#%d;" : "%c", text.data[i]);
    }
}

/* Prints the markup @before, and then the string @name of @object. */
static void print_field(FILE *out, const char *before, const json_t *object, const char *name)
{
    fputs(before, out);
    print_bytes(out, strongroom_text(report_field(object, name)));
}

static void print_result(FILE *out, const char *before, const json_t *object)
{
    const char *result = report_field(object, "result");
    fprintf(out, "%s<b data-result='%s'>%s</b> ", before, result, result);
}

/* Prints the markup @before, and then a key of the JSON form as words. */
static void print_label(FILE *out, const char *before, const char *key)
{
    fputs(before, out);
    for (const char *at = key; *at != 0; at++) {
        fputc(*at == '_' ? ' ' : *at, out);
    }
}

/* A remedy is a constant, in which commands are between backticks. */
static void print_remedy(FILE *out, const char *remedy)
{
    bool is_code = false;
    fputs(" <strong>Remedy:</strong> ", out);
    for (const char *at = remedy; *at != 0; at++) {
        if (*at == '`') {
            is_code = !is_code;
            fputs(is_code ? "<code>" : "</code>", out);
        } else {
            print_bytes(out, (struct strongroom_bytes){at, 1});
        }
    }
}

/* ---- Tables ---- */

struct columns {
    const char *across[OUTPUT_COLUMNS_MAX];
    size_t across_count;
    const char *below[OUTPUT_COLUMNS_MAX];
    size_t below_count;
};

static struct columns arrange_columns(const json_t *rows)
{
    const char *all[OUTPUT_COLUMNS_MAX];
    size_t count = report_find_columns(rows, all);
    bool has_entries = count > 0 && strcmp(all[0], "entry") == 0;
    struct columns columns = {0};
    for (size_t i = 0; i < count; i++) {
        if (has_entries ? !text_is_one_of(ENTRY_COLUMNS_ACROSS, all[i])
                        : text_is_one_of(OTHER_COLUMNS_BELOW, all[i])) {
            columns.below[columns.below_count++] = all[i];
        } else {
            columns.across[columns.across_count++] = all[i];
        }
    }
    return columns;
}

/* Replaces the contents of @out with the printable text of a cell. */
static void format_cell(const json_t *row, const char *column, struct sr_buf *out)
{
    SR_AUTO(sr_buf_close) struct sr_buf raw = {0};
    report_format_value(report_cell(row, column), &raw);
    sr_buf_clear(out);
    text_escape(text_of(&raw), false, out);
}

static void print_escaped(FILE *out, const char *before, struct sr_bytes raw)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    text_escape((struct strongroom_bytes){(const char *)raw.data, raw.size}, false, &text);
    fputs(before, out);
    print_bytes(out, text_of(&text));
}

/* Prints each field of an audit entry's @detail on its own line, such as each changed setting. */
static void print_detail(FILE *out, const json_t *detail)
{
    struct sr_bytes rest = {(const uint8_t *)json_string_value(detail), json_string_length(detail)};
    struct sr_bytes name;
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    fputs("<ul>", out);
    while (sr_audit_detail_next(&rest, &name, &value)) {
        print_escaped(out, "<li><i>", name);
        print_escaped(out, ":</i> ", sr_buf_bytes(&value));
    }
    fputs("</ul>", out);
}

static void print_row(FILE *out, const json_t *row, const struct columns *columns)
{
    SR_AUTO(sr_buf_close) struct sr_buf cell = {0};
    fputs("\n<tbody><tr>", out);
    for (size_t i = 0; i < columns->across_count; i++) {
        format_cell(row, columns->across[i], &cell);
        fputs(cell.size > SHORT_CELL_BYTES ? "<td class=long>" : "<td>", out);
        print_bytes(out, text_of(&cell));
    }
    if (columns->below_count > 0) {
        fprintf(out, "<tr><td class=below colspan=%zu>", columns->across_count);
    }
    for (size_t i = 0; i < columns->below_count; i++) {
        format_cell(row, columns->below[i], &cell);
        if (cell.size > 0 && strcmp(columns->below[i], "detail") != 0) {
            print_label(out, "<i>", columns->below[i]);
            fputs(":</i> ", out);
            print_bytes(out, text_of(&cell));
            fputs("&emsp;", out);
        }
    }
    if (json_string_length(json_object_get(row, "detail")) > 0) {
        print_detail(out, json_object_get(row, "detail"));
    }
}

static void print_table(FILE *out, const json_t *table)
{
    const json_t *rows = json_object_get(table, "rows");
    print_field(out, "<h3>", table, "title");
    print_field(out, "</h3>\n<p class=command><code>", table, "command");
    fputs("</code></p>\n", out);
    if (json_array_size(rows) == 0) {
        fputs("<p>None.</p>\n", out);
        return;
    }
    struct columns columns = arrange_columns(rows);
    fputs("<div tabindex=0><table>\n<thead><tr>", out);
    for (size_t i = 0; i < columns.across_count; i++) {
        print_label(out, "<th scope=col>", columns.across[i]);
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        print_row(out, json_array_get(rows, i), &columns);
    }
    fputs("\n</table></div>\n", out);
}

/* ---- The page ---- */

static void print_summary(FILE *out, const json_t *sections)
{
    json_t *section = NULL;
    size_t i = 0;
    fputs("<h2>Summary</h2>\n<table id=summary>\n"
          "<thead><tr><th scope=col>Question<th scope=col>Result<th scope=col>Conclusion",
          out);
    json_array_foreach (sections, i, section) {
        size_t others = 0;
        const json_t *finding = report_main_finding(section, &others);
        fprintf(out, "\n<tbody><tr><th scope=row><a href=#%s>%zu. ", report_field(section, "id"),
                i + 1);
        print_field(out, "", section, "question");
        print_result(out, "</a><td>", section);
        print_field(out, "<td class=long>", section, "conclusion");
        if (finding != NULL) {
            print_field(out, "<p>", finding, "text");
            print_remedy(out, report_field(finding, "remedy"));
        }
        if (others > 0) {
            fprintf(out, " <i>Further findings: %zu.</i>", others);
        }
    }
    fputs("\n</table>\n<p class=legend>" REPORT_LEGEND
          " A printout has no signature: check the file with <code>strongroom audit "
          "verify-report</code>.</p>\n",
          out);
}

static void print_section(FILE *out, const json_t *section, size_t number)
{
    json_t *item = NULL;
    size_t i = 0;
    fprintf(out, "<h2 id=%s>%zu. ", report_field(section, "id"), number);
    print_field(out, "", section, "question");
    print_result(out, " ", section);
    print_field(out, "</h2>\n<p>", section, "conclusion");
    json_array_foreach (json_object_get(section, "findings"), i, item) {
        print_result(out, "</p>\n<p>", item);
        print_field(out, "", item, "text");
        if (report_field(item, "remedy") != NULL) {
            print_remedy(out, report_field(item, "remedy"));
        }
    }
    fputs("</p>\n", out);
    json_array_foreach (json_object_get(section, "tables"), i, item) {
        print_table(out, item);
    }
}

void report_print_html(FILE *out, json_t *document)
{
    const char *name = NULL;
    json_t *item = NULL;
    size_t i = 0;
    fprintf(out, "%s<dl>", page_head);
    json_object_foreach (document, name, item) {
        if (json_is_string(item)) {
            print_label(out, "\n<dt>", name);
            print_field(out, "<dd>", document, name);
        }
    }
    fputs("\n</dl>\n", out);
    print_summary(out, json_object_get(document, "sections"));
    fputs("<main>\n", out);
    json_array_foreach (json_object_get(document, "sections"), i, item) {
        print_section(out, item, i + 1);
    }
    fputs("</main>\n", out);
}
