/* SPDX-License-Identifier: Apache-2.0
 *
 * Scans the keys, including deleted ones, and skips the rest of a subject at its first recent
 * write.
 *
 *    page token: the last write so far of the subject that has the next key u64, the next key
 */
#include "storage/state/erasure/due.h"

#include "base/check.h"
#include "proto/shared.h"
#include "proto/subject.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/kv/response.h"

enum {
    RESPONSE_SUBJECTS = 2,
    RESPONSE_NEXT_PAGE_TOKEN = 3,
    DUE_SUBJECT = 1,
    DUE_LAST_WRITE_MS = 2
};

/* The work of opening a scan. */
#define SEEK_WORK 4

struct page {
    struct sr_view *view;
    const struct sr_policy *policy;
    uint64_t now_ms;
    struct sr_buf *body;
    struct sr_work work;
    struct sr_buf *next; /* the first key that is not examined yet */
    uint64_t last_write_ms;
};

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
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_view_policy(page->view);
    uint64_t period_ms = 0;
    bool is_covered = false;
    for (unsigned i = 0; i < page->policy->storage.retention_count; i++) {
        const struct sr_retention_rule *rule = &page->policy->storage.retention[i];
        is_covered |= sr_subject_size(rule->keys, subject) > 0;
        if (rule->period_ms > period_ms &&
            sr_key_patterns_overlap(sr_bytes_of(rule->keys), subject)) {
            period_ms = rule->period_ms;
        }
    }
    return is_covered && period_ms < page->now_ms && sr_hold_of(state, subject) == NULL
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
        if (status == SR_OK && (!version.tombstone || version.mod_revision > erased) &&
            version.time_ms > page->last_write_ms) {
            page->last_write_ms = version.time_ms;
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
