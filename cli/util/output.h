/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints results on standard output, as text or JSON, and errors on standard error.
 */
#ifndef SR_CLI_OUTPUT_H
#define SR_CLI_OUTPUT_H

#include <stdio.h>

#include "cli/util/text.h"

#define OUTPUT_COLUMNS_MAX 16
#define OUTPUT_CELL_BYTES  256

/* Exit codes. Scripts depend on them, and `strongroom --help` describes them. */
enum {
    EXIT_DONE,
    EXIT_FAILED,
    EXIT_USAGE,
    EXIT_NOT_FOUND,
    EXIT_CONFLICT,
    EXIT_UNKNOWN,
    EXIT_LOST,
    EXIT_NO_RESPONSE,
    EXIT_UNHEALTHY,
    EXIT_PENDING
};

/* Notes that the command has left a change pending, and returns whether it has. */
void output_note_pending(void);
bool output_has_pending(void);

/* Sets the output format of this process: "text", "json", or "html". */
void output_choose(const char *format);
bool output_is_json(void);
bool output_is_html(void);
/* Returns whether standard output is a terminal. */
bool output_is_terminal(void);

enum output_color { OUTPUT_PLAIN, OUTPUT_BOLD, OUTPUT_RED, OUTPUT_GREEN, OUTPUT_CYAN };
/* Switches to @color if @stream is a terminal with colors enabled. */
void output_color(FILE *stream, enum output_color color);

/* Buffers all rows before printing, to compute the column widths. */
struct output_table {
    size_t columns;
    size_t rows;
    struct output_cell *cells;
};

/* Starts a table with @columns @titles, at most OUTPUT_COLUMNS_MAX. */
void output_table_open(struct output_table *table, const char *const *titles, size_t columns);
/* Adds an empty row. */
void output_table_row(struct output_table *table);
/* Sets the cell @column of the last row, truncated to OUTPUT_CELL_BYTES. */
void output_table_set(struct output_table *table, size_t column, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Appends arbitrary @bytes to the cell @column of the last row, escaped and not truncated. */
void output_table_add(struct output_table *table, size_t column, struct strongroom_bytes bytes);
/* Prints and frees the table. One that is all zeros prints nothing. */
void output_table_close(struct output_table *table);
void output_table_close_to(FILE *out, struct output_table *table);

/* Print @object as one line, and free it. */
void output_object(json_t *object);
void output_object_to(FILE *out, json_t *object);
/* The same for an @object that is already compact JSON (base/json/stream.h). */
void output_line_to(FILE *out, struct sr_bytes object);
/* Prints a result: @object for JSON output, unless it is NULL, or else the text. Frees @object. */
void output_result(json_t *object, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Prints a warning on standard error; in JSON, as {"warning": TEXT}. */
void output_warning(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Prints why @command failed, and @hint on what to do next; NULL refers to --help. Returns
 * @exit_code. */
int output_failure(const char *command, int exit_code, const char *hint, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* The same with @text. In JSON, adds the reason, outcome, and details of @cause, unless that is
 * NULL. */
int output_failure_of(const char *command, int exit_code, const char *hint, const char *text,
                      const struct strongroom_result *cause);
/* The same, for a library call. Returns the exit code that corresponds to @result. */
int output_failed_call(const char *command, const struct strongroom_result *result,
                       const char *hint);

#endif
