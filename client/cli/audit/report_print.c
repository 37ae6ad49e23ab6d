/* SPDX-License-Identifier: Apache-2.0
 *
 * Renders the compliance report as text or HTML. Many of its strings come from clients, so all are
 * escaped, and the page allows no scripts.
 */
#include <string.h>

#include "client/cli/audit/report.h"

#define SHORT_CELL_BYTES 24  /* fits a timestamp; longer cells may wrap anywhere */
#define SUMMARY_BYTES    108 /* of a finding in the summary */

/* The text before and after each kind of element. */
struct markup {
    bool is_html;
    const char *title[2], *question[2], *line[2], *command[2], *caption[2];
};

static const struct markup html = {true,
                                   {"<h1>", "</h1>\n"},
                                   {"<h2>", "</h2>\n"},
                                   {"<p>", "</p>\n"},
                                   {"<p><code>", "</code></p>\n"},
                                   {"<h3>", "</h3>\n"}};
static const struct markup plain = {false,      {"", "\n"},   {"\n== ", "\n"},
                                    {"", "\n"}, {"$ ", "\n"}, {"\n", "\n"}};

static const char page_head[] =
    "<!DOCTYPE html>\n<html lang=en><meta charset=utf-8><title>Strongroom compliance "
    "report</title>\n"
    "<meta name=viewport content='width=device-width,initial-scale=1'>\n"
    "<meta http-equiv=Content-Security-Policy content=\"default-src 'none';style-src "
    "'unsafe-inline'\">\n"
    "<style>:root{color-scheme:light dark}\n"
    "body{font:15px/1.4 system-ui,sans-serif;max-width:78em;margin:auto;padding:1em}\n"
    "h2{margin:1.4em 0 .3em;border-top:1px solid #888;padding-top:.7em;font-size:1.25em}\n"
    "h3{margin:.9em 0 0;font-size:1em}p{margin:.3em 0;overflow-wrap:anywhere}div{overflow-x:auto}\n"
    "table{border-collapse:collapse;font-size:.87em}th{background:#8882}\n"
    "th,td{border:1px solid #8886;padding:.2em .5em;text-align:left;vertical-align:top}\n"
    ".long{overflow-wrap:anywhere;min-width:6em}\n"
    "b{font-size:13px;padding:.1em .5em;border-radius:.3em;color:#fff;background:#555}\n"
    ".ok{background:#17672e}.attention{background:#a8260f}\n"
    "@media print{td,.long{overflow-wrap:anywhere;min-width:0}\n"
    "b{color:#000;background:none!important;border:1px "
    "solid}}\n"
    "</style>\n";

/* Appends @value as readable text. */
static void format_value(json_t *value, struct sr_buf *out)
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
        format_value(json_array_get(value, i), out);
    }
    json_object_foreach (value, name, field) {
        sr_buf_append(out, " ", out->size > before ? 1 : 0);
        sr_buf_append(out, name, strlen(name));
        sr_buf_append_u8(out, '=');
        const char *string = json_string_value(field);
        size_t size = json_string_length(field);
        if (size == 0 || (memchr(string, ' ', size) == NULL && string[0] != '"')) {
            format_value(field, out);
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

static void print_bytes(const struct markup *markup, struct strongroom_bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        printf(markup->is_html && strchr("<>&\"'", text.data[i]) != NULL ? "&#%d;" : "%c",
               text.data[i]);
    }
}

/* Prints the field @name of @object, which has no control characters, after its result, if any. */
static void print_field(const struct markup *markup, const char *const tags[2],
                        const json_t *object, const char *name)
{
    const char *result = json_string_value(json_object_get(object, "result"));
    fputs(tags[0], stdout);
    if (result != NULL && (tags == markup->question || strcmp(result, "ok") != 0)) {
        printf(markup->is_html ? "<b class=%1$s>%1$s</b> " : "[%1$s] ", result);
    }
    print_bytes(markup, strongroom_text(json_string_value(json_object_get(object, name))));
    fputs(tags[1], stdout);
}

static bool is_blank(json_t *value)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    format_value(value, &text);
    return text.size == 0;
}

/* Removes the @columns that are blank in all @rows, and returns how many remain. */
static size_t drop_blank_columns(const json_t *rows, const char **columns, size_t count)
{
    size_t kept = 0;
    for (size_t k = 0; k < count; k++) {
        size_t i = 0;
        while (i < json_array_size(rows) &&
               is_blank(json_object_get(json_array_get(rows, i), columns[k]))) {
            i++;
        }
        if (i < json_array_size(rows)) {
            columns[kept++] = columns[k];
        }
    }
    return kept;
}

