/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subjects whose retention period has passed. A subject is a person whose records share a
 * key prefix, and its period starts at the last put or delete of any of them. The listing therefore
 * scans the keys, including deleted ones, and skips the rest of a subject at its first recent
 * write. The work of a page is bounded, so a page can end within a subject, or list none.
 * An imported version counts with the time of its origin.
 * A subject with a retain-until date (retain_until.h) is due after that day, whatever its writes.
 *
 * Keys name people, so their buffers are wiped.
 *
 *    page token: the last write so far of the subject that has the next key u64, the next key
 */
#include "storage/state/erasure/due.h"

#include "base/check.h"
#include "base/rfc3339.h"
#include "proto/access_change.h"
#include "proto/erasure.pb-c.h"
#include "proto/internal_key.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "proto/subject.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/erasure/retain_until.h"

/* The work of opening a scan. Each step opens one, so it is charged even for a subject of which no
 * key is read. A page would otherwise pass such subjects too cheaply. */
#define SEEK_WORK 4

struct page {
    struct sr_view *view;
    const struct sr_policy *policy;
    uint64_t now_ms;
    struct sr_buf *body;
    struct sr_work work;
    struct sr_buf *next; /* the first key that is not examined yet */
    /* The last write so far of the subject that has `next`. */
    uint64_t last_write_ms;
};

