/* SPDX-License-Identifier: Apache-2.0
 *
 * Scans the keys, including deleted ones, and skips the rest of a subject at its first recent
 * write.
 *
 *    page token: the last write so far of the subject that has the next key u64, the next key
 *    internal key "C" REVISION: a canceled erasure. Its value is the revision u64 of the request
 */
#include "storage/state/erasure/due.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "proto/internal_key.h"
#include "proto/shared.h"
#include "proto/subject.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/kv/response.h"
#include "storage/state/kv/revision.h"

enum {
    RESPONSE_SUBJECTS = 2,
    RESPONSE_NEXT_PAGE_TOKEN = 3,
    DUE_SUBJECT = 1,
    DUE_LAST_WRITE_MS = 2
};

/* The work of opening a scan. */
#define SEEK_WORK              4

#define CANCELLATION_KEY_BYTES 32
/* Bounds the work for one key. Earlier cancellations count as writes. */
#define CANCELLATIONS_MAX 64
/* Likewise for all keys of the subject of one command. */
#define CANCELLATIONS_WORK_MAX 100000

struct page {
    struct sr_view *view;
    const struct sr_policy *policy;
    uint64_t now_ms;
    struct sr_buf *body;
    struct sr_work work;
    struct sr_buf *next; /* the first key that is not examined yet */
    uint64_t last_write_ms;
};

static struct sr_bytes name_cancellation(int64_t revision, char out[CANCELLATION_KEY_BYTES])
{
    (void)snprintf(out, CANCELLATION_KEY_BYTES, "%sC%016" PRIx64, SR_INTERNAL_PREFIX,
                   (uint64_t)revision);
    return sr_bytes_of(out);
}

int sr_due_note_cancellation(struct sr_change *change, int64_t requested, struct sr_err *err)
{
    char name[CANCELLATION_KEY_BYTES];
    uint8_t value[8];
    sr_put_u64(value, (uint64_t)requested);
    return sr_change_set_internal(change, name_cancellation(sr_change_revision(change), name),
                                  (struct sr_bytes){value, sizeof(value)}, err);
}

/* Replaces @version, which a cancellation wrote, by the one before the request. SR_NOT_FOUND: it is
 * another write, or that version is compacted. */
static int undo_cancellation(struct sr_view *view, struct sr_bytes key, struct sr_version *version,
                             struct sr_err *err)
{
    char buffer[CANCELLATION_KEY_BYTES];
    struct sr_bytes name = name_cancellation(version->mod_revision, buffer);
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    struct sr_version found;
    SR_TRY(sr_view_get_any(view, name, INT64_MAX, &found, err));
    SR_TRY(sr_view_value(view, name, &found, &value, err));
    int64_t requested = value.size == 8 ? (int64_t)sr_get_u64(value.data) : 0;
    if (requested <= 1 || requested >= version->mod_revision) {
        return SR_NOT_FOUND;
    }
    SR_TRY(sr_view_get_any(view, key, requested - 1, &found, err));
    SR_TRY(sr_view_check_retained(view, key, &found, err));
    *version = found;
    return SR_OK;
}

/* Raises @last_write_ms to the last write of @key, whose newest version is @version. Looks behind
 * at most @cancellations_max cancellations, and spends @work on each. */
