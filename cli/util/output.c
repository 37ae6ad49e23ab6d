/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints results and errors. A table stores its cells in one array by row, starting with the
 * header.
 */
#include "cli/util/output.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "cli/util/progress.h"

#define GAP 2 /* between columns */

/* ---- Format ---- */

static bool is_json;
static bool is_html;

void output_choose(const char *format)
{
    is_json = strcmp(format, "json") == 0;
    is_html = strcmp(format, "html") == 0;
}

bool output_is_html(void)
{
    return is_html;
}

bool output_is_json(void)
{
    return is_json;
}

bool output_is_terminal(void)
{
    static int known = -1; /* cached, because it is checked for each record */
    known = known < 0 ? isatty(STDOUT_FILENO) : known;
    return known == 1;
}

void output_color(FILE *stream, enum output_color color)
{
    static const int codes[] = {
        [OUTPUT_BOLD] = 1, [OUTPUT_RED] = 31, [OUTPUT_GREEN] = 32, [OUTPUT_CYAN] = 36};
    if (stream == stdout ? !output_is_terminal() : !isatty(fileno(stream))) {
        return;
    }
    const char *no_color = getenv("NO_COLOR");
    const char *kind = getenv("TERM");
    if ((no_color == NULL || *no_color == 0) && kind != NULL && strcmp(kind, "dumb") != 0) {
        fprintf(stream, "\033[%dm", codes[color]);
    }
}

/* ---- Tables ---- */

struct output_cell {
    struct sr_buf text;
    size_t width;
};

void output_table_open(struct output_table *table, const char *const *titles, size_t columns)
{
    sr_check(columns >= 1 && columns <= OUTPUT_COLUMNS_MAX);
    *table = (struct output_table){.columns = columns};
    output_table_row(table);
    for (size_t i = 0; i < columns; i++) {
        output_table_set(table, i, "%s", titles[i]);
    }
}

void output_table_row(struct output_table *table)
{
    size_t used = table->rows * table->columns;
    table->cells = sr_realloc(table->cells, (used + table->columns) * sizeof(*table->cells));
    memset(&table->cells[used], 0, table->columns * sizeof(*table->cells));
    table->rows++;
}

static struct output_cell *last_cell(struct output_table *table, size_t column)
{
    sr_check(table->rows > 0 && column < table->columns);
    return &table->cells[(table->rows - 1) * table->columns + column];
}

void output_table_add(struct output_table *table, size_t column, struct strongroom_bytes bytes)
{
    struct output_cell *cell = last_cell(table, column);
    cell->width += text_escape(bytes, false, &cell->text);
}

