/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the key of a JSON document from its content, for `strongroom import --key-template`.
 *
 * A template is text with placeholders. {PATH} stands for the value that a JSONPath selects.
 * {PATH#PREFIX} stands for the rest of that value after PREFIX, and has no value without it.
 */
#ifndef SR_CLI_KV_IMPORT_TEMPLATE_H
#define SR_CLI_KV_IMPORT_TEMPLATE_H

#include "base/buf.h"
#include "base/err.h"
#include "storage/policy/json_path.h"

/* Alternative templates, in the order in which they are tried. Zero it at first. */
struct import_templates {
    struct sr_buf parts; /* private */
};

/* Adds the template @text, which must outlive @templates. SR_INVALID describes its mistake. */
int import_templates_add(struct import_templates *templates, const char *text, struct sr_err *err);
void import_templates_close(struct import_templates *templates);
/* Replaces @key with the first template in which each placeholder has a value in @document.
 * SR_INVALID: there is none, or a value is ambiguous or cannot be part of one segment of a key. No
 * error quotes @document. */
int import_templates_expand(const struct import_templates *templates,
                            const struct sr_json_value *document, struct sr_buf *key,
                            struct sr_err *err);

/* Parses the JSONPath @text. SR_INVALID describes its mistake. */
int import_path_parse(const char *text, struct sr_json_path *ret, struct sr_err *err);
/* Sets @ret to the value that @path selects in @document, or to NULL if there is none or it is
 * null. SR_INVALID: it selects several. */
int import_path_select(const struct sr_json_path *path, const struct sr_json_value *document,
                       const struct sr_json_value **ret, struct sr_err *err);

#endif
