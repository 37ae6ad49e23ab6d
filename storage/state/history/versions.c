/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of the history of a key or an interval. The node keeps nothing between pages, so
 * the token has the position. It also has the first page's revision, so that later writes do not
 * appear. An erasure destroys the encryption key of a person's records, and so changes all
 * revisions. The token's key epoch lets a later page detect that.
 *
 * A page scans the keys, including deleted ones, and looks up the versions of each. From newest to
 * oldest, the cost is one lookup for each put and two for each deletion, however long the history
 * of other keys is. A view finds only the newest version up to a revision, so the other order needs
 * a bisection for each version. So does the time bound at which a key's list starts.
 *
 *    page token: the revision of the first page u64, the revision to list next u64,
 *                the key epoch of the first page u32, the selection, key
 *    selection:  min_revision u64, max_revision u64, min_time_ms u64, max_time_ms u64,
 *                flags u8 (1: oldest_first, 2: with_previous)
 *
 * A key's oldest listed version is the one that was live at its own compact revision, because older
 * ones are removed at different times on different nodes. Erased versions are not listed. They are
 * always a key's oldest, because an erasure covers all earlier ones. A deletion is listed only if
 * it cannot be that of an erased record.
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
#include "storage/mvcc/version_author.h"
#include "storage/state/pending/pending_purge.h"
#include "storage/state/range/range.h"
#include "storage/state/range/response.h"

/* The API promises this for a request without a limit (proto/history.proto). */
#define DEFAULT_LIMIT 100
/* A page is read in one view, so this bounds how long it blocks its thread, whatever the limit. */
#define PAGE_WORK       ((size_t)4 * SR_READ_BATCH_KEYS)
#define SELECTION_BYTES (4 * 8 + 1)

struct page {
    const Strongroom__V1__HistoryRequest *request;
    struct sr_view *view;
    struct sr_buf *body;
    struct sr_work work;
    int64_t left;         /* how many more versions fit */
    size_t version_bytes; /* of the versions that are in the body */
    int64_t revision;     /* of the first page */
    struct sr_retention retention;
    int64_t compacted;    /* the compact revision of the current key */
    int64_t min_revision; /* of the current key, which with_previous can lower */
    struct sr_read_guard guard;
    struct sr_bytes hidden; /* the subject that was named last, borrowed from the view */
    uint8_t selection[SELECTION_BYTES];
    /* The inclusive upper bounds, also if the request has none. */
    int64_t max_revision;
    uint64_t max_time_ms;
};

/* Where the list of a key starts, if not at the revision that a token names. */
#define FROM_START (-1)

/* Ends the page, so that the next one continues with the versions of @key from @revision. Returns
 * SR_AGAIN, which stops all loops, and which sr_versions_list turns into SR_OK. */
