/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens, positions and closes a snapshot reader. Opening fixes the point of the snapshot, pins it,
 * and makes the header. reader.c makes the chunks.
 */
#include <string.h>

#include "base/alloc.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/leases.h"
#include "storage/snapshot/reader_impl.h"
#include "storage/snapshot/requests.h"
#include "storage/state/system_records.h"

/* The system records at the snapshot's point, and their secrets. */
struct system_records {
    struct sr_buf packed[SR_SYSTEM_RECORDS];
    struct sr_buf secret[SR_SYSTEM_RECORDS];
};

static int read_system_records(const struct sr_snapshot_reader *reader, struct sr_view *view,
                               struct system_records *ret, struct sr_err *err)
{
    int status = SR_OK;
    for (size_t id = 0; status == SR_OK && id < SR_SYSTEM_RECORDS; id++) {
        const struct sr_system_record_type *type = &sr_system_record_types[id];
        if (!reader->is_backup || !type->is_cluster_local) {
            status = sr_system_record_read(type, &view->decryptor, view->txn, &ret->packed[id],
                                           &ret->secret[id], err);
        }
    }
    return status;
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
    struct system_records system_records = {0};
    int status = read_system_records(reader, view, &system_records, err);
    if (status == SR_OK) {
        status = sr_snapshot_requests_retained(reader->store, view, &reader->state.requests,
                                               &reader->request_first, &reader->request_count, err);
    }
    if (status == SR_OK) {
        status = sr_snapshot_leases_read(view, reader->state.leases_granted, &reader->leases, err);
    }
    if (status == SR_OK) {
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
        sr_snapshot_header_pack(&header, &reader->header);
        status = sr_snapshot_id((struct sr_bytes){reader->header.data, reader->header.size},
                                reader->info.id, err);
    }
    close_system_records(&system_records);
    return status;
}

/* The progress of compaction is stored beside the state. */
static int load_state(struct sr_snapshot_reader *reader, struct sr_view *view, struct sr_err *err)
{
    struct sr_compaction compaction;
    int64_t indexed;
    int status = sr_state_read(&view->decryptor, view->txn, &reader->state, &compaction, &indexed,
                               NULL, err);

    if (status != SR_OK) {
        return status;
    }
    if (reader->state.applied_index == 0) {
        return sr_err_set(err, SR_NOT_FOUND, "nothing has been flushed yet");
    }
    reader->compacted = compaction.target == reader->state.compact_revision &&
                        !sr_compaction_is_pending(&compaction);
    if (reader->is_backup) {
        reader->state.subjects = (struct sr_subjects_point){0};
    }
    status = make_header(reader, view, err);
    reader->position.request = reader->request_first;
    reader->info.index = reader->state.applied_index;
    reader->info.term = reader->state.term;
    reader->info.revision = reader->state.revision;
    reader->info.bytes = (uint64_t)sr_gauge_read(&reader->store->metrics.in_use_bytes);
    return status;
}

static int reader_open(struct sr_store *store, uint64_t cluster_id, bool is_backup,
                       struct sr_snapshot_reader **ret, struct sr_err *err)
{
    struct sr_snapshot_reader *reader = sr_zalloc(sizeof(*reader));
    struct sr_view *view = NULL;
    int status;

    reader->store = store;
    reader->is_backup = is_backup;
    reader->cluster_id = cluster_id;
    status = sr_pin_begin(store, &reader->pin, err);
    reader->pinned = status == SR_OK;
    if (status == SR_OK) {
        status = sr_view_open(store, &view, err);
    }
    if (status == SR_OK) {
        status = load_state(reader, view, err);
    }
    sr_view_close(view);
    if (status != SR_OK) {
        sr_snapshot_reader_close(reader);
        return sr_err_prefix(err, "start snapshot");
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
    if (reader->pinned) {
        sr_pin_end(reader->store, &reader->pin);
    }
    sr_buf_wipe(&reader->chunk);
    sr_buf_wipe(&reader->header);
    sr_buf_close(&reader->leases);
    sr_free(reader);
}

void sr_snapshot_reader_info(const struct sr_snapshot_reader *reader, struct sr_snapshot_info *ret)
{
    *ret = reader->info;
}

int sr_snapshot_reader_seek(struct sr_snapshot_reader *reader,
                            const struct sr_snapshot_position *position, struct sr_err *err)
{
    if (position->chunk == 0) {
        reader->position = (struct sr_snapshot_position){.request = reader->request_first};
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
    reader->position = *position;
    return SR_OK;
}
