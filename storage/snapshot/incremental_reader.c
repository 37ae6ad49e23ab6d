/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads an incremental stream in the same way as reader.c reads a snapshot. The stream stops at the
 * last flush, each chunk is read from a new view, and a pin holds off compaction.
 *
 *    header ──► marker ──► versions up to it ──┐──► requests ──► trailer ──► end
 *                  ▲─────── more markers ◄─────┘
 */
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/event.h"
#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental_format.h"
#include "storage/snapshot/incremental_reader_impl.h"
#include "storage/snapshot/leases.h"
#include "storage/snapshot/requests.h"

/* Maximum number of events read through one view. */
#define BATCH_EVENTS 20000

/* Whether @version comes directly after @position, with no revision missing in between. */
static bool follows(const struct sr_snapshot_position *position, const struct sr_version *version)
{
    if (version->sub == 0) {
        return version->mod_revision == position->revision + (position->sub > 0);
    }
    return version->mod_revision == position->revision && version->sub == position->sub;
}

/* Add the event that was read. SR_NOT_FOUND: the chunk ends before it. */
static int add_event(struct sr_incremental_reader *reader, const struct sr_event *event,
                     const struct sr_buf *plain, struct sr_snapshot_position *after,
                     struct sr_err *err)
{
    struct sr_snapshot_version version = {.version = event->version,
                                          .key = event->key,
                                          .value = {plain->data, event->version.value_size}};
    int status = SR_OK;

    if (!follows(after, &event->version)) {
        return sr_err_set(err, SR_REJECTED,
                          "events are missing after revision %lld, sub-revision %u",
                          (long long)after->revision, (unsigned)after->sub);
    }
    if (reader->chunk.size > 1 &&
        reader->chunk.size + sr_snapshot_version_bytes(&version) > SR_SNAPSHOT_CHUNK_FILL) {
        status = SR_NOT_FOUND;
    } else {
        sr_snapshot_version_pack(&version, &reader->chunk);
    }
    if (status == SR_OK) {
        after->revision = event->version.mod_revision;
        after->sub = event->version.sub + 1;
        after->versions++;
    }
    return status;
}

/* Continue the chunk with one view. SR_NOT_FOUND: it is complete. */
static int fill_versions(struct sr_incremental_reader *reader, struct sr_view *view,
                         struct sr_snapshot_position *after, struct sr_err *err)
{
    struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
    int64_t last = reader->markers[reader->marker].revision;
    struct sr_event event;
    int status = SR_OK;

    if (reader->chunk.size == 0) {
        sr_buf_append_u8(&reader->chunk, SR_SNAPSHOT_VERSIONS);
    }
    for (unsigned i = 0; status == SR_OK && i < BATCH_EVENTS; i++) {
        status = sr_event_read(&events, after->revision, after->sub, &event, err);
        if (status == SR_OK && event.version.mod_revision > last) {
            status = SR_NOT_FOUND;
        }
        reader->exhausted = status == SR_NOT_FOUND;
        if (status == SR_OK) {
            status = add_event(reader, &event, &events.plain, after, err);
        }
    }
    sr_event_reader_close(&events);
    if (reader->exhausted && (after->revision != last || after->sub == 0)) {
        return sr_err_set(err, SR_REJECTED, "revision %lld is missing", (long long)last);
    }
    return status;
}

/* Fill the chunk with versions. SR_NOT_FOUND: it is complete. */
static int fill_batch(struct sr_incremental_reader *reader, struct sr_snapshot_position *after,
                      struct sr_err *err)
{
    struct sr_store *store = reader->store;
    struct sr_view *view = NULL;
    int status = sr_view_open(store, &view, err);

    if (status != SR_OK) {
        return status;
    }
    if (sr_pin_is_expired(store, &reader->pin)) {
        status = sr_err_set(err, SR_REJECTED,
                            "read canceled because it blocked compaction for too long or the disk "
                            "is full; restart it");
    } else if (reader->step == STEP_AUDIT) {
        sr_buf_append_u8(&reader->chunk, SR_SNAPSHOT_AUDIT);
        status =
            sr_audit_read(view, &reader->info.audit, &reader->audit_after, &reader->chunk, err);
        status = status == SR_OK ? SR_NOT_FOUND : status;
    } else if (reader->step == STEP_REQUESTS) {
        uint64_t first = after->request;
        sr_buf_append_u8(&reader->chunk, SR_SNAPSHOT_REQUESTS);
        status = sr_snapshot_requests_add(store, view, &after->request, reader->request_end,
                                          &reader->chunk, err);
        after->requests += after->request - first;
        status = status == SR_OK ? SR_NOT_FOUND : status;
    } else {
        status = fill_versions(reader, view, after, err);
    }
    sr_view_close(view);
    return status;
}

