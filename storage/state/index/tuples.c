/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the values of an index's fields into tuples. A plain product would be wrong: with the
 * paths $.identifier[*].system and $.identifier[*].value, it would pair one identifier's system
 * with another's value, and a unique index would report false duplicates.
 *
 * So the fields are evaluated from left to right, and each value of a field starts the evaluation
 * of the next one. Each field keeps its *trail*, the JSON values through which its path has led to
 * the current value. A later path skips the leading segments that it shares with an earlier field,
 * and continues from that field's trail. It thus stays in the same array element. Paths that share
 * no wildcard and no filter form a product.
 *
 * The limit on tuples applies to distinct ones, because only those are stored. A product can repeat
 * a tuple very often, so the steps are limited separately. The recursion is bounded by the number
 * of fields times the segments of a path.
 */
#include "storage/state/index/tuples.h"

#include "base/check.h"
#include "storage/policy/json_path.h"
#include "storage/state/index/case_fold.h"

/* What encoding a value, and looking a tuple up among the others, costs in steps. */
#define ENCODING_STEPS 4
/* A string beyond the ordered bytes is hashed each time that it is selected. Starting a hash takes
 * far longer than visiting a value. */
#define HASH_STEPS            32
#define STRING_BYTES_PER_STEP 32
/* Folding the case can search a table for each character. */
#define FOLDED_BYTES_PER_STEP 2
/* The paths are parsed for each record. */
#define PATH_BYTES_PER_STEP 4

_Static_assert(SR_INDEX_TUPLE_BYTES_MAX <= UINT32_MAX / SR_INDEX_ENTRIES_MAX, "a tuple's offset");

struct field {
    struct sr_json_path paths[SR_INDEX_PATHS_MAX];
    const struct sr_json_path *path; /* that is being followed; NULL: the field is missing */
    /* What its first N segments have selected. */
    const struct sr_json_value *trail[SR_INDEX_PATH_SEGMENTS_MAX + 1];
    bool has_value; /* `path` has selected one */
};

struct search {
    const Strongroom__V1__IndexStatus *index;
    struct sr_index_document *document;
    struct sr_index_tuples *tuples;
    size_t max;
    size_t ordered;
    struct field *fields;
    struct sr_buf tuple; /* the values of the fields so far */
    Strongroom__V1__IndexConflict__Cause cause;
};

/* The functions below return false once the search has failed. */
static bool fail(struct search *search, Strongroom__V1__IndexConflict__Cause cause)
{
    search->cause = cause;
    return false;
}

static bool is_within_steps(struct search *search)
{
    return search->document->steps <= SR_INDEX_STEPS_MAX ||
           fail(search, SR_INDEX_CAUSE(TOO_MANY_VALUES));
}

/* Keeping the tuples sorted finds a repeated one quickly, and makes the result independent of the
 * order of an object's members. */
static bool add_tuple(struct search *search)
{
    struct sr_index_tuples *tuples = search->tuples;
    size_t low = 0;
    for (size_t high = tuples->count; low < high;) {
        size_t middle = (low + high) / 2;
        int order =
            sr_bytes_compare(sr_buf_bytes(&search->tuple), sr_index_tuple_at(tuples, middle));
        if (order == 0) {
            return true;
        }
        low = order > 0 ? middle + 1 : low;
        high = order > 0 ? high : middle;
    }
    if (tuples->count == search->max) {
        return fail(search, SR_INDEX_CAUSE(TOO_MANY_VALUES));
    }
    sr_check(search->tuple.size <= SR_INDEX_TUPLE_BYTES_MAX);
    struct sr_index_tuple added = {(uint32_t)tuples->bytes.size, (uint8_t)search->tuple.size, true};
    for (size_t i = 0; i < search->index->n_fields; i++) {
        added.is_complete = added.is_complete && search->fields[i].path != NULL;
    }
    memmove(&tuples->list[low + 1], &tuples->list[low], (tuples->count++ - low) * sizeof(added));
    tuples->list[low] = added;
    sr_buf_reserve_wiping(&tuples->bytes, search->tuple.size);
    sr_buf_append(&tuples->bytes, search->tuple.data, search->tuple.size);
    return true;
}

static bool search_field(struct search *search, size_t number);

/* Continues with the next field, after @value of the field @number. Objects, arrays, booleans, and
 * null count as missing, because a lookup can request only strings and numbers. */
