/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives terms from audit entries and from filters. A page is a sorted array of postings, each of
 * which states that a block has a term.
 *
 * A key has a term for each of its paths: "a/b/c" has "a", "a/b", and "a/b/c". So subjects are
 * indexed whatever their patterns are. A range also has a term for the innermost directory that
 * contains it, and a search looks up each directory above its key.
 *
 * A search for one person's accesses would otherwise read years of entries. With the index, it
 * reads only the blocks that have a term of each of its conditions, and then matches their entries
 * exactly (query.c). Selecting too much therefore costs only time, but a block that is omitted
 * would be missing from an audit. Wherever a condition cannot be expressed in terms, it selects
 * all.
 *
 * Three fixed terms mark the blocks that have a denial, that show a gap (coverage.c), or that show
 * how the times of the entries are ordered.
 */
#include "storage/audit/index.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/siphash.h"
#include "proto/message.h"
#include "storage/audit/event.h"
#include "storage/audit/key_list.h"

#define POSTING_BYTES  6
#define PATHS_MAX      6  /* of one key; deeper keys share their terms */
#define OPERATIONS_MAX 16 /* a filter with more selects every operation */
#define WORDS          (SR_AUDIT_PAGE_ENTRIES / 64)

enum { TERM_COVERAGE, TERM_TIME, TERM_DENIED };
enum kind { KIND_PATH, KIND_RANGE, KIND_USER, KIND_END_USER, KIND_OPERATION };

/* The hash key is not secret: pages are encrypted, and a collision only selects another block.
 * Ranges sort first, so that a search usually finds all directories in one chunk. */
static uint32_t term_of(enum kind kind, const uint8_t *data, size_t size)
{
    const uint8_t key[SR_SIPHASH_KEY_BYTES] = {(uint8_t)kind};
    uint64_t hash = sr_siphash(key, (struct sr_bytes){size > 0 ? data : key, size});
    return (uint32_t)(hash >> (kind == KIND_RANGE ? 40 : 32));
}

/* Finds where the first @max parts of @name end. Returns their number, which is at least 1. */
static size_t split(struct sr_bytes name, char separator, size_t *ends, size_t max)
{
    size_t count = 0;
    size_t at = 0;
    do {
        const uint8_t *end =
            at < name.size ? memchr(name.data + at, separator, name.size - at) : NULL;
        at = end != NULL ? (size_t)(end - name.data) : name.size;
        ends[count++] = at++;
    } while (at <= name.size && count < max);
    return count;
}

/* ---- Building ---- */

size_t sr_audit_page_bytes(void)
{
    return (size_t)1 << 20;
}

/* Until the page is finished, postings are native 64-bit integers. */
static void post(struct sr_audit_indexer *indexer, uint32_t term, uint16_t block)
{
    uint64_t posting = (uint64_t)term << 16 | block;
    sr_buf_append(&indexer->postings, &posting, sizeof(posting));
}

/* Whether the range @key stays in the directory that ends with the slash at @slash. */
static bool is_within(const struct sr_audit_key *key, size_t slash)
{
    struct sr_bytes end = key->end;
    return slash < key->begin.size && slash < end.size &&
           memcmp(key->begin.data, end.data, slash) == 0 &&
           (end.data[slash] == '/' || (end.data[slash] == '/' + 1 && end.size == slash + 1));
}

static void post_keys(struct sr_audit_indexer *indexer, struct sr_bytes keys)
{
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&reader, &key)) {
        size_t ends[PATHS_MAX];
        size_t count = split(key.begin, '/', ends, PATHS_MAX);
        size_t directory = 0;
        for (size_t i = 0; i < count; i++) {
            post(indexer, term_of(KIND_PATH, key.begin.data, ends[i]), indexer->block);
            directory = is_within(&key, ends[i]) ? ends[i] + 1 : directory;
        }
        /* The keys inside a range have no terms of their own. A range that leaves every directory
         * has the term of the empty one, which each search for a key looks up. */
        if (key.end.size > 0) {
            post(indexer, term_of(KIND_RANGE, key.begin.data, directory), indexer->block);
        }
    }
}

static bool is(struct sr_bytes field, const char *text)
{
    return sr_bytes_equal(field, sr_bytes_of(text));
}

static bool contains(struct sr_bytes field, const char *text)
{
    return field.size > 0 && memmem(field.data, field.size, text, strlen(text)) != NULL;
}

