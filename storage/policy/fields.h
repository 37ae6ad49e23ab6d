/* SPDX-License-Identifier: Apache-2.0
 *
 * The fields of a configuration or a policy, as a flat list of paths and texts. They come from a
 * file (node/config/source.h), or from the replicated state.
 */
#ifndef SR_STORAGE_POLICY_FIELDS_H
#define SR_STORAGE_POLICY_FIELDS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

/* The longest path of a field, such as "cluster.members[8].client_urls[15]", with space for
 * misspelled names. */
#define SR_CONFIG_PATH_MAX   256
#define SR_CONFIG_FIELDS_MAX 4096

struct sr_config_field {
    char *path;    /* "cluster.members[1].zone" */
    unsigned line; /* from 1; 0 without a file */
    char *scalar;  /* its text; NULL for a mapping or a list */
    bool is_list;
};

/* Zero-initialize it. */
struct sr_config_source {
    const char *file; /* borrowed; NULL: the fields are not from a file */
    bool is_literal;  /* stars and braces in the file mean what they did in 0.9.0 (patterns.h) */
    struct sr_config_field *fields;
    size_t field_count;
};

/* Adds a field with copies of @path and @scalar. Returns false if the source is full. */
bool sr_config_source_add(struct sr_config_source *source, const char *path, unsigned line,
                          const char *scalar, bool is_list);
void sr_config_source_close(struct sr_config_source *source);

/* Returns the field at @path, or NULL if there is none. */
const struct sr_config_field *sr_config_source_find(const struct sr_config_source *source,
                                                    const char *path);

/* Sets @err to "<file>:<line>: <path>: <reason>" and returns SR_INVALID. If the file does not have
 * the field, the line is that of the nearest enclosing field. */
int sr_config_reject(const struct sr_config_source *source, struct sr_err *err, const char *path,
                     const char *reason, ...) __attribute__((format(printf, 4, 5)));

#endif
