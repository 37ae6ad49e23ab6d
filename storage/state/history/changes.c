/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of a change feed, from which a consumer keeps a copy of some records. The store
 * already has its versions and markers (storage/mvcc/history/marker.h) in the order of their
 * revisions, so a feed is only a position in them:
 *
 *    list all records ──► read the events ──marker of a restored subject──► list its records
 *                               ▲──────────────────────────────────────────────────┘
 *
 * A feed reads the past, but must not return what a read would not return now. So it omits the
 * versions that are purged, and those of hidden and erased subjects. The invariant is that each
 * omission has a marker later in the feed, which makes the copy correct again: a purge or an
 * erasure removes what the version would have replaced, and a hidden subject is either erased, or
 * listed in full when it is restored.
 */
#include "storage/state/history/changes.h"

#include "proto/access_change.h"
#include "proto/key_pattern.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/events.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/history/feed_position.h"
#include "storage/state/history/selection.h"
#include "storage/state/history/versions.h"
#include "storage/state/range/response.h"

/* A page is read in one view, so this bounds how long it blocks its thread. */
#define PAGE_WORK  ((size_t)8 * SR_READ_BATCH_KEYS)

#define TYPE(name) STRONGROOM__V1__CHANGE__TYPE__##name

struct page {
    const Strongroom__V1__ChangesRequest *request;
    struct sr_interval interval;
    struct sr_view *view;
    struct sr_buf *body;
    struct sr_feed_position *position;
    struct sr_work work;
    int64_t left; /* how many more changes fit */
    /* The subject that was examined last, and the revision of its last erasure, or 0. */
    struct sr_buf subject;
    int64_t erased;
};

/* ---- Changes ---- */

static bool has_space(const struct page *page, const struct sr_version *version)
{
    return page->left > 0 &&
           sr_response_page_has_space(page->body->size, sr_version_plain_size(version));
}

/* Sets page->subject and page->erased for @key. Consecutive keys often have the same subject. */
static int examine_subject(struct page *page, struct sr_bytes key, struct sr_err *err)
{
    struct sr_bytes subject = sr_view_subject(page->view, key);
    if (sr_bytes_equal(subject, sr_buf_bytes(&page->subject))) {
        return SR_OK;
    }
    sr_buf_clear(&page->subject);
    sr_buf_append(&page->subject, subject.data, subject.size);
    page->erased = 0;
    sr_work_spend(&page->work, sr_key_weight(subject));
    return sr_view_marker_bound(page->view, SR_MARKER_ERASE, subject, INT64_MAX, &page->erased,
                                err);
}

/* Whether the subject of @key is hidden, or was erased at or after @revision. Even its deletes are
 * then omitted, because they have the keys of its records. examine_subject must have been called.
 */
static bool is_withheld(const struct page *page, struct sr_bytes key, int64_t revision)
{
    return page->erased >= revision || sr_view_hides(page->view, key) != NULL;
}

