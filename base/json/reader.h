/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses untrusted JSON (RFC 8259) into a Jansson tree, in bounded memory that is wiped when freed
 * (decision 0048). Thread-safe.
 */
#ifndef SR_BASE_JSON_READER_H
#define SR_BASE_JSON_READER_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* Parsing stops after allocating this many bytes, which also bounds its time. The largest request
 * needs half as much. */
#define SR_JSON_MEMORY_MAX ((size_t)24 * 1024 * 1024)

struct sr_json_tree {
    json_t *root;          /* free it with json_decref */
    size_t size;           /* input bytes consumed */
    struct sr_bytes large; /* see sr_json_large */
};

/* Parses the first value of @text, which must outlive *ret. One integer may exceed int64_t. On
 * SR_INVALID, root is NULL and the error gives the reason and offset but none of the input. */
int sr_json_parse(struct sr_bytes text, struct sr_json_tree *ret, struct sr_err *err);
/* Returns the UTF-8 of a string, owned by the tree and possibly with NULs. Empty for other
 * types. */
struct sr_bytes sr_json_utf8(const json_t *text);
/* Returns the digits of @value if it is the oversized integer (stored as a real), else empty. */
struct sr_bytes sr_json_large(const struct sr_json_tree *tree, const json_t *value);

/* Finds the end of a value that arrives in chunks. Initialize with {0}. */
struct sr_json_scan {
    size_t at; /* bytes scanned so far */
    unsigned depth;
    bool started;
    bool in_string;
    bool is_escaped;
};

/* Returns the size of the first value, including leading whitespace, or 0 if it is incomplete.
 * @text is all input received so far. Anything other than an object or array counts as complete, so
 * that the parser rejects it. */
size_t sr_json_scan(struct sr_json_scan *scan, struct sr_bytes text);

#endif
