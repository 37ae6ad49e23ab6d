/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares indexes with a scan of the records, for unit tests and the simulator. It does not use
 * the extractor, and so knows only two definitions:
 *
 * - The field $.n. A record has an entry if its value begins with {"n":NUMBER.
 * - The fields $.p[*].c and, as a time, $.p[*].t or $.p[*].d, in the records of index_write_value.
 */
#ifndef SR_TESTS_INDEX_CHECK_H
#define SR_TESTS_INDEX_CHECK_H

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "proto/message.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/index/extract.h"
#include "storage/state/index/find.h"
#include "storage/state/policy/policy_state.h"

static inline bool index_permits_all(void *arg, struct sr_bytes key)
{
    (void)arg;
    (void)key;
    return true;
}

/* Returns all pages as one response. Free it with sr_message_free. */
static inline Strongroom__V1__FindResponse *index_find(struct sr_view *view,
                                                       Strongroom__V1__FindRequest request)
{
    SR_AUTO(sr_buf_close) struct sr_buf pages = {0};
    SR_AUTO_PTR(sr_message_free) Strongroom__V1__FindResponse *page = NULL;
    request.all = request.n_values == 0;
    do {
        SR_AUTO(sr_find_close) struct sr_find find = {0};
        struct sr_find_options options = {.request = &request, .permits = index_permits_all};
        sr_check(sr_find_prepare(&find, view, &request, &options.index) == SR_API_NONE);
        for (int status = SR_AGAIN; status != SR_OK;) {
            sr_check(status == SR_AGAIN);
            status = sr_find_step(&find, &options, view, NULL);
        }
        sr_buf_append(&pages, find.body.data, find.body.size);
        sr_message_free(page);
        page = strongroom__v1__find_response__unpack(NULL, find.body.size, find.body.data);
        request.page_token = page->next_page_token;
    } while (request.page_token.len > 0);
    return strongroom__v1__find_response__unpack(NULL, pages.size, pages.data);
}

/* Returns -1 if @value has no entry. */
static inline long index_number_of(struct sr_bytes value)
{
    return value.size > 5 && memcmp(value.data, "{\"n\":", 5) == 0
               ? strtol((const char *)value.data + 5, NULL, 10)
               : -1;
}

/* Whether a lookup of @number finds @key once, optionally within the key's own prefix. */
static inline bool index_finds(struct sr_view *view, char *name, struct sr_bytes key, long number,
                               bool is_scoped)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%ld", number);
    Strongroom__V1__FindRequest request = STRONGROOM__V1__FIND_REQUEST__INIT;
    request.index = name;
    char *values[] = {text};
    request.values = values;
    request.n_values = 1;
    request.keys_only = true;
    request.prefix = sr_binary_from((struct sr_bytes){key.data, is_scoped ? key.size : 0});
    SR_AUTO_PTR(sr_message_free) Strongroom__V1__FindResponse *found = index_find(view, request);
    size_t count = 0;
    for (size_t i = 0; i < found->n_kvs; i++) {
        count += sr_bytes_equal(sr_bytes_from(found->kvs[i]->key), key);
    }
    return count == 1;
}

/* Whether the whole index has @count records, in order. The revision varies the lookup. */
static inline bool index_lists(struct sr_view *view, const Strongroom__V1__IndexStatus *index,
                               size_t count)
{
    Strongroom__V1__FindRequest request = STRONGROOM__V1__FIND_REQUEST__INIT;
    request.index = index->name;
    request.descending = sr_view_revision(view) % 2 != 0;
    request.limit = sr_view_revision(view) % 5;
    SR_AUTO_PTR(sr_message_free) Strongroom__V1__FindResponse *found = index_find(view, request);
    for (size_t i = 1; i < found->n_kvs; i++) {
        long step = index_number_of(sr_bytes_from(found->kvs[i]->value)) -
                    index_number_of(sr_bytes_from(found->kvs[i - 1]->value));
        if ((request.descending ? -step : step) < (index->unique ? 1 : 0)) {
            return false;
        }
    }
    return found->n_kvs == count;
}

/* ---- The compound index ---- */

#define INDEX_VALUE_BYTES 160
#define INDEX_CODES       3
#define INDEX_HOURS       6

/* The code and the hour of one element of a record's array. The hour -1 is missing. */
struct index_pair {
    long code, hour;
};

static inline struct index_pair index_pair_of(long number, long element)
{
    long mixed = number / 3 + element * (1 + number / 9);
    return (struct index_pair){mixed % INDEX_CODES,
                               (number / 3 + 4 * element) % (INDEX_HOURS + 1) - 1};
}

/* Writes a record with the field `n`, and two pairs that follow from @number. The second has the
 * alternative path, and an offset that makes its text sort unlike its time. */
static inline void index_write_value(char out[INDEX_VALUE_BYTES], long number)
{
    struct index_pair one = index_pair_of(number, 0);
    struct index_pair second = index_pair_of(number, 1);
    (void)snprintf(out, INDEX_VALUE_BYTES,
                   "{\"n\":%d,\"p\":[{\"c\":%d,\"%s\":\"2026-01-01T%02d:00:00Z\"},"
                   "{\"c\":%d,\"%s\":\"2026-01-01T%02d:00:00+07:00\"}]}",
                   (int)number, (int)one.code, one.hour < 0 ? "x" : "t", (int)one.hour,
                   (int)second.code, second.hour < 0 ? "x" : "d", (int)second.hour + 7);
}

