/* SPDX-License-Identifier: Apache-2.0
 *
 * A configuration file as text, and the line of every field in it, so that errors can name the
 * line. Inside node/config only.
 */
#ifndef SR_NODE_CONFIG_SOURCE_H
#define SR_NODE_CONFIG_SOURCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

/* The longest path of a field. "cluster.members[8].client_urls[15]" is one; the rest is for names
 * with typing errors. */
#define SR_CONFIG_PATH_MAX 256

struct sr_config_field {
    char *path;    /* "cluster.members[1].zone" */
    unsigned line; /* from 1 */
    char *scalar;  /* its text; NULL for a mapping or a list */
    bool is_list;
};

struct sr_config_source {
    const char *file;
    struct sr_buf text;
    struct sr_config_field *fields;
    size_t field_count;
};

/* Read @file, which must be YAML: one mapping, without aliases. The text @file must live as long as
 * the source. SR_NOT_FOUND, SR_IO, SR_INVALID. Close the source also after an error. */
int sr_config_source_open(struct sr_config_source *source, const char *file, struct sr_err *err);
void sr_config_source_close(struct sr_config_source *source);

/* The field at @path, or NULL when the file does not have it. */
const struct sr_config_field *sr_config_source_find(const struct sr_config_source *source,
                                                    const char *path);

/* Fill @err with "<file>:<line>: <path>: <reason>" and return SR_INVALID. When the file does not
 * have the field, the line is that of the nearest field around it. */
int sr_config_reject(const struct sr_config_source *source, struct sr_err *err, const char *path,
                     const char *reason, ...) __attribute__((format(printf, 4, 5)));

#endif