static int end_page(const struct page *page, struct sr_bytes key, int64_t revision)
{
    size_t token = sr_response_begin(page->body, SR_TAG_HISTORY_NEXT_PAGE_TOKEN);
    sr_buf_append_u64(page->body, (uint64_t)page->revision);
    sr_buf_append_u64(page->body, (uint64_t)revision);
    sr_buf_append_u32(page->body, page->guard.key_epoch);
    sr_buf_append(page->body, page->selection, sizeof(page->selection));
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

static void append_text(struct sr_buf *body, enum sr_response_tag tag, struct sr_bytes text)
{
    if (text.size > 0) {
        size_t content = sr_response_begin(body, tag);
        sr_buf_append(body, text.data, text.size);
        sr_response_end(body, content);
    }
}

void sr_versions_append_origin(struct sr_buf *body, enum sr_response_tag tag, uint64_t origin_ms,
                               struct sr_bytes author)
{
    struct sr_version_author fields = sr_version_author_unpack(author);
    size_t origin = sr_response_begin(body, tag);
    sr_response_number(body, SR_TAG_ORIGIN_TIME_MS, (int64_t)origin_ms);
    append_text(body, SR_TAG_ORIGIN_AUTHOR, fields.origin_name);
    append_text(body, SR_TAG_ORIGIN_ON_BEHALF_OF, fields.origin_on_behalf_of);
    append_text(body, SR_TAG_ORIGIN_PURPOSE, fields.origin_purpose);
    sr_response_end(body, origin);
}

static void append_author(struct sr_buf *body, struct sr_bytes author, uint64_t origin_ms)
{
    struct sr_version_author fields = sr_version_author_unpack(author);
    append_text(body, SR_TAG_VERSION_AUTHOR, fields.name);
    append_text(body, SR_TAG_VERSION_ON_BEHALF_OF, fields.on_behalf_of);
    append_text(body, SR_TAG_VERSION_PURPOSE, fields.purpose);
    sr_response_number(body, SR_TAG_VERSION_END_USER_VERIFIED, fields.is_end_user_verified);
    if (origin_ms != 0) {
        sr_versions_append_origin(body, SR_TAG_VERSION_ORIGIN, origin_ms, author);
    }
}

int sr_versions_append_fields(struct sr_buf *body, struct sr_view *view, struct sr_bytes key,
                              const struct sr_version *version, bool with_value, struct sr_err *err)
{
    size_t content = body->size;
    SR_TRY(sr_response_key_value(body, SR_TAG_VERSION_KV, view, key, version, with_value, err));

    if (body->size == content) { /* erased since the view was opened */
        return SR_NOT_FOUND;
    }
    sr_response_number(body, SR_TAG_VERSION_DELETED, version->tombstone);
    sr_response_number(body, SR_TAG_VERSION_TIME_MS, (int64_t)version->time_ms);
    sr_response_number(body, SR_TAG_VERSION_SIZE, plain_size_of(version));
    SR_AUTO(sr_buf_wipe) struct sr_buf author = {0};
    SR_TRY(sr_view_author(view, key, version, &author, err));
    append_author(body, sr_buf_bytes(&author), version->origin_ms);
    return SR_OK;
}

static int pack_version(struct page *page, struct sr_bytes key, const struct sr_version *version,
                        struct sr_err *err)
{
    struct sr_buf *body = page->body;
    bool with_value = page->request->with_values && !version->tombstone;
    page->left--;
    if (with_value) {
        sr_work_spend_value(&page->work, version);
    } else if (version->author_size > 0) {
        /* The author is decrypted together with the stored value. */
        sr_work_spend(&page->work, version->value_size / 1024);
    }
    size_t content = sr_response_begin(body, SR_TAG_HISTORY_VERSIONS);
    SR_TRY(sr_versions_append_fields(body, page->view, key, version, with_value, err));
    if (page->request->with_previous && page->compacted > 0) {
        sr_response_number(body, SR_TAG_VERSION_COMPACT_REVISION, page->compacted);
    }
    if (page->request->with_previous &&
        sr_pending_purge_covers(page->retention.policy, key, version)) {
        sr_response_number(body, SR_TAG_VERSION_PURGE_PENDING, 1);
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

/* Whether @version may be listed. SR_NOT_FOUND: it may not. A listing without values decrypts
 * nothing, so it would not notice an erasure without this check. */
static int check_version(struct page *page, struct sr_bytes key, const struct sr_version *version,
                         struct sr_err *err)
{
    return version->tombstone ? check_deletion(page, key, version, err)
                              : sr_view_check_erased(page->view, key, version,
                                                     version->mod_revision, &page->work, err);
}

static bool has_space(const struct page *page, const struct sr_version *version)
{
    size_t size = page->request->with_values ? sr_version_plain_size(version) : 0;
    return page->left > 0 && sr_response_page_has_space(page->version_bytes, size);
}

/* Lists @version. SR_NOT_FOUND: it is erased. SR_AGAIN: the page is full, and the next one starts
 * with it. */
static int list_version(struct page *page, struct sr_bytes key, const struct sr_version *version,
                        struct sr_err *err)
{
    size_t size = page->body->size;
    int status = check_version(page, key, version, err);
    /* A full page ends only once another version is found, so that it gets no needless token. */
    if (status == SR_OK && !has_space(page, version)) {
        return end_page(page, key, version->mod_revision);
    }
    if (status == SR_OK) {
        status = pack_version(page, key, version, err);
        sr_work_spend_key(&page->work, key);
    }
    /* Remove the start of a version that could not be packed. */
    page->body->size = status == SR_OK ? page->body->size : size;
    page->version_bytes += page->body->size - size;
    /* A version takes up to two lookups, which are charged even if nothing was listed. */
    sr_work_spend(&page->work, 2);
    return status;
}

/* Sets @ret to the lowest revision of a version of @key that compaction has left. */
static int find_lowest(struct page *page, struct sr_bytes key, int64_t *ret, struct sr_err *err)
{
    struct sr_version live;
    page->compacted = sr_view_compact_revision(page->view);
    SR_TRY(sr_key_compact_revision(page->view, page->retention, key, &page->compacted, err));
    *ret = 1;
    if (page->compacted <= 0) {
        return SR_OK;
    }
    int status = sr_view_get_any(page->view, key, page->compacted, &live, err);
    sr_work_spend(&page->work, sr_key_weight(key));
    *ret = status == SR_OK && !live.tombstone ? live.mod_revision : page->compacted + 1;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Sets @ret to a revision up to max_revision that separates the versions of @key that were
 * committed by @time_ms from the later ones. Commit times never decrease, so this bisects. Stepping
 * through the versions would make a short period of a long history cost as much as all of it. */
static int find_time(struct page *page, struct sr_bytes key, uint64_t time_ms, int64_t *ret,
                     struct sr_err *err)
{
    int64_t low = 0;
    int64_t high = page->max_revision;
    /* The first two probes decide the common cases: no later version, or only one. */
    for (int probes = 0; low < high; probes++) {
        int64_t at = probes < 2 ? high : high - (high - low) / 2;
        struct sr_version version;
        int status = sr_view_get_any(page->view, key, at, &version, err);
        SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
        sr_work_spend(&page->work, sr_key_weight(key));
        if (status == SR_OK && version.time_ms > time_ms) {
            high = version.mod_revision - 1;
        } else {
            low = at;
        }
    }
    *ret = low;
    return SR_OK;
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static bool is_within_bounds(const struct page *page, const struct sr_version *version)
{
    return version->mod_revision >= page->min_revision &&
           version->mod_revision <= page->max_revision &&
           version->time_ms >= page->request->min_time_ms && version->time_ms <= page->max_time_ms;
}

/* Both orders handle the first version that they find even if the search has used up the work.
 * Otherwise, a page for a very long key could end where it began. */
static int list_newest_first(struct page *page, struct sr_bytes key, int64_t revision,
                             int64_t lowest, struct sr_err *err)
{
    if (revision == FROM_START) {
        revision = page->max_revision;
        if (page->request->max_time_ms != 0) {
            SR_TRY(find_time(page, key, page->max_time_ms, &revision, err));
        }
    }
    for (bool is_first = true; revision >= lowest; is_first = false) {
        struct sr_version version;
        SR_TRY(sr_view_get_any(page->view, key, revision, &version, err));
        if (version.mod_revision < lowest || !is_within_bounds(page, &version)) {
            break;
        }
        if (!is_first && page->work.left == 0) {
            return end_page(page, key, version.mod_revision);
        }
        /* An erased version ends the list, since all older ones are erased too. */
        SR_TRY(list_version(page, key, &version, err));
        revision = version.mod_revision - 1;
    }
    return SR_OK;
}

static int list_oldest_first(struct page *page, struct sr_bytes key, int64_t revision,
                             int64_t lowest, struct sr_err *err)
{
    if (revision == FROM_START) {
        int64_t too_early = 0;
        if (page->request->min_time_ms != 0) {
            SR_TRY(find_time(page, key, page->request->min_time_ms - 1, &too_early, err));
        }
        revision = larger(larger(lowest, page->min_revision), too_early + 1);
    } else if (revision < lowest) {
        /* The token's version was compacted since the previous page. In the other order, that only
         * ends the list earlier. Here it would leave a gap that the client cannot see. */
        return sr_reject(err, SR_API_COMPACTED);
    }
    for (bool is_first = true; revision <= page->max_revision; is_first = false) {
        struct sr_version version;
        SR_TRY(sr_view_get_oldest(page->view, key, revision, &page->work, &version, err));
        if (version.mod_revision == 0 || !is_within_bounds(page, &version)) {
            break;
        }
        if (!is_first && page->work.left == 0) {
            return end_page(page, key, version.mod_revision);
        }
        /* An erased version is skipped, since its subject may have been written again. */
        int status = list_version(page, key, &version, err);
        SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
        revision = version.mod_revision + 1;
    }
    return SR_OK;
}

/* Sets page->min_revision for @key. With with_previous, it includes the value that the key's first
 * version within the revision bounds has replaced, if there are both. */
static int find_min_revision(struct page *page, struct sr_bytes key, struct sr_err *err)
{
    page->min_revision = page->request->min_revision;
    if (!page->request->with_previous || page->min_revision <= 1) {
        return SR_OK;
    }
    struct sr_version version = {0};
    sr_work_spend(&page->work, 2 * sr_key_weight(key));
    int status = sr_view_get_any(page->view, key, page->max_revision, &version, err);
    if (status == SR_OK && version.mod_revision >= page->min_revision) {
        status = sr_view_get_any(page->view, key, page->min_revision - 1, &version, err);
        if (status == SR_OK && !version.tombstone) {
            page->min_revision = version.mod_revision;
        }
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Lists the versions of @key from @revision, which may be FROM_START, or 0 if none is left.
 * SR_AGAIN: the page is full. */
static int list_key(struct page *page, struct sr_bytes key, int64_t revision, struct sr_err *err)
{
    /* The lookups below find any key. So internal keys, and those that are hidden while they wait
     * for an erasure, must be excluded here. */
    if (sr_view_hides(page->view, key) != NULL || sr_key_is_internal(key) || revision == 0) {
        return SR_OK;
    }
    int64_t lowest;
    SR_TRY(find_lowest(page, key, &lowest, err));
    SR_TRY(find_min_revision(page, key, err));
    int status = page->request->oldest_first ? list_oldest_first(page, key, revision, lowest, err)
                                             : list_newest_first(page, key, revision, lowest, err);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Shows a client that undoes changes that the page omits those of @subject. A separate call could
 * not, because the erasure may be canceled in between. The keys of a subject are adjacent. */
static void name_hidden(struct page *page, struct sr_bytes subject)
{
    if (page->request->with_previous && !sr_bytes_equal(subject, page->hidden)) {
        page->hidden = subject;
        append_text(page->body, SR_TAG_HISTORY_HIDDEN_SUBJECTS, subject);
    }
}

/* Lists the keys of @interval, or those after @after if it is not NULL. */
static int list_keys(struct page *page, const struct sr_interval *interval,
                     const struct sr_bytes *after, struct sr_err *err)
{
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_work work = {.left = SR_READ_BATCH_KEYS};
    SR_TRY(sr_scan_open(page->view, interval, page->revision, after, &scan, err));

    sr_scan_include_deleted(scan);
    sr_scan_include_hidden(scan);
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
        const struct sr_hidden_subject *hidden = sr_view_hides(page->view, key);
        /* The scan has found the key's newest version, so an unchanged key needs no lookup. */
        if (version.mod_revision < page->request->min_revision) {
            continue;
        }
        if (hidden != NULL) {
            name_hidden(page, hidden->prefix);
            continue;
        }
        SR_TRY(list_key(page, key, FROM_START, err));
        /* The searches cost work even for a key that has no version within the bounds. */
        if (page->work.left == 0) {
            return end_page(page, key, 0);
        }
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

/* Checks the bounds and the order of the request, and copies them to @page. */
static int select_versions(struct page *page, struct sr_err *err)
{
    const Strongroom__V1__HistoryRequest *request = page->request;
    int64_t max_revision = request->max_revision != 0 ? request->max_revision : INT64_MAX;
    page->max_revision = max_revision < page->revision ? max_revision : page->revision;
    page->max_time_ms = request->max_time_ms != 0 ? request->max_time_ms : UINT64_MAX;
    if (request->min_revision < 0 || request->min_revision > max_revision) {
        return sr_reject(err, SR_API_REVISION_BOUNDS);
    }
    if (request->min_time_ms > page->max_time_ms) {
        return sr_reject(err, SR_API_TIME_BOUNDS);
    }
    sr_put_u64(page->selection, (uint64_t)request->min_revision);
    sr_put_u64(page->selection + 8, (uint64_t)request->max_revision);
    sr_put_u64(page->selection + 16, request->min_time_ms);
    sr_put_u64(page->selection + 24, request->max_time_ms);
    page->selection[32] =
        (uint8_t)((request->oldest_first ? 1 : 0) | (request->with_previous ? 2 : 0));
    return SR_OK;
}

int sr_versions_list(const Strongroom__V1__HistoryRequest *request, struct sr_view *view,
                     struct sr_buf *body, struct sr_err *err)
{
    struct sr_interval interval = {sr_bytes_from(request->key), sr_bytes_from(request->range_end)};
    struct sr_reader token = sr_reader_of(request->page_token.data, request->page_token.len);
    bool resumes = request->page_token.len > 0;
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    struct page page = {.request = request,
                        .retention = retention,
                        .view = view,
                        .body = body,
                        .work = {.left = PAGE_WORK},
                        .left = request->limit > 0 ? request->limit : DEFAULT_LIMIT,
                        .revision =
                            resumes ? (int64_t)sr_read_u64(&token) : sr_view_revision(view)};
    int64_t revision = resumes ? (int64_t)sr_read_u64(&token) : FROM_START;
    uint32_t key_epoch = resumes ? sr_read_u32(&token) : 0;
    struct sr_bytes selection =
        resumes ? sr_read_bytes(&token, SELECTION_BYTES) : (struct sr_bytes){0};
    struct sr_bytes key = resumes ? sr_read_bytes(&token, sr_reader_left(&token)) : interval.begin;

    SR_TRY(select_versions(&page, err));
    /* Only the interval is authorized, so the token's key must be in it. The token needs no
     * signature: its other fields only select among readable versions, or decide whether an erasure
     * fails the listing. A revision beyond the view's would let later writes appear. Under another
     * selection, the position would skip or repeat versions. */
    if (resumes &&
        (token.failed || page.revision < 1 || page.revision > sr_view_revision(view) ||
         revision < 0 || revision > page.revision || !sr_interval_contains(&interval, key) ||
         !sr_bytes_equal(selection, (struct sr_bytes){page.selection, SELECTION_BYTES}))) {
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
