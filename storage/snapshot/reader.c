/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a snapshot of what the last flush committed, from LMDB alone. Each chunk is read from a new
 * view, so views are short-lived.
 *
 * The store keeps changing in the meantime. New versions have later revisions and are skipped; old
 * versions remain because a pin holds off compaction.
 *
 * A snapshot omits purged values, and what a compaction to its compact revision would remove. While
 * that compaction is unfinished, the reader looks up each version at or below the compact revision
 * to check whether it is superseded.
 */
#include <string.h>

#include "base/alloc.h"
#include "proto/shared.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/history/hold_rows.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/snapshot/control_chunks.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/leases.h"
#include "storage/snapshot/requests.h"
#include "storage/snapshot/stream_reader.h"
#include "storage/state/system_records.h"

_Static_assert(SR_SUBJECT_PAGE_BYTES_MAX < SR_SNAPSHOT_CHUNK_BYTES_MAX, "a page is one chunk");

struct sr_snapshot_reader {
    struct sr_stream_reader stream;
    struct sr_subjects_pin subjects_pin; /* held until their chunks are read */
    bool is_backup;                      /* omit cluster-local data */
    uint64_t cluster_id;
    bool compacted; /* LMDB no longer has any version that is superseded at the point */
    struct sr_retention retention; /* at the point; without its holds if that is compacted */
    struct sr_buf header;
    struct sr_state state;
    uint64_t request_first;
    uint64_t request_count;
    struct sr_buf leases; /* all at the point, since later flushes delete revoked ones */
    struct sr_control_chunks control; /* likewise, since later flushes replace rows */
    struct sr_snapshot_info info;
    int64_t last; /* revision of the last version in it, without those left out */
};

/* The system records at the snapshot's point, and their secrets. */
struct system_records {
    struct sr_buf packed[SR_SYSTEM_RECORDS];
    struct sr_buf secret[SR_SYSTEM_RECORDS];
};

static int read_system_records(const struct sr_snapshot_reader *reader, struct sr_view *view,
                               struct system_records *ret, struct sr_err *err)
{
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        const struct sr_system_record_type *type = &sr_system_record_types[id];
        if (!reader->is_backup || !type->is_cluster_local) {
            SR_TRY(sr_system_record_read(type, &view->decryptor, view->txn, &ret->packed[id],
                                         &ret->secret[id], err));
        }
    }
    return SR_OK;
}

static void close_system_records(struct system_records *system_records)
{
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        sr_buf_close(&system_records->packed[id]);
        sr_buf_wipe(&system_records->secret[id]);
    }
}

static int make_header(struct sr_snapshot_reader *reader, struct sr_view *view, struct sr_err *err)
{
    SR_AUTO(close_system_records) struct system_records system_records = {0};
    SR_TRY(read_system_records(reader, view, &system_records, err));
    SR_TRY(sr_snapshot_requests_retained(reader->stream.store, view, &reader->state.requests,
                                         &reader->request_first, &reader->request_count, err));
    SR_TRY(sr_snapshot_leases_read(view, reader->state.leases_granted, &reader->leases, err));
    SR_AUTO(sr_buf_wipe) struct sr_buf holds = {0};
    SR_TRY(sr_control_chunks_load(&reader->control, view, 0, reader->stream.store->dir,
                                  reader->compacted ? NULL : &holds, err));
    struct sr_snapshot_header header = {.cluster_id = reader->cluster_id,
                                        .state = reader->state,
                                        .request_first = reader->request_first,
                                        .request_count = reader->request_count,
                                        .lease_count =
                                            reader->leases.size / sizeof(struct sr_lease)};
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        header.system_records[id] = (struct sr_snapshot_system_record){
            {system_records.packed[id].data, system_records.packed[id].size},
            {system_records.secret[id].data, system_records.secret[id].size}};
    }
    reader->retention.policy = sr_shared_unpack(&strongroom__v1__policy_state__descriptor,
                                                header.system_records[SR_SYSTEM_POLICY].packed);
    if (!reader->compacted) {
        SR_TRY(sr_hold_set_of_rows(sr_buf_bytes(&holds), &reader->retention.holds, err));
    }
    sr_snapshot_header_pack(&header, &reader->header);
    return sr_snapshot_id(sr_buf_bytes(&reader->header), reader->info.id, err);
}

