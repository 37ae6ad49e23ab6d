/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of an export. An erasure changes all revisions, so the pages of a Range can lack a
 * person's records, and do not show whose. A second call could not report that either, because an
 * erasure may be canceled in between. So a page names the subjects that it omits, from the same
 * view as its records.
 *
 * The page scans the keys at the export's revision, including those of hidden subjects. For each
 * key that matches the pattern, it takes the version that a receiver would have: the live one, or
 * for a deletion, the one that was live at since_revision. Then:
 *
 *    that version is erased     name the subject; a deletion would reveal the erased record's key
 *    the subject is hidden      name the subject
 *    otherwise                  write the record or the deletion, if it is after since_revision
 *
 * The records of a subject that was restored after since_revision count as changed, because the
 * receiver has dropped them. An erased subject may have no version left that would show it, so the
 * contents ERASURES and LATER_ERASURES scan the markers of erasures instead of the records.
 *
 * An erased version stays stored until a compaction passes the erasure, which is later than any
 * revision at which it was live. So while the revisions of the request are not compacted, no erased
 * subject can be missed. The node keeps nothing between pages.
 */
#include "storage/state/history/export.h"

#include "proto/access_change.h"
#include "proto/key_pattern.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/history/selection.h"
#include "storage/state/history/versions.h"
#include "storage/state/range/range.h"
#include "storage/state/range/response.h"

/* A page is read in one view, so this bounds how long it blocks its thread. */
#define PAGE_WORK ((size_t)4 * SR_READ_BATCH_KEYS)

struct page {
    const Strongroom__V1__ExportRequest *request;
    struct sr_view *view;
    struct sr_buf *body;
    struct sr_work work;
    int64_t revision;
    int64_t left; /* how many more records and deletions fit */
    /* The subjects that were named last. The keys of a subject are adjacent. */
    struct sr_buf hidden;
    struct sr_buf erased;
    /* The subject that was examined last, and whether it was restored after since_revision. */
    struct sr_buf examined;
    bool is_restored;
};

static void pack_bytes(struct sr_buf *body, enum sr_response_tag tag, struct sr_bytes bytes)
{
    size_t content = sr_response_begin(body, tag);
    sr_buf_append(body, bytes.data, bytes.size);
    sr_response_end(body, content);
}

/* Names @subject in the field @tag of an item, unless it is *@last. */
static void name_subject(struct page *page, enum sr_response_tag tag, struct sr_bytes subject,
                         uint32_t epoch, struct sr_buf *last)
{
    if (sr_bytes_equal(subject, sr_buf_bytes(last))) {
        return;
    }
    sr_buf_clear(last);
    sr_buf_append(last, subject.data, subject.size);
    size_t item = sr_response_begin(page->body, SR_TAG_EXPORT_ITEMS);
    size_t omitted = sr_response_begin(page->body, tag);
    pack_bytes(page->body, SR_TAG_OMITTED_SUBJECT, subject);
    sr_response_number(page->body, SR_TAG_OMITTED_EPOCH, epoch);
    sr_response_end(page->body, omitted);
    sr_response_end(page->body, item);
}

static void name_erased(struct page *page, struct sr_bytes key)
{
    name_subject(page, SR_TAG_ITEM_ERASED, sr_view_subject(page->view, key),
                 sr_view_erased_epoch(page->view, key), &page->erased);
}

static int pack_change(struct page *page, struct sr_bytes key, const struct sr_version *version,
                       struct sr_err *err)
{
    struct sr_buf *body = page->body;
    bool with_value = !version->tombstone &&
                      page->request->content == STRONGROOM__V1__EXPORT_REQUEST__CONTENT__VALUES;
    if (with_value) {
        sr_work_spend_value(&page->work, version);
    }
    size_t size = body->size;
    size_t item = sr_response_begin(body, SR_TAG_EXPORT_ITEMS);
    SR_TRY(sr_response_key_value(body,
                                 version->tombstone ? SR_TAG_ITEM_DELETION : SR_TAG_ITEM_RECORD,
                                 page->view, key, version, with_value, err));
    if (body->size == item) { /* its subject key was destroyed since the view was opened */
        body->size = size;
        name_erased(page, key);
        return SR_OK;
    }
    if (with_value && version->origin_ms != 0) {
        SR_AUTO(sr_buf_wipe) struct sr_buf author = {0};
        SR_TRY(sr_view_author(page->view, key, version, &author, err));
        sr_versions_append_origin(body, SR_TAG_ITEM_ORIGIN, version->origin_ms,
                                  sr_buf_bytes(&author));
    }
    sr_response_end(body, item);
    page->left--;
    return SR_OK;
}

