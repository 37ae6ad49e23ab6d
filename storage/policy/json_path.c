/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses and evaluates paths. A path that is accepted but misunderstood would make a unique index
 * enforce nothing, so each function of the parser follows one rule of the grammar in RFC 9535,
 * appendix A, and everything outside the subset is an error.
 *
 * A function of the parser consumes its rule and returns true, or leaves `at` on the offending byte
 * and returns the result of `expect`. Resolving an escape never lengthens a text, so the limit on a
 * path's size also bounds its `text`.
 */
#include "storage/policy/json_path.h"

#include <stdlib.h>
#include <string.h>

#include "base/utf8.h"

#define DIGITS "0123456789"
/* An index of this many digits fits into int32_t. */
#define INDEX_DIGITS_MAX 9
/* Each search for a member compares its name. */
#define NAME_BYTES_PER_STEP 32

_Static_assert(SR_INDEX_PATH_BYTES_MAX == 255 && SR_INDEX_PATH_SEGMENTS_MAX == 16,
               "the errors name these limits");

struct parser {
    const char *at;
    struct sr_json_path *path;
    const char *expected;
};

static bool expect(struct parser *parser, const char *what)
{
    parser->expected = what;
    return false;
}

static bool take(struct parser *parser, const char *word)
{
    size_t size = strlen(word);
    bool is_next = strncmp(parser->at, word, size) == 0;
    parser->at += is_next ? size : 0;
    return is_next;
}

static size_t blanks_at(const char *text)
{
    return strspn(text, " \t\n\r");
}

static void skip_blanks(struct parser *parser)
{
    parser->at += blanks_at(parser->at);
}

static bool is_digit(char byte)
{
    return byte >= '0' && byte <= '9';
}

/* ---- Names and strings ---- */

static void add_byte(struct parser *parser, uint32_t byte)
{
    parser->path->text[parser->path->text_size++] = (char)byte;
}

static bool copy_character(struct parser *parser)
{
    const unsigned char *at = (const unsigned char *)parser->at;
    size_t size = sr_utf8_strict_size(parser->at);
    if (size == 0) {
        return expect(parser, "valid UTF-8");
    }
    for (size_t i = 0; i < size; i++) {
        add_byte(parser, at[i]);
    }
    parser->at += size;
    return true;
}

static bool parse_hex(struct parser *parser, uint32_t *ret)
{
    char digits[5] = {0};
    if (strspn(parser->at, DIGITS "abcdefABCDEF") < 4) {
        return expect(parser, "four hexadecimal digits");
    }
    memcpy(digits, parser->at, 4);
    *ret = (uint32_t)strtoul(digits, NULL, 16);
    parser->at += 4;
    return true;
}