static bool use_value(struct search *search, size_t number, const struct sr_json_value *value)
{
    if (value->type != JSON_STRING && !sr_json_is_number(value)) {
        return true;
    }
    search->fields[number].has_value = true;
    SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
    struct sr_json_value folded;
    if (search->index->fields[number]->ignore_case && value->type == JSON_STRING) {
        search->document->steps += value->size / FOLDED_BYTES_PER_STEP;
        if (!is_within_steps(search)) {
            return false;
        }
        sr_case_fold((struct sr_bytes){(const uint8_t *)value->string, value->size}, &text);
        folded = (struct sr_json_value){
            .type = JSON_STRING, .size = text.size, .string = (const char *)text.data};
        value = &folded;
    }
    size_t size = value->size;
    search->document->steps +=
        ENCODING_STEPS + size / STRING_BYTES_PER_STEP + (size > search->ordered ? HASH_STEPS : 0);
    /* From 2^53 on, a rounded number may differ from the one in the record. A lookup would then
     * miss the record, and a unique index would compare the wrong value. */
    double real = sr_json_is_number(value) ? sr_json_nearest(value) : 0;
    if (search->document->is_rounded && (real <= -0x1p53 || real >= 0x1p53)) {
        return fail(search, SR_INDEX_CAUSE(INVALID_JSON));
    }
    size_t before = search->tuple.size;
    bool is_time = search->index->fields[number]->type == STRONGROOM__V1__INDEX_FIELD__TYPE__TIME;
    /* Skipping what is not a time would silently omit the record from every range of times. */
    if (!sr_index_append_json(&search->tuple, value, is_time, search->ordered)) {
        return fail(search, SR_INDEX_CAUSE(INVALID_TIME));
    }
    bool is_valid = is_within_steps(search) && search_field(search, number + 1);
    search->tuple.size = before;
    return is_valid;
}

/* Applies the segments from @depth on to the end of the trail of the field @number. */
static bool follow(struct search *search, size_t number, size_t depth)
{
    struct field *field = &search->fields[number];
    if (depth == field->path->count) {
        return use_value(search, number, field->trail[depth]);
    }
    struct sr_path_cursor cursor = {
        .path = field->path, .depth = depth, .parent = field->trail[depth]};
    for (const struct sr_json_value *child;
         (child = sr_json_path_next(&cursor, &search->document->steps)) != NULL;) {
        field->trail[depth + 1] = child;
        if (!is_within_steps(search) || !follow(search, number, depth + 1)) {
            return false;
        }
    }
    return is_within_steps(search);
}

/* Copies the longest start of a trail that the field @number shares with an earlier one, and
 * returns its number of segments. The earlier fields agree with each other on what they share, so
 * the longest one implies the others. */
static size_t join_trail(struct search *search, size_t number)
{
    struct field *field = &search->fields[number];
    size_t depth = 0;
    field->trail[0] = search->document->root;
    for (size_t i = 0; i < number; i++) {
        const struct field *earlier = &search->fields[i];
        size_t shared = earlier->path != NULL ? sr_json_path_shared(earlier->path, field->path) : 0;
        search->document->steps += 1 + shared;
        for (; depth < shared; depth++) {
            field->trail[depth + 1] = earlier->trail[depth + 1];
        }
    }
    return depth;
}

/* Completes the current tuple in every way, from the field @number on. */
static bool search_field(struct search *search, size_t number)
{
    if (number == search->index->n_fields) {
        return add_tuple(search);
    }
    struct field *field = &search->fields[number];
    field->has_value = false;
    for (size_t i = 0; i < search->index->fields[number]->n_paths && !field->has_value; i++) {
        field->path = &field->paths[i];
        if (!follow(search, number, join_trail(search, number))) {
            return false;
        }
    }
    /* Every lookup begins with the first field, so a tuple without it is of no use. One that lacks
     * a later field is kept, or a lookup by the leading fields would miss the record. */
    if (field->has_value || number == 0) {
        return true;
    }
    field->path = NULL;
    sr_buf_append_u8(&search->tuple, SR_INDEX_MISSING);
    bool is_valid = search_field(search, number + 1);
    search->tuple.size--;
    return is_valid;
}

Strongroom__V1__IndexConflict__Cause sr_index_find_tuples(const Strongroom__V1__IndexStatus *index,
                                                          struct sr_index_document *document,
                                                          size_t max,
                                                          struct sr_index_tuples *tuples)
{
    sr_check(max <= SR_INDEX_ENTRIES_MAX && index->n_fields <= SR_INDEX_FIELDS_MAX);
    tuples->count = tuples->bytes.size = 0;
    if (document->root == NULL) {
        return SR_INDEX_CAUSE(NONE);
    }
    struct field fields[SR_INDEX_FIELDS_MAX]; /* not zeroed, because most of it stays unused */
    for (size_t i = 0; i < index->n_fields; i++) {
        for (size_t k = 0; k < index->fields[i]->n_paths; k++) {
            struct sr_path_error error;
            sr_check(sr_json_path_parse(index->fields[i]->paths[k], &fields[i].paths[k], &error));
            document->steps += strlen(index->fields[i]->paths[k]) / PATH_BYTES_PER_STEP;
        }
    }
    struct search search = {.index = index,
                            .document = document,
                            .tuples = tuples,
                            .max = max,
                            .ordered = sr_index_ordered_bytes(index),
                            .fields = fields};
    /* The buffer must not grow later, which could leave a copy of a value in freed memory. */
    sr_buf_reserve(&search.tuple, UINT8_MAX);
    (void)search_field(&search, 0);
    sr_buf_wipe(&search.tuple);
    return search.cause;
}
