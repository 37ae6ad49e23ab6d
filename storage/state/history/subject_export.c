/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of a subject's export, which has the versions, then the accesses, and then a
 * summary. The node keeps nothing between pages, so the token has the position and the counts.
 *
 *    page token: the numbers of list_numbers, each u64; has_all_versions u8; no_audit u8;
 *                the subject, last_key, and list_token, each after its size u32
 *
 * The token needs no signature. Each page is authorized by its request, and the token's keys must
 * be in that subject. A client that alters the rest only falsifies its own document.
 */
#include "storage/state/history/subject_export.h"

#include <string.h>

#include "base/rfc3339.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/history/subject_export_parts.h"

#define POSITION_NUMBERS 14
#define TOKEN_NUMBERS    (POSITION_NUMBERS + 3 * SR_AUDIT_GAP_COUNT)

void sr_subject_page_wipe(struct sr_subject_page *page)
{
    sr_buf_wipe(&page->lines);
    sr_buf_wipe(&page->next_token);
}

static void export_close(struct sr_subject_export *export)
{
    sr_buf_wipe(&export->list_token);
    sr_buf_wipe(&export->last_key);
}

/* ---- The token ---- */

static void list_numbers(struct sr_subject_export *export, uint64_t *ret[TOKEN_NUMBERS])
{
    struct sr_audit_coverage *coverage = &export->coverage;
    uint64_t *const position[POSITION_NUMBERS] = {
        &export->revision,      &export->erased_epoch, &export->compact_revision,
        &export->versions,      &export->unreadable,   &export->accesses,
        &export->blob_revision, &export->blob_chunk,   &export->audit_after,
        &coverage->first_ms,    &coverage->last_ms,    &coverage->policy_ms,
        &coverage->auth_ms,     &export->purge_pending};
    size_t count = 0;
    for (; count < POSITION_NUMBERS; count++) {
        ret[count] = position[count];
    }
    for (size_t i = 0; i < SR_AUDIT_GAP_COUNT; i++) {
        ret[count++] = &coverage->gaps[i].count;
        ret[count++] = &coverage->gaps[i].from_ms;
        ret[count++] = &coverage->gaps[i].until_ms;
    }
}

static void append_sized(struct sr_buf *out, struct sr_bytes bytes)
{
    sr_buf_append_u32(out, (uint32_t)bytes.size);
    sr_buf_append(out, bytes.data, bytes.size);
}

static void pack_token(struct sr_subject_export *export, bool no_audit)
{
    struct sr_buf *out = &export->page->next_token;
    uint64_t *numbers[TOKEN_NUMBERS];
    list_numbers(export, numbers);
    for (size_t i = 0; i < TOKEN_NUMBERS; i++) {
        sr_buf_append_u64(out, *numbers[i]);
    }
    sr_buf_append_u8(out, export->has_all_versions);
    sr_buf_append_u8(out, no_audit);
    append_sized(out, export->subject);
    append_sized(out, sr_buf_bytes(&export->last_key));
    append_sized(out, sr_buf_bytes(&export->list_token));
    /* A node of release 0.9.0 may get the next request, and would reject a longer token. */
    bool may_extend = sr_store_feature_level(sr_view_store(export->view)) >= SR_LEVEL_MOVED_ENTRIES;
    for (size_t i = 0; may_extend && i < SR_AUDIT_GAP_COUNT; i++) {
        const struct sr_audit_period *period = &export->coverage.gaps[i];
        if (period->count > 1) {
            sr_buf_append_u64(out, period->first_until_ms);
            sr_buf_append_u64(out, period->last_from_ms);
        }
    }
}

static bool is_key_of(struct sr_bytes subject, struct sr_bytes key)
{
    return key.size >= subject.size && key.size <= SR_KEY_BYTES_MAX &&
           memcmp(key.data, subject.data, subject.size) == 0;
}

