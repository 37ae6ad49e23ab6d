/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the compliance report as one HTML file that prints on A4: the summary first, and the
 * evidence from a new page on. Many strings come from clients, so all are escaped, and the page
 * allows no scripts.
 *
 * An audit entry has more fields than fit across a page. So long and rarely needed columns are
 * printed below their row, over the full width.
 */
#include <stdarg.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text/escape.h"
#include "node/report/render.h"
#include "storage/audit/detail.h"

#define SHORT_CELL_BYTES 24 /* fits a timestamp; longer cells may wrap anywhere */

static const char *const entry_columns_across[] = {"entry",       "time",    "operation", "user",
                                                   "certificate", "outcome", NULL};
static const char *const other_columns_below[] = {
    "sha256", "head", "methods", "used", "end_user_audiences", "required_claims", NULL};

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
    "[data-result=proved]{color:#17672e}[data-result=note],[data-result=event]{color:#555}\n"
    "[data-result=attested]{color:#17672e;border-style:dashed}\n"
    "[data-result='not met']{color:#fff;background:#a8260f;border-color:#a8260f}\n"
    "[data-result='not verifiable']{color:#5c4000;background:#ffe9a8;border-style:dashed}\n"
    "@page{size:A4;margin:14mm 15mm 16mm;\n"
    " @bottom-right{content:'Page ' counter(page) ' of ' counter(pages);font:8pt sans-serif}}\n"
    "@media print{body{font-size:8.5pt;max-width:none;padding:0}\n"
    " div{overflow:visible}main{break-before:page}}\n"
    "</style>\n"
    "<h1>Strongroom compliance report</h1>\n";

/* Prints short markup, in which no argument comes from a client. */
__attribute__((format(printf, 2, 3))) static void print_markup(struct sr_buf *out,
                                                               const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    sr_buf_append_text(out, text);
}

static void print_bytes(struct sr_buf *out, struct sr_bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (strchr("<>&\"'", text.data[i]) != NULL) {
            print_markup(out, "&#%d;", text.data[i]);
        } else {
            sr_buf_append_u8(out, text.data[i]);
        }
    }
}

/* Prints the markup @before, and then the string @name of @object. */
static void print_field(struct sr_buf *out, const char *before, const json_t *object,
                        const char *name)
{
    sr_buf_append_text(out, before);
    print_bytes(out, sr_bytes_of(report_field(object, name)));
}

static void print_result(struct sr_buf *out, const char *before, const json_t *object)
{
    const char *result = report_field(object, "result");
    print_markup(out, "%s<b data-result='%s'>%s</b> ", before, result, result);
}

/* Prints the markup @before, and then a key of the JSON form as words. */
static void print_label(struct sr_buf *out, const char *before, const char *key)
{
    sr_buf_append_text(out, before);
    for (const char *at = key; *at != 0; at++) {
        sr_buf_append_u8(out, *at == '_' ? ' ' : (uint8_t)*at);
    }
}

/* A remedy is a constant, in which commands are between backticks. */
static void print_remedy(struct sr_buf *out, const char *remedy)
{
    bool is_code = false;
    sr_buf_append_text(out, " <strong>Remedy:</strong> ");
    for (const char *at = remedy; *at != 0; at++) {
        if (*at == '`') {
            is_code = !is_code;
            sr_buf_append_text(out, is_code ? "<code>" : "</code>");
        } else {
            print_bytes(out, (struct sr_bytes){(const uint8_t *)at, 1});
        }
    }
}

/* ---- Tables ---- */

struct columns {
    const char *across[REPORT_COLUMNS_MAX];
    size_t across_count;
    const char *below[REPORT_COLUMNS_MAX];
    size_t below_count;
};

static bool is_listed(const char *const *list, const char *column)
{
    while (*list != NULL && strcmp(*list, column) != 0) {
        list++;
    }
    return *list != NULL;
}