/* The progress of compaction is stored beside the state. */
static int load_state(struct sr_snapshot_reader *reader, struct sr_view *view, struct sr_err *err)
{
    struct sr_compaction compaction;
    int64_t indexed;
    SR_TRY(sr_state_read(&view->decryptor, view->txn, &reader->state, &compaction, &indexed, NULL,
                         err));
    if (reader->state.applied_index == 0) {
        return sr_err_set(err, SR_NOT_FOUND, "nothing has been flushed yet");
    }
    reader->compacted = compaction.target == reader->state.compact_revision &&
                        !sr_compaction_is_pending(&compaction) &&
                        !sr_compaction_has_purges(&compaction, reader->state.purge_revision);
    if (reader->is_backup) {
        reader->state.subjects = (struct sr_subjects_point){0};
    }
    int status = make_header(reader, view, err);
    reader->stream.position.request = reader->request_first;
    reader->info.index = reader->state.applied_index;
    reader->info.term = reader->state.term;
    reader->info.revision = reader->state.revision;
    reader->info.bytes = (uint64_t)sr_gauge_read(&reader->stream.store->metrics.in_use_bytes);
    return status;
}

static const struct sr_stream_type stream_type; /* defined below, after its functions */

static int pin_and_load(struct sr_store *store, struct sr_snapshot_reader *reader,
                        struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_stream_reader_open(&reader->stream, &stream_type, store, err));
    if (!reader->is_backup) {
        sr_subjects_pin(store->subjects, &reader->subjects_pin);
    }
    SR_TRY(sr_view_open(store, &view, err));
    return load_state(reader, view, err);
}

static int reader_open(struct sr_store *store, uint64_t cluster_id, bool is_backup,
                       struct sr_snapshot_reader **ret, struct sr_err *err)
{
    struct sr_snapshot_reader *reader = sr_zalloc(sizeof(*reader));

    reader->is_backup = is_backup;
    reader->cluster_id = cluster_id;
    int status = pin_and_load(store, reader, err);
    if (status != SR_OK) {
        sr_snapshot_reader_close(reader);
        status = sr_err_prefix(err, "start snapshot");
        return sr_store_fail_if_corrupt(store, status, err);
    }
    *ret = reader;
    return SR_OK;
}

int sr_snapshot_reader_open(struct sr_store *store, struct sr_snapshot_reader **ret,
                            struct sr_err *err)
{
    return reader_open(store, store->options.cluster_id, false, ret, err);
}

int sr_snapshot_reader_open_backup(struct sr_store *store, uint64_t cluster_id,
                                   struct sr_snapshot_reader **ret, struct sr_err *err)
{
    return reader_open(store, cluster_id, true, ret, err);
}

void sr_snapshot_reader_close(struct sr_snapshot_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    sr_stream_reader_close(&reader->stream);
    sr_subjects_unpin(&reader->subjects_pin);
    sr_buf_wipe(&reader->header);
    sr_buf_close(&reader->leases);
    sr_control_chunks_close(&reader->control);
    sr_retention_close(&reader->retention);
    sr_free(reader);
}

void sr_snapshot_reader_omit_retained(struct sr_snapshot_reader *reader)
{
    const Strongroom__V1__PolicyState *policy = reader->retention.policy;
    if (policy != NULL && policy->n_retained + policy->hold_count > 0) {
        reader->compacted = false;
    }
    sr_retention_close(&reader->retention);
}

void sr_snapshot_reader_info(const struct sr_snapshot_reader *reader, struct sr_snapshot_info *ret)
{
    *ret = reader->info;
}

