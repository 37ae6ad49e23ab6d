/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds the entries of the audit log that concern a subject to a page of its export.
 *
 * The search continues to the newest entry, because the current policy describes only the time
 * after the last change of the policy. Each page adds one entry itself, but searches thousands.
 *
 * The search also finds the gaps of the log, because the person must not mistake a missing entry
 * for proof that the records were not read. Moved entries that cannot be read at any backup target
 * are such a gap.
 */
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/shared.h"
#include "storage/audit/entry_json.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/state/audit/audit.h"
#include "storage/state/audit/audit_step.h"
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
static int search(struct sr_subject_export *export, struct sr_audit_step *step, struct sr_err *err)
{
    Strongroom__V1__AuditFilter filter = STRONGROOM__V1__AUDIT_FILTER__INIT;
    filter.record = sr_binary_from(export->subject);
    filter.is_prefix = true;
    /* Each page costs an audit entry, so it takes the larger kind of step. */
    const struct sr_audit_step_request request = {
        .direction = SR_AUDIT_FORWARD_FOR_CLIENT,
        .filters = {(Strongroom__V1__AuditFilter *[]){&filter}, 1},
        .position = export->audit_after};
    SR_TRY(
        sr_audit_take_step(export->store, export->view, export->page->moved, &request, step, err));
    struct sr_reader reader = sr_reader_of(step->blocks.data, step->blocks.size);
    struct sr_audit_block block;
    while (sr_reader_left(&reader) > 0 && sr_audit_block_read(&reader, &block)) {
        SR_TRY(sr_audit_block_each(&block, add_entry, export, err));
    }
    return SR_OK;
}

/* Searches the next entries. SR_AGAIN: it has not reached the entry @head. */
static int add_entries(struct sr_subject_export *export, uint64_t head, struct sr_err *err)
{
    bool has_skipped = true;
    bool has_gap = false;
    while (has_skipped && export->audit_after < head) {
        SR_AUTO(sr_audit_step_close) struct sr_audit_step step = {0};
        SR_TRY(sr_store_fail_if_corrupt(export->store, search(export, &step, err), err));
        /* A repeated page would lose what it has skipped, and wait for that target again. */
        export->page->is_waiting = step.result == SR_AUDIT_STEP_IN_PROGRESS && !has_gap;
        has_gap |= step.result == SR_AUDIT_STEP_UNREADABLE;
        has_skipped =
            step.result == SR_AUDIT_STEP_UNREADABLE || step.result == SR_AUDIT_STEP_EXPIRED;
        export->audit_after = has_skipped ? step.position : export->audit_after;
        if (step.result == SR_AUDIT_STEP_UNREADABLE) {
            sr_audit_coverage_skip(&export->coverage, SR_AUDIT_GAP_MOVED);
        } else if (step.result == SR_AUDIT_STEP_EXPIRED) {
            /* That is no gap, because the cluster no longer holds those entries. The summary
             * states since when the list is complete. */
            export->coverage.first_ms = 0;
        }
    }
    return export->audit_after < head ? SR_AGAIN : SR_OK;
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
    int status = add_entries(export, cursor.span.head.number, err);
    if (status == SR_OK) {
        SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(export->store);
        sr_audit_coverage_add_policy(&export->coverage, state->policy);
        sr_audit_coverage_summarize(&export->coverage, (int64_t) export->accesses, summary);
    }
    export->coverage.query = NULL;
    return status;
}
