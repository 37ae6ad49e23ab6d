/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds the entries of the audit log that concern a subject to a page of its export.
 *
 * The search continues to the newest entry, because the current policy describes only the time
 * after the last change of the policy. Each page adds one entry itself, but searches thousands.
 *
 * The search also finds the gaps of the log, because the person must not mistake a missing entry
 * for proof that the records were not read. Entries that were moved to the backup targets are such
 * a gap, since an event loop cannot wait for a target.
 */
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/shared.h"
#include "storage/audit/entry_json.h"
#include "storage/mvcc/audit/audit_index.h"
#include "storage/state/audit/audit.h"
#include "storage/state/history/subject_export_parts.h"

static void add_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct sr_subject_export *export = arg;
    /* A search returns whole blocks, but a page can end inside one. */
    if (entry->number <= export->audit_after || sr_subject_export_is_full(export)) {
        return;
    }
    export->audit_after = entry->number;
    sr_audit_coverage_add_entry(&export->coverage, entry);
    if (sr_audit_query_matches(export->coverage.query, entry)) {
        sr_subject_export_add(export, sr_audit_access_json(entry, export->subject));
        export->accesses++;
    }
}

/* Takes one bounded step. Its last block is always returned, so add_entry advances the position
 * also past the entries that the index excludes. */
static int search(struct sr_subject_export *export, struct sr_err *err)
{
    Strongroom__V1__AuditFilter filter = STRONGROOM__V1__AUDIT_FILTER__INIT;
    filter.record = sr_binary_from(export->subject);
    filter.is_prefix = true;
    const struct sr_audit_filters filters = {(Strongroom__V1__AuditFilter *[]){&filter}, 1};
    SR_AUTO(sr_buf_wipe) struct sr_buf blocks = {0};
    uint64_t after = export->audit_after;
    SR_TRY(sr_audit_search(export->view, filters, &after, 0, &blocks, err));
    struct sr_reader reader = sr_reader_of(blocks.data, blocks.size);
    struct sr_audit_block block;
    while (sr_reader_left(&reader) > 0 && sr_audit_block_read(&reader, &block)) {
        SR_TRY(sr_audit_block_each(&block, add_entry, export, err));
    }
    return SR_OK;
}

/* Searches the next entries of @span, which are those that this node has. */
static int add_entries(struct sr_subject_export *export, const struct sr_audit_span *span,
                       struct sr_err *err)
{
    struct sr_audit_coverage *coverage = &export->coverage;
    uint64_t searched_ms = coverage->last_ms;
    /* Entries can also be moved between two pages. Those that have expired are no gap, because the
     * cluster no longer holds them. */
    bool skips = export->audit_after < span->base.number;
    bool skips_moved = skips && sr_store_audit_moved(export->store).base.number < span->base.number;
    if (skips) {
        export->audit_after = span->base.number;
        coverage->first_ms = 0; /* it becomes the end of the gap */
    }
    if (export->audit_after < span->head.number) {
        SR_TRY(sr_store_fail_if_corrupt(export->store, search(export, err), err));
    }
    if (skips_moved) {
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_MOVED, searched_ms,
                                  coverage->first_ms != 0 ? coverage->first_ms : UINT64_MAX);
    }
    return export->audit_after < span->head.number ? SR_AGAIN : SR_OK;
}

int sr_subject_export_accesses(struct sr_subject_export *export, json_t *summary,
                               struct sr_err *err)
{
    SR_AUTO(sr_audit_cursor_close)
    struct sr_audit_cursor cursor = sr_audit_cursor_of(export->view, NULL);
    if (export->audit_after > cursor.span.head.number) {
        return sr_reject(err, SR_API_PAGE_TOKEN);
    }
    if (cursor.span.head.number == 0) {
        sr_json_set_text(summary, "audit", "disabled");
        return SR_OK;
    }
    SR_AUTO(sr_buf_close) struct sr_buf prefix = {0};
    sr_buf_append(&prefix, export->subject.data, export->subject.size);
    sr_buf_append_u8(&prefix, 0);
    const struct sr_audit_query query = {.key = (const char *)prefix.data, .is_prefix = true};
    export->coverage.query = &query;
    int status = add_entries(export, &cursor.span, err);
    if (status == SR_OK) {
        SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(export->store);
        sr_audit_coverage_add_policy(&export->coverage, state->policy);
        sr_audit_coverage_summarize(&export->coverage, (int64_t) export->accesses, summary);
    }
    export->coverage.query = NULL;
    return status;
}