/* Sets @ret to the live version that @version is, or that it has deleted since since_revision.
 * SR_NOT_FOUND: there is none, so the key is of no concern to the receiver. */
static int find_live(struct page *page, struct sr_bytes key, const struct sr_version *version,
                     struct sr_version *ret, struct sr_err *err)
{
    int64_t since = page->request->since_revision;
    if (!version->tombstone) {
        *ret = *version;
        if (page->revision >= sr_view_compact_revision(page->view)) {
            return SR_OK;
        }
        /* In retained history, omit a compacted version even if this node has not removed it yet.
         */
        sr_work_spend(&page->work, 2 * sr_key_weight(key));
        return sr_view_check_retained(page->view, key, version, err);
    }
    /* A tombstone after the revision is the scan's placeholder for a key that is created later. */
    if (since == 0 || version->mod_revision <= since || version->mod_revision > page->revision) {
        return SR_NOT_FOUND;
    }
    sr_work_spend(&page->work, sr_key_weight(key));
    /* If a purge has removed what was live then, the receiver may have it, and needs the deletion.
     */
    int64_t purged = since;
    SR_TRY(sr_view_purge_bound(page->view, key, &purged, err));
    if (purged > since) {
        int64_t erased = version->mod_revision - 1;
        SR_TRY(sr_view_marker_bound(page->view, SR_MARKER_ERASE, sr_view_subject(page->view, key),
                                    page->revision, &erased, err));
        *ret = *version;
        return erased >= version->mod_revision ? SR_NOT_FOUND : SR_OK;
    }
    SR_TRY(sr_view_get_any(page->view, key, since, ret, err));
    return ret->tombstone ? SR_NOT_FOUND : SR_OK;
}

/* Sets page->is_restored for the subject of @key. */
static int examine_subject(struct page *page, struct sr_bytes key, struct sr_err *err)
{
    struct sr_bytes subject = sr_view_subject(page->view, key);
    if (sr_bytes_equal(subject, sr_buf_bytes(&page->examined))) {
        return SR_OK;
    }
    sr_buf_clear(&page->examined);
    sr_buf_append(&page->examined, subject.data, subject.size);
    int64_t restored = page->request->since_revision;
    sr_work_spend(&page->work, sr_key_weight(subject));
    SR_TRY(sr_view_marker_bound(page->view, SR_MARKER_RESTORE, subject, page->revision, &restored,
                                err));
    page->is_restored = restored > page->request->since_revision;
    return SR_OK;
}