static int note_write(struct sr_view *view, struct sr_bytes key, struct sr_version version,
                      int cancellations_max, struct sr_work *work, uint64_t *last_write_ms,
                      struct sr_err *err)
{
    int status = version.tombstone ? sr_view_check_retained(view, key, &version, err) : SR_OK;
    if (status == SR_NOT_FOUND) { /* other members may have removed it already */
        return SR_OK;
    }
    for (int i = 0; status == SR_OK && i < cancellations_max && version.version > 1 &&
                    version.time_ms > *last_write_ms;
         i++) {
        sr_work_spend(work, sr_key_weight(key));
        status = undo_cancellation(view, key, &version, err);
    }
    if (version.time_ms > *last_write_ms) {
        *last_write_ms = version.time_ms;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_due_last_write(struct sr_view *view, const struct sr_interval *keys, uint64_t *ret_ms,
                      struct sr_err *err)
{
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_work work = {.left = CANCELLATIONS_WORK_MAX};
    struct sr_bytes key;
    struct sr_version version;
    int64_t erased;
    *ret_ms = 0;
    SR_TRY(sr_view_last_purge(view, keys->begin, INT64_MAX, &erased, err));
    SR_TRY(sr_scan_open(view, keys, INT64_MAX, NULL, &scan, err));
    sr_scan_include_compacted(scan);
    int status = SR_OK;
    while ((status = sr_scan_next(scan, &key, &version, err)) == SR_OK) {
        if (version.time_ms > *ret_ms && (!version.tombstone || version.mod_revision > erased)) {
            SR_TRY(note_write(view, key, version, work.left > 0 ? CANCELLATIONS_MAX : 0, &work,
                              ret_ms, err));
        }
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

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

/* Returns the longest period of the patterns that match @key, or 0. */
static uint64_t record_period(const struct sr_policy *policy, struct sr_bytes key)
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

uint64_t sr_subject_retained_until(const struct sr_policy *policy, struct sr_bytes subject,
                                   uint64_t last_write_ms)
{
    uint64_t period_ms = sr_subject_period(policy, subject);
    return period_ms > 0 && last_write_ms > 0 ? last_write_ms + period_ms : 0;
}

uint64_t sr_record_retained_until(const struct sr_policy *policy, struct sr_bytes key,
                                  uint64_t last_write_ms)
{
    uint64_t period_ms = record_period(policy, key);
    return period_ms > 0 && last_write_ms > 0 ? last_write_ms + period_ms : 0;
}

static struct sr_bytes subject_of(const struct sr_policy *policy, struct sr_bytes key)
{
    size_t size = 0;
    for (unsigned i = 0; size == 0 && i < policy->erasure.subjects_count; i++) {
        size = sr_subject_size(policy->erasure.subjects[i], key);
    }
    return (struct sr_bytes){key.data, size};
}

/* Returns the time before which the last write of a due @subject is. The longest period of any of
 * its keys applies. */
static uint64_t deadline_of(const struct page *page, struct sr_bytes subject)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(page->view);
    uint64_t period_ms = sr_subject_period(page->policy, subject);
    bool is_covered = record_period(page->policy, subject) > 0;
    return is_covered && period_ms < page->now_ms && !sr_hold_set_protects(retention.holds, subject)
               ? page->now_ms - period_ms
               : 0;
}

static void set_key(struct sr_buf *out, struct sr_bytes head, uint8_t last)
{
    sr_buf_clear(out);
    sr_buf_append(out, head.data, head.size);
    sr_buf_append_u8(out, last);
}

/* Advances to the next subject. Errors as for sr_scan_step. */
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

/* Lists @subject if it is due. @scan has the rest of its keys. SR_AGAIN: the page is full. */
static int check_subject(struct page *page, struct sr_bytes subject, struct sr_scan *scan,
                         struct sr_err *err)
{
    uint64_t deadline_ms = deadline_of(page, subject);
    int64_t erased;
    int status = sr_view_last_purge(page->view, subject, INT64_MAX, &erased, err);
    while (status == SR_OK && page->last_write_ms < deadline_ms) {
        struct sr_bytes key;
        struct sr_version version;
        status = sr_scan_step(scan, &page->work, &key, &version, err);
        if (status == SR_OK && (!version.tombstone || version.mod_revision > erased)) {
            SR_TRY(note_write(page->view, key, version, CANCELLATIONS_MAX, &page->work,
                              &page->last_write_ms, err));
        }
    }
    if (status == SR_NOT_FOUND && page->last_write_ms > 0) {
        size_t item = sr_response_begin(page->body, SR_RESPONSE_BYTES(RESPONSE_SUBJECTS));
        size_t name = sr_response_begin(page->body, SR_RESPONSE_BYTES(DUE_SUBJECT));
        sr_buf_append(page->body, subject.data, subject.size);
        sr_response_end(page->body, name);
        sr_response_number(page->body, SR_RESPONSE_NUMBER(DUE_LAST_WRITE_MS),
                           (int64_t)page->last_write_ms);
        sr_response_end(page->body, item);
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Passes a subject, or the keys before one. Errors as for sr_scan_step. */
static int advance(struct page *page, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf begin = {0};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    sr_buf_append(&begin, page->next->data, page->next->size);
    sr_check(begin.data != NULL);
    struct sr_interval keys = {sr_buf_bytes(&begin), SR_NO_END};
    struct sr_bytes subject = subject_of(page->policy, keys.begin);
    if (subject.size > 0) {
        set_key(page->next, (struct sr_bytes){subject.data, subject.size - 1}, '/' + 1);
        keys.end = sr_buf_bytes(page->next);
    }
    SR_TRY(sr_scan_open(page->view, &keys, INT64_MAX, NULL, &scan, err));
    sr_scan_include_deleted(scan);
    int status =
        subject.size > 0 ? check_subject(page, subject, scan, err) : find_subject(page, scan, err);
    if (status == SR_AGAIN) {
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
    if (token.size == 0) {
        sr_buf_append_u8(&next, 0);
    } else if (token.size > 8 && token.size <= 8 + SR_KEY_BYTES_MAX + 1) {
        page.last_write_ms = sr_get_u64(token.data);
        sr_buf_append(&next, token.data + 8, token.size - 8);
    } else {
        return SR_INVALID;
    }
    int status = policy->storage.retention_count > 0 ? SR_OK : SR_NOT_FOUND;
    while (status == SR_OK) {
        status = advance(&page, err);
    }
    if (status == SR_AGAIN) {
        size_t content = sr_response_begin(body, SR_RESPONSE_BYTES(RESPONSE_NEXT_PAGE_TOKEN));
        sr_buf_append_u64(body, page.last_write_ms);
        sr_buf_append(body, next.data, next.size);
        sr_response_end(body, content);
    }
    return status == SR_AGAIN || status == SR_NOT_FOUND ? SR_OK : status;
}
