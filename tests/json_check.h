/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the scanner of records (base/json/record.h) with Jansson, for a fuzzer and a unit test.
 * Both must accept the same texts, find the same values, and lead to the same index entries. A
 * difference aborts the program.
 */
#ifndef SR_TESTS_JSON_CHECK_H
#define SR_TESTS_JSON_CHECK_H

#include <ctype.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/json/record.h"
#include "storage/policy/json_path.h"
#include "storage/state/index/extract.h"

/* ---- Validity and values ---- */

/* Returns a new tree for @value. With @as_reals, integers become reals. */
static inline json_t *to_jansson(const struct sr_json_value *value, bool as_reals)
{
    if (value->type == JSON_STRING) {
        sr_check(value->string[value->size] == 0);
        return json_stringn_nocheck(value->string, value->size);
    }
    if (sr_json_is_number(value)) {
        return value->type == JSON_REAL || as_reals ? json_real(sr_json_nearest(value))
                                                    : json_integer(value->integer);
    }
    if (value->type != JSON_OBJECT && value->type != JSON_ARRAY) {
        return value->type == JSON_NULL ? json_null() : json_boolean(value->type == JSON_TRUE);
    }
    json_t *tree = value->type == JSON_OBJECT ? json_object() : json_array();
    for (size_t i = 0; i < value->size; i++) {
        const struct sr_json_value *child = &value->children[i];
        if (value->type == JSON_OBJECT) {
            sr_check(strlen(child->name) == child->name_size);
            sr_check(sr_json_member(value, child->name, child->name_size) == child);
            json_object_set_new_nocheck(tree, child->name, to_jansson(child, as_reals));
        } else {
            json_array_append_new(tree, to_jansson(child, as_reals));
        }
    }
    return tree;
}

/* Returns a new array with the elements or the members of @tree. */
static inline json_t *children_of(json_t *tree)
{
    json_t *children = json_is_array(tree) ? json_copy(tree) : json_array();
    for (void *at = json_object_iter(tree); at != NULL; at = json_object_iter_next(tree, at)) {
        json_array_append(children, json_object_iter_value(at));
    }
    return children;
}

static inline bool is_within_limits(json_t *tree, size_t depth, size_t *tokens)
{
    if (!json_is_array(tree) && !json_is_object(tree)) {
        return true;
    }
    json_auto_t *children = children_of(tree);
    *tokens += json_array_size(children) > 0 ? json_array_size(children) : 1;
    bool is_within = depth <= SR_JSON_RECORD_DEPTH_MAX && *tokens <= SR_JSON_RECORD_TOKENS_MAX;
    for (size_t i = 0; is_within && i < json_array_size(children); i++) {
        is_within = is_within_limits(json_array_get(children, i), depth + 1, tokens);
    }
    return is_within;
}

/* The contract of sr_json_record_parse, in terms of Jansson. The caller zeroes both results. */
static inline bool parse_with_jansson(struct sr_bytes text, json_t **ret, bool *ret_is_rounded)
{
    size_t mark = text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    uint8_t start[2] = {0};
    for (size_t at = mark, count = 0; at < text.size && count < 2; at++) {
        if (!isspace(text.data[at])) {
            start[count++] = text.data[at];
        }
    }
    if (start[0] != '{' || start[1] != '"') {
        return true;
    }
    if (memchr(text.data, 0, text.size) != NULL) {
        return false; /* Jansson skips some NUL bytes */
    }
    const size_t flags = JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL;
    const char *data = (const char *)text.data + mark;
    json_error_t error;
    *ret = json_loadb(data, text.size - mark, flags, &error);
    if (*ret == NULL && json_error_code(&error) == json_error_numeric_overflow) {
        *ret_is_rounded = true;
        *ret = json_loadb(data, text.size - mark, flags | JSON_DECODE_INT_AS_REAL, &error);
    }
    return *ret != NULL && is_within_limits(*ret, 1, &(size_t){0});
}

/* ---- Entries ---- */

static inline json_t *select_one(const struct sr_json_path *path,
                                 const struct sr_path_segment *segment, const json_t *tree)
{
    if (segment->kind == SR_SEGMENT_NAME) {
        return json_object_getn(tree, path->text + segment->text_offset, segment->text_size);
    }
    return json_array_get(tree, (size_t)segment->index +
                                    (segment->index < 0 ? json_array_size(tree) : 0));
}

static inline bool passes_filter(const struct sr_json_path *path,
                                 const struct sr_path_segment *filter, const json_t *tree)
{
    for (size_t i = 0; i < filter->operand_count; i++) {
        tree = select_one(path, &path->operands[filter->first_operand + i], tree);
    }
    if (filter->literal == JSON_STRING) {
        json_auto_t *string = json_stringn(path->text + filter->text_offset, filter->text_size);
        return json_equal(tree, string);
    }
    return filter->literal == JSON_REAL
               ? json_is_number(tree) && json_number_value(tree) == filter->number
               : tree != NULL && json_typeof(tree) == filter->literal;
}