/* Exports @key, which has @version at the page's revision. */
static int export_key(struct page *page, struct sr_bytes key, const struct sr_version *version,
                      struct sr_err *err)
{
    const Strongroom__V1__ExportRequest *request = page->request;
    if (*request->pattern != 0 && sr_subject_size(request->pattern, key) == 0) {
        return SR_OK;
    }
    struct sr_version live;
    int status = find_live(page, key, version, &live, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    /* This comes first, because a subject can be erased, written again, and then hidden. Its
     * erasure must reach the receiver even if the second request is canceled. */
    status = sr_view_check_erased(page->view, key, &live,
                                  version->tombstone ? request->since_revision : page->revision,
                                  &page->work, err);
    if (status == SR_NOT_FOUND) {
        name_erased(page, key);
        return SR_OK;
    }
    SR_TRY(status);
    const struct sr_hidden_subject *hidden = sr_view_find_hidden(page->view, key);
    if (hidden != NULL) {
        name_subject(page, SR_TAG_ITEM_HIDDEN, hidden->prefix, 0, &page->hidden);
        return SR_OK;
    }
    if (request->content == STRONGROOM__V1__EXPORT_REQUEST__CONTENT__SUBJECTS) {
        return SR_OK;
    }
    if (version->mod_revision > request->since_revision) {
        return pack_change(page, key, version, err);
    }
    SR_TRY(examine_subject(page, key, err));
    return page->is_restored ? pack_change(page, key, version, err) : SR_OK;
}

/* SR_NOT_FOUND: @key has no version at the revision. */
static int export_single(struct page *page, struct sr_bytes key, struct sr_err *err)
{
    struct sr_version version;
    if (sr_key_is_internal(key) || page->request->after.len > 0) {
        return SR_OK;
    }
    SR_TRY(sr_view_get_any(page->view, key, page->revision, &version, err));
    SR_TRY(sr_view_check_purged(page->view, INT64_MAX, key, &version, err));
    return export_key(page, key, &version, err);
}

static int export_interval(struct page *page, const struct sr_interval *interval,
                           struct sr_err *err)
{
    struct sr_bytes after = sr_bytes_from(page->request->after);
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(page->view, interval, page->revision, after.size > 0 ? &after : NULL, &scan,
                        err));
    if (page->request->since_revision > 0) {
        sr_scan_include_deleted(scan);
    }
    bool with_values = page->request->content == STRONGROOM__V1__EXPORT_REQUEST__CONTENT__VALUES;
    size_t begin = page->body->size;
    SR_AUTO(sr_buf_wipe) struct sr_buf previous = {0};
    while (page->left > 0) {
        struct sr_bytes key;
        struct sr_version version;
        int status = sr_scan_step(scan, &page->work, &key, &version, err);
        if (status == SR_AGAIN) {
            break;
        }
        if (status != SR_OK) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
        if (with_values && !sr_response_page_has_space(page->body->size - begin,
                                                       sr_version_plain_size(&version))) {
            /* The scan has already passed this key, so its position would skip it. */
            pack_bytes(page->body, SR_TAG_EXPORT_NEXT_AFTER, sr_buf_bytes(&previous));
            return SR_OK;
        }
        sr_buf_clear(&previous);
        sr_buf_append(&previous, key.data, key.size);
        SR_TRY(export_key(page, key, &version, err));
    }
    pack_bytes(page->body, SR_TAG_EXPORT_NEXT_AFTER, sr_scan_position(scan));
    return SR_OK;
}

static bool wants_later_erasures(const struct page *page)
{
    return page->request->content == STRONGROOM__V1__EXPORT_REQUEST__CONTENT__LATER_ERASURES;
}

/* Names the subject of the erasure @marker if that concerns the export. Sets @subject in any case.
 */
static int export_erasure(struct page *page, const struct sr_interval *interval,
                          struct sr_bytes key, const struct sr_version *marker,
                          struct sr_buf *subject, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    bool is_later = marker->mod_revision > page->revision;
    bool is_in_period = wants_later_erasures(page)
                            ? is_later
                            : !is_later && marker->mod_revision > page->request->since_revision;
    SR_TRY(is_in_period ? sr_view_value(page->view, key, marker, &value, err) : SR_OK);
    sr_marker_name(key, sr_buf_bytes(&value), subject);
    if (is_in_period &&
        sr_selection_overlaps(interval, page->request->pattern, sr_buf_bytes(subject))) {
        name_erased(page, sr_buf_bytes(subject));
    }
    return SR_OK;
}