/* Parses what follows "\u". */
static bool parse_code_point(struct parser *parser)
{
    const char *start = parser->at;
    uint32_t code = 0;
    uint32_t low = 0;
    if (!parse_hex(parser, &code)) {
        return false;
    }
    if (code >= 0xd800 && code <= 0xdfff) {
        if (code >= 0xdc00 || !take(parser, "\\u") || !parse_hex(parser, &low) || low < 0xdc00 ||
            low > 0xdfff) {
            parser->at = start;
            return expect(parser, "a high surrogate followed by a low one");
        }
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    parser->path->text_size += sr_utf8_encode(code, parser->path->text + parser->path->text_size);
    return true;
}

/* Parses what follows a backslash. Only the enclosing kind of @quote may be escaped. */
static bool parse_escape(struct parser *parser, char quote)
{
    const char letters[] = {'b', 'f', 'n', 'r', 't', '/', '\\', quote};
    const char meanings[] = {'\b', '\f', '\n', '\r', '\t', '/', '\\', quote};
    if (take(parser, "u")) {
        return parse_code_point(parser);
    }
    const char *letter = memchr(letters, *parser->at, sizeof(letters));
    if (letter == NULL) {
        return expect(parser, "b, f, n, r, t, u, /, \\, or the enclosing quote after a backslash");
    }
    add_byte(parser, (uint32_t)meanings[letter - letters]);
    parser->at++;
    return true;
}

static bool is_quote(char byte)
{
    return byte == '\'' || byte == '"';
}

/* The parser must be at the opening quote. */
static bool parse_string(struct parser *parser, struct sr_path_segment *segment)
{
    char quote = *parser->at++;
    segment->text_offset = (uint16_t)parser->path->text_size;
    while (*parser->at != quote) {
        if ((unsigned char)*parser->at < ' ') {
            return expect(parser, *parser->at == 0 ? "the closing quote"
                                                   : "an escape instead of a control character");
        }
        if (!(take(parser, "\\") ? parse_escape(parser, quote) : copy_character(parser))) {
            return false;
        }
    }
    parser->at++;
    segment->text_size = (uint16_t)(parser->path->text_size - segment->text_offset);
    return true;
}

static bool starts_name(char byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') || byte == '_' ||
           (unsigned char)byte >= 0x80;
}

/* Parses the name after a dot. */
static bool parse_shorthand(struct parser *parser, struct sr_path_segment *segment)
{
    if (!starts_name(*parser->at)) {
        return expect(parser, "a name that starts with a letter or _; write others as ['name']");
    }
    segment->kind = SR_SEGMENT_NAME;
    segment->text_offset = (uint16_t)parser->path->text_size;
    while (starts_name(*parser->at) || is_digit(*parser->at)) {
        if (!copy_character(parser)) {
            return false;
        }
    }
    segment->text_size = (uint16_t)(parser->path->text_size - segment->text_offset);
    return true;
}

/* ---- Numbers ---- */

static bool skip_digits(struct parser *parser)
{
    size_t count = strspn(parser->at, DIGITS);
    parser->at += count;
    return count > 0 || expect(parser, "a digit");
}

static bool skip_integer(struct parser *parser)
{
    (void)take(parser, "-");
    if (parser->at[0] == '0' && is_digit(parser->at[1])) {
        return expect(parser, "a number without a leading zero");
    }
    return skip_digits(parser);
}

static bool parse_index(struct parser *parser, struct sr_path_segment *segment)
{
    const char *start = parser->at;
    if (!skip_integer(parser)) {
        return false;
    }
    bool is_negative = *start == '-';
    if (parser->at - start - is_negative > INDEX_DIGITS_MAX || (is_negative && start[1] == '0')) {
        parser->at = start;
        return expect(parser, "an index of at most 9 digits, and not -0");
    }
    segment->kind = SR_SEGMENT_INDEX;
    segment->index = (int32_t)strtol(start, NULL, 10);
    return true;
}

static bool parse_number(struct parser *parser, struct sr_path_segment *filter)
{
    const char *start = parser->at;
    if (!skip_integer(parser) || (take(parser, ".") && !skip_digits(parser))) {
        return false;
    }
    if (take(parser, "e") || take(parser, "E")) {
        parser->at += *parser->at == '+' || *parser->at == '-';
        if (!skip_digits(parser)) {
            return false;
        }
    }
    filter->literal = JSON_REAL;
    filter->number = strtod(start, NULL);
    /* The RFC leaves the comparison of larger integers to the implementation. Below this limit,
     * comparing doubles is exact. */
    if (filter->number <= -0x1p53 || filter->number >= 0x1p53) {
        parser->at = start;
        return expect(parser, "a number of a magnitude below 2^53");
    }
    return true;
}

/* ---- Segments ---- */

/* Returns a zeroed segment at the end of @list, or NULL if the path has too many. */
static struct sr_path_segment *add_segment(struct parser *parser, struct sr_path_segment *list,
                                           size_t *count)
{
    if (parser->path->count + parser->path->operand_count == SR_INDEX_PATH_SEGMENTS_MAX) {
        (void)expect(parser, "at most 16 segments");
        return NULL;
    }
    list[*count] = (struct sr_path_segment){0};
    return &list[(*count)++];
}

/* Parses a quoted name or an index. Without either, the error is @expected. */
static bool parse_singular(struct parser *parser, struct sr_path_segment *segment,
                           const char *expected)
{
    if (is_quote(*parser->at)) {
        segment->kind = SR_SEGMENT_NAME;
        return parse_string(parser, segment);
    }
    return *parser->at == '-' || is_digit(*parser->at) ? parse_index(parser, segment)
                                                       : expect(parser, expected);
}

/* Parses the segments after `@`. Unlike elsewhere, the RFC allows no blanks inside their
 * brackets. */
static bool parse_operands(struct parser *parser, struct sr_path_segment *filter)
{
    struct sr_json_path *path = parser->path;
    filter->first_operand = (uint8_t)path->operand_count;
    for (skip_blanks(parser); *parser->at == '.' || *parser->at == '['; skip_blanks(parser)) {
        struct sr_path_segment *operand = add_segment(parser, path->operands, &path->operand_count);
        if (operand == NULL) {
            return false;
        }
        filter->operand_count++;
        bool is_valid = *parser->at++ == '.'
                            ? parse_shorthand(parser, operand)
                            : parse_singular(parser, operand, "a quoted name or an index") &&
                                  (take(parser, "]") || expect(parser, "]"));
        if (!is_valid) {
            return false;
        }
    }
    return true;
}

static bool parse_literal(struct parser *parser, struct sr_path_segment *filter)
{
    static const struct {
        const char *word;
        json_type type;
    } words[] = {{"true", JSON_TRUE}, {"false", JSON_FALSE}, {"null", JSON_NULL}};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (take(parser, words[i].word)) {
            filter->literal = words[i].type;
            return true;
        }
    }
    if (is_quote(*parser->at)) {
        filter->literal = JSON_STRING;
        return parse_string(parser, filter);
    }
    return *parser->at == '-' || is_digit(*parser->at)
               ? parse_number(parser, filter)
               : expect(parser, "a quoted string, a number, true, false, or null");
}