static void post_field(struct sr_audit_indexer *indexer, unsigned field, struct sr_bytes value)
{
    bool shows_coverage = false; /* as coverage.c reads it */
    if (field == SR_AUDIT_KEYS) {
        post_keys(indexer, value);
    } else if (field == SR_AUDIT_USER || field == SR_AUDIT_ACTOR) {
        post(indexer, term_of(KIND_USER, value.data, value.size), indexer->block);
    } else if (field == SR_AUDIT_ON_BEHALF_OF) {
        post(indexer, term_of(KIND_END_USER, value.data, value.size), indexer->block);
    } else if (field == SR_AUDIT_DETAIL) {
        shows_coverage = contains(value, "was_authenticated=") || contains(value, "more_keys=");
    } else if (field == SR_AUDIT_OPERATION) {
        size_t ends[PATHS_MAX];
        for (size_t i = split(value, '.', ends, PATHS_MAX); i > 0; i--) {
            post(indexer, term_of(KIND_OPERATION, value.data, ends[i - 1]), indexer->block);
        }
        shows_coverage = is(value, "audit.replace") || is(value, "audit.left_out") ||
                         sr_audit_operation_is_takeover(value);
    }
    if (shows_coverage) {
        post(indexer, TERM_COVERAGE, indexer->block);
    }
}

/* Follows post_field. */
static size_t count_postings(unsigned field, struct sr_bytes value)
{
    size_t ends[PATHS_MAX];
    size_t count =
        field == SR_AUDIT_USER || field == SR_AUDIT_ACTOR || field == SR_AUDIT_ON_BEHALF_OF;
    struct sr_reader reader = sr_reader_of(value.data, value.size);
    struct sr_audit_key key;
    while (field == SR_AUDIT_KEYS && sr_audit_keys_next(&reader, &key)) {
        count += split(key.begin, '/', ends, PATHS_MAX) + (key.end.size > 0);
    }
    return field == SR_AUDIT_OPERATION ? split(value, '.', ends, PATHS_MAX) : count;
}

size_t sr_audit_posting_bytes(const struct sr_audit_builder *builder, size_t offset)
{
    size_t count = 0;
    for (unsigned i = 0; i < SR_AUDIT_FIELDS; i++) {
        if (builder->fields[i].at > offset) {
            count +=
                count_postings(i, (struct sr_bytes){builder->bytes.data + builder->fields[i].at,
                                                    builder->fields[i].size});
        }
    }
    return count * POSTING_BYTES;
}

static void add_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct sr_audit_indexer *indexer = arg;
    for (unsigned i = 0; i < SR_AUDIT_FIELDS; i++) {
        /* A field that is unchanged within a block points to the same bytes, and has its
         * postings. */
        if (entry->fields[i].data != indexer->previous.fields[i].data) {
            post_field(indexer, i, entry->fields[i]);
        }
    }
    indexer->previous = *entry;
    if (sr_audit_entry_is_denial(entry)) {
        post(indexer, TERM_DENIED, indexer->block);
    }
    /* A clock was wrong. A search needs both entries to notice that, and to warn that its period
     * may exclude entries by a wrong time. */
    if (entry->time_ms + SR_AUDIT_DISORDER_MS_MAX < indexer->max_ms) {
        post(indexer, TERM_TIME, indexer->max_block);
        post(indexer, TERM_TIME, indexer->block);
    }
    if (entry->time_ms < indexer->min_ms) {
        indexer->min_ms = entry->time_ms;
        indexer->min_block = indexer->block;
    }
    if (entry->time_ms >= indexer->max_ms) {
        indexer->max_ms = entry->time_ms;
        indexer->max_block = indexer->block;
    }
}

bool sr_audit_indexer_has_space(const struct sr_audit_indexer *indexer)
{
    return indexer->last + 1 - indexer->first < SR_AUDIT_PAGE_ENTRIES;
}

int sr_audit_indexer_add(struct sr_audit_indexer *indexer, const struct sr_audit_block *block,
                         struct sr_err *err)
{
    sr_check(sr_audit_indexer_has_space(indexer));
    if (indexer->first == 0) {
        indexer->first = block->first;
        indexer->min_ms = UINT64_MAX;
    }
    indexer->last = block->end.number;
    indexer->bytes += block->bytes.size;
    indexer->block = (uint16_t)(block->first - indexer->first);
    /* The caller may reuse one buffer for all blocks, so an equal address would prove nothing. */
    indexer->previous = (struct sr_audit_entry){0};
    return sr_audit_block_each(block, add_entry, indexer, err);
}

