/* SPDX-License-Identifier: Apache-2.0
 *
 * The last steps of a staged snapshot. It gets its point, everything is flushed and indexed, and
 * then all of it is read back from disk, as a node will read it.
 */
#include "storage/snapshot/writer_impl.h"

int sr_snapshot_writer_set_state(struct sr_snapshot_writer *writer,
                                 const struct sr_snapshot_header *header, struct sr_err *err)
{
    struct sr_store *store = writer->store;
    int64_t compacted = writer->point.state.compact_revision;
    int status = SR_OK;

    if (store->apply.applied_index != 0) {
        return SR_OK;
    }
    for (unsigned id = 0; status == SR_OK && id < SR_SYSTEM_RECORDS; id++) {
        status = sr_system_record_import(store, (enum sr_system_record_id)id,
                                         header->system_records[id].packed,
                                         header->system_records[id].secret, err);
    }
    if (status != SR_OK) {
        return status;
    }
    /* A snapshot has no superseded versions. */
    store->compaction = (struct sr_compaction){.target = compacted, .cursor_rev = compacted + 1};
    store->apply = header->state;
    sr_store_publish(store, header->state.applied_index);
    return SR_OK;
}

/* Installs the snapshot's point. The next flush stores it with the state. */
static int set_state(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    struct sr_snapshot_header header = writer->point;

    if (writer->new_cluster != NULL) {
        sr_snapshot_new_cluster_header(writer->new_cluster, writer->options.cluster_id, &header);
    }
    return sr_snapshot_writer_set_state(writer, &header, err);
}

int sr_snapshot_writer_check_count(const struct sr_snapshot_writer *writer, uint64_t versions,
                                   struct sr_err *err)
{
    struct sr_lmdb *lmdb = &writer->store->lmdb;
    MDB_stat stat = {0};
    MDB_txn *txn;
    int status;

    sr_lmdb_enter(lmdb);
    status = mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &txn);
    if (status != 0) {
        return sr_lmdb_failed(status, "count", err);
    }
    status = mdb_stat(txn, lmdb->idx, &stat);
    mdb_txn_abort(txn);
    if (status != 0) {
        return sr_lmdb_failed(status, "count", err);
    }
    stat.ms_entries -= lmdb->digests.sums[SR_DIGEST_LINK_COUNT];
    if (stat.ms_entries != versions) {
        return sr_err_set(err, SR_CORRUPT, "the index has %zu entries, expected %llu",
                          stat.ms_entries, (unsigned long long)versions);
    }
    return SR_OK;
}

/* Open what is on disk, as a node would, and read all of it. */
static int verify(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    int status;

    status = sr_snapshot_writer_reopen(writer, err);
    if (status == SR_OK) {
        status = sr_snapshot_writer_check_count(writer, writer->position.versions, err);
    }
    return status == SR_OK ? sr_snapshot_verify(writer->store, writer->expected,
                                                writer->options.throttle, writer->options.arg, err)
                           : status;
}

int sr_snapshot_writer_finish(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    struct sr_store *store = writer->store;
    int status;

    if (writer->failed || store == NULL) {
        return sr_err_set(err, SR_CLOSED, "stage snapshot: aborted by an earlier error");
    }
    if (writer->position.revision != SR_SNAPSHOT_END) {
        return sr_err_set(err, SR_AGAIN, "stage snapshot: chunks are missing");
    }
    status =
        sr_snapshot_writer_flush(writer, false, err); /* finish a flush that ran out of space */
    if (status == SR_OK) {
        status = set_state(writer, err);
    }
    if (status == SR_OK) {
        status = sr_snapshot_writer_flush(writer, true, err);
    }
    if (status == SR_OK) {
        status = sr_store_drain_index_buffer(store, err);
    }
    if (status == SR_NO_SPACE) {
        return sr_err_prefix(err, "stage snapshot");
    }
    if (status == SR_OK) {
        status = verify(writer, err);
    }
    writer->failed = status != SR_OK;
    return status == SR_OK ? SR_OK : sr_err_prefix(err, "stage snapshot");
}