/* Scans the markers of erasures, which sort like their subjects. */
static int export_erasures(struct page *page, const struct sr_interval *interval,
                           struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf first = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf subject = {0};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes after = sr_bytes_from(page->request->after);
    /* The range can begin within a subject, whose marker then sorts before it. */
    struct sr_bytes enclosing = sr_view_subject(page->view, interval->begin);
    struct sr_bytes start = after.size > 0       ? after
                            : enclosing.size > 0 ? enclosing
                                                 : interval->begin;
    sr_marker_key(SR_MARKER_ERASE, start, &first);
    sr_append_prefix_end((struct sr_bytes){first.data, SR_MARKER_HEAD_BYTES}, &end);
    const struct sr_interval markers = {sr_buf_bytes(&first), sr_buf_bytes(&end)};
    SR_TRY(sr_scan_open(page->view, &markers,
                        wants_later_erasures(page) ? INT64_MAX : page->revision,
                        after.size > 0 ? &markers.begin : NULL, &scan, err));
    sr_scan_include_deleted(scan);
    sr_scan_include_internal(scan);
    for (;;) {
        struct sr_bytes key;
        struct sr_version marker;
        int status = sr_scan_next(scan, &key, &marker, err);
        if (status != SR_OK) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
        SR_TRY(export_erasure(page, interval, key, &marker, &subject, err));
        sr_work_spend(&page->work, 2 * sr_key_weight(key));
        struct sr_bytes name = sr_buf_bytes(&subject);
        bool is_inside = sr_interval_contains(interval, name);
        if (!is_inside && sr_bytes_compare(name, interval->begin) > 0) {
            return SR_OK;
        }
        /* The next page could not find its place after an abbreviated marker. */
        if (page->work.left == 0 && is_inside && key.size < SR_KEY_BYTES_MAX) {
            pack_bytes(page->body, SR_TAG_EXPORT_NEXT_AFTER, name);
            return SR_OK;
        }
    }
}

static int export_content(struct page *page, const struct sr_interval *interval, struct sr_err *err)
{
    if (page->request->content == STRONGROOM__V1__EXPORT_REQUEST__CONTENT__ERASURES ||
        wants_later_erasures(page)) {
        return export_erasures(page, interval, err);
    }
    if (sr_interval_is_single(interval)) {
        int status = export_single(page, interval->begin, err);
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    return sr_interval_is_empty(interval) ? SR_OK : export_interval(page, interval, err);
}

static enum sr_api_error check_request(const struct page *page, const struct sr_interval *interval)
{
    const Strongroom__V1__ExportRequest *request = page->request;
    if (request->since_revision < 0 || request->since_revision > page->revision) {
        return SR_API_REVISION_BOUNDS;
    }
    if (*request->pattern != 0 && (!sr_key_pattern_is_valid(request->pattern) ||
                                   sr_pattern_check_no_claim(request->pattern) != NULL)) {
        return SR_API_EXPORT_PATTERN;
    }
    /* Only the interval is authorized. */
    if (request->after.len > 0 && !sr_interval_contains(interval, sr_bytes_from(request->after))) {
        return SR_API_EXPORT_AFTER;
    }
    if (page->revision > sr_view_revision(page->view)) {
        return SR_API_FUTURE_REVISION;
    }
    if (sr_selection_lacks_revision(page->view, interval, request->pattern, page->revision)) {
        return SR_API_COMPACTED;
    }
    /* Retained history would not do here, because it lacks the deletions of purged records. And a
     * restore can hide or show subjects without a marker. */
    return request->since_revision > 0 &&
                   request->since_revision < sr_view_watch_revision(page->view)
               ? SR_API_SINCE_COMPACTED
               : SR_API_NONE;
}

int sr_export_page(const Strongroom__V1__ExportRequest *request, struct sr_view *view,
                   struct sr_buf *body, struct sr_err *err)
{
    struct sr_interval interval = {sr_bytes_from(request->key), sr_bytes_from(request->range_end)};
    struct page page = {.request = request,
                        .view = view,
                        .body = body,
                        .work = {.left = PAGE_WORK},
                        .revision =
                            request->revision != 0 ? request->revision : sr_view_revision(view),
                        .left = request->limit > 0 ? request->limit : INT64_MAX};
    SR_TRY(sr_reject(err, check_request(&page, &interval)));

    /* The view serves other reads afterward, which must not see hidden records. */
    view->shows_hidden = true;
    int status = export_content(&page, &interval, err);
    view->shows_hidden = false;
    sr_buf_wipe(&page.hidden);
    sr_buf_wipe(&page.erased);
    sr_buf_wipe(&page.examined);
    if (sr_view_compact_revision(view) > 0) {
        sr_response_number(body, SR_TAG_EXPORT_COMPACT_REVISION, sr_view_compact_revision(view));
    }
    sr_response_number(body, SR_TAG_EXPORT_EPOCH, view->state.subjects.epoch);
    return status;
}