static struct columns arrange_columns(const json_t *rows)
{
    const char *all[REPORT_COLUMNS_MAX];
    size_t count = report_find_columns(rows, all);
    bool has_entries = count > 0 && strcmp(all[0], "entry") == 0;
    struct columns columns = {0};
    for (size_t i = 0; i < count; i++) {
        if (has_entries ? !is_listed(entry_columns_across, all[i])
                        : is_listed(other_columns_below, all[i])) {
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
    /* This makes control characters and invalid UTF-8 visible. print_bytes then escapes the
     * markup. */
    sr_escape(sr_buf_bytes(&raw), false, out);
}

static void print_escaped(struct sr_buf *out, const char *before, struct sr_bytes raw)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_escape(raw, false, &text);
    sr_buf_append_text(out, before);
    print_bytes(out, sr_buf_bytes(&text));
}

/* Prints each field of an audit entry's @detail on its own line, such as each changed setting. */
static void print_detail(struct sr_buf *out, const json_t *detail)
{
    struct sr_bytes rest = {(const uint8_t *)json_string_value(detail), json_string_length(detail)};
    struct sr_bytes name;
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    sr_buf_append_text(out, "<ul>");
    while (sr_audit_detail_next(&rest, &name, &value)) {
        print_escaped(out, "<li><i>", name);
        print_escaped(out, ":</i> ", sr_buf_bytes(&value));
    }
    sr_buf_append_text(out, "</ul>");
}

static void print_row(struct sr_buf *out, const json_t *row, const struct columns *columns)
{
    SR_AUTO(sr_buf_close) struct sr_buf cell = {0};
    sr_buf_append_text(out, "\n<tbody><tr>");
    for (size_t i = 0; i < columns->across_count; i++) {
        format_cell(row, columns->across[i], &cell);
        sr_buf_append_text(out, cell.size > SHORT_CELL_BYTES ? "<td class=long>" : "<td>");
        print_bytes(out, sr_buf_bytes(&cell));
    }
    if (columns->below_count > 0) {
        print_markup(out, "<tr><td class=below colspan=%zu>", columns->across_count);
    }
    for (size_t i = 0; i < columns->below_count; i++) {
        format_cell(row, columns->below[i], &cell);
        if (cell.size > 0 && strcmp(columns->below[i], "detail") != 0) {
            print_label(out, "<i>", columns->below[i]);
            sr_buf_append_text(out, ":</i> ");
            print_bytes(out, sr_buf_bytes(&cell));
            sr_buf_append_text(out, "&emsp;");
        }
    }
    if (json_string_length(json_object_get(row, "detail")) > 0) {
        print_detail(out, json_object_get(row, "detail"));
    }
}

static void print_table(struct sr_buf *out, const json_t *table)
{
    const json_t *rows = json_object_get(table, "rows");
    print_field(out, "<h3>", table, "title");
    print_field(out, "</h3>\n<p class=command><code>", table, "command");
    sr_buf_append_text(out, "</code></p>\n");
    if (json_array_size(rows) == 0) {
        sr_buf_append_text(out, "<p>None.</p>\n");
        return;
    }
    struct columns columns = arrange_columns(rows);
    sr_buf_append_text(out, "<div tabindex=0><table>\n<thead><tr>");
    for (size_t i = 0; i < columns.across_count; i++) {
        print_label(out, "<th scope=col>", columns.across[i]);
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        print_row(out, json_array_get(rows, i), &columns);
    }
    sr_buf_append_text(out, "\n</table></div>\n");
}

/* ---- The page ---- */

static void print_events(struct sr_buf *out, const json_t *findings)
{
    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *finding = json_array_get(findings, i);
        if (report_is_event(finding)) {
            print_result(out, "<p>", finding);
            print_field(out, "", finding, "text");
        }
    }
}

static void print_summary(struct sr_buf *out, const json_t *document)
{
    const json_t *sections = json_object_get(document, "sections");
    json_t *section = NULL;
    size_t i = 0;
    sr_buf_append_text(
        out, "<h2>Summary</h2>\n<table id=summary>\n"
             "<thead><tr><th scope=col>Question<th scope=col>Result<th scope=col>Conclusion");
    json_array_foreach (sections, i, section) {
        size_t others = 0;
        const json_t *finding = report_main_finding(section, &others);
        print_markup(out, "\n<tbody><tr><th scope=row><a href=#%s>%zu. ",
                     report_field(section, "id"), i + 1);
        print_field(out, "", section, "question");
        print_result(out, "</a><td>", section);
        print_field(out, "<td class=long>", section, "conclusion");
        if (finding != NULL) {
            print_field(out, "<p>", finding, "text");
            print_remedy(out, report_field(finding, "remedy"));
        }
        if (others > 0) {
            print_markup(out, " <i>Further findings: %zu.</i>", others);
        }
        print_events(out, json_object_get(section, "findings"));
    }
    sr_buf_append_text(out, "\n</table>\n<p class=legend>" REPORT_LEGEND);
    sr_buf_append_text(
        out, report_field(document, "built_by") != NULL
                 ? " One node has built this report, and it is not signed. For one that does not "
                   "rely on that node, run <code>strongroom audit report</code>.</p>\n"
                 : " A printout has no signature: check the file with <code>strongroom audit "
                   "verify-report</code>.</p>\n");
}

static void print_section(struct sr_buf *out, const json_t *section, size_t number)
{
    json_t *item = NULL;
    size_t i = 0;
    print_markup(out, "<h2 id=%s>%zu. ", report_field(section, "id"), number);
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
    sr_buf_append_text(out, "</p>\n");
    json_array_foreach (json_object_get(section, "tables"), i, item) {
        print_table(out, item);
    }
}

void report_render_html(json_t *document, struct sr_buf *out)
{
    const char *name = NULL;
    json_t *item = NULL;
    size_t i = 0;
    sr_buf_append_text(out, page_head);
    sr_buf_append_text(out, "<dl>");
    json_object_foreach (document, name, item) {
        if (json_is_string(item)) {
            print_label(out, "\n<dt>", name);
            print_field(out, "<dd>", document, name);
        }
    }
    sr_buf_append_text(out, "\n</dl>\n");
    print_summary(out, document);
    sr_buf_append_text(out, "<main>\n");
    json_array_foreach (json_object_get(document, "sections"), i, item) {
        print_section(out, item, i + 1);
    }
    sr_buf_append_text(out, "</main>\n");
}
