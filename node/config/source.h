/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses a configuration file into a list of fields with their line numbers, for error messages.
 * For node/config only.
 */
#ifndef SR_NODE_CONFIG_SOURCE_H
#define SR_NODE_CONFIG_SOURCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

/* The longest path of a field, such as "cluster.members[8].client_urls[15]", with space for
 * misspelled names. */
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

/* Reads @file, which must be one YAML mapping without aliases. The string @file must outlive the
 * source. Close the source even after an error: SR_NOT_FOUND, SR_IO, or SR_INVALID. */
int sr_config_source_open(struct sr_config_source *source, const char *file, struct sr_err *err);
void sr_config_source_close(struct sr_config_source *source);

/* Returns the field at @path, or NULL if the file does not have it. */
const struct sr_config_field *sr_config_source_find(const struct sr_config_source *source,
                                                    const char *path);

/* Sets @err to "<file>:<line>: <path>: <reason>" and returns SR_INVALID. If the file does not have
 * the field, the line is that of the nearest enclosing field. */
int sr_config_reject(const struct sr_config_source *source, struct sr_err *err, const char *path,
                     const char *reason, ...) __attribute__((format(printf, 4, 5)));

#endif
