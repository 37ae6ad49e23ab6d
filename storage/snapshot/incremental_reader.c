/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads an incremental stream in the same way as reader.c reads a snapshot. The stream stops at the
 * last flush, each chunk is read from a new view, and a pin holds off compaction.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/policy.pb-c.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/snapshot/control_chunks.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental_format.h"
#include "storage/snapshot/leases.h"
#include "storage/snapshot/requests.h"
#include "storage/snapshot/stream_reader.h"
#include "storage/state/system_records.h"

enum step {
    STEP_HEADER,
    STEP_LEASES,
    STEP_CONTROL,
    STEP_AUDIT,
    STEP_VERSIONS,
    STEP_REQUESTS,
    STEP_TRAILER,
    STEP_END
};

struct sr_incremental_reader {
    struct sr_stream_reader stream;
    uint64_t cluster_id; /* written to the header */
    struct sr_incremental_info info;
    uint64_t request_end;
    struct sr_audit_span audit_log;
    struct sr_buf audit_record;
    struct sr_buf users_record;
    struct sr_buf policy_record;
    uint64_t audit_after; /* the last entry that was read */
    enum step step;
    struct sr_buf leases;             /* array of struct sr_lease, read at open */
    size_t lease;                     /* the next one */
    struct sr_control_chunks control; /* read at open */
    size_t control_chunk;             /* the next one */
    bool exhausted;                   /* no more versions */
};

/* A compaction removes only versions that are older than its target revision and not newer than the
 * last event that it has processed. A purge can remove later ones. */
static bool is_complete_after(const struct sr_compaction *compaction, int64_t since)
{
    return (compaction->target - 1 <= since || sr_compaction_reached(compaction) <= since) &&
           compaction->purged_before - 1 <= since;
}

/* Pruned entries are omitted. A restore then reports that entries are missing. */
static int load_audit(struct sr_incremental_reader *reader, struct sr_view *view,
                      struct sr_err *err)
{
    const struct sr_audit_span *log = &reader->audit_log;
    SR_TRY(sr_audit_span_load(&view->decryptor, view->txn, &reader->audit_log, err));
    SR_AUTO(sr_audit_cursor_close) struct sr_audit_cursor cursor = sr_audit_cursor_of(view, log);

    if (reader->audit_after > log->base.number) {
        SR_TRY(sr_audit_seek(&cursor, reader->audit_after, err));
    }
    reader->info.audit = (struct sr_audit_span){cursor.at, log->head};
    reader->audit_after = cursor.at.number;
    return sr_system_record_read(&sr_system_record_types[SR_SYSTEM_AUDIT], &view->decryptor,
                                 view->txn, &reader->audit_record, NULL, err);
}

