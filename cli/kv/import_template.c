/* SPDX-License-Identifier: Apache-2.0
 *
 * A key decides whose record a document becomes, who may read it, and which erasure destroys it.
 * So a doubtful value is an error, and does not just select the next template. In particular, a
 * value must not contain a slash, with which a document could move itself below another prefix.
 */
#include "cli/kv/import_template.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"

/* Literal text, and the placeholder after it. The last part of a template has only the text. */
struct part {
    struct sr_bytes literal;
    bool is_last;
    struct sr_bytes placeholder; /* as written, with its braces */
    struct sr_json_path path;
    struct sr_bytes prefix;
};

/* ---- Paths ---- */

int import_path_parse(const char *text, struct sr_json_path *ret, struct sr_err *err)
{
    struct sr_path_error error;
    return sr_json_path_parse(text, ret, &error)
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "at byte %zu of the path: expected %s", error.position,
                            error.expected);
}

/* Returns how many values the segments from @depth on select, and sets @ret to the last. */
static size_t select_from(const struct sr_json_path *path, size_t depth,
                          const struct sr_json_value *value, const struct sr_json_value **ret)
{
    if (depth == path->count) {
        *ret = value->type != JSON_NULL ? value : NULL;
        return 1;
    }
    struct sr_path_cursor cursor = {.path = path, .depth = depth, .parent = value};
    size_t count = 0;
    size_t steps = 0;
    while ((value = sr_json_path_next(&cursor, &steps)) != NULL) {
        count += select_from(path, depth + 1, value, ret);
    }
    return count;
}

int import_path_select(const struct sr_json_path *path, const struct sr_json_value *document,
                       const struct sr_json_value **ret, struct sr_err *err)
{
    *ret = NULL;
    return select_from(path, 0, document, ret) <= 1
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "the path selects several values");
}

/* ---- Parsing ---- */

static struct sr_bytes span_of(const char *begin, const char *end)
{
    return (struct sr_bytes){(const uint8_t *)begin, (size_t)(end - begin)};
}

/* Returns the first # or } of @text outside the quoted strings of a path, or its end. */
static const char *end_of_path(const char *text)
{
    char quote = 0;
    for (; *text != 0 && (quote != 0 || (*text != '#' && *text != '}')); text++) {
        if (quote == 0 && (*text == '\'' || *text == '"')) {
            quote = *text;
        } else if (*text == quote) {
            quote = 0;
        } else if (*text == '\\' && text[1] != 0) {
            text++;
        }
    }
    return text;
}

/* Parses the placeholder that begins with the brace at @open. */
static int parse_placeholder(const char *open, struct part *part, struct sr_err *err)
{
    const char *path_end = end_of_path(open + 1);
    const char *close = strchr(path_end, '}');
    if (close == NULL) {
        return sr_err_set(err, SR_INVALID, "a placeholder lacks its }");
    }
    part->placeholder = span_of(open, close + 1);
    part->prefix = span_of(path_end < close ? path_end + 1 : close, close);
    SR_AUTO(sr_buf_close) struct sr_buf path = {0};
    sr_buf_append(&path, open + 1, (size_t)(path_end - open) - 1);
    sr_buf_append_u8(&path, 0);
    return import_path_parse((const char *)path.data, &part->path, err);
}

int import_templates_add(struct import_templates *templates, const char *text, struct sr_err *err)
{
    if (strchr(text, '{') == NULL) {
        return sr_err_set(err, SR_INVALID, "must have a placeholder, such as {$.id}");
    }
    for (;;) {
        const char *brace = text + strcspn(text, "{}");
        struct part part = {.literal = span_of(text, brace), .is_last = *brace == 0};
        if (*brace == '}') {
            return sr_err_set(err, SR_INVALID, "a placeholder lacks its {");
        }
        SR_TRY(part.is_last ? SR_OK : parse_placeholder(brace, &part, err));
        sr_buf_append(&templates->parts, &part, sizeof(part));
        if (part.is_last) {
            return SR_OK;
        }
        text = brace + part.placeholder.size;
    }
}

void import_templates_close(struct import_templates *templates)
{
    sr_buf_close(&templates->parts);
}

/* ---- Expanding ---- */

static bool is_segment(struct sr_bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '/' || text.data[i] < ' ') {
            return false;
        }
    }
    return text.size > 0;
}

/* Appends the value of the placeholder of @part to @key. SR_NOT_FOUND, without @err: it has none.
 */
static int append_value(const struct part *part, const struct sr_json_value *document,
                        struct sr_buf *key, struct sr_err *err)
{
    const struct sr_json_value *value = NULL;
    SR_TRY(import_path_select(&part->path, document, &value, err));
    if (value == NULL) {
        return SR_NOT_FOUND;
    }
    char digits[24];
    struct sr_bytes text;
    if (value->type == JSON_STRING) {
        text = span_of(value->string, value->string + value->size);
    } else if (value->type == JSON_INTEGER) {
        (void)snprintf(digits, sizeof(digits), "%" PRId64, value->integer);
        text = sr_bytes_of(digits);
    } else {
        return sr_err_set(err, SR_INVALID, "the value is neither a string nor an integer");
    }
    size_t skipped = part->prefix.size;
    if (text.size < skipped || memcmp(text.data, part->prefix.data, skipped) != 0) {
        return SR_NOT_FOUND;
    }
    text = (struct sr_bytes){text.data + skipped, text.size - skipped};
    if (!is_segment(text)) {
        return sr_err_set(err, SR_INVALID,
                          "the value is empty, or has a slash or a control character");
    }
    sr_buf_append(key, text.data, text.size);
    return SR_OK;
}

int import_templates_expand(const struct import_templates *templates,
                            const struct sr_json_value *document, struct sr_buf *key,
                            struct sr_err *err)
{
    const struct part *parts = (const void *)templates->parts.data;
    bool applies = true; /* the current template */
    sr_buf_clear(key);
    for (size_t i = 0; i < templates->parts.size / sizeof(*parts); i++) {
        const struct part *part = &parts[i];
        sr_buf_append(key, part->literal.data, part->literal.size);
        if (part->is_last && applies) {
            return SR_OK;
        }
        if (part->is_last) {
            sr_buf_clear(key);
            applies = true;
        } else if (applies) {
            int status = append_value(part, document, key, err);
            applies = status != SR_NOT_FOUND;
            SR_TRY_PREFIX(applies ? status : SR_OK, err, "%.*s", (int)part->placeholder.size,
                          (const char *)part->placeholder.data);
        }
    }
    return sr_err_set(err, SR_INVALID, "no --key-template has a value for each placeholder");
}