int sr_snapshot_reader_seek(struct sr_snapshot_reader *reader,
                            const struct sr_snapshot_position *position, struct sr_err *err)
{
    reader->stream.log_ahead = (struct sr_log_ahead){0};
    if (position->chunk == 0) {
        reader->stream.position = (struct sr_snapshot_position){.request = reader->request_first};
        return SR_OK;
    }
    /* Validate the position, because it comes from another node. A nonexistent request would later
     * look like corruption of this store. */
    const struct sr_audit_span *audit = &reader->state.audit;
    uint64_t audit_max =
        position->requests < reader->request_count ? 0 : audit->head.number - audit->base.number;
    if (memcmp(position->id, reader->info.id, SR_SNAPSHOT_ID_BYTES) != 0 ||
        position->requests > reader->request_count ||
        position->request - reader->request_first - position->requests > audit_max) {
        return sr_err_set(err, SR_NOT_FOUND, "the position belongs to a different snapshot");
    }
    reader->stream.position = *position;
    return SR_OK;
}

/* Returns the last audit entry before @position, which is past all requests. */
static uint64_t audit_before(const struct sr_snapshot_reader *reader,
                             const struct sr_snapshot_position *position)
{
    return reader->state.audit.base.number + position->request - reader->request_first -
           reader->request_count;
}

static int fill_audit(struct sr_snapshot_reader *reader, struct sr_view *view,
                      struct sr_snapshot_position *after, struct sr_err *err)
{
    uint64_t before = audit_before(reader, after);
    uint64_t last = before;

    sr_buf_append_u8(&reader->stream.chunk, SR_SNAPSHOT_AUDIT);
    int status = sr_audit_read(view, &reader->state.audit, &last, &reader->stream.chunk, err);
    after->request += last - before;
    return status;
}

static bool ends_before(const struct sr_snapshot_reader *reader,
                        const struct sr_snapshot_version *version, int64_t last)
{
    size_t size = reader->stream.chunk.size;

    if (size <= 1) {
        return false;
    }
    return size + sr_snapshot_version_bytes(version) > SR_SNAPSHOT_CHUNK_FILL ||
           (version->version.mod_revision != last && size > SR_SNAPSHOT_CHUNK_FILL / 4 * 3);
}

/* Adds @event unless it is superseded. Sets @ret_full instead if the chunk ends before it. */
static int add_event(struct sr_snapshot_reader *reader, struct sr_view *view,
                     const struct sr_event *event, struct sr_snapshot_position *after,
                     bool *ret_full, struct sr_err *err)
{
    struct sr_snapshot_version version = {.version = event->version,
                                          .key = event->key,
                                          .value = event->value,
                                          .author = event->author};
    int status = reader->compacted ? SR_OK
                                   : sr_check_retained(view, reader->retention, &reader->state,
                                                       version.key, &event->version, err);
    if (status != SR_NOT_FOUND) {
        SR_TRY(status);
        if (ends_before(reader, &version, reader->last)) {
            *ret_full = true;
            return SR_OK;
        }
        sr_snapshot_version_pack(&version, &reader->stream.chunk);
        reader->last = event->version.mod_revision;
        after->versions++;
    }
    after->revision = event->version.mod_revision;
    after->sub = event->version.sub + 1;
    return SR_OK;
}

/* Continues the chunk with versions. SR_AGAIN: it is incomplete. */
static int fill_versions(struct sr_snapshot_reader *reader, struct sr_view *view,
                         struct sr_snapshot_position *after, struct sr_err *err)
{
    SR_AUTO(sr_event_reader_close)
    struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
    struct sr_event event;

    bool is_full = false;
    for (unsigned i = 0; i < SR_STREAM_BATCH_EVENTS && !is_full; i++) {
        sr_log_ahead(&reader->stream.log_ahead, &view->decryptor, view->txn, after->revision,
                     after->sub);
        int status = sr_event_read(&events, after->revision, after->sub, &event, err);
        if (status == SR_NOT_FOUND ||
            (status == SR_OK && event.version.mod_revision > reader->state.revision)) {
            return SR_OK;
        }
        SR_TRY(status);
        SR_TRY(add_event(reader, view, &event, after, &is_full, err));
    }
    return is_full ? SR_OK : SR_AGAIN;
}