struct expected_entries {
    json_t *tuples;        /* an object, whose names are the encoded values */
    bool has_large_number; /* of a magnitude from 2^53 on */
};

static inline void expect_entry(const json_t *tree, struct expected_entries *expected)
{
    struct sr_json_value value = {.type = json_typeof(tree), .size = json_string_length(tree)};
    if (value.type == JSON_STRING) {
        value.string = json_string_value(tree);
    } else if (value.type == JSON_INTEGER) {
        value.integer = json_integer_value(tree);
    } else if (value.type == JSON_REAL) {
        value.real = json_real_value(tree);
    } else {
        return;
    }
    SR_AUTO(sr_buf_close) struct sr_buf tuple = {0};
    sr_check(sr_index_append_json(&tuple, &value, false, SR_INDEX_ORDERED_BYTES));
    json_object_setn_new_nocheck(expected->tuples, (char *)tuple.data, tuple.size, json_true());
    if (json_number_value(tree) >= 0x1p53 || json_number_value(tree) <= -0x1p53) {
        expected->has_large_number = true;
    }
}

/* Follows @path from the segment @depth on, in Jansson's @tree, which may be NULL. */
static inline void expect_entries(const struct sr_json_path *path, size_t depth, json_t *tree,
                                  struct expected_entries *expected)
{
    if (tree == NULL) {
        return;
    }
    if (depth == path->count) {
        expect_entry(tree, expected);
        return;
    }
    const struct sr_path_segment *segment = &path->segments[depth];
    if (segment->kind == SR_SEGMENT_NAME || segment->kind == SR_SEGMENT_INDEX) {
        expect_entries(path, depth + 1, select_one(path, segment, tree), expected);
        return;
    }
    json_auto_t *children = children_of(tree);
    for (size_t i = 0; i < json_array_size(children); i++) {
        json_t *child = json_array_get(children, i);
        if (segment->kind == SR_SEGMENT_WILDCARD || passes_filter(path, segment, child)) {
            expect_entries(path, depth + 1, child, expected);
        }
    }
}

/* Compares the entries of @text in an index on @path_text with those that follow from @tree. The
 * index is unique and has no scopes, so that a name is just an ID, a kind, and the tuple. */
static inline void compare_entries(struct sr_bytes text, json_t *tree, bool is_rounded,
                                   const char *path_text)
{
    struct sr_json_path path;
    sr_check(sr_json_path_parse(path_text, &path, &(struct sr_path_error){0}));
    json_auto_t *tuples = json_object();
    struct expected_entries expected = {.tuples = tuples};
    expect_entries(&path, 0, tree, &expected);

    Strongroom__V1__IndexField field = STRONGROOM__V1__INDEX_FIELD__INIT;
    field.paths = (char *[]){sr_unconst(path_text)};
    field.n_paths = 1;
    Strongroom__V1__IndexStatus index = STRONGROOM__V1__INDEX_STATUS__INIT;
    index.id = 1;
    index.keys = sr_unconst("key");
    index.unique = true;
    index.fields = (Strongroom__V1__IndexField *[]){&field};
    index.n_fields = 1;
    const Strongroom__V1__IndexStatus *indexes[] = {&index};
    SR_AUTO(sr_index_names_close) struct sr_index_names names = {0};
    sr_index_extract(indexes, 1, sr_bytes_of("key"), text, &names);
    sr_check((names.failed != NULL) == ((is_rounded && expected.has_large_number) ||
                                        json_object_size(tuples) > SR_INDEX_ENTRIES_MAX));
    struct sr_reader list = sr_reader_of(names.list.data, names.list.size);
    for (struct sr_bytes name; sr_entry_list_next(&list, &name);) {
        if (name.data[1] == SR_ENTRY_UNIQUE) {
            sr_check(json_object_deln(tuples, (const char *)name.data + 2, name.size - 2) == 0);
        }
    }
    sr_check(names.failed != NULL || json_object_size(tuples) == 0);
}

/* Returns whether @text is a valid JSON record. */
static inline bool compare_with_jansson(struct sr_bytes text)
{
    static const char *const paths[] = {"$.*",
                                        "$.*.*",
                                        "$.a[-1]",
                                        "$.*[1].b",
                                        "$.*[?@.a=='x'].b",
                                        "$.*[?@.b==1].*",
                                        "$[?@[0]==null][*]"};
    SR_AUTO(sr_json_record_close) struct sr_json_record record = {0};
    json_auto_t *tree = NULL;
    bool is_rounded = false;
    bool is_accepted = parse_with_jansson(text, &tree, &is_rounded);
    sr_check(sr_json_record_parse(text, &record) == is_accepted);
    sr_check((record.root != NULL) == (is_accepted && tree != NULL));
    if (record.root == NULL) {
        return false;
    }
    json_auto_t *scanned = to_jansson(record.root, is_rounded);
    sr_check(record.is_rounded == is_rounded && json_equal(scanned, tree));
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        compare_entries(text, tree, is_rounded, paths[i]);
    }
    return true;
}

#endif
