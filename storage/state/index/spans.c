/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the spans of a lookup. Each begins with the index's head and the request's values, in one
 * combination of their types. With bounds, the next field's encoded bounds follow. Without them,
 * the span has all names with that start, including those whose later fields are missing.
 */
#include "storage/state/index/spans.h"

#include "base/rfc3339.h"
#include "base/secret.h"
#include "proto/message.h"
#include "storage/state/index/case_fold.h"
#include "storage/state/index/extract.h"

struct builder {
    struct sr_spans *spans;
    const Strongroom__V1__IndexStatus *index;
    const Strongroom__V1__FindRequest *request;
    size_t ordered;
    struct sr_buf start; /* the head, and the values so far */
};

void sr_span_close(struct sr_span *span)
{
    sr_buf_wipe(&span->low);
    sr_buf_wipe(&span->high);
}

bool sr_span_has(const struct sr_span *span, struct sr_bytes name)
{
    return sr_bytes_compare(name, sr_buf_bytes(&span->low)) >= 0 &&
           sr_bytes_compare(name, sr_buf_bytes(&span->high)) < 0;
}

void sr_spans_close(struct sr_spans *spans)
{
    for (size_t i = 0; i < spans->count; i++) {
        sr_span_close(&spans->list[i]);
    }
    spans->count = 0;
}

static bool has_bound(const Strongroom__V1__FindRequest *request)
{
    return *request->start != 0 || *request->end != 0;
}

static bool is_time_field(const Strongroom__V1__IndexStatus *index, size_t field)
{
    return index->fields[field]->type == STRONGROOM__V1__INDEX_FIELD__TYPE__TIME;
}

/* Returns @text as @field compares it. The result may point into the empty buffer @folded. Numbers
 * keep their meaning, because JSON accepts an exponent in both cases. */
static const char *comparable(const Strongroom__V1__IndexField *field, const char *text,
                              struct sr_buf *folded)
{
    if (!field->ignore_case) {
        return text;
    }
    sr_case_fold(sr_bytes_of(text), folded);
    return (const char *)folded->data;
}

static size_t comparable_size(const Strongroom__V1__IndexField *field, const char *text)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf folded = {0};
    return strlen(comparable(field, text, &folded));
}

static bool is_time(const char *text)
{
    struct sr_instant instant;
    return sr_rfc3339_parse_instant(text, &instant);
}

enum sr_api_error sr_spans_check(const Strongroom__V1__IndexStatus *index,
                                 const Strongroom__V1__FindRequest *request)
{
    if (request->n_values + has_bound(request) > index->n_fields) {
        return SR_API_FIND_FIELDS;
    }
    /* A misspelled time must not look like a period without records. */
    for (size_t i = 0; i < request->n_values; i++) {
        if (is_time_field(index, i) && !is_time(request->values[i])) {
            return SR_API_FIND_TIME;
        }
    }
    const char *const bounds[] = {request->start, request->end};
    for (size_t i = 0; i < 2; i++) {
        if (*bounds[i] == 0) {
            continue;
        }
        if (is_time_field(index, request->n_values)) {
            if (!is_time(bounds[i])) {
                return SR_API_FIND_TIME;
            }
        } else if (comparable_size(index->fields[request->n_values], bounds[i]) >
                   sr_index_ordered_bytes(index)) {
            /* Strings are ordered only by their first bytes, so a longer bound would select
             * arbitrary records. */
            return SR_API_FIND_BOUND;
        }
    }
    return SR_API_NONE;
}

/* Returns the next span, with the current start in both of its ends. */
static struct sr_span *add_span(struct builder *builder)
{
    struct sr_span *span = &builder->spans->list[builder->spans->count++];
    /* These hold any name without growing, which could leave a value in freed memory. */
    sr_buf_reserve(&span->low, UINT8_MAX + 1);
    sr_buf_reserve(&span->high, UINT8_MAX + 1);
    sr_buf_append(&span->low, builder->start.data, builder->start.size);
    sr_buf_append(&span->high, builder->start.data, builder->start.size);
    return span;
}

static bool append_value(const struct builder *builder, struct sr_buf *out, size_t field,
                         enum sr_index_type type, const char *text)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf folded = {0};
    return sr_index_append_text(out, type, comparable(builder->index->fields[field], text, &folded),
                                builder->ordered);
}

static bool append_bound(const struct builder *builder, struct sr_buf *out, enum sr_index_type type,
                         bool is_end)
{
    const char *text = is_end ? builder->request->end : builder->request->start;
    if (text[0] != 0) {
        return append_value(builder, out, builder->request->n_values, type, text);
    }
    /* An open bound is the start of this type, or of the next one. */
    sr_buf_append_u8(out, (uint8_t)(type + is_end));
    return true;
}

/* Adds nothing if a bound is no value of @type. */
static void add_bounded_span(struct builder *builder, enum sr_index_type type)
{
    struct sr_span *span = add_span(builder);
    if (!append_bound(builder, &span->low, type, false) ||
        !append_bound(builder, &span->high, type, true)) {
        sr_span_close(span);
        builder->spans->count--;
    }
}

/* Adds the spans that continue the current start with @field. Each field at most doubles them. */
static void add_spans(struct builder *builder, size_t field)
{
    const Strongroom__V1__FindRequest *request = builder->request;
    if (field == request->n_values && !has_bound(request)) {
        /* A type or the hash of a record's key follows, and this sorts after both. */
        memset(sr_buf_extend(&add_span(builder)->high, SR_ENTRY_HASH_BYTES + 1), 0xff,
               SR_ENTRY_HASH_BYTES + 1);
        return;
    }
    bool has_times = is_time_field(builder->index, field);
    enum sr_index_type last = has_times ? SR_INDEX_TIME : SR_INDEX_STRING;
    size_t size = builder->start.size;
    for (enum sr_index_type type = has_times ? SR_INDEX_TIME : SR_INDEX_NUMBER; type <= last;
         type++) {
        if (field == request->n_values) {
            add_bounded_span(builder, type);
        } else if (append_value(builder, &builder->start, field, type, request->values[field])) {
            add_spans(builder, field + 1);
        }
        builder->start.size = size;
    }
}

void sr_spans_open(struct sr_spans *ret, const Strongroom__V1__IndexStatus *index,
                   const Strongroom__V1__FindRequest *request)
{
    struct builder builder = {
        .spans = ret, .index = index, .request = request, .ordered = sr_index_ordered_bytes(index)};
    sr_buf_reserve(&builder.start, UINT8_MAX);
    sr_index_append_head(&builder.start, index, sr_bytes_from(request->prefix));
    ret->head_size = builder.start.size;
    add_spans(&builder, 0);
    sr_buf_wipe(&builder.start);
}