static int load_state(struct sr_incremental_reader *reader, struct sr_view *view,
                      struct sr_incremental_bounds bounds, struct sr_err *err)
{
    struct sr_incremental_info *info = &reader->info;
    struct sr_compaction compaction;
    struct sr_state state;
    int64_t indexed;
    SR_TRY(sr_state_read(&view->decryptor, view->txn, &state, &compaction, &indexed, NULL, err));
    SR_TRY(load_audit(reader, view, err));
    SR_TRY(sr_system_record_read(&sr_system_record_types[SR_SYSTEM_USERS], &view->decryptor,
                                 view->txn, &reader->users_record, NULL, err));
    SR_TRY(sr_system_record_read(&sr_system_record_types[SR_SYSTEM_POLICY], &view->decryptor,
                                 view->txn, &reader->policy_record, NULL, err));
    if (info->since > state.revision && state.applied_index > 0) {
        return sr_err_set(err, SR_INVALID, "revision %lld is in the future; the latest is %lld",
                          (long long)info->since, (long long)state.revision);
    }
    if ((!bounds.allows_empty && info->since >= state.revision &&
         reader->audit_after == info->audit.head.number) ||
        state.applied_index == 0) {
        return sr_err_set(err, SR_NOT_FOUND, "no changes");
    }
    if (!is_complete_after(&compaction, info->since)) {
        return sr_err_set(
            err, SR_REJECTED,
            "a compaction or a purge has removed required history; a full backup is needed");
    }
    info->until = bounds.until_max > 0 && bounds.until_max < state.revision ? bounds.until_max
                                                                            : state.revision;
    info->index = state.applied_index;
    info->term = state.term;
    info->at_point = info->until == state.revision;
    info->compact_revision =
        state.compact_revision < info->until ? state.compact_revision : info->until;
    if (info->at_point) {
        memcpy(info->state_hash, state.hash, sizeof(info->state_hash));
    }
    /* Only the first backup after a takeover passes a gap. The others omit the timeline, which
     * feature level 1 does not allow here. */
    int64_t takeover_revision = sr_timeline_restored_at(&state.timeline);
    if (takeover_revision > info->since && takeover_revision <= info->until) {
        info->timeline = state.timeline;
    }
    /* Most backups follow no change of a row, and then need no scan of the table. */
    return state.control.revision >= info->since
               ? sr_control_chunks_load(&reader->control, view, info->since,
                                        reader->stream.store->dir, NULL, err)
               : SR_OK;
}

static const struct sr_stream_type stream_type; /* defined below, after its functions */

static int pin_and_load(struct sr_store *store, struct sr_incremental_reader *reader,
                        struct sr_incremental_bounds bounds, struct sr_err *err)
{
    const struct sr_incremental_info *info = &reader->info;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_stream_reader_open(&reader->stream, &stream_type, store, err));
    SR_TRY(sr_view_open(store, &view, err));
    SR_TRY(load_state(reader, view, bounds, err));
    SR_TRY(sr_snapshot_requests_find(store, view, info->since, info->until,
                                     &reader->stream.position.request, &reader->request_end, err));
    return sr_snapshot_leases_read_since(view, info->since, &reader->leases, err);
}

int sr_incremental_reader_open(struct sr_store *store, struct sr_incremental_bounds bounds,
                               struct sr_incremental_reader **ret, struct sr_err *err)
{
    struct sr_incremental_reader *reader = sr_zalloc(sizeof(*reader));
    struct sr_incremental_info *info = &reader->info;

    reader->audit_after = bounds.audit_since;
    reader->cluster_id = store->options.cluster_id;
    info->since = bounds.since > 0 ? bounds.since : 0;
    int status = pin_and_load(store, reader, bounds, err);
    if (status != SR_OK) {
        sr_incremental_reader_close(reader);
        status = sr_err_prefix(err, "read incremental backup since revision %lld",
                               (long long)bounds.since);
        return sr_store_fail_if_corrupt(store, status, err);
    }
    reader->stream.position.revision = sr_timeline_pass_gaps(&info->timeline, info->since) + 1;
    *ret = reader;
    return SR_OK;
}

