/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of the history of a key or an interval. The node keeps nothing between pages, so
 * the token has the position. It also has the first page's revision, so that later writes do not
 * appear. An erasure destroys the encryption key of a person's records, and so changes all
 * revisions. The token's key epoch lets a later page detect that.
 *
 * A page scans the keys, including deleted ones, and looks up the versions of each from newest to
 * oldest. The cost is one lookup for each put and two for each deletion, however long the history
 * of other keys is.
 *
 *    page token: the revision of the first page u64, the highest revision to list next u64,
 *                the key epoch of the first page u32, key
 *
 * A key's list ends with the version that was live at its own compact revision, because older ones
 * are removed at different times on different nodes. It also ends at an erased version, because
 * that erasure covers the older ones too. A deletion is listed only if it cannot be that of an
 * erased record.
 *
 * A key's own compact revision can be older than the store's if the policy or a legal hold retains
 * it.
 */
#include "storage/state/history/versions.h"

#include "proto/limits.h"
#include "proto/rejection.h"
#include "proto/shared.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/history/author.h"
#include "storage/state/range/range.h"
#include "storage/state/range/response.h"

/* The API promises this for a request without a limit (proto/history.proto). */
#define DEFAULT_LIMIT 100
/* A page is read in one view, so this bounds how long it blocks its thread, whatever the limit. */
#define PAGE_WORK ((size_t)4 * SR_READ_BATCH_KEYS)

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

/* Ends the page, so that the next one continues with the versions of @key up to @revision. Returns
 * SR_AGAIN, which stops all loops, and which sr_versions_list turns into SR_OK. */
static int end_page(const struct page *page, struct sr_bytes key, int64_t revision)
{
    size_t token = sr_response_begin(page->body, SR_TAG_HISTORY_NEXT_PAGE_TOKEN);
    sr_buf_append_u64(page->body, (uint64_t)page->revision);
    sr_buf_append_u64(page->body, (uint64_t)revision);
    sr_buf_append_u32(page->body, page->guard.key_epoch);
    sr_buf_append(page->body, key.data, key.size);
    sr_response_end(page->body, token);
    return SR_AGAIN;
}

/* Returns the size before compression and encryption, without reading the value. Encryption adds a
 * fixed number of bytes, so a version that is only encrypted needs no plain_size. */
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
    size_t content = sr_response_begin(body, SR_TAG_HISTORY_VERSIONS);
    SR_TRY(
        sr_response_key_value(body, SR_TAG_VERSION_KV, page->view, key, version, with_value, err));

    if (body->size == content) { /* erased since the view was opened */
        return SR_NOT_FOUND;
    }
    sr_response_number(body, SR_TAG_VERSION_DELETED, version->tombstone);
    sr_response_number(body, SR_TAG_VERSION_TIME_MS, (int64_t)version->time_ms);
    sr_response_number(body, SR_TAG_VERSION_SIZE, plain_size_of(version));
    if (page->authors != NULL) {
        SR_TRY(sr_author_pack(page->authors, page->view, version->mod_revision, &page->work, body,
                              err));
    }
    sr_response_end(body, content);
    return SR_OK;
}

/* Whether the deletion @tombstone may be listed. SR_NOT_FOUND: it may not. A tombstone is not
 * encrypted, but would reveal the key of an erased record. Only the version before it shows whether
 * that is so, and that version is gone if the deletion is compacted. */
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

/* Finds the newest version up to @revision. SR_NOT_FOUND: there is none that may be listed. A
 * listing without values decrypts nothing, so it would not notice an erasure without this check. */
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
    /* The lookups below find any key. So internal keys, and those that are hidden while they wait
     * for an erasure, must be excluded here. */
    int status =
        sr_view_hides(view, key) == NULL && !sr_key_is_internal(key) ? SR_OK : SR_NOT_FOUND;

    page->compacted = sr_view_compact_revision(view);
    SR_TRY(sr_key_compact_revision(view, page->retention, key, &page->compacted, err));
    while (status == SR_OK && revision > 0 && revision >= page->compacted) {
        struct sr_version version;
        size_t size = page->body->size;
        status = find_version(page, key, revision, view, &version, err);
        /* A full page ends only once another version is found, so that it gets no needless
         * token. */
        if (status == SR_OK && (page->left == 0 || page->work.left == 0)) {
            return end_page(page, key, revision);
        }
        if (status == SR_OK) {
            revision = version.mod_revision - 1;
            status = pack_version(page, key, &version, err);
            sr_work_spend_key(&page->work, key);
        }
        /* Remove the start of a version that could not be packed. */
        page->body->size = status == SR_OK ? page->body->size : size;
        /* A version takes up to two lookups, which are charged even if nothing was listed. */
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
            /* The scan has its own budget, because many keys may have nothing to list. The revision
             * 0 means that this key is finished. */
            return end_page(page, sr_scan_position(scan), 0);
        }
        if (status == SR_NOT_FOUND) {
            return SR_OK;
        }
        SR_TRY(status);
        SR_TRY(list_key(page, key, page->revision, err));
    }
}

static int list_page(struct page *page, const struct sr_interval *interval, bool resumes,
                     const struct sr_bytes *key, int64_t revision, struct sr_err *err)
{
    /* The scan starts after the token's key, so the remaining versions of that key come first. An
     * empty end selects a single key, which needs no scan. */
    if (resumes || interval->end.size == 0) {
        SR_TRY(list_key(page, *key, revision, err));
    }
    if (interval->end.size > 0 && !sr_interval_is_empty(interval)) {
        SR_TRY(list_keys(page, interval, resumes ? key : NULL, err));
    }
    return SR_OK;
}

int sr_versions_list(const Strongroom__V1__HistoryRequest *request, struct sr_view *view,
                     bool shows_authors, struct sr_buf *body, struct sr_err *err)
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

    /* Only the interval is authorized, so the token's key must be in it. The token needs no
     * signature: its other fields only select among readable versions, or decide whether an erasure
     * fails the listing. A revision beyond the view's would let later writes appear. */
    if (resumes && (token.failed || page.revision < 1 || page.revision > sr_view_revision(view) ||
                    revision > page.revision || !sr_interval_contains(&interval, key))) {
        return sr_reject(err, SR_API_PAGE_TOKEN);
    }
    /* A compaction since the first page may have removed versions that the listing still needs,
     * which would then be missing without notice. */
    if (sr_view_lacks_revision(view, page.revision)) {
        return sr_reject(err, SR_API_COMPACTED);
    }
    sr_view_guard(view, &page.guard);
    /* The guard detects erasures since the first page. Earlier pages cannot be taken back, so the
     * listing then fails, instead of returning only a part of a person's history. */
    if (resumes) {
        page.guard.key_epoch = key_epoch;
        page.guard.first_page = page.revision;
    }
    int status = list_page(&page, &interval, resumes, &key, revision, err);
    status = page.guard.is_disturbed ? sr_reject(err, SR_API_READ_ERASED) : status;
    /* The view outlives this call, and must not keep a pointer to the guard on the stack. */
    sr_view_guard(view, NULL);
    sr_read_guard_reset(&page.guard);
    /* From this, the client can see that a list may end because of a compaction, and not because
     * the key was created there. */
    if (sr_view_compact_revision(view) > 0) {
        sr_response_number(body, SR_TAG_HISTORY_COMPACT_REVISION, sr_view_compact_revision(view));
    }
    return status == SR_AGAIN ? SR_OK : status;
}
