/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds subjects, the key prefixes of people, by their IDs. The permanent record of an erasure has
 * only the ID, a truncated SHA-256 of the prefix, but repeating the erasure needs the prefix. A
 * hash cannot be reversed, so this reads the first key of each subject, hashes its prefix, and
 * skips the rest of its keys.
 *
 * The work of a page is bounded, so that a large store does not occupy a thread for long. A page
 * can therefore be empty. Its token is the key at which the next one starts. Keys name people, so
 * the copies of the position are wiped. The token needs no protection, because only administrators
 * may call this, and it only selects where the scan starts.
 */
#include "storage/state/erasure/resolve.h"

#include <stdlib.h>
#include <string.h>

#include "proto/message.h"
#include "proto/subject.h"
#include "storage/encryption/curves.h"
#include "storage/erasure/subject_table.h"
#include "storage/state/range/range.h"

/* What opening a scan and hashing a prefix cost, in keys. Without this charge, a page of many small
 * subjects would take several times as long as its keys suggest. */
#define SUBJECT_WORK 4

struct page {
    struct sr_view *view;
    const struct sr_policy *policy;
    const Strongroom__V1__ResolveRequest *request;
    struct sr_buf *body;
    struct sr_work work;
    struct sr_buf next; /* the first key that has not been passed */
};

static void page_close(struct page *page)
{
    sr_buf_wipe(&page->next);
}

static int compare_with_id(const void *id, const void *listed)
{
    return memcmp(id, ((const ProtobufCBinaryData *)listed)->data, SR_SUBJECT_ID_BYTES);
}

/* The IDs must be sorted and of the full size for the binary search. A token can be one byte longer
 * than a key, because continue_at appends one. */
bool sr_resolve_request_is_valid(const Strongroom__V1__ResolveRequest *request)
{
    bool is_valid = request->n_ids > 0 && request->n_ids <= SR_RESOLVE_IDS_MAX &&
                    request->page_token.len <= SR_KEY_BYTES_MAX + 1;
    for (size_t i = 0; is_valid && i < request->n_ids; i++) {
        is_valid = request->ids[i].len == SR_SUBJECT_ID_BYTES &&
                   (i == 0 || compare_with_id(request->ids[i - 1].data, &request->ids[i]) < 0);
    }
    return is_valid;
}

/* Protobuf merges concatenated messages into one, so each subject is appended as a response of its
 * own. Collecting them instead would need copies, because @subject points into the scan. */
static int add_if_wanted(struct page *page, struct sr_bytes subject, struct sr_err *err)
{
    const Strongroom__V1__ResolveRequest *request = page->request;
    uint8_t id[SR_SHA256_BYTES];
    SR_TRY(sr_sha256(subject, id, err));
    if (bsearch(id, request->ids, request->n_ids, sizeof(*request->ids), compare_with_id) != NULL) {
        Strongroom__V1__ResolveResponse part = STRONGROOM__V1__RESOLVE_RESPONSE__INIT;
        ProtobufCBinaryData name = sr_binary_from(subject);
        part.subjects = &name;
        part.n_subjects = 1;
        sr_message_append(page->body, &part.base);
    }
    return SR_OK;
}

/* Returns the prefix of @key that is its subject, which is empty if it has none. Patterns cannot
 * overlap, so the first match is the only one. */
static struct sr_bytes subject_of(const struct sr_policy *policy, struct sr_bytes key)
{
    size_t size = 0;
    for (unsigned i = 0; size == 0 && i < policy->erasure.subjects_count; i++) {
        size = sr_subject_size(policy->erasure.subjects[i], key);
    }
    return (struct sr_bytes){key.data, size};
}

static void continue_at(struct page *page, struct sr_bytes start, uint8_t last)
{
    sr_buf_clear(&page->next);
    sr_buf_append(&page->next, start.data, start.size);
    sr_buf_append_u8(&page->next, last);
}

/* Passes the keys up to the end of the next subject. Errors as for sr_scan_step. Each call opens a
 * new scan, which skips the previous subject's other keys with one seek. */
static int pass_subject(struct page *page, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf begin = {0};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes subject = {0};
    /* The start is copied, because page->next changes while the scan is open. */
    sr_buf_append(&begin, page->next.data, page->next.size);
    const struct sr_interval rest = {sr_buf_bytes(&begin), SR_NO_END};
    SR_TRY(sr_scan_open(page->view, &rest, INT64_MAX, NULL, &scan, err));
    /* A subject whose records are all deleted still has a history to erase. The scan does skip
     * hidden subjects, whose erasure is already requested. */
    sr_scan_include_deleted(scan);
    while (subject.size == 0) {
        struct sr_bytes key;
        struct sr_version version;
        int status = sr_scan_step(scan, &page->work, &key, &version, err);
        if (status == SR_AGAIN) {
            /* The work is used up. Appending a zero byte gives the smallest key after the last
             * examined one. */
            continue_at(page, sr_scan_position(scan), 0);
        }
        SR_TRY(status);
        /* A key outside all patterns has no subject to skip, so the same scan continues. */
        subject = subject_of(page->policy, key);
    }
    SR_TRY(add_if_wanted(page, subject, err));
    /* A subject ends with a slash, so this is the first key after all of its own. */
    continue_at(page, (struct sr_bytes){subject.data, subject.size - 1}, '/' + 1);
    sr_work_spend(&page->work, SUBJECT_WORK);
    return page->work.left > 0 ? SR_OK : SR_AGAIN;
}

int sr_subjects_resolve(struct sr_view *view, const struct sr_policy *policy,
                        const Strongroom__V1__ResolveRequest *request, struct sr_buf *body,
                        struct sr_err *err)
{
    SR_AUTO(page_close)
    struct page page = {view, policy, request, body, {.left = SR_READ_BATCH_KEYS}, {0}};
    struct sr_bytes first =
        request->page_token.len > 0 ? sr_bytes_from(request->page_token) : SR_SMALLEST_KEY;
    sr_buf_append(&page.next, first.data, first.size);
    int status = SR_OK;
    while (status == SR_OK) {
        status = pass_subject(&page, err);
    }
    if (status == SR_AGAIN) {
        Strongroom__V1__ResolveResponse part = STRONGROOM__V1__RESOLVE_RESPONSE__INIT;
        part.next_page_token = sr_binary_from(sr_buf_bytes(&page.next));
        sr_message_append(body, &part.base);
    }
    /* SR_AGAIN is the end of the page, and SR_NOT_FOUND the end of the keys. */
    return status == SR_AGAIN || status == SR_NOT_FOUND ? SR_OK : status;
}
