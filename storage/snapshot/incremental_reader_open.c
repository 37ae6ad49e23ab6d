/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes a reader of changes. Opening fixes where the stream ends, pins the history that
 * it needs, and chooses its marks. incremental_reader.c makes the chunks.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/incremental_reader_impl.h"
#include "storage/snapshot/leases.h"
#include "storage/snapshot/requests.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/system_records.h"

/* A compaction removes only versions that are older than its target revision and not newer than the
 * last event that it has processed. */
static bool is_complete_after(const struct sr_compaction *compaction, int64_t since)
{
    int64_t last_processed = compaction->cursor_rev - (compaction->cursor_sub == 0);

    return compaction->target - 1 <= since || last_processed <= since;
}

/* Pruned entries are omitted. A restore then reports that entries are missing. */
static int load_audit(struct sr_incremental_reader *reader, struct sr_view *view,
                      struct sr_err *err)
{
    const struct sr_audit_span *log = &reader->audit_log;
    int status = sr_audit_span_load(&view->decryptor, view->txn, &reader->audit_log, err);
    struct sr_audit_cursor cursor = sr_audit_cursor_of(view, log);

    if (status == SR_OK && reader->audit_after > log->base.number) {
        status = sr_audit_seek(&cursor, reader->audit_after, err);
    }
    reader->info.audit = (struct sr_audit_span){cursor.at, log->head};
    reader->audit_after = cursor.at.number;
    sr_audit_cursor_close(&cursor);
    return status == SR_OK
               ? sr_system_record_read(&sr_system_record_types[SR_SYSTEM_AUDIT], &view->decryptor,
                                       view->txn, &reader->audit_record, NULL, err)
               : status;
}

static int load_state(struct sr_incremental_reader *reader, struct sr_view *view, int64_t until_max,
                      struct sr_err *err)
{
    struct sr_incremental_info *info = &reader->info;
    struct sr_compaction compaction;
    struct sr_state state;
    int64_t indexed;
    int status =
        sr_state_read(&view->decryptor, view->txn, &state, &compaction, &indexed, NULL, err);

    if (status == SR_OK) {
        status = load_audit(reader, view, err);
    }
    if (status != SR_OK) {
        return status;
    }
    if (info->since > state.revision && state.applied_index > 0) {
        return sr_err_set(err, SR_INVALID, "revision %lld is in the future; the latest is %lld",
                          (long long)info->since, (long long)state.revision);
    }
    if ((info->since >= state.revision && reader->audit_after == info->audit.head.number) ||
        state.applied_index == 0) {
        return sr_err_set(err, SR_NOT_FOUND, "no changes");
    }
    if (!is_complete_after(&compaction, info->since)) {
        return sr_err_set(
            err, SR_REJECTED,
            "compaction to revision %lld has removed required history; a full backup is needed",
            (long long)compaction.target);
    }
    info->until = until_max > 0 && until_max < state.revision ? until_max : state.revision;
    info->index = state.applied_index;
    info->term = state.term;
    info->at_point = info->until == state.revision;
    info->compact_revision =
        state.compact_revision < info->until ? state.compact_revision : info->until;
    if (info->at_point) {
        memcpy(info->state_hash, state.hash, sizeof(info->state_hash));
    }
    return SR_OK;
}

/* Keeps the markers within the range and adds one for its end, dated now or at the first marker at
 * or after the end, whichever is earlier. */
static void select_markers(struct sr_incremental_reader *reader,
                           const struct sr_time_marker *markers, size_t count, uint64_t time_ms)
{
    struct sr_time_marker last = {.revision = reader->info.since};

    reader->markers = sr_calloc(count + 1, sizeof(*markers));
    for (size_t i = 0; i < count; i++) {
        if (markers[i].revision <= last.revision || markers[i].time_ms < last.time_ms) {
            continue;
        }
        if (markers[i].revision >= reader->info.until) {
            time_ms = markers[i].time_ms < time_ms ? markers[i].time_ms : time_ms;
            break;
        }
        last = markers[i];
        reader->markers[reader->marker_count++] = last;
    }
    last.revision = reader->info.until;
    last.time_ms = time_ms > last.time_ms ? time_ms : last.time_ms;
    reader->markers[reader->marker_count++] = last;
}

int sr_incremental_reader_open(struct sr_store *store, struct sr_incremental_bounds bounds,
                               const struct sr_time_marker *markers, size_t marker_count,
                               uint64_t time_ms, struct sr_incremental_reader **ret,
                               struct sr_err *err)
{
    struct sr_incremental_reader *reader = sr_zalloc(sizeof(*reader));
    struct sr_incremental_info *info = &reader->info;
    struct sr_view *view = NULL;
    int status;

    reader->store = store;
    reader->audit_after = bounds.audit_since;
    reader->cluster_id = store->options.cluster_id;
    info->since = bounds.since > 0 ? bounds.since : 0;
    status = sr_pin_begin(store, &reader->pin, err);
    reader->pinned = status == SR_OK;
    if (status == SR_OK) {
        status = sr_view_open(store, &view, err);
    }
    if (status == SR_OK) {
        status = load_state(reader, view, bounds.until_max, err);
    }
    if (status == SR_OK) {
        status = sr_snapshot_requests_find(store, view, info->since, info->until,
                                           &reader->position.request, &reader->request_end, err);
    }
    if (status == SR_OK) {
        status = sr_snapshot_leases_read_since(view, info->since, &reader->leases, err);
    }
    sr_view_close(view);
    if (status != SR_OK) {
        sr_incremental_reader_close(reader);
        return sr_err_prefix(err, "read incremental backup since revision %lld", (long long)bounds.since);
    }
    select_markers(reader, markers, marker_count, time_ms);
    reader->position.revision = info->since + 1;
    *ret = reader;
    return SR_OK;
}

void sr_incremental_reader_close(struct sr_incremental_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    if (reader->pinned) {
        sr_pin_end(reader->store, &reader->pin);
    }
    sr_buf_wipe(&reader->chunk);
    sr_buf_close(&reader->leases);
    sr_buf_wipe(&reader->audit_record);
    sr_free(reader->markers);
    sr_free(reader);
}

void sr_incremental_reader_set_cluster_id(struct sr_incremental_reader *reader, uint64_t cluster_id)
{
    sr_check(reader->step == STEP_HEADER);
    reader->cluster_id = cluster_id;
}

void sr_incremental_reader_info(const struct sr_incremental_reader *reader,
                                struct sr_incremental_info *ret)
{
    *ret = reader->info;
}
