/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads JSON (RFC 8259) from outside into a tree of Jansson's, in bounded memory that is wiped when
 * it is freed (decision 0048). Any thread.
 */
#ifndef SR_BASE_JSON_READER_H
#define SR_BASE_JSON_READER_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* Reading stops once a text has taken so many bytes of memory. That bounds its time, too. The
 * largest request takes half of it. */
#define SR_JSON_MEMORY_MAX ((size_t)24 * 1024 * 1024)

struct sr_json_tree {
    json_t *root;          /* free it with json_decref */
    size_t size;           /* how many bytes of the text were read */
    struct sr_bytes large; /* see sr_json_large */
};

/* Read the first value of @text, which must outlive *ret. One integer in it may be too large for
 * int64_t. SR_INVALID gives the reason and the place, and nothing of the text; root is NULL then.
 */
int sr_json_parse(struct sr_bytes text, struct sr_json_tree *ret, struct sr_err *err);
/* The UTF-8 of @text, which may have zero bytes. It belongs to the tree. Empty for other values. */
struct sr_bytes sr_json_utf8(const json_t *text);
/* The digits of @value, if it is the large integer, which looks like a real. Otherwise empty. */
struct sr_bytes sr_json_large(const struct sr_json_tree *tree, const json_t *value);

/* Finds where a value ends whose text comes piece by piece. Begin with {0}. */
struct sr_json_scan {
    size_t at; /* how much of the text was looked at */
    unsigned depth;
    bool started;
    bool in_string;
    bool is_escaped;
};

/* @text is all that has come. Returns the size of the first value, with the space before it, or 0
 * if it is not complete. What is neither an object nor an array counts as complete, for the reader
 * to refuse it. */
size_t sr_json_scan(struct sr_json_scan *scan, struct sr_bytes text);

#endif