/* Collects the keys of all @rows, and returns their number. */
static size_t find_columns(const json_t *rows, const char *ret[OUTPUT_COLUMNS_MAX])
{
    const char *name = NULL;
    json_t *value = NULL;
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_object_foreach (json_array_get(rows, i), name, value) {
            size_t at = 0;
            while (at < count && strcmp(ret[at], name) != 0) {
                at++;
            }
            if (at == count && count < OUTPUT_COLUMNS_MAX) {
                ret[count++] = name;
            }
        }
    }
    return count;
}

static void print_html_rows(const json_t *rows, const char *const *columns, size_t count)
{
    fputs("<div tabindex=0><table>\n<tr>", stdout);
    for (size_t k = 0; k < count; k++) {
        fputs("<th scope=col>", stdout);
        for (const char *at = columns[k]; *at != 0; at++) {
            putchar(*at == '_' ? ' ' : *at);
        }
    }
    for (size_t i = 0; i < json_array_size(rows) * count; i++) {
        SR_AUTO(sr_buf_close) struct sr_buf cell = {0};
        SR_AUTO(sr_buf_close) struct sr_buf escaped = {0};
        format_value(json_object_get(json_array_get(rows, i / count), columns[i % count]), &cell);
        text_escape(text_of(&cell), false, &escaped);
        fputs(i % count == 0 ? "\n<tr>" : "", stdout);
        fputs(cell.size > SHORT_CELL_BYTES ? "<td class=long>" : "<td>", stdout);
        print_bytes(&html, text_of(&escaped));
    }
    puts("\n</table></div>");
}

static void print_plain_rows(const json_t *rows, const char *const *columns, size_t count)
{
    SR_AUTO(output_table_close) struct output_table table = {0};
    output_table_open(&table, columns, count);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        output_table_row(&table);
        for (size_t k = 0; k < count; k++) {
            SR_AUTO(sr_buf_close) struct sr_buf cell = {0};
            format_value(json_object_get(json_array_get(rows, i), columns[k]), &cell);
            output_table_add(&table, k, text_of(&cell));
        }
    }
}

static void print_table(const struct markup *markup, const json_t *table)
{
    const json_t *rows = json_object_get(table, "rows");
    const char *columns[OUTPUT_COLUMNS_MAX];
    size_t count = find_columns(rows, columns);
    print_field(markup, markup->caption, table, "title");
    print_field(markup, markup->command, table, "command");
    if (count == 0) {
        printf("%sNone.%s", markup->line[0], markup->line[1]);
    } else if (markup->is_html) {
        print_html_rows(rows, columns, drop_blank_columns(rows, columns, count));
    } else {
        print_plain_rows(rows, columns, count);
    }
}

/* Prints the result of each section, and the first of its most severe findings. */
static void print_summary(const struct markup *markup, const json_t *sections)
{
    printf("%sSummary%s", markup->question[0], markup->question[1]);
    for (size_t i = 0; i < json_array_size(sections); i++) {
        const json_t *section = json_array_get(sections, i);
        const char *text = json_string_value(json_object_get(section, "summary"));
        printf(markup->is_html ? "<p><b class=%1$s>%1$s</b> <a href=#%3$s>%2$s</a> "
                               : "%1$-10s %2$s%3$.0s",
               json_string_value(json_object_get(section, "result")),
               json_string_value(json_object_get(section, "question")),
               json_string_value(json_object_get(section, "id")));
        if (text != NULL) {
            size_t size = strnlen(text, SUMMARY_BYTES);
            while (size > 0 && text[size] != 0 && text[size] != ' ') {
                size--;
            }
            fputs(markup->is_html ? "" : "\n           ", stdout);
            print_bytes(markup, (struct strongroom_bytes){text, size});
            fputs(text[size] != 0 ? " ..." : "", stdout);
        }
        fputs(markup->line[1], stdout);
    }
}

static void print_sections(const struct markup *markup, json_t *document)
{
    const char *name = NULL;
    json_t *item = NULL;
    json_t *section = NULL;
    size_t i = 0;
    size_t k = 0;
    printf("%sStrongroom compliance report%s", markup->title[0], markup->title[1]);
    json_object_foreach (document, name, item) {
        if (json_is_string(item)) {
            printf("%s%s: ", markup->line[0], name);
            print_field(markup, (const char *[]){"", markup->line[1]}, document, name);
        }
    }
    print_summary(markup, json_object_get(document, "sections"));
    json_array_foreach (json_object_get(document, "sections"), i, section) {
        if (markup->is_html) {
            printf("<a id=%s></a>", json_string_value(json_object_get(section, "id")));
        }
        print_field(markup, markup->question, section, "question");
        json_array_foreach (json_object_get(section, "findings"), k, item) {
            print_field(markup, markup->line, item, "text");
        }
        json_array_foreach (json_object_get(section, "tables"), k, item) {
            print_table(markup, item);
        }
    }
}

void report_print_html(json_t *document)
{
    fputs(page_head, stdout);
    print_sections(&html, document);
}

void report_print_text(json_t *document)
{
    print_sections(&plain, document);
}
