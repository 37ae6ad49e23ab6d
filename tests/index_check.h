/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares indexes of the field `n` with a scan of the records, for unit tests and the simulator.
 * It does not use the extractor: a record has an entry if its value begins with {"n":NUMBER.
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
    if (request.match_case != STRONGROOM__V1__FIND_REQUEST__MATCH_VALUE) {
        request.match_case = STRONGROOM__V1__FIND_REQUEST__MATCH_ALL;
        request.all = true;
    }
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
    request.match_case = STRONGROOM__V1__FIND_REQUEST__MATCH_VALUE;
    request.value = text;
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

/* Of an index that is being built, only the counts can be compared. */
static inline bool index_equals_scan(struct sr_view *view, const Strongroom__V1__IndexStatus *index)
{
    const struct sr_interval all = {SR_SMALLEST_KEY, SR_NO_END};
    bool is_ready = index->state == STRONGROOM__V1__INDEX_STATUS__STATE__READY;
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
        if (is_ready && number >= 0 && sr_view_hides(view, key) == NULL &&
            !index_finds(view, index->name, key, number, ++visible % 2 == 0)) {
            return false;
        }
    }
    return counts[0] == sr_entries_count(view->store, index->id, SR_ENTRY_INDEXED) &&
           counts[1] == sr_entries_count(view->store, index->id, SR_ENTRY_SKIPPED) &&
           (!is_ready || index_lists(view, index, visible));
}

static inline bool indexes_equal_scans(struct sr_store *store)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(store);
    for (size_t i = 0; i < state->n_indexes; i++) {
        SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
        sr_check(sr_view_open(store, &view, NULL) == SR_OK);
        if (state->indexes[i]->state <= STRONGROOM__V1__INDEX_STATUS__STATE__READY &&
            !index_equals_scan(view, state->indexes[i])) {
            return false;
        }
    }
    return true;
}

#endif