static void fill_header(struct sr_incremental_reader *reader)
{
    struct sr_incremental_header header = {
        .cluster_id = reader->cluster_id,
        .has_leases = reader->leases.size > 0,
        .has_audit = reader->audit_log.head.number > 0,
        .audit_log = reader->audit_log,
        .audit_record = {reader->audit_record.data, reader->audit_record.size},
        .info = reader->info};

    sr_incremental_header_pack(&header, &reader->chunk);
}

static int fill_step(struct sr_incremental_reader *reader, struct sr_snapshot_position *after,
                     struct sr_err *err)
{
    int status = SR_OK;

    sr_buf_clear(&reader->chunk);
    switch (reader->step) {
    case STEP_HEADER:
        fill_header(reader);
        return SR_OK;
    case STEP_LEASES:
        sr_buf_append_u8(&reader->chunk, SR_SNAPSHOT_LEASES);
        sr_snapshot_leases_pack(&reader->leases, reader->lease, &reader->chunk);
        reader->lease += SR_SNAPSHOT_LEASES_PER_CHUNK;
        return SR_OK;
    case STEP_MARKER:
        sr_time_marker_pack(&reader->markers[reader->marker], &reader->chunk);
        return SR_OK;
    case STEP_AUDIT:
    case STEP_VERSIONS:
    case STEP_REQUESTS:
        while (status == SR_OK) {
            status = fill_batch(reader, after, err);
        }
        return status == SR_NOT_FOUND ? SR_OK : status;
    default:
        sr_snapshot_trailer_pack(after, &reader->chunk);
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
                                                                                     : STEP_AUDIT;
        break;
    case STEP_MARKER:
        reader->step = STEP_VERSIONS;
        break;
    case STEP_VERSIONS:
        if (!reader->exhausted) {
            break;
        }
        reader->exhausted = false;
        reader->marker++;
        reader->step = reader->marker < reader->marker_count ? STEP_MARKER : STEP_REQUESTS;
        break;
    case STEP_TRAILER:
        reader->step = STEP_END;
        break;
    default:
        break;
    }
    if (reader->step == STEP_AUDIT && reader->audit_after == reader->info.audit.head.number) {
        reader->step = reader->info.until > reader->info.since ? STEP_MARKER : STEP_REQUESTS;
    }
    if (reader->step == STEP_REQUESTS && position->request == reader->request_end) {
        reader->step = STEP_TRAILER;
    }
}

/* If the last chunk was exactly full, no version may be left for this one. */
static int fill_chunk(struct sr_incremental_reader *reader, struct sr_snapshot_position *after,
                      struct sr_err *err)
{
    for (;;) {
        int status = fill_step(reader, after, err);
        if (status != SR_OK || reader->chunk.size > 1) {
            return status;
        }
        advance_step(reader, after);
    }
}

/* An I/O or authentication error fails the entire store. */
static int report_failure(struct sr_incremental_reader *reader, struct sr_err *local,
                          struct sr_err *err)
{
    if (err != NULL) {
        *err = *local;
    }
    return local->status == SR_REJECTED ? SR_REJECTED : sr_store_fail(reader->store, local);
}

int sr_incremental_reader_next(struct sr_incremental_reader *reader, struct sr_snapshot_chunk *ret,
                               struct sr_err *err)
{
    struct sr_snapshot_position after = reader->position;
    struct sr_err local = {0};
    int status;

    if (reader->step == STEP_END) {
        return SR_NOT_FOUND;
    }
    status = fill_chunk(reader, &after, &local);
    if (status == SR_OK) {
        ret->data = (struct sr_bytes){reader->chunk.data, reader->chunk.size};
        status = sr_snapshot_content_add(after.content, after.chunk, ret->data, &local);
    }
    if (status != SR_OK) {
        (void)sr_err_prefix(&local, "read incremental backup: chunk %llu",
                            (unsigned long long)after.chunk);
        return report_failure(reader, &local, err);
    }
    memcpy(ret->content, after.content, sizeof(ret->content));
    ret->number = after.chunk;
    after.chunk++;
    after.bytes += ret->data.size;
    reader->position = after;
    advance_step(reader, &after);
    ret->last = reader->step == STEP_END;
    return SR_OK;
}