struct index_question {
    long code;
    long from; /* the first hour; -1: no bound, which includes a missing hour */
    bool descends;
};

/* Returns the hour at which a lookup must return the record with @number, or -2 for not at all. */
static inline long index_hour_of(long number, struct index_question question)
{
    long first = -2;
    for (long element = 0; number >= 0 && element < 2; element++) {
        struct index_pair pair = index_pair_of(number, element);
        if (pair.code == question.code && pair.hour >= question.from &&
            (first == -2 || (question.descends ? pair.hour > first : pair.hour < first))) {
            first = pair.hour;
        }
    }
    return first;
}

/* The revision varies the lookup. */
static inline struct index_question index_question_at(struct sr_view *view)
{
    int64_t revision = sr_view_revision(view);
    return (struct index_question){revision % INDEX_CODES, revision % 7 - 1, revision % 2 != 0};
}

/* Whether a lookup returns @count different records that match its question, in order. */
static inline bool index_returns(struct sr_view *view, const Strongroom__V1__IndexStatus *index,
                                 size_t count)
{
    const struct index_question question = index_question_at(view);
    char code[24];
    char start[48];
    char *values[] = {code};
    (void)snprintf(code, sizeof(code), "%ld", question.code);
    (void)snprintf(start, sizeof(start), "2026-01-01T%02ld:00:00+01:00", question.from + 1);
    Strongroom__V1__FindRequest request = STRONGROOM__V1__FIND_REQUEST__INIT;
    request.index = index->name;
    request.values = values;
    request.n_values = 1;
    request.start = question.from >= 0 ? start : request.start;
    request.descending = question.descends;
    request.limit = sr_view_revision(view) % 5;
    SR_AUTO_PTR(sr_message_free) Strongroom__V1__FindResponse *found = index_find(view, request);
    long previous = 0;
    for (size_t i = 0; i < found->n_kvs; i++) {
        long hour = index_hour_of(index_number_of(sr_bytes_from(found->kvs[i]->value)), question);
        if (hour == -2 || (i > 0 && (question.descends ? hour > previous : hour < previous))) {
            return false;
        }
        for (size_t k = 0; k < i; k++) {
            if (sr_bytes_equal(sr_bytes_from(found->kvs[k]->key),
                               sr_bytes_from(found->kvs[i]->key))) {
                return false;
            }
        }
        previous = hour;
    }
    return found->n_kvs == count;
}

/* ---- Scanning ---- */

/* Of an index that is being built, only the counts can be compared. */
static inline bool index_equals_scan(struct sr_view *view, const Strongroom__V1__IndexStatus *index)
{
    const struct sr_interval all = {SR_SMALLEST_KEY, SR_NO_END};
    bool is_ready = index->state == STRONGROOM__V1__INDEX_STATUS__STATE__READY;
    bool is_compound = index->n_fields > 1;
    size_t counts[2] = {0};
    size_t visible = 0;
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    sr_check(sr_scan_open(view, &all, INT64_MAX, NULL, &scan, NULL) == SR_OK);
    for (;;) {
        SR_AUTO(sr_buf_close) struct sr_buf value = {0};
        struct sr_bytes key;
        struct sr_version version;
        view->shows_hidden = true;
        int status = sr_scan_next(scan, &key, &version, NULL);
        view->shows_hidden = false;
        if (status != SR_OK ||
            (!is_ready && sr_bytes_compare(key, sr_bytes_from(index->position)) > 0)) {
            break;
        }
        if (!sr_index_matches(index, key)) {
            continue;
        }
        sr_check(sr_view_plain_value(view, key, &version, &value, NULL) == SR_OK);
        long number = index_number_of(sr_buf_bytes(&value));
        counts[number < 0]++;
        if (!is_ready || number < 0 || sr_view_hides(view, key) != NULL) {
            continue;
        }
        if (is_compound) {
            visible += index_hour_of(number, index_question_at(view)) != -2;
        } else if (!index_finds(view, index->name, key, number, ++visible % 2 == 0)) {
            return false;
        }
    }
    return counts[0] == sr_entries_count(view->store, index->id, SR_ENTRY_INDEXED) &&
           counts[1] == sr_entries_count(view->store, index->id, SR_ENTRY_SKIPPED) &&
           (!is_ready || (is_compound ? index_returns : index_lists)(view, index, visible));
}

static inline bool indexes_equal_scans(struct sr_store *store)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(store);
    for (size_t i = 0; i < state->n_indexes; i++) {
        SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
        sr_check(sr_view_open(store, &view, NULL) == SR_OK);
        if (state->indexes[i]->state <= STRONGROOM__V1__INDEX_STATUS__STATE__READY &&
            !sr_index_lists_conflicts(state->indexes[i]) &&
            !index_equals_scan(view, state->indexes[i])) {
            return false;
        }
    }
    return true;
}

#endif