static bool unpack_token(struct sr_subject_export *export,
                         const Strongroom__V1__SubjectExportRequest *request)
{
    struct sr_reader reader = sr_reader_of(request->page_token.data, request->page_token.len);
    uint64_t *numbers[TOKEN_NUMBERS];
    list_numbers(export, numbers);
    for (size_t i = 0; i < TOKEN_NUMBERS; i++) {
        *numbers[i] = sr_read_u64(&reader);
    }
    export->has_all_versions = sr_read_u8(&reader) != 0;
    bool no_audit = sr_read_u8(&reader) != 0;
    struct sr_bytes subject = sr_read_bytes(&reader, sr_read_u32(&reader));
    struct sr_bytes key = sr_read_bytes(&reader, sr_read_u32(&reader));
    struct sr_bytes list_token = sr_read_bytes(&reader, sr_read_u32(&reader));
    for (size_t i = 0; !reader.failed && sr_reader_left(&reader) > 0 && i < SR_AUDIT_GAP_COUNT;
         i++) {
        struct sr_audit_period *period = &export->coverage.gaps[i];
        if (period->count > 1) {
            period->first_until_ms = sr_read_u64(&reader);
            period->last_from_ms = sr_read_u64(&reader);
        }
    }
    /* Only the subject is authorized, so a blob must be in it. sr_versions_list checks its own
     * token. */
    if (reader.failed || sr_reader_left(&reader) > 0 || no_audit != (request->no_audit != 0) ||
        !sr_bytes_equal(subject, export->subject) ||
        export->revision > (uint64_t)sr_view_revision(export->view) ||
        export->blob_revision > export->revision ||
        (export->blob_revision != 0 && !is_key_of(subject, key))) {
        return false;
    }
    sr_buf_append(&export->last_key, key.data, key.size);
    sr_buf_append(&export->list_token, list_token.data, list_token.size);
    return true;
}

/* ---- A page ---- */

static int begin_page(struct sr_subject_export *export,
                      const Strongroom__V1__SubjectExportRequest *request, struct sr_err *err)
{
    struct sr_bytes subject = export->subject;
    /* Without the slash, person/1 would include person/10. A query of the audit log is a C string.
     */
    if (subject.size == 0 || subject.size > SR_KEY_BYTES_MAX ||
        subject.data[subject.size - 1] != '/' || memchr(subject.data, 0, subject.size) != NULL) {
        return sr_reject(err, SR_API_EXPORT_SUBJECT);
    }
    /* An empty export would state that the cluster holds nothing about the person, although the
     * erasure can still be canceled. The export of a wider prefix would omit the person silently.
     */
    const struct sr_hidden_subject *next = sr_view_next_hidden(export->view, subject);
    if (sr_view_hides(export->view, subject) != NULL ||
        (next != NULL && next->prefix.size > subject.size &&
         memcmp(next->prefix.data, subject.data, subject.size) == 0)) {
        return sr_reject(err, SR_API_SUBJECT_HIDDEN);
    }
    uint32_t erased_epoch = sr_view_erased_epoch(export->view, subject);
    if (request->page_token.len == 0) {
        export->revision = (uint64_t)sr_view_revision(export->view);
        export->erased_epoch = erased_epoch;
    } else if (!unpack_token(export, request)) {
        return sr_reject(err, SR_API_PAGE_TOKEN);
    }
    return erased_epoch > export->erased_epoch ? sr_reject(err, SR_API_READ_ERASED) : SR_OK;
}

/* SR_AGAIN: the page is complete before the summary. */
static int add_lines(struct sr_subject_export *export, bool no_audit, struct sr_err *err)
{
    SR_TRY(sr_subject_export_versions(export, err));
    json_auto_t *summary = json_pack("{ss}", "type", "summary");
    sr_json_set_bytes(summary, "subject", export->subject);
    /* The date is personal data too, although it is in no record. */
    struct sr_retain_until own = {0};
    SR_TRY(sr_retain_until_get(export->view, export->subject, &own, err));
    if (own.date_ms > 0) {
        char date[SR_RFC3339_CHARS];
        sr_json_set_text(summary, "retain_until", sr_rfc3339_date(own.date_ms, date));
    }
    sr_json_set_number(summary, "revision", export->revision);
    sr_json_set_number(summary, "compact_revision", export->compact_revision);
    sr_json_set_number(summary, "versions", export->versions);
    sr_json_set_number(summary, "unreadable", export->unreadable);
    sr_json_set_number(summary, "purge_pending", export->purge_pending);
    sr_json_set_number(summary, "accesses", 0);
    sr_json_set_text(summary, "audit", "omitted");
    if (!no_audit) {
        SR_TRY(sr_subject_export_accesses(export, summary, err));
    }
    sr_subject_export_add(export, json_incref(summary));
    return SR_OK;
}

int sr_subject_export(const Strongroom__V1__SubjectExportRequest *request, struct sr_store *store,
                      struct sr_view *view, struct sr_subject_page *page, struct sr_err *err)
{
    SR_AUTO(export_close)
    struct sr_subject_export export = {
        .store = store, .view = view, .subject = sr_bytes_from(request->subject), .page = page};
    SR_TRY(begin_page(&export, request, err));
    int status = add_lines(&export, request->no_audit, err);
    if (status == SR_AGAIN) {
        pack_token(&export, request->no_audit);
        return SR_OK;
    }
    return status;
}