static int ascending(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

struct sr_bytes sr_audit_chunk(struct sr_bytes postings, size_t number)
{
    size_t at = number * SR_AUDIT_CHUNK_BYTES;
    if (at >= postings.size) {
        return (struct sr_bytes){0};
    }
    size_t left = postings.size - at;
    return (struct sr_bytes){postings.data + at,
                             left < SR_AUDIT_CHUNK_BYTES ? left : SR_AUDIT_CHUNK_BYTES};
}

void sr_audit_indexer_finish(struct sr_audit_indexer *indexer)
{
    /* With the extremes of each page, a search also notices disorder between two pages. */
    post(indexer, TERM_TIME, indexer->min_block);
    post(indexer, TERM_TIME, indexer->max_block);
    SR_AUTO(sr_buf_wipe) struct sr_buf native = SR_TAKE(indexer->postings);
    uint64_t *list = (void *)native.data;
    size_t count = native.size / sizeof(*list);
    qsort(list, count, sizeof(*list), ascending);
    sr_buf_reserve(&indexer->postings, native.size);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || list[i] != list[i - 1]) {
            uint8_t *posting = sr_buf_extend(&indexer->postings, POSTING_BYTES);
            sr_put_u32(posting, (uint32_t)(list[i] >> 16));
            sr_put_u16(posting + 4, (uint16_t)list[i]);
        }
    }
    sr_buf_append_u64(&indexer->header, indexer->first);
    sr_buf_append_u64(&indexer->header, indexer->last);
    sr_buf_append_u64(&indexer->header, indexer->min_ms);
    sr_buf_append_u64(&indexer->header, indexer->max_ms);
    struct sr_bytes chunk;
    for (size_t i = 0; (chunk = sr_audit_chunk(sr_buf_bytes(&indexer->postings), i)).size > 0;
         i++) {
        /* The header has the last term of each chunk, so a lookup reads only the chunks that it
         * needs. */
        sr_buf_append(&indexer->header, chunk.data + chunk.size - POSTING_BYTES, 4);
    }
}

void sr_audit_indexer_close(struct sr_audit_indexer *indexer)
{
    sr_buf_wipe(&indexer->header);
    sr_buf_wipe(&indexer->postings);
}

/* ---- Searching ---- */

bool sr_audit_filters_have_times(struct sr_audit_filters filters)
{
    bool have_times = false;
    for (size_t i = 0; i < filters.count; i++) {
        have_times |= filters.list[i]->since_ms != 0 || filters.list[i]->until_ms != 0;
    }
    return have_times;
}

int sr_audit_page_open(struct sr_audit_page *page, struct sr_bytes header, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(header.data, header.size);
    page->first = sr_read_u64(&reader);
    page->last = sr_read_u64(&reader);
    page->min_ms = sr_read_u64(&reader);
    page->max_ms = sr_read_u64(&reader);
    page->bounds = sr_read_bytes(&reader, sr_reader_left(&reader));
    memset(page->selected, 0, sizeof(page->selected));
    return reader.failed ? sr_err_set(err, SR_CORRUPT, "audit index: malformed page") : SR_OK;
}

/* Sets the bits of the blocks that have @term. */
static int look_up(const struct sr_audit_page *page, uint32_t term, uint64_t bits[WORDS],
                   struct sr_err *err)
{
    uint32_t bound = 0;
    /* The postings of one term can continue in the next chunk, so this ends only after a chunk
     * whose last term is higher. */
    for (size_t i = 0; i < page->bounds.size / 4 && bound <= term; i++) {
        struct sr_bytes chunk = {0};
        bound = sr_get_u32(page->bounds.data + 4 * i);
        if (bound >= term) {
            SR_TRY(page->read(page->arg, i, &chunk, err));
        }
        for (size_t at = 0; at + POSTING_BYTES <= chunk.size && sr_get_u32(chunk.data + at) <= term;
             at += POSTING_BYTES) {
            if (sr_get_u32(chunk.data + at) == term) {
                unsigned block = (unsigned)chunk.data[at + 4] << 8 | chunk.data[at + 5];
                bits[block / 64] |= UINT64_C(1) << block % 64;
            }
        }
    }
    return SR_OK;
}

