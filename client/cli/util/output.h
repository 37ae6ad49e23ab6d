/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints on standard output: tables for people, JSON for programs. Failures go to standard error.
 */
#ifndef SR_CLIENT_CLI_OUTPUT_H
#define SR_CLIENT_CLI_OUTPUT_H

#include <stdio.h>

#include "base/json.h"
#include "client/cli/util/text.h"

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
    EXIT_NO_RESPONSE
};

/* Sets the output format of this process: "text", "json", or "html". */
void output_choose(const char *format);
bool output_is_json(void);
bool output_is_html(void);
/* Whether standard output is a terminal. */
bool output_is_terminal(void);

enum output_color { OUTPUT_PLAIN, OUTPUT_BOLD, OUTPUT_RED, OUTPUT_GREEN, OUTPUT_CYAN };
/* Go on in @color, if @stream is a terminal that wants colours. */
void output_color(FILE *stream, enum output_color color);

/* Collects all rows before it prints them, to know how wide the columns must be. */
struct output_table {
    size_t columns;
    size_t rows;
    struct output_cell *cells;
};

/* Begin a table with @columns @titles, at most OUTPUT_COLUMNS_MAX. */
void output_table_open(struct output_table *table, const char *const *titles, size_t columns);
/* Add an empty row. */
void output_table_row(struct output_table *table);
/* Set the cell @column of the last row. A text longer than OUTPUT_CELL_BYTES is cut. */
void output_table_set(struct output_table *table, size_t column, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Add any @bytes to that cell. They are escaped, and not cut. */
void output_table_add(struct output_table *table, size_t column, struct strongroom_bytes bytes);
/* Print the table, and free its memory. One that is all zero prints nothing. */
void output_table_close(struct output_table *table);

/* A member's id as etcdctl prints it, without leading zeros. It is a text, since many programs read
 * numbers as floats. */
void output_json_id(struct sr_json *json, const char *name, uint64_t id);
/* Print what @json has written, and a newline. Free the buffer. */
void output_json_put(struct sr_json *json);
/* Print @object as one line, and free it. */
void output_object(json_t *object);
void output_object_to(FILE *out, json_t *object);
/* Tell a result: programs get @object, unless it is NULL, and people get the text. Frees @object.
 */
void output_result(json_t *object, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Warn on standard error. Programs get {"warning": TEXT}. */
void output_warning(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Tell why @command has failed, and then @hint: what to do next. NULL points to --help.
 * Returns @exit_code. */
int output_failure(const char *command, int exit_code, const char *hint, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* The same, for a call of the library. Returns the exit code that belongs to @result. */
int output_failed_call(const char *command, const struct strongroom_result *result,
                       const char *hint);

#endif
