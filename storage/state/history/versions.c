/* SPDX-License-Identifier: Apache-2.0
 *
 * Scans the keys, including deleted ones, and looks up the versions of each from newest to oldest.
 * The cost is one lookup for each version, however long the history of other keys is.
 *
 *    page token: the revision of the first page u64, the highest revision to list next u64,
 *                the key epoch of the first page u32, key
 *
 * A key's list ends with the version that was live at its own compact revision, because older ones
 * are removed at different times on different nodes. It also ends at an erased version. A deletion
 * is listed only if it cannot be that of an erased record.
 */
#include "storage/state/history/versions.h"

#include "proto/limits.h"
#include "proto/shared.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/history/author.h"
#include "storage/state/kv/range.h"
#include "storage/state/kv/response.h"

#define DEFAULT_LIMIT 100
#define PAGE_WORK     ((size_t)4 * SR_READ_BATCH_KEYS)

enum { RESPONSE_VERSIONS = 2, RESPONSE_NEXT_PAGE_TOKEN = 3, RESPONSE_COMPACT_REVISION = 4 };
enum { VERSION_KV = 1, VERSION_DELETED, VERSION_TIME_MS, VERSION_SIZE };

struct page {
    const Strongroom__V1__HistoryRequest *request;
    struct sr_view *view;
    struct sr_authors *authors; /* NULL: they are not shown */
    struct sr_buf *body;
    struct sr_work work;
    int64_t left;     /* how many more versions fit */
    int64_t revision; /* of the first page */
    struct sr_retention retention;
    int64_t compacted; /* the compact revision of the current key */
    struct sr_read_guard guard;
};

/* Ends the page, so that the next one continues with the versions of @key up to @revision. */
static int end_page(const struct page *page, struct sr_bytes key, int64_t revision)
{
    size_t token = sr_response_begin(page->body, SR_RESPONSE_BYTES(RESPONSE_NEXT_PAGE_TOKEN));
    sr_buf_append_u64(page->body, (uint64_t)page->revision);
    sr_buf_append_u64(page->body, (uint64_t)revision);
    sr_buf_append_u32(page->body, page->guard.key_epoch);
    sr_buf_append(page->body, key.data, key.size);
    sr_response_end(page->body, token);
    return SR_AGAIN;
}

static uint32_t plain_size_of(const struct sr_version *version)
{
    return version->plain_size > 0 ? version->plain_size
           : version->encrypted    ? version->value_size - (uint32_t)SR_SUBJECT_OVERHEAD_BYTES
                                   : version->value_size;
}

static int pack_version(struct page *page, struct sr_bytes key, const struct sr_version *version,
                        struct sr_err *err)
{
    struct sr_buf *body = page->body;
    bool with_value = page->request->with_values && !version->tombstone;
    page->left--;
    if (with_value) {
        sr_work_spend_value(&page->work, version);
    }
    size_t content = sr_response_begin(body, SR_RESPONSE_BYTES(RESPONSE_VERSIONS));
    SR_TRY(sr_response_key_value(body, SR_RESPONSE_BYTES(VERSION_KV), page->view, key, version,
                                 with_value, err));

    if (body->size == content) { /* erased since the view was opened */
        return SR_NOT_FOUND;
    }
    sr_response_number(body, SR_RESPONSE_NUMBER(VERSION_DELETED), version->tombstone);
    sr_response_number(body, SR_RESPONSE_NUMBER(VERSION_TIME_MS), (int64_t)version->time_ms);
    sr_response_number(body, SR_RESPONSE_NUMBER(VERSION_SIZE), plain_size_of(version));
    if (page->authors != NULL) {
        SR_TRY(sr_author_pack(page->authors, page->view, version->mod_revision, &page->work, body,
                              err));
    }
    sr_response_end(body, content);
    return SR_OK;
}

/* Whether the deletion @tombstone may be listed. SR_NOT_FOUND: it may not. */
static int check_deletion(struct page *page, struct sr_bytes key,
                          const struct sr_version *tombstone, struct sr_err *err)
{
    struct sr_view *view = page->view;
    struct sr_version deleted;

    if (tombstone->mod_revision <= page->compacted) {
        return SR_NOT_FOUND;
    }
    SR_TRY(sr_view_get_any(view, key, tombstone->mod_revision - 1, &deleted, err));
    return sr_view_check_erased(view, key, &deleted, deleted.mod_revision, &page->work, err);
}

static int find_version(struct page *page, struct sr_bytes key, int64_t revision,
                        struct sr_view *view, struct sr_version *version, struct sr_err *err)
{
    SR_TRY(sr_view_get_any(view, key, revision, version, err));
    return version->tombstone
               ? check_deletion(page, key, version, err)
               : sr_view_check_erased(view, key, version, version->mod_revision, &page->work, err);
}

