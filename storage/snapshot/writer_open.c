/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes a snapshot writer, resuming from the position that an earlier writer saved in
 * the directory, if any. writer.c stages the chunks.
 */
#include "base/alloc.h"
#include "storage/snapshot/writer_impl.h"
#include "storage/state/cluster/membership.h"

/* The size of a transaction, and thus the most work that a crash can lose. */
#define STAGED_BYTES_MAX   ((size_t)4 * 1024 * 1024)
#define STAGED_ENTRIES_MAX 50000

int sr_snapshot_writer_reopen(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    const struct sr_snapshot_writer_options *options = &writer->options;
    struct sr_store_options store = {
        .dir = writer->dir,
        .keyring = options->keyring,
        .cluster_id = options->cluster_id,
        .member_id = options->member_id,
        .map_bytes = options->map_bytes,
        .memtable_entries_max =
            options->staged_entries_max != 0 ? options->staged_entries_max : STAGED_ENTRIES_MAX,
        .memtable_bytes_max =
            options->staged_bytes_max != 0 ? options->staged_bytes_max : STAGED_BYTES_MAX,
        .index_buffer_entries_max = 2 * options->staged_entries_max,
        .disk_reserve_bytes = options->disk_reserve_bytes,
    };

    sr_store_close(writer->store);
    writer->store = NULL;
    return sr_store_open(&store, &writer->store, err);
}

int sr_snapshot_writer_use_header(struct sr_snapshot_writer *writer, struct sr_bytes chunk,
                                  struct sr_err *err)
{
    uint64_t wanted = writer->new_cluster != NULL ? writer->new_cluster->from_cluster_id
                                                  : writer->options.cluster_id;
    int status;

    sr_buf_clear(&writer->header);
    sr_buf_append(&writer->header, chunk.data, chunk.size);
    status = sr_snapshot_header_unpack((struct sr_bytes){writer->header.data, writer->header.size},
                                       &writer->point, err);
    if (status == SR_OK && writer->point.cluster_id != wanted) {
        return sr_err_set(err, SR_REJECTED, "the snapshot belongs to another cluster");
    }
    return status;
}

/* Loads the position saved by an earlier writer, if there was one. */
static int load_position(struct sr_snapshot_writer *writer, MDB_txn *txn, struct sr_err *err)
{
    struct sr_store *store = writer->store;
    struct sr_buf packed = {0};
    size_t size = 0;
    int status = sr_meta_plaintext_size(&store->lmdb, txn, "incoming", &size, err);

    if (status == SR_NOT_FOUND) {
        return store->durable.applied_index == 0 && store->durable.revision == 1
                   ? SR_OK
                   : sr_err_set(err, SR_EXISTS, "the directory holds a state that was not staged");
    }
    if (status == SR_OK && size <= SR_SNAPSHOT_POSITION_BYTES) {
        status = sr_err_set(err, SR_CORRUPT, "meta: incoming has %zu bytes", size);
    }
    if (status == SR_OK) {
        status = sr_meta_get_decrypted(&store->decryptor, txn, "incoming",
                                       sr_buf_extend(&packed, size), size, err);
    }
    if (status == SR_OK) {
        sr_snapshot_position_unpack(packed.data, &writer->durable);
        status = sr_snapshot_writer_use_header(
            writer,
            (struct sr_bytes){packed.data + SR_SNAPSHOT_POSITION_BYTES,
                              size - SR_SNAPSHOT_POSITION_BYTES},
            err);
    }
    sr_buf_close(&packed);
    writer->position = writer->durable;
    memcpy(writer->expected, writer->durable.content, sizeof(writer->expected));
    return status;
}

static int resume(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    struct sr_store *store = writer->store;
    MDB_txn *txn;
    int status;

    sr_lmdb_enter(&store->lmdb);
    status = mdb_txn_begin(store->lmdb.env, NULL, MDB_RDONLY, &txn);
    if (status != 0) {
        return sr_lmdb_failed(status, "read meta", err);
    }
    status = load_position(writer, txn, err);
    mdb_txn_abort(txn);
    return status;
}

int sr_snapshot_writer_open_new_cluster(const struct sr_snapshot_writer_options *options,
                                        const struct sr_snapshot_new_cluster *new_cluster,
                                        struct sr_snapshot_writer **ret, struct sr_err *err)
{
    struct sr_snapshot_writer *writer = sr_zalloc(sizeof(*writer));
    int status;

    writer->options = *options;
    writer->dir = sr_strdup(options->dir);
    writer->options.dir = writer->dir;
    writer->new_cluster = new_cluster;
    status = sr_snapshot_writer_reopen(writer, err);
    if (status == SR_OK) {
        status = resume(writer, err);
    }
    if (status == SR_OK && new_cluster != NULL && writer->position.chunk > 0) {
        status = sr_err_set(err, SR_EXISTS, "the directory is not empty");
    }
    if (status != SR_OK) {
        sr_snapshot_writer_close(writer);
        return sr_err_prefix(err, "stage snapshot");
    }
    *ret = writer;
    return SR_OK;
}

int sr_snapshot_writer_open(const struct sr_snapshot_writer_options *options,
                            struct sr_snapshot_writer **ret, struct sr_err *err)
{
    return sr_snapshot_writer_open_new_cluster(options, NULL, ret, err);
}

void sr_snapshot_writer_close(struct sr_snapshot_writer *writer)
{
    if (writer == NULL) {
        return;
    }
    sr_store_close(writer->store);
    sr_buf_wipe(&writer->header);
    sr_free(writer->dir);
    sr_free(writer);
}

void sr_snapshot_writer_position(const struct sr_snapshot_writer *writer,
                                 struct sr_snapshot_position *ret)
{
    *ret = writer->durable;
}

bool sr_snapshot_writer_is_complete(const struct sr_snapshot_writer *writer, uint64_t *ret_index)
{
    *ret_index = writer->point.state.applied_index;
    return writer->durable.revision == SR_SNAPSHOT_END;
}