/* Adds a PUT or a DELETE at the place @revision, unless @version is purged or compacted. */
static int add_version(struct page *page, struct sr_bytes key, const struct sr_version *version,
                       int64_t revision, struct sr_err *err)
{
    Strongroom__V1__Change change = STRONGROOM__V1__CHANGE__INIT;
    change.type = version->tombstone ? TYPE(DELETE) : TYPE(PUT);
    change.revision = revision;
    change.time_ms = version->time_ms;
    change.key = sr_binary_from(key);
    sr_work_spend(&page->work, 2 * sr_key_weight(key));
    int status = sr_view_check_retained(page->view, key, version, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    size_t size = page->body->size;
    size_t item = sr_response_begin(page->body, SR_TAG_CHANGES_CHANGES);
    sr_message_append(page->body, &change.base);
    size_t content = sr_response_begin(page->body, SR_TAG_CHANGE_VERSION);
    status =
        sr_versions_append_fields(page->body, page->view, key, version, !version->tombstone, err);
    /* Its key was destroyed since the view was opened, so a later page has the erasure. */
    if (status == SR_NOT_FOUND) {
        page->body->size = size;
        return SR_OK;
    }
    SR_TRY(status);
    sr_response_end(page->body, content);
    sr_response_end(page->body, item);
    page->left--;
    return SR_OK;
}

/* Adds the change for the marker at @events, if it concerns the selected keys. After a RESTORE, the
 * position is that of the subject's listing. */
static int add_marker(struct page *page, const struct sr_events *events, struct sr_err *err)
{
    enum sr_marker_kind kind = sr_marker_kind_of(events->key);
    SR_AUTO(sr_buf_wipe) struct sr_buf name_bytes = {0};
    sr_marker_name(events->key, events->value, &name_bytes);
    struct sr_bytes name = sr_buf_bytes(&name_bytes);
    Strongroom__V1__Change change = STRONGROOM__V1__CHANGE__INIT;
    change.revision = events->version.mod_revision;
    change.time_ms = events->version.time_ms;
    bool is_wanted = false;
    if (kind == SR_MARKER_PURGE) {
        /* The purge of a hidden subject's record is reported, because a consumer may keep that
         * subject's history until it is erased. */
        SR_TRY(examine_subject(page, name, err));
        is_wanted = page->erased < change.revision &&
                    sr_selection_contains(&page->interval, page->request->pattern, name);
        change.type = TYPE(PURGE);
        change.key = sr_binary_from(name);
        change.before_revision = events->version.create_revision;
    } else {
        is_wanted = sr_selection_overlaps(&page->interval, page->request->pattern, name);
        change.type = kind == SR_MARKER_HIDE      ? TYPE(HIDE)
                      : kind == SR_MARKER_RESTORE ? TYPE(RESTORE)
                                                  : TYPE(ERASE);
        change.subject = sr_binary_from(name);
    }
    if (!is_wanted) {
        return SR_OK;
    }
    size_t item = sr_response_begin(page->body, SR_TAG_CHANGES_CHANGES);
    sr_message_append(page->body, &change.base);
    sr_response_end(page->body, item);
    page->left--;
    if (kind == SR_MARKER_RESTORE) {
        page->position->phase = SR_FEED_RESTORE;
        sr_buf_append(&page->position->next_key, name.data, name.size);
    }
    return SR_OK;
}

/* ---- Events ---- */

static bool wants_event(const void *arg, struct sr_bytes key)
{
    const struct page *page = arg;
    return sr_key_is_internal(key)
               ? sr_marker_kind_of(key) != SR_MARKER_NONE
               : sr_selection_contains(&page->interval, page->request->pattern, key);
}

static int add_event(struct page *page, const struct sr_events *events, struct sr_err *err)
{
    if (sr_key_is_internal(events->key)) {
        return add_marker(page, events, err);
    }
    int64_t revision = events->version.mod_revision;
    SR_TRY(examine_subject(page, events->key, err));
    return is_withheld(page, events->key, revision)
               ? SR_OK
               : add_version(page, events->key, &events->version, revision, err);
}

/* SR_OK: a listing follows. SR_AGAIN: the page is full. SR_NOT_FOUND: the view has no more events.
 */
static int read_events(struct page *page, struct sr_err *err)
{
    struct sr_feed_position *position = page->position;
    const struct sr_event_filter filter = {wants_event, page};
    SR_AUTO(sr_events_close) struct sr_events events = {0};
    sr_events_open(&events, page->view, position->revision, position->sub, &filter);
    while (position->phase == SR_FEED_EVENTS) {
        int status = sr_events_next(&events, &page->work, err);
        position->revision = events.revision;
        position->sub = events.sub;
        SR_TRY(status);
        if (!has_space(page, &events.version)) {
            position->sub = events.version.sub; /* the next page starts with this event */
            return SR_AGAIN;
        }
        SR_TRY(add_event(page, &events, err));
    }
    return SR_OK;
}

/* ---- Listings ---- */

/* Lists the records of @scan. SR_OK: the position has skipped a subject, and needs a new scan.
 * SR_AGAIN: the page is full. SR_NOT_FOUND: the listing is complete. */
static int list_scanned(struct page *page, struct sr_scan *scan, struct sr_err *err)
{
    struct sr_feed_position *position = page->position;
    while (page->work.left > 0) {
        struct sr_bytes key;
        struct sr_version version;
        /* The scan returns deleted and hidden keys too, so one step passes only purged ones. */
        SR_TRY(sr_scan_next(scan, &key, &version, err));
        sr_work_spend(&page->work, sr_key_weight(key));
        SR_TRY(examine_subject(page, key, err));
        /* Stepping through such a subject would put its keys into the position. */
        if (is_withheld(page, key, position->revision)) {
            sr_buf_clear(&position->next_key);
            sr_append_prefix_end(sr_buf_bytes(&page->subject), &position->next_key);
            return position->phase == SR_FEED_RESTORE ? SR_NOT_FOUND : SR_OK;
        }
        if (!version.tombstone && wants_event(page, key)) {
            if (!has_space(page, &version)) {
                return SR_AGAIN;
            }
            sr_work_spend_value(&page->work, &version);
            SR_TRY(add_version(page, key, &version, position->revision, err));
        }
        sr_buf_clear(&position->next_key);
        sr_buf_append(&position->next_key, key.data, key.size);
        sr_buf_append_u8(&position->next_key, 0);
    }
    return SR_AGAIN;
}

/* Continues the listing of the position. The results are those of list_scanned. */
static int list_records(struct page *page, struct sr_err *err)
{
    const struct sr_feed_position *position = page->position;
    /* The scan borrows its bounds, and the position changes while it is open. */
    SR_AUTO(sr_buf_wipe) struct sr_buf begin = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    sr_buf_append(&begin, position->next_key.data, position->next_key.size);
    struct sr_interval keys = {sr_buf_bytes(&begin), SR_NO_END};
    if (position->phase == SR_FEED_RESTORE) {
        sr_append_prefix_end(sr_view_subject(page->view, keys.begin), &end);
        keys.end = sr_buf_bytes(&end);
    }
    /* Only the request's interval is authorized, whatever key the position has. */
    if (!sr_interval_narrow(&keys, &page->interval)) {
        return SR_NOT_FOUND;
    }
    sr_work_spend(&page->work, sr_key_weight(keys.begin));
    SR_TRY(sr_scan_open(page->view, &keys, position->revision, NULL, &scan, err));
    sr_scan_include_deleted(scan);
    sr_scan_include_hidden(scan);
    return list_scanned(page, scan, err);
}

/* ---- Pages ---- */

/* SR_AGAIN: the page is full. SR_NOT_FOUND: the feed has reached the revision of the view. */
static int fill(struct page *page, struct sr_err *err)
{
    struct sr_feed_position *position = page->position;
    for (;;) {
        if (position->phase == SR_FEED_EVENTS) {
            SR_TRY(read_events(page, err));
        }
        int status = list_records(page, err);
        if (status != SR_NOT_FOUND) {
            SR_TRY(status);
            continue;
        }
        /* The marker of a restored subject is the only event of its revision. */
        position->phase = SR_FEED_EVENTS;
        position->revision++;
        position->sub = 0;
        sr_buf_clear(&position->next_key);
    }
}

int sr_changes_page(const Strongroom__V1__ChangesRequest *request, struct sr_view *view,
                    struct sr_buf *body, struct sr_err *err)
{
    if (*request->pattern != 0 && (!sr_key_pattern_is_valid(request->pattern) ||
                                   sr_pattern_check_no_claim(request->pattern) != NULL)) {
        return sr_reject(err, SR_API_EXPORT_PATTERN);
    }
    SR_AUTO(sr_feed_position_close) struct sr_feed_position position = {0};
    SR_TRY(sr_feed_position_open(request, view, &position, err));
    struct page page = {
        .request = request,
        .interval = {sr_bytes_from(request->key), sr_bytes_from(request->range_end)},
        .view = view,
        .body = body,
        .position = &position,
        .work = {.left = PAGE_WORK},
        .left = request->limit > 0 ? request->limit : INT64_MAX};
    int status = fill(&page, err);
    sr_buf_wipe(&page.subject);
    if (status != SR_AGAIN && status != SR_NOT_FOUND) {
        return status;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    sr_feed_position_pack(&position, request, view, &packed);
    Strongroom__V1__ChangesResponse rest = STRONGROOM__V1__CHANGES_RESPONSE__INIT;
    rest.position = sr_binary_from(sr_buf_bytes(&packed));
    rest.more = status == SR_AGAIN;
    rest.complete_revision = position.phase == SR_FEED_START ? 0 : position.revision - 1;
    rest.retained = sr_selection_is_retained(view, &page.interval, request->pattern);
    sr_message_append(body, &rest.base);
    return SR_OK;
}