/* A block must have one of these terms, unless there are none. */
struct condition {
    uint32_t terms[OPERATIONS_MAX];
    size_t count;
};

static struct condition key_condition(struct sr_bytes key, bool is_prefix)
{
    size_t ends[PATHS_MAX];
    size_t count = split(key, '/', ends, PATHS_MAX);
    size_t directories = count - (ends[count - 1] == key.size);
    /* A prefix can end within a part: "a/b" also matches "a/bc". Only its complete parts have terms
     * that all of its keys share. */
    count = is_prefix ? directories : count;
    if (key.size == 0 || count == 0) {
        return (struct condition){0};
    }
    struct condition condition = {{term_of(KIND_RANGE, NULL, 0)}, 1};
    for (size_t i = 0; i < directories; i++) {
        condition.terms[condition.count++] = term_of(KIND_RANGE, key.data, ends[i] + 1);
    }
    condition.terms[condition.count++] = term_of(KIND_PATH, key.data, ends[count - 1]);
    return condition;
}

static struct condition operation_condition(struct sr_bytes names)
{
    size_t ends[OPERATIONS_MAX + 1];
    size_t count = split(names, ',', ends, OPERATIONS_MAX + 1);
    struct condition condition = {.count = names.size > 0 && count <= OPERATIONS_MAX ? count : 0};
    for (size_t i = 0, at = 0; i < condition.count; at = ends[i++] + 1) {
        condition.terms[i] = term_of(KIND_OPERATION, names.data + at, ends[i] - at);
    }
    return condition;
}

static struct condition name_condition(enum kind kind, ProtobufCBinaryData name)
{
    return (struct condition){{term_of(kind, name.data, name.len)}, name.len > 0};
}

/* Clears the bits of the blocks that do not meet @condition. */
static int narrow(const struct sr_audit_page *page, struct condition condition,
                  uint64_t bits[WORDS], struct sr_err *err)
{
    if (condition.count == 0) {
        return SR_OK;
    }
    uint64_t found[WORDS] = {0};
    for (size_t i = 0; i < condition.count; i++) {
        SR_TRY(look_up(page, condition.terms[i], found, err));
    }
    for (size_t i = 0; i < WORDS; i++) {
        bits[i] &= found[i];
    }
    return SR_OK;
}

int sr_audit_page_select(struct sr_audit_page *page, struct sr_audit_filters filters,
                         struct sr_err *err)
{
    for (size_t i = 0; i < filters.count; i++) {
        const Strongroom__V1__AuditFilter *filter = filters.list[i];
        if (page->max_ms < filter->since_ms ||
            (filter->until_ms != 0 && page->min_ms > filter->until_ms)) {
            continue;
        }
        const struct condition conditions[] = {
            {{TERM_DENIED}, filter->only_denied != 0},
            key_condition(sr_bytes_from(filter->record), filter->is_prefix),
            name_condition(KIND_USER, filter->user),
            name_condition(KIND_END_USER, filter->on_behalf_of),
            operation_condition(sr_bytes_from(filter->operations))};
        uint64_t bits[WORDS];
        memset(bits, 0xff, sizeof(bits));
        for (size_t k = 0; k < sizeof(conditions) / sizeof(conditions[0]); k++) {
            SR_TRY(narrow(page, conditions[k], bits, err));
        }
        for (size_t k = 0; k < WORDS; k++) {
            page->selected[k] |= bits[k];
        }
    }
    return SR_OK;
}

int sr_audit_page_select_coverage(struct sr_audit_page *page, bool with_times, struct sr_err *err)
{
    SR_TRY(look_up(page, TERM_COVERAGE, page->selected, err));
    return with_times ? look_up(page, TERM_TIME, page->selected, err) : SR_OK;
}

uint64_t sr_audit_page_next(const struct sr_audit_page *page, uint64_t after)
{
    for (uint64_t at = after + 1 - page->first; at < SR_AUDIT_PAGE_ENTRIES; at = (at | 63) + 1) {
        uint64_t word = page->selected[at / 64] >> at % 64;
        if (word != 0) {
            uint64_t number = page->first + at + (uint64_t)__builtin_ctzll(word);
            return number <= page->last ? number : UINT64_MAX;
        }
    }
    return UINT64_MAX;
}
