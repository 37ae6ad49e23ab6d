/* SPDX-License-Identifier: Apache-2.0
 *
 * Wraps Jansson to count and wipe its memory and to keep the input out of error messages.
 */
#include "base/json/reader.h"

#include <ctype.h>
#include <malloc.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"

/* Member IDs can exceed Jansson's integer limit of 2^63. This real replaces such a number. */
#define PLACEHOLDER      1e308
#define PLACEHOLDER_TEXT "1e308"
/* Input up to this size cannot reach the memory limit and is parsed in place. Input that contains
 * secrets is this small; for larger input, Jansson leaves a chunk on the stack. */
#define SMALL_BYTES_MAX ((size_t)64 * 1024)

/* ---- Memory ---- */

static _Thread_local size_t allocated_bytes; /* during this thread's current parse */

static void *allocate(size_t size)
{
    allocated_bytes += size;
    return sr_alloc(size);
}

static void wipe_and_free(void *memory)
{
    sr_secret_wipe(memory, malloc_usable_size(memory));
    sr_free(memory);
}

/* Runs before main, because any thread may be the first to use Jansson. */
__attribute__((constructor)) static void set_allocator(void)
{
    json_set_alloc_funcs(allocate, wipe_and_free);
}

/* Supplies the next chunk to Jansson. Reports EOF at the memory limit, so no allocation fails. */
static size_t read_chunk(void *out, size_t size, void *arg)
{
    struct sr_reader *reader = arg;
    size = size < sr_reader_left(reader) ? size : sr_reader_left(reader);
    if (size == 0 || allocated_bytes > SR_JSON_MEMORY_MAX) {
        return 0;
    }
    const uint8_t *chunk = sr_read_bytes(reader, size).data;
    sr_check(chunk != NULL);
    memcpy(out, chunk, size);
    return size;
}

/* ---- Parsing ---- */

static json_t *load_tree(struct sr_bytes text, json_error_t *ret_error)
{
    struct sr_reader reader = sr_reader_of(text.data, text.size);
    allocated_bytes = 0;
    const size_t flags =
        JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL;
    if (text.size > 0 && text.size <= SMALL_BYTES_MAX) {
        return json_loadb((const char *)text.data, text.size, flags, ret_error);
    }
    return json_load_callback(read_chunk, &reader, flags, ret_error);
}

/* Parses @text again with the placeholder replacing the oversized number that ends at @error. */
static void load_with_placeholder(struct sr_bytes text, struct sr_json_tree *tree,
                                  json_error_t *error)
{
    size_t end = (size_t)error->position;
    size_t begin = end;
    while (begin > 0 && (isdigit(text.data[begin - 1]) || text.data[begin - 1] == '-')) {
        begin--;
    }
    if (end - begin < sizeof(PLACEHOLDER_TEXT)) {
        return; /* it is an exponent */
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf copy = {0};
    sr_buf_append(&copy, text.data, text.size);
    sr_check(copy.data != NULL);
    memset(copy.data + begin, ' ', end - begin);
    memcpy(copy.data + begin + 1, PLACEHOLDER_TEXT, sizeof(PLACEHOLDER_TEXT) - 1);
    tree->large = (struct sr_bytes){text.data + begin, end - begin};
    tree->root = load_tree(sr_buf_bytes(&copy), error);
}

static const char *reason_of(const json_error_t *error)
{
    switch (json_error_code(error)) {
    case json_error_stack_overflow:
        return "nesting too deep";
    case json_error_invalid_utf8:
        return "invalid UTF-8 in a string";
    case json_error_premature_end_of_input:
        return "unexpected end of input";
    case json_error_duplicate_key:
        return "duplicate key";
    case json_error_numeric_overflow:
        return "number too large";
    default:
        return "syntax error";
    }
}

int sr_json_parse(struct sr_bytes text, struct sr_json_tree *ret, struct sr_err *err)
{
    if (text.size > 0) { /* JSON cannot contain NUL bytes, but Jansson skips some */
        text.size = strnlen((const char *)text.data, text.size);
    }
    json_error_t error;
    *ret = (struct sr_json_tree){.root = load_tree(text, &error)};
    if (ret->root == NULL && json_error_code(&error) == json_error_numeric_overflow) {
        load_with_placeholder(text, ret, &error);
    }
    ret->size = (size_t)error.position;
    if (ret->root != NULL) {
        return SR_OK;
    }
    const char *reason = reason_of(&error);
    sr_secret_wipe(error.text, sizeof(error.text));
    if (allocated_bytes > SR_JSON_MEMORY_MAX) {
        return sr_err_set(err, SR_INVALID, "the JSON has too many values");
    }
    return sr_err_set(err, SR_INVALID, "invalid JSON: %s, at byte %d", reason, error.position);
}

struct sr_bytes sr_json_utf8(const json_t *text)
{
    return (struct sr_bytes){(const uint8_t *)json_string_value(text), json_string_length(text)};
}

struct sr_bytes sr_json_large(const struct sr_json_tree *tree, const json_t *value)
{
    return json_real_value(value) == PLACEHOLDER ? tree->large : (struct sr_bytes){0};
}

/* ---- Finding the end of a value ---- */

static bool scan_byte(struct sr_json_scan *scan, uint8_t byte)
{
    if (scan->in_string) {
        scan->in_string = scan->is_escaped || byte != '"';
        scan->is_escaped = !scan->is_escaped && byte == '\\';
        return false;
    }
    if (!scan->started && isspace(byte)) {
        return false;
    }
    scan->started = true;
    scan->in_string = byte == '"' && scan->depth > 0;
    scan->depth += byte == '{' || byte == '[';
    scan->depth -= scan->depth > 0 && (byte == '}' || byte == ']');
    return scan->depth == 0;
}

size_t sr_json_scan(struct sr_json_scan *scan, struct sr_bytes text)
{
    while (scan->at < text.size) {
        if (scan_byte(scan, text.data[scan->at++])) {
            size_t size = scan->at;
            *scan = (struct sr_json_scan){0};
            return size;
        }
    }
    return 0;
}