/* Raises @last_write_ms to the last write of @key, whose newest version is @version. */
static int note_write(struct sr_view *view, struct sr_bytes key, struct sr_version version,
                      uint64_t *last_write_ms, struct sr_err *err)
{
    /* A compacted deletion does not count, because other members may have removed it already. */
    int status = version.tombstone ? sr_view_check_retained(view, key, &version, err) : SR_OK;
    if (status == SR_OK && sr_version_written_ms(&version) > *last_write_ms) {
        *last_write_ms = sr_version_written_ms(&version);
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Like note_write, for the revision. */
static int note_revision(struct sr_view *view, struct sr_bytes key, struct sr_version version,
                         int64_t *revision, struct sr_err *err)
{
    if (version.mod_revision <= *revision) {
        return SR_OK;
    }
    int status = version.tombstone ? sr_view_check_retained(view, key, &version, err) : SR_OK;
    if (status == SR_OK) {
        *revision = version.mod_revision;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_due_find_last_write(struct sr_view *view, const struct sr_interval *keys, size_t weight_max,
                           struct sr_last_write *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes key;
    struct sr_version version;
    int64_t erased;
    size_t weight = 0;
    *ret = (struct sr_last_write){0};
    SR_TRY(sr_view_last_purge(view, keys->begin, INT64_MAX, &erased, err));
    SR_TRY(sr_scan_open(view, keys, INT64_MAX, NULL, &scan, err));
    /* A delete before the compact revision may be retained, and then counts. note_write skips the
     * others, which only some members still store. */
    sr_scan_include_compacted(scan);
    int status = SR_OK;
    while ((status = sr_scan_next(scan, &key, &version, err)) == SR_OK) {
        /* Tombstones have no weight for the same reason: only some members would give up. */
        weight += version.tombstone ? 0 : sr_key_weight(key);
        if (weight > weight_max) {
            *ret = (struct sr_last_write){.time_ms = SR_LAST_WRITE_UNKNOWN};
            return SR_OK;
        }
        SR_TRY(note_revision(view, key, version, &ret->revision, err));
        /* The deletes of an earlier erasure are not writes of the subject. */
        if (sr_version_written_ms(&version) > ret->time_ms &&
            (!version.tombstone || version.mod_revision > erased)) {
            SR_TRY(note_write(view, key, version, &ret->time_ms, err));
        }
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* An erasure removes all records of @subject, so a rule counts even if it matches only some of
 * them. sr_record_period, in contrast, needs a rule that matches the given key or prefix itself. */
uint64_t sr_subject_period(const struct sr_policy *policy, struct sr_bytes subject)
{
    uint64_t period_ms = 0;
    for (unsigned i = 0; policy != NULL && i < policy->storage.retention_count; i++) {
        const struct sr_retention_rule *rule = &policy->storage.retention[i];
        if (rule->period_ms > period_ms &&
            sr_key_patterns_overlap(sr_bytes_of(rule->keys), subject)) {
            period_ms = rule->period_ms;
        }
    }
    return period_ms;
}

uint64_t sr_record_period(const struct sr_policy *policy, struct sr_bytes key)
{
    uint64_t period_ms = 0;
    for (unsigned i = 0; policy != NULL && i < policy->storage.retention_count; i++) {
        const struct sr_retention_rule *rule = &policy->storage.retention[i];
        if (rule->period_ms > period_ms && sr_subject_size(rule->keys, key) > 0) {
            period_ms = rule->period_ms;
        }
    }
    return period_ms;
}

uint64_t sr_due_period(const struct sr_policy *policy, struct sr_bytes subject)
{
    return sr_record_period(policy, subject) > 0 ? sr_subject_period(policy, subject) : 0;
}

struct sr_period_end sr_period_end_of(uint64_t period_ms, uint64_t last_write_ms,
                                      uint64_t request_ms)
{
    if (period_ms == 0 || last_write_ms == 0) {
        return (struct sr_period_end){0};
    }
    bool is_unknown = last_write_ms == SR_LAST_WRITE_UNKNOWN;
    return (struct sr_period_end){.time_ms = (is_unknown ? request_ms : last_write_ms) + period_ms,
                                  .is_unknown = is_unknown};
}

/* Returns the prefix of @key that names its subject, or an empty one. Subject patterns do not
 * overlap, so the first match is the only one. */
static struct sr_bytes subject_of(const struct sr_policy *policy, struct sr_bytes key)
{
    size_t size = 0;
    for (unsigned i = 0; size == 0 && i < policy->erasure.subjects_count; i++) {
        size = sr_subject_size(policy->erasure.subjects[i], key);
    }
    return (struct sr_bytes){key.data, size};
}

/* Returns the time before which the last write of @subject must be for it to be due. The longest
 * period of any of its keys applies. Returns 0, so that it is never due, if it has a legal hold, or
 * if no rule covers the entire subject: its other records would have no period that could pass.
 * Its retain-until date @date_ms, unless that is 0, replaces the rules. */
static uint64_t deadline_of(const struct page *page, struct sr_bytes subject, uint64_t date_ms)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(page->view);
    if (date_ms > 0) {
        return date_ms < page->now_ms && !sr_hold_set_protects(retention.holds, subject)
                   ? UINT64_MAX
                   : 0;
    }
    uint64_t period_ms = sr_due_period(page->policy, subject);
    /* A period that reaches back before 1970 would make the subtraction wrap, and every subject
     * due. */
    return period_ms > 0 && period_ms < page->now_ms &&
                   !sr_hold_set_protects(retention.holds, subject)
               ? page->now_ms - period_ms
               : 0;
}

static void set_key(struct sr_buf *out, struct sr_bytes head, uint8_t last)
{
    sr_buf_clear(out);
    sr_buf_append(out, head.data, head.size);
    sr_buf_append_u8(out, last);
}

/* Moves page->next to the prefix of the next subject. The key that was found is thus read again, by
 * a scan that ends with that subject. SR_AGAIN: the page's work is used up. SR_NOT_FOUND: there are
 * no more keys. */
static int find_subject(struct page *page, struct sr_scan *scan, struct sr_err *err)
{
    for (;;) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_step(scan, &page->work, &key, &version, err));
        struct sr_bytes subject = subject_of(page->policy, key);
        if (subject.size > 0) {
            set_key(page->next, (struct sr_bytes){key.data, subject.size - 1}, '/');
            return SR_OK;
        }
    }
}

/* Protobuf merges concatenated messages, so each subject is packed as a response of its own while
 * its name is still valid. */
static void append_subject(const struct page *page, struct sr_bytes subject, uint64_t date_ms)
{
    char date[SR_RFC3339_CHARS];
    Strongroom__V1__DueSubject due = STRONGROOM__V1__DUE_SUBJECT__INIT;
    due.subject = sr_binary_from(subject);
    due.last_write_ms = page->last_write_ms;
    due.retain_until = sr_rfc3339_date(date_ms, date);
    Strongroom__V1__ListDueResponse part = STRONGROOM__V1__LIST_DUE_RESPONSE__INIT;
    part.subjects = (Strongroom__V1__DueSubject *[]){&due};
    part.n_subjects = 1;
    sr_message_append(page->body, &part.base);
}

/* A page can end inside a subject, so the token also carries the latest write seen so far. The
 * token is not authenticated. A false one changes only its sender's listing, which erases
 * nothing. */
static void append_token(const struct page *page)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf token = {0};
    sr_buf_append_u64(&token, page->last_write_ms);
    sr_buf_append(&token, page->next->data, page->next->size);
    Strongroom__V1__ListDueResponse part = STRONGROOM__V1__LIST_DUE_RESPONSE__INIT;
    part.next_page_token = sr_binary_from(sr_buf_bytes(&token));
    sr_message_append(page->body, &part.base);
}

/* Raises @last_write_ms with the keys of @subject in @scan, until it reaches @since_ms.
 * SR_NOT_FOUND: there is no such write. SR_AGAIN: @work is used up. */
static int find_write_since(struct sr_view *view, struct sr_bytes subject, struct sr_scan *scan,
                            struct sr_work *work, uint64_t since_ms, uint64_t *last_write_ms,
                            struct sr_err *err)
{
    int64_t erased;
    SR_TRY(sr_view_last_purge(view, subject, INT64_MAX, &erased, err));
    while (*last_write_ms < since_ms) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_step(scan, work, &key, &version, err));
        /* The deletes of an erasure do not count, or an erased subject would become due again. */
        if (!version.tombstone || version.mod_revision > erased) {
            SR_TRY(note_write(view, key, version, last_write_ms, err));
        }
    }
    return SR_OK;
}

/* SR_NOT_FOUND: @subject has no record, and no deleted one whose history is still readable. This
 * does not go by the time of the last write, because a version need not have one. */