/* Parses what follows a question mark. */
static bool parse_filter(struct parser *parser, struct sr_path_segment *filter)
{
    filter->kind = SR_SEGMENT_FILTER;
    skip_blanks(parser);
    bool has_parentheses = take(parser, "(");
    skip_blanks(parser);
    if (!take(parser, "@")) {
        return expect(parser, "@, as in [?@.system=='text']");
    }
    if (!parse_operands(parser, filter)) {
        return false;
    }
    if (!take(parser, "==")) {
        return expect(parser, "==, which is the only supported operator");
    }
    skip_blanks(parser);
    if (!parse_literal(parser, filter)) {
        return false;
    }
    skip_blanks(parser);
    return !has_parentheses || take(parser, ")") || expect(parser, ") after one comparison");
}

/* Parses what follows an opening bracket. */
static bool parse_bracketed(struct parser *parser, struct sr_path_segment *segment)
{
    skip_blanks(parser);
    if (take(parser, "*")) {
        segment->kind = SR_SEGMENT_WILDCARD;
    } else if (!(take(parser, "?")
                     ? parse_filter(parser, segment)
                     : parse_singular(parser, segment, "a quoted name, an index, *, or ?"))) {
        return false;
    }
    skip_blanks(parser);
    return take(parser, "]") ||
           expect(parser, "], because slices, unions, &&, and || are not supported");
}

static bool parse_segment(struct parser *parser)
{
    skip_blanks(parser);
    struct sr_path_segment *segment =
        add_segment(parser, parser->path->segments, &parser->path->count);
    if (segment == NULL) {
        return false;
    }
    if (take(parser, "[")) {
        return parse_bracketed(parser, segment);
    }
    if (take(parser, ".*")) {
        segment->kind = SR_SEGMENT_WILDCARD;
        return true;
    }
    return take(parser, ".") ? parse_shorthand(parser, segment) : expect(parser, ". or [");
}

static bool parse_path(struct parser *parser)
{
    if (strnlen(parser->at, SR_INDEX_PATH_BYTES_MAX + 1) > SR_INDEX_PATH_BYTES_MAX) {
        parser->at += SR_INDEX_PATH_BYTES_MAX;
        return expect(parser, "at most 255 bytes");
    }
    if (!take(parser, "$")) {
        return expect(parser, "$, as in $.identifier[*].value");
    }
    /* A record is an object, so `$` alone would never select a string or a number. */
    do {
        if (!parse_segment(parser)) {
            return false;
        }
    } while (*parser->at != 0);
    return true;
}

