/* SPDX-License-Identifier: Apache-2.0
 *
 * What the programs for libstrongroom and for libpq share: JSON lines, and the benchmark's loops.
 */
#pragma once

#include <jansson.h>

/* Returns the string @name of @object, or NULL. */
const char *text_of(const json_t *object, const char *name);
/* Returns the integer @name of @object, or 0. */
json_int_t number_of(const json_t *object, const char *name);
/* Returns the next operation from standard input, or NULL at its end. */
json_t *operation_read(void);
/* Prints the response to @op, whose field @name is @body. Frees @body. Any thread may call it. */
void operation_respond(const json_t *op, const char *name, json_t *body);

/* Makes one blocking call for the loop with this @number. On an error, it ends the process. */
typedef void load_call(void *arg, size_t number, const char *key);
/* Runs the operation `load` with one thread for each loop, and returns its result. */
json_t *load_measure(const json_t *op, load_call *call, void *arg);