void output_table_set(struct output_table *table, size_t column, const char *format, ...)
{
    struct output_cell *cell = last_cell(table, column);
    char text[OUTPUT_CELL_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    sr_buf_clear(&cell->text);
    cell->width = text_escape(strongroom_text(text), false, &cell->text);
}

void output_table_close_to(FILE *out, struct output_table *table)
{
    size_t widths[OUTPUT_COLUMNS_MAX] = {0};
    progress_clear();
    for (size_t i = 0; i < table->rows * table->columns; i++) {
        if (table->cells[i].width > widths[i % table->columns]) {
            widths[i % table->columns] = table->cells[i].width;
        }
    }
    for (size_t i = 0; i < table->rows * table->columns; i++) {
        struct output_cell *cell = &table->cells[i];
        size_t column = i % table->columns;
        sr_buf_append_u8(&cell->text, 0);
        if (i < table->columns || column == 0) {
            output_color(out, i < table->columns ? OUTPUT_BOLD : OUTPUT_CYAN);
        }
        fputs((const char *)cell->text.data, out);
        output_color(out, OUTPUT_PLAIN);
        if (column + 1 == table->columns) {
            fputc('\n', out);
        } else {
            fprintf(out, "%*s", (int)(widths[column] - cell->width + GAP), "");
        }
        sr_buf_close(&cell->text);
    }
    sr_free(table->cells);
    *table = (struct output_table){0};
}

void output_table_close(struct output_table *table)
{
    output_table_close_to(stdout, table);
}

/* ---- Results ---- */

void output_object_to(FILE *out, json_t *object)
{
    /* There are also control characters outside ASCII. */
    bool is_terminal = out == stderr || (out == stdout && output_is_terminal());
    if (is_terminal) {
        progress_clear();
    }
    json_dumpf(object, out, JSON_COMPACT | (is_terminal ? JSON_ENSURE_ASCII : 0));
    fputs("\n", out);
    json_decref(object);
}

void output_line_to(FILE *out, struct sr_bytes object)
{
    if (out == stderr || (out == stdout && output_is_terminal())) {
        /* A terminal needs more escapes, and is slower than any parser. */
        json_t *parsed = json_loadb((const char *)object.data, object.size, 0, NULL);
        sr_check(parsed != NULL);
        output_object_to(out, parsed);
        return;
    }
    (void)fwrite(object.data, 1, object.size, out);
    (void)fputc('\n', out);
}

void output_object(json_t *object)
{
    output_object_to(stdout, object);
}

void output_result(json_t *object, const char *format, ...)
{
    progress_clear();
    if (!is_json) {
        va_list arguments;
        va_start(arguments, format);
        vprintf(format, arguments);
        va_end(arguments);
        json_decref(object);
    } else if (object != NULL) {
        output_object(object);
    }
}

/* ---- Failures ---- */

void output_warning(const char *format, ...)
{
    char text[2 * SR_ERR_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    SR_AUTO(sr_buf_close) struct sr_buf safe = {0};
    text_escape(strongroom_text(text), false, &safe);
    sr_buf_append_u8(&safe, 0);
    progress_clear();
    (void)fflush(stdout);
    if (is_json) {
        output_object_to(stderr, json_pack("{ss}", "warning", safe.data));
    } else {
        fprintf(stderr, "warning: %s\n", (const char *)safe.data);
    }
}

/* Adds the fields by which a script identifies the failure of a call. */
static void add_cause(json_t *object, const struct strongroom_result *result)
{
    json_t *details = json_object();
    for (size_t i = 0; i < result->detail_count; i++) {
        json_object_set_new(details, result->details[i].name,
                            json_string(result->details[i].value));
    }
    json_object_set_new(object, "reason", json_string(result->reason));
    json_object_set_new(object, "outcome", json_string(strongroom_outcome_name(result->outcome)));
    json_object_set_new(object, "details", details);
}

int output_failure_of(const char *command, int exit_code, const char *hint, const char *text,
                      const struct strongroom_result *cause)
{
    char help[96];
    snprintf(help, sizeof(help), "see `%s --help`", command);
    hint = hint != NULL ? hint : help;
    SR_AUTO(sr_buf_close) struct sr_buf safe = {0}; /* the text may come from a server */
    text_escape(strongroom_text(text), false, &safe);
    sr_buf_append_u8(&safe, 0);
    progress_clear();
    (void)fflush(stdout);
    if (is_json) {
        json_t *object =
            json_pack("{ss si ss}", "error", safe.data, "exit_code", exit_code, "hint", hint);
        if (cause != NULL) {
            add_cause(object, cause);
        }
        output_object_to(stderr, object);
    } else {
        output_color(stderr, OUTPUT_RED);
        fprintf(stderr, "%s:", command);
        output_color(stderr, OUTPUT_PLAIN);
        fprintf(stderr, " %s\nhint: %s\n", (const char *)safe.data, hint);
    }
    return exit_code;
}

int output_failure(const char *command, int exit_code, const char *hint, const char *format, ...)
{
    char text[2 * SR_ERR_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    return output_failure_of(command, exit_code, hint, text, NULL);
}

static int exit_code_of(enum strongroom_code code)
{
    switch (code) {
    case STRONGROOM_INVALID:
        return EXIT_USAGE;
    case STRONGROOM_NOT_FOUND:
        return EXIT_NOT_FOUND;
    case STRONGROOM_OUTCOME_UNKNOWN:
        return EXIT_UNKNOWN;
    case STRONGROOM_DUPLICATE:
        return EXIT_CONFLICT;
    case STRONGROOM_EXPIRED:
        return EXIT_LOST;
    case STRONGROOM_RESPONSE_LOST:
        return EXIT_NO_RESPONSE;
    default:
        return EXIT_FAILED;
    }
}

int output_failed_call(const char *command, const struct strongroom_result *result,
                       const char *hint)
{
    char text[2 * SR_ERR_TEXT_MAX];
    (void)snprintf(text, sizeof(text), "%s%s%s%s", result->endpoint,
                   *result->endpoint != 0 ? ": " : "", result->message,
                   result->code == STRONGROOM_OUTCOME_UNKNOWN ? " (it may have happened)" : "");
    return output_failure_of(command, exit_code_of(result->code), hint, text, result);
}

static bool has_pending;

void output_note_pending(void)
{
    has_pending = true;
}

bool output_has_pending(void)
{
    return has_pending;
}