static int find_any_record(struct sr_view *view, struct sr_bytes subject, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    int64_t erased;
    SR_TRY(sr_view_last_purge(view, subject, INT64_MAX, &erased, err));
    sr_append_prefix_end(subject, &end);
    const struct sr_interval keys = {subject, sr_buf_bytes(&end)};
    SR_TRY(sr_scan_open(view, &keys, INT64_MAX, NULL, &scan, err));
    sr_scan_include_deleted(scan);
    int status = SR_NOT_FOUND;
    while (status == SR_NOT_FOUND) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_next(scan, &key, &version, err));
        if (!version.tombstone) {
            status = SR_OK;
        } else if (version.mod_revision > erased) {
            status = sr_view_check_retained(view, key, &version, err);
        }
    }
    return status;
}

int sr_subject_is_under_retention(struct sr_view *view, const struct sr_policy *policy,
                                  struct sr_bytes subject, uint64_t now_ms, bool *ret,
                                  struct sr_err *err)
{
    struct sr_retain_until own = {0};
    SR_TRY(sr_retain_until_get(view, subject, &own, err));
    bool has_retention = own.date_ms > 0 || sr_subject_period(policy, subject) > 0;
    /* A scan would skip the records of a hidden subject, whose erasure can still be canceled. */
    *ret = has_retention && (own.date_ms >= now_ms || sr_view_hides(view, subject) != NULL);
    if (*ret || !has_retention) {
        return SR_OK;
    }
    int status = find_any_record(view, subject, err);
    *ret = status == SR_OK;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Lists @subject if it is due. @scan has the rest of its keys. SR_AGAIN: the page is full. */
static int check_subject(struct page *page, struct sr_bytes subject, struct sr_scan *scan,
                         struct sr_err *err)
{
    struct sr_retain_until own = {0};
    SR_TRY(sr_retain_until_get(page->view, subject, &own, err));
    int status =
        find_write_since(page->view, subject, scan, &page->work,
                         deadline_of(page, subject, own.date_ms), &page->last_write_ms, err);
    /* The scan has reached the end of the subject without finding a recent write. If no write has
     * counted, as for an erased subject, there is nothing to list. */
    if (status == SR_NOT_FOUND && page->last_write_ms > 0) {
        append_subject(page, subject, own.date_ms);
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Passes a subject, or the keys before one. Each step opens a new scan, which is how the rest of a
 * subject is skipped. The statuses are those of find_subject. */
static int advance(struct page *page, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf begin = {0};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    /* The start is copied, because page->next changes while it is in use. */
    sr_buf_append(&begin, page->next->data, page->next->size);
    sr_check(begin.data != NULL);
    struct sr_interval keys = {sr_buf_bytes(&begin), SR_NO_END};
    struct sr_bytes subject = subject_of(page->policy, keys.begin);
    if (subject.size > 0) {
        /* A subject ends with a slash, so this is the first key after all of its own. */
        set_key(page->next, (struct sr_bytes){subject.data, subject.size - 1}, '/' + 1);
        keys.end = sr_buf_bytes(page->next);
    }
    SR_TRY(sr_scan_open(page->view, &keys, INT64_MAX, NULL, &scan, err));
    /* A delete counts as a write, and the history of a deleted record may still be retained. Unlike
     * the writer's view in sr_due_find_last_write, a reader's returns the tombstones before the
     * compact revision without a further option. */
    sr_scan_include_deleted(scan);
    int status =
        subject.size > 0 ? check_subject(page, subject, scan, err) : find_subject(page, scan, err);
    if (status == SR_AGAIN) {
        /* Appending a zero byte gives the smallest key after the last examined one. */
        set_key(page->next, sr_scan_position(scan), 0);
    }
    SR_TRY(status);
    page->last_write_ms = 0;
    sr_work_spend(&page->work, SEEK_WORK);
    return page->work.left > 0 ? SR_OK : SR_AGAIN;
}

int sr_due_list(struct sr_view *view, const struct sr_policy *policy, uint64_t now_ms,
                struct sr_bytes token, struct sr_buf *body, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf next = {0};
    struct page page = {view, policy, now_ms, body, {.left = SR_READ_BATCH_KEYS}, &next, 0};
    /* The first page starts at the smallest key, one zero byte. The key in a token can be one byte
     * longer than a real one, because advance appends a byte. */
    if (token.size == 0) {
        sr_buf_append_u8(&next, 0);
    } else if (token.size > 8 && token.size <= 8 + SR_KEY_BYTES_MAX + 1) {
        page.last_write_ms = sr_get_u64(token.data);
        sr_buf_append(&next, token.data + 8, token.size - 8);
    } else {
        return SR_INVALID;
    }
    /* Without a pattern, there is no subject, so the scan is skipped. */
    int status = policy->erasure.subjects_count > 0 ? SR_OK : SR_NOT_FOUND;
    while (status == SR_OK) {
        status = advance(&page, err);
    }
    if (status == SR_AGAIN) {
        append_token(&page);
    }
    return status == SR_AGAIN || status == SR_NOT_FOUND ? SR_OK : status;
}