bool sr_json_path_parse(const char *text, struct sr_json_path *ret, struct sr_path_error *ret_error)
{
    struct parser parser = {.at = text, .path = ret};
    ret->count = ret->operand_count = ret->text_size = 0;
    if (parse_path(&parser)) {
        return true;
    }
    *ret_error = (struct sr_path_error){(size_t)(parser.at - text) + 1, parser.expected};
    return false;
}

/* ---- Comparing paths ---- */

static bool has_text(const struct sr_json_path *path, const struct sr_path_segment *segment,
                     const char *text, size_t size)
{
    return segment->text_size == size && memcmp(path->text + segment->text_offset, text, size) == 0;
}

static bool is_same_segment(const struct sr_json_path *a, const struct sr_path_segment *one,
                            const struct sr_json_path *b, const struct sr_path_segment *other)
{
    bool is_same = one->kind == other->kind && one->index == other->index &&
                   one->operand_count == other->operand_count && one->literal == other->literal &&
                   one->number == other->number &&
                   has_text(a, one, b->text + other->text_offset, other->text_size);
    for (size_t i = 0; is_same && i < one->operand_count; i++) {
        is_same = is_same_segment(a, &a->operands[one->first_operand + i], b,
                                  &b->operands[other->first_operand + i]);
    }
    return is_same;
}

size_t sr_json_path_shared(const struct sr_json_path *a, const struct sr_json_path *b)
{
    size_t count = 0;
    while (count < a->count && count < b->count &&
           is_same_segment(a, &a->segments[count], b, &b->segments[count])) {
        count++;
    }
    return count;
}

/* ---- Evaluating ---- */

/* Applies a name or an index. Returns NULL if @parent is NULL, or has no such child. */
static const struct sr_json_value *child_of(const struct sr_json_path *path,
                                            const struct sr_path_segment *segment,
                                            const struct sr_json_value *parent)
{
    if (segment->kind == SR_SEGMENT_NAME) {
        return sr_json_member(parent, path->text + segment->text_offset, segment->text_size);
    }
    if (parent == NULL || parent->type != JSON_ARRAY) {
        return NULL;
    }
    int64_t count = (int64_t)parent->size;
    int64_t index = segment->index + (segment->index < 0 ? count : 0);
    return index >= 0 && index < count ? &parent->children[index] : NULL;
}

/* The cost of child_of. */
static size_t steps_of(const struct sr_path_segment *segment)
{
    return 1 + (size_t)segment->text_size / NAME_BYTES_PER_STEP;
}

/* A missing value equals no literal, not even null (RFC 9535, section 2.3.5.2.2). */
static bool passes(const struct sr_json_path *path, const struct sr_path_segment *filter,
                   const struct sr_json_value *value)
{
    for (size_t i = 0; i < filter->operand_count; i++) {
        value = child_of(path, &path->operands[filter->first_operand + i], value);
    }
    if (filter->literal == JSON_REAL) {
        return value != NULL && sr_json_is_number(value) &&
               sr_json_nearest(value) == filter->number;
    }
    return value != NULL && value->type == filter->literal &&
           (filter->literal != JSON_STRING || has_text(path, filter, value->string, value->size));
}

static const struct sr_json_value *next_child(struct sr_path_cursor *cursor)
{
    const struct sr_json_value *parent = cursor->parent;
    bool is_container = parent->type == JSON_OBJECT || parent->type == JSON_ARRAY;
    return is_container && cursor->visited < parent->size ? &parent->children[cursor->visited++]
                                                          : NULL;
}

const struct sr_json_value *sr_json_path_next(struct sr_path_cursor *cursor, size_t *steps)
{
    const struct sr_path_segment *segment = &cursor->path->segments[cursor->depth];
    if (segment->kind == SR_SEGMENT_NAME || segment->kind == SR_SEGMENT_INDEX) {
        if (cursor->visited++ > 0) {
            return NULL;
        }
        *steps += steps_of(segment);
        return child_of(cursor->path, segment, cursor->parent);
    }
    for (const struct sr_json_value *child; (child = next_child(cursor)) != NULL;) {
        ++*steps;
        for (size_t i = 0; i < segment->operand_count; i++) {
            *steps += steps_of(&cursor->path->operands[segment->first_operand + i]);
        }
        if (segment->kind == SR_SEGMENT_WILDCARD || passes(cursor->path, segment, child)) {
            return child;
        }
    }
    return NULL;
}