/* Lists the versions of @key up to @revision. SR_AGAIN: the page is full. */
static int list_key(struct page *page, struct sr_bytes key, int64_t revision, struct sr_err *err)
{
    struct sr_view *view = page->view;
    int status =
        sr_view_hides(view, key) == NULL && !sr_key_is_internal(key) ? SR_OK : SR_NOT_FOUND;

    page->compacted = sr_view_compact_revision(view);
    SR_TRY(sr_key_compact_revision(view, page->retention, key, &page->compacted, err));
    while (status == SR_OK && revision > 0 && revision >= page->compacted) {
        struct sr_version version;
        size_t size = page->body->size;
        status = find_version(page, key, revision, view, &version, err);
        if (status == SR_OK && (page->left == 0 || page->work.left == 0)) {
            return end_page(page, key, revision);
        }
        if (status == SR_OK) {
            revision = version.mod_revision - 1;
            status = pack_version(page, key, &version, err);
            sr_work_spend_key(&page->work, key);
        }
        page->body->size = status == SR_OK ? page->body->size : size;
        sr_work_spend(&page->work, 2);
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Lists the keys of @interval, or those after @after if it is not NULL. */
static int list_keys(struct page *page, const struct sr_interval *interval,
                     const struct sr_bytes *after, struct sr_err *err)
{
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_work work = {.left = SR_READ_BATCH_KEYS};
    SR_TRY(sr_scan_open(page->view, interval, page->revision, after, &scan, err));

    sr_scan_include_deleted(scan);
    for (;;) {
        struct sr_bytes key;
        struct sr_version version;
        int status = sr_scan_step(scan, &work, &key, &version, err);
        if (status == SR_AGAIN) {
            return end_page(page, sr_scan_position(scan), 0);
        }
        if (status == SR_NOT_FOUND) {
            return SR_OK;
        }
        SR_TRY(status);
        SR_TRY(list_key(page, key, page->revision, err));
    }
}

static int reject(enum sr_api_error error, enum sr_api_error *ret_error, struct sr_err *err)
{
    *ret_error = error;
    return sr_err_set(err, SR_INVALID, "%s", sr_api_error_text(error));
}

static int list_page(struct page *page, const struct sr_interval *interval, bool resumes,
                     const struct sr_bytes *key, int64_t revision, struct sr_err *err)
{
    if (resumes || interval->end.size == 0) {
        SR_TRY(list_key(page, *key, revision, err));
    }
    if (interval->end.size > 0 && !sr_interval_is_empty(interval)) {
        SR_TRY(list_keys(page, interval, resumes ? key : NULL, err));
    }
    return SR_OK;
}

int sr_versions_list(const Strongroom__V1__HistoryRequest *request, struct sr_view *view,
                     bool shows_authors, struct sr_buf *body, enum sr_api_error *ret_error,
                     struct sr_err *err)
{
    struct sr_interval interval = {sr_bytes_from(request->key), sr_bytes_from(request->range_end)};
    struct sr_reader token = sr_reader_of(request->page_token.data, request->page_token.len);
    bool resumes = request->page_token.len > 0;
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    SR_AUTO(sr_authors_close) struct sr_authors authors = {0};
    struct page page = {.request = request,
                        .retention = retention,
                        .view = view,
                        .authors = shows_authors ? &authors : NULL,
                        .body = body,
                        .work = {.left = PAGE_WORK},
                        .left = request->limit > 0 ? request->limit : DEFAULT_LIMIT,
                        .revision =
                            resumes ? (int64_t)sr_read_u64(&token) : sr_view_revision(view)};
    int64_t revision = resumes ? (int64_t)sr_read_u64(&token) : page.revision;
    uint32_t key_epoch = resumes ? sr_read_u32(&token) : 0;
    struct sr_bytes key = resumes ? sr_read_bytes(&token, sr_reader_left(&token)) : interval.begin;

    /* Only the interval is authorized, so the token's key must be in it. */
    if (resumes && (token.failed || page.revision < 1 || page.revision > sr_view_revision(view) ||
                    revision > page.revision || !sr_interval_contains(&interval, key))) {
        return reject(SR_API_PAGE_TOKEN, ret_error, err);
    }
    if (sr_view_lacks_revision(view, page.revision)) {
        return reject(SR_API_COMPACTED, ret_error, err);
    }
    sr_view_guard(view, &page.guard);
    if (resumes) {
        page.guard.key_epoch = key_epoch;
        page.guard.first_page = page.revision;
    }
    int status = list_page(&page, &interval, resumes, &key, revision, err);
    status = page.guard.is_disturbed ? reject(SR_API_READ_ERASED, ret_error, err) : status;
    sr_view_guard(view, NULL);
    sr_read_guard_reset(&page.guard);
    if (sr_view_compact_revision(view) > 0) {
        sr_response_number(body, SR_RESPONSE_NUMBER(RESPONSE_COMPACT_REVISION),
                           sr_view_compact_revision(view));
    }
    return status == SR_AGAIN ? SR_OK : status;
}
