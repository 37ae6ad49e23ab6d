/* SPDX-License-Identifier: Apache-2.0
 *
 * What the tables of schema.c share with parse_error.c, which explains their errors.
 */
#ifndef SR_NODE_CONFIG_SCHEMA_INTERNAL_H
#define SR_NODE_CONFIG_SCHEMA_INTERNAL_H

#include <cyaml/cyaml.h>

#include "node/config/schema.h"

#define TEXT_MAX  4096 /* a path or an address */

#define COUNT(of) (sizeof(of) / sizeof((of)[0]))

#define TRACE_MAX 16

struct parse_error {
    char message[256];
    struct {
        char field[64]; /* "" for an entry of a list */
        unsigned index; /* from 0 */
    } trace[TRACE_MAX]; /* innermost first */
    size_t trace_count;
};

/* ---- parse_error.c ---- */

/* libcyaml's log function. @arg is a struct complaint that began as zeros. */
__attribute__((format(printf, 3, 0))) void
sr_config_parse_error_log(cyaml_log_t level, void *arg, const char *format, va_list arguments);
/* Put into @err why libcyaml refused @source with @code. Returns the status. */
int sr_config_parse_error_explain(const struct sr_config_source *source,
                                  const struct parse_error *parse_error, cyaml_err_t code,
                                  struct sr_err *err);

/* The fields of struct sr_config. */
const cyaml_schema_field_t *sr_config_schema_fields(void);

#endif