/* Continues the chunk with one view. SR_AGAIN: it is incomplete. */
static int fill_batch(struct sr_stream_reader *stream, struct sr_view *view,
                      struct sr_snapshot_position *after, struct sr_err *err)
{
    struct sr_snapshot_reader *reader = sr_container(stream, struct sr_snapshot_reader, stream);
    if (after->requests < reader->request_count) {
        return sr_stream_fill_requests(stream, view, reader->request_first + reader->request_count,
                                       after, err);
    }
    if (audit_before(reader, after) < reader->state.audit.head.number) {
        return fill_audit(reader, view, after, err);
    }
    if (stream->chunk.size == 0) {
        sr_buf_append_u8(&stream->chunk, SR_SNAPSHOT_VERSIONS);
    }
    return fill_versions(reader, view, after, err);
}

static int fill_chunk(struct sr_stream_reader *stream, struct sr_snapshot_position *after,
                      struct sr_err *err)
{
    struct sr_snapshot_reader *reader = sr_container(stream, struct sr_snapshot_reader, stream);
    if (stream->chunk.size > 0 && stream->chunk.data[0] == SR_SNAPSHOT_SUBJECTS) {
        sr_buf_wipe(&stream->chunk);
    }
    sr_buf_clear(&stream->chunk);
    if (after->chunk == 0) {
        sr_buf_append(&stream->chunk, reader->header.data, reader->header.size);
        return SR_OK;
    }
    uint64_t lease_chunks = sr_snapshot_lease_chunks(reader->leases.size / sizeof(struct sr_lease));
    if (after->chunk <= lease_chunks) {
        sr_buf_append_u8(&stream->chunk, SR_SNAPSHOT_LEASES);
        sr_snapshot_leases_pack(&reader->leases, (after->chunk - 1) * SR_SNAPSHOT_LEASES_PER_CHUNK,
                                &stream->chunk);
        return sr_stream_check_pin(stream, err);
    }
    uint64_t control_chunks = reader->control.count;
    if (after->chunk <= lease_chunks + control_chunks) {
        SR_TRY(sr_control_chunks_get(&reader->control, after->chunk - 1 - lease_chunks,
                                     &stream->chunk, err));
        return sr_stream_check_pin(stream, err);
    }
    struct sr_subjects_point point = reader->state.subjects;
    uint64_t part = after->chunk - 1 - lease_chunks - control_chunks;
    if (point.epoch > 0 && part <= sr_subjects_pages(point)) {
        sr_buf_append_u8(&stream->chunk, SR_SNAPSHOT_SUBJECTS);
        return sr_subjects_pack(stream->store->subjects, point, (uint32_t)part, &stream->chunk,
                                err);
    }
    sr_subjects_unpin(&reader->subjects_pin);
    SR_TRY(sr_stream_fill_from_views(stream, after, err));
    if (stream->chunk.size == 1) { /* no more versions */
        sr_buf_clear(&stream->chunk);
        sr_snapshot_trailer_pack(after, &stream->chunk);
        after->revision = SR_SNAPSHOT_END;
    }
    return SR_OK;
}

static const struct sr_stream_type stream_type = {
    .name = "snapshot", .fill_chunk = fill_chunk, .fill_batch = fill_batch};

int sr_snapshot_reader_next(struct sr_snapshot_reader *reader, struct sr_snapshot_chunk *ret,
                            struct sr_err *err)
{
    struct sr_snapshot_position *position = &reader->stream.position;
    if (position->revision == SR_SNAPSHOT_END) {
        return SR_NOT_FOUND;
    }
    SR_TRY(sr_stream_reader_next(&reader->stream, ret, err));
    memcpy(position->id, reader->info.id, sizeof(position->id));
    ret->last = position->revision == SR_SNAPSHOT_END;
    return SR_OK;
}