void sr_incremental_reader_close(struct sr_incremental_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    sr_stream_reader_close(&reader->stream);
    sr_buf_close(&reader->leases);
    sr_control_chunks_close(&reader->control);
    sr_buf_wipe(&reader->audit_record);
    sr_buf_wipe(&reader->users_record);
    sr_buf_wipe(&reader->policy_record);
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

/* Whether @version comes directly after @position, with no revision missing in between. */
static bool follows(const struct sr_timeline *timeline, const struct sr_snapshot_position *position,
                    const struct sr_version *version)
{
    if (version->sub == 0 && position->sub > 0) {
        return version->mod_revision == sr_timeline_pass_gaps(timeline, position->revision) + 1;
    }
    return version->mod_revision == position->revision && version->sub == position->sub;
}

/* Adds @event. Sets @ret_full instead if the chunk ends before it. */
static int add_event(struct sr_incremental_reader *reader, const struct sr_event *event,
                     struct sr_snapshot_position *after, bool *ret_full, struct sr_err *err)
{
    struct sr_snapshot_version version = {.version = event->version,
                                          .key = event->key,
                                          .value = event->value,
                                          .author = event->author};

    if (!follows(&reader->info.timeline, after, &event->version)) {
        return sr_err_set(err, SR_REJECTED,
                          "events are missing after revision %lld, sub-revision %u",
                          (long long)after->revision, (unsigned)after->sub);
    }
    if (reader->stream.chunk.size > 1 &&
        reader->stream.chunk.size + sr_snapshot_version_bytes(&version) > SR_SNAPSHOT_CHUNK_FILL) {
        *ret_full = true;
        return SR_OK;
    }
    sr_snapshot_version_pack(&version, &reader->stream.chunk);
    after->revision = event->version.mod_revision;
    after->sub = event->version.sub + 1;
    after->versions++;
    return SR_OK;
}

/* Continues the chunk with versions. SR_AGAIN: it is incomplete. */
static int fill_versions(struct sr_incremental_reader *reader, struct sr_view *view,
                         struct sr_snapshot_position *after, struct sr_err *err)
{
    SR_AUTO(sr_event_reader_close)
    struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
    int64_t last = reader->info.until;
    struct sr_event event;

    if (reader->stream.chunk.size == 0) {
        sr_buf_append_u8(&reader->stream.chunk, SR_SNAPSHOT_VERSIONS);
    }
    bool is_full = false;
    for (unsigned i = 0; i < SR_STREAM_BATCH_EVENTS && !is_full; i++) {
        sr_log_ahead(&reader->stream.log_ahead, &view->decryptor, view->txn, after->revision,
                     after->sub);
        int status = sr_event_read(&events, after->revision, after->sub, &event, err);
        reader->exhausted =
            status == SR_NOT_FOUND || (status == SR_OK && event.version.mod_revision > last);
        if (reader->exhausted) {
            return sr_timeline_pass_gaps(&reader->info.timeline, after->revision) == last &&
                           after->sub > 0
                       ? SR_OK
                       : sr_err_set(err, SR_REJECTED, "revision %lld is missing", (long long)last);
        }
        SR_TRY(status);
        SR_TRY(add_event(reader, &event, after, &is_full, err));
    }
    return is_full ? SR_OK : SR_AGAIN;
}

/* Continues the chunk with one view. SR_AGAIN: it is incomplete. */
static int fill_batch(struct sr_stream_reader *stream, struct sr_view *view,
                      struct sr_snapshot_position *after, struct sr_err *err)
{
    struct sr_incremental_reader *reader =
        sr_container(stream, struct sr_incremental_reader, stream);
    if (reader->step == STEP_AUDIT) {
        sr_buf_append_u8(&stream->chunk, SR_SNAPSHOT_AUDIT);
        return sr_audit_read(view, &reader->info.audit, &reader->audit_after, &stream->chunk, err);
    }
    if (reader->step == STEP_REQUESTS) {
        return sr_stream_fill_requests(stream, view, reader->request_end, after, err);
    }
    return fill_versions(reader, view, after, err);
}

static void fill_header(struct sr_incremental_reader *reader)
{
    struct sr_incremental_header header = {
        .cluster_id = reader->cluster_id,
        .has_leases = reader->leases.size > 0,
        .has_audit = reader->audit_log.head.number > 0,
        .audit_log = reader->audit_log,
        .audit_record = {reader->audit_record.data, reader->audit_record.size},
        .has_users = reader->users_record.size > 0,
        .has_timeline = sr_timeline_restored_at(&reader->info.timeline) > 0,
        .has_policy = reader->policy_record.size > 0,
        .users_record = {reader->users_record.data, reader->users_record.size},
        .policy_record = {reader->policy_record.data, reader->policy_record.size},
        .info = reader->info};

    /* The published state can decompress all flushed values. Earlier backups have an older one. */
    SR_AUTO_PTR(sr_system_record_unref)
    struct sr_system_record *record =
        sr_system_record_published(reader->stream.store, SR_SYSTEM_DICTIONARIES);
    const Strongroom__V1__DictionaryState *state = record != NULL ? record->message : NULL;
    if (state != NULL && state->revision >= reader->info.since) {
        header.has_dictionaries = true;
        header.dictionaries = (struct sr_bytes){record->packed, record->size};
    }
    sr_incremental_header_pack(&header, &reader->stream.chunk);
}

static int fill_step(struct sr_incremental_reader *reader, struct sr_snapshot_position *after,
                     struct sr_err *err)
{
    sr_buf_clear(&reader->stream.chunk);
    switch (reader->step) {
    case STEP_HEADER:
        fill_header(reader);
        return SR_OK;
    case STEP_LEASES:
        sr_buf_append_u8(&reader->stream.chunk, SR_SNAPSHOT_LEASES);
        sr_snapshot_leases_pack(&reader->leases, reader->lease, &reader->stream.chunk);
        reader->lease += SR_SNAPSHOT_LEASES_PER_CHUNK;
        return SR_OK;
    case STEP_CONTROL:
        return sr_control_chunks_get(&reader->control, reader->control_chunk++,
                                     &reader->stream.chunk, err);
    case STEP_AUDIT:
    case STEP_VERSIONS:
    case STEP_REQUESTS:
        return sr_stream_fill_from_views(&reader->stream, after, err);
    default:
        sr_snapshot_trailer_pack(after, &reader->stream.chunk);
        return SR_OK;
    }
}

/* Decide what the next chunk is. */
static void advance_step(struct sr_incremental_reader *reader,
                         const struct sr_snapshot_position *position)
{
    switch (reader->step) {
    case STEP_HEADER:
    case STEP_LEASES:
        reader->step = reader->lease * sizeof(struct sr_lease) < reader->leases.size ? STEP_LEASES
                                                                                     : STEP_CONTROL;
        break;
    case STEP_VERSIONS:
        reader->step = reader->exhausted ? STEP_REQUESTS : STEP_VERSIONS;
        break;
    case STEP_TRAILER:
        reader->step = STEP_END;
        break;
    default:
        break;
    }
    if (reader->step == STEP_CONTROL && reader->control_chunk == reader->control.count) {
        reader->step = STEP_AUDIT;
    }
    if (reader->step == STEP_AUDIT && reader->audit_after == reader->info.audit.head.number) {
        reader->step = reader->info.until >= position->revision ? STEP_VERSIONS : STEP_REQUESTS;
    }
    if (reader->step == STEP_REQUESTS && position->request == reader->request_end) {
        reader->step = STEP_TRAILER;
    }
}

/* If the last chunk was exactly full, no version may be left for this one. */
static int fill_chunk(struct sr_stream_reader *stream, struct sr_snapshot_position *after,
                      struct sr_err *err)
{
    struct sr_incremental_reader *reader =
        sr_container(stream, struct sr_incremental_reader, stream);
    for (;;) {
        SR_TRY(fill_step(reader, after, err));
        if (stream->chunk.size > 1) {
            return SR_OK;
        }
        advance_step(reader, after);
    }
}

static const struct sr_stream_type stream_type = {
    .name = "incremental backup", .fill_chunk = fill_chunk, .fill_batch = fill_batch};

int sr_incremental_reader_next(struct sr_incremental_reader *reader, struct sr_snapshot_chunk *ret,
                               struct sr_err *err)
{
    if (reader->step == STEP_END) {
        return SR_NOT_FOUND;
    }
    SR_TRY(sr_stream_reader_next(&reader->stream, ret, err));
    advance_step(reader, &reader->stream.position);
    ret->last = reader->step == STEP_END;
    return SR_OK;
}
