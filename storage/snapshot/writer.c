/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes a snapshot into a separate store by filling and flushing the memtable, as a running node
 * does. Each flush saves the position in `meta` in the same transaction, so after a crash only the
 * chunks since the last flush are resent, and none is stored twice.
 *
 *    put ──► memtable ──(when full, before a chunk that starts a revision)──► flush, position
 *    finish ──► index by key ──► last flush, with the point as its state ──► reopen
 *           ──► read back, and derive the entries of the indexes in the same pass
 *
 *    meta "incoming"   position (SR_SNAPSHOT_POSITION_BYTES), then the header's chunk
 *
 * Until it is finished, the staged state has applied index 0, so it cannot be mistaken for a
 * complete one.
 */
#include <errno.h>
#include <fcntl.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/shared.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/history/hold_rows.h"
#include "storage/mvcc/history/retention.h"
#include "storage/snapshot/leases.h"
#include "storage/snapshot/writer_impl.h"
#include "storage/sort/sorter.h"
#include "storage/state/state.h"

/* The size of a transaction, and thus the most work that a crash can lose. */
#define STAGED_BYTES_MAX   ((size_t)4 * 1024 * 1024)
#define STAGED_ENTRIES_MAX 50000

int sr_snapshot_writer_reopen(struct sr_snapshot_writer *writer, uint64_t check_bytes_max,
                              struct sr_err *err)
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
        .check_bytes_max = check_bytes_max,
    };

    sr_store_close(writer->store);
    writer->store = NULL;
    return sr_store_open(&store, &writer->store, err);
}

/* Validates @chunk, the header of the snapshot, and keeps it as the writer's point. */
static int use_header(struct sr_snapshot_writer *writer, struct sr_bytes chunk, struct sr_err *err)
{
    uint64_t wanted = writer->new_cluster != NULL ? writer->new_cluster->from_cluster_id
                                                  : writer->options.cluster_id;

    sr_buf_clear(&writer->header);
    sr_buf_append(&writer->header, chunk.data, chunk.size);
    SR_TRY(sr_snapshot_header_unpack(sr_buf_bytes(&writer->header), &writer->point, err));
    if (writer->point.cluster_id != wanted) {
        return sr_err_set(err, SR_REJECTED, "the snapshot belongs to another cluster");
    }
    return SR_OK;
}

/* Loads the position saved by an earlier writer, if there was one. */
static int load_position(struct sr_snapshot_writer *writer, MDB_txn *txn, struct sr_err *err)
{
    struct sr_store *store = writer->store;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    size_t size = 0;
    int status = sr_meta_plaintext_size(&store->lmdb, txn, "incoming", &size, err);

    if (status == SR_NOT_FOUND) {
        return store->durable.applied_index == 0 && store->durable.revision == 1
                   ? SR_OK
                   : sr_err_set(err, SR_EXISTS, "the directory holds a state that was not staged");
    }
    SR_TRY(status);
    if (size <= SR_SNAPSHOT_POSITION_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "meta: incoming has %zu bytes", size);
    }
    SR_TRY(sr_meta_get_decrypted(&store->decryptor, txn, "incoming", sr_buf_extend(&packed, size),
                                 size, err));
    sr_snapshot_position_unpack(packed.data, &writer->durable);
    SR_TRY(use_header(writer,
                      (struct sr_bytes){packed.data + SR_SNAPSHOT_POSITION_BYTES,
                                        size - SR_SNAPSHOT_POSITION_BYTES},
                      err));
    writer->position = writer->durable;
    memcpy(writer->expected, writer->durable.content, sizeof(writer->expected));
    return SR_OK;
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
    SR_AUTO_PTR(sr_snapshot_writer_close)
    struct sr_snapshot_writer *writer = sr_zalloc(sizeof(*writer));

    writer->options = *options;
    writer->dir = sr_strdup(options->dir);
    writer->options.dir = writer->dir;
    writer->new_cluster = new_cluster;
    SR_TRY_PREFIX(sr_snapshot_writer_reopen(writer, 0, err), err, "stage snapshot");
    SR_TRY(sr_snapshot_writer_set_syncing(writer, false, err));
    SR_TRY_PREFIX(resume(writer, err), err, "stage snapshot");
    if (new_cluster != NULL && writer->position.chunk > 0) {
        return sr_err_set(err, SR_EXISTS, "stage snapshot: the directory is not empty");
    }
    *ret = SR_TAKE(writer);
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
    sr_sorter_free(writer->headers);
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

void sr_snapshot_writer_cancel_on(struct sr_snapshot_writer *writer, const atomic_bool *stopping)
{
    writer->stopping = stopping;
}

bool sr_snapshot_writer_proceed(void *arg, size_t bytes)
{
    const struct sr_snapshot_writer *writer = arg;

    return (writer->stopping == NULL || !atomic_load(writer->stopping)) &&
           (writer->options.throttle == NULL ||
            writer->options.throttle(writer->options.arg, bytes));
}

void sr_snapshot_writer_report_indexes(void *arg, uint64_t done, uint64_t total)
{
    const struct sr_snapshot_writer *writer = arg;

    sr_staging_report(&writer->progress, SR_STAGING_INDEXES, done, total);
}

/* ---- Flushing ---- */

static void save_position(struct sr_snapshot_writer *writer)
{
    struct sr_buf *incoming = &writer->store->incoming;

    sr_buf_clear(incoming);
    sr_snapshot_position_pack(&writer->position,
                              sr_buf_extend(incoming, SR_SNAPSHOT_POSITION_BYTES));
    sr_buf_append(incoming, writer->header.data, writer->header.size);
}

/* Waits until the disk has the previous transaction, and starts writing this one. The disk then
 * works while the next one is built, and dirty pages do not accumulate. */
int sr_snapshot_writer_write_behind(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    mdb_filehandle_t fd = -1;

    if (!writer->options.defers_sync) {
        return SR_OK;
    }
    sr_check(mdb_env_get_fd(writer->store->lmdb.env, &fd) == MDB_SUCCESS);
    if (sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) != 0 &&
        errno != ENOSYS) {
        /* Never SR_NO_SPACE: a retry would not write the lost pages again. */
        return sr_err_set(err, SR_IO, "write the database: %s", mdb_strerror(errno));
    }
    return SR_OK;
}

int sr_snapshot_writer_check_space(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    sr_store_refresh(writer->store);
    return sr_store_has_space(writer->store)
               ? SR_OK
               : sr_err_set(err, SR_NO_SPACE, "free disk space is below the reserve");
}

static int flush_frozen(struct sr_snapshot_writer *writer, const struct sr_memtable *frozen,
                        struct sr_err *err)
{
    SR_TRY(sr_snapshot_writer_check_space(writer, err));
    save_position(writer);
    int status = sr_store_flush(writer->store, err);
    /* The cleanup after a commit can fail too. The sorter would then lack these headers. */
    if (status != SR_OK && writer->store->frozen == NULL) {
        sr_sorter_free(SR_TAKE(writer->headers));
        writer->durable = writer->position;
    }
    SR_TRY(status);
    SR_TRY(sr_snapshot_writer_write_behind(writer, err));
    SR_TRY(sr_snapshot_writer_collect(writer, frozen, err));
    writer->durable = writer->position;
    return SR_OK;
}

int sr_snapshot_writer_flush(struct sr_snapshot_writer *writer, bool force, struct sr_err *err)
{
    struct sr_store *store = writer->store;

    if (!sr_store_freeze(store, force)) {
        return SR_OK;
    }
    struct sr_memtable *frozen = store->frozen;
    sr_memtable_ref(frozen);
    int status = flush_frozen(writer, frozen, err);
    sr_memtable_unref(frozen);
    return status;
}

/* ---- Put ---- */

static int put_header(struct sr_snapshot_writer *writer, struct sr_bytes data, struct sr_err *err)
{
    SR_TRY(use_header(writer, data, err));
    SR_TRY(sr_snapshot_id(data, writer->position.id, err));
    writer->store->apply.requests = writer->point.state.requests;
    sr_requests_start(writer->store);
    writer->store->apply.audit.base = writer->point.state.audit.base;
    writer->store->apply.audit.head = writer->point.state.audit.base;
    writer->position.request = writer->point.request_first;
    return SR_OK;
}

static int put_leases(struct sr_snapshot_writer *writer, struct sr_reader *reader,
                      struct sr_err *err)
{
    if (writer->position.chunk > sr_snapshot_lease_chunks(writer->point.lease_count)) {
        return sr_err_set(err, SR_CORRUPT, "unexpected lease chunk");
    }
    return sr_snapshot_leases_put(writer->store, reader, err);
}

static int put_subjects(struct sr_snapshot_writer *writer, struct sr_reader *reader,
                        struct sr_err *err)
{
    struct sr_store *store = writer->store;
    int status = sr_subjects_unpack(store->subjects, writer->point.state.subjects,
                                    sr_read_bytes(reader, sr_reader_left(reader)), err);
    store->apply.subjects = sr_subjects_point(store->subjects);
    return status;
}

static int put_requests(struct sr_snapshot_writer *writer, struct sr_reader *reader,
                        struct sr_err *err)
{
    struct sr_snapshot_position *position = &writer->position;

    while (sr_reader_left(reader) > 0) {
        SR_AUTO_PTR(sr_free) struct sr_dedup_entry *item = NULL;
        SR_TRY(sr_snapshot_request_read(reader, &item, err));
        if (position->requests == writer->point.request_count ||
            item->number != position->request || position->versions > 0) {
            return sr_err_set(err, SR_CORRUPT, "deduplication entry %llu is out of order",
                              (unsigned long long)item->number);
        }
        SR_TRY(sr_requests_import(writer->store, item, err));
        position->request++;
        position->requests++;
    }
    return SR_OK;
}

int sr_snapshot_writer_put_audit(struct sr_snapshot_writer *writer, struct sr_reader *reader,
                                 struct sr_err *err)
{
    struct sr_audit_link head = writer->store->apply.audit.head;
    struct sr_audit_block block;

    while (sr_reader_left(reader) > 0) {
        if (!sr_audit_block_read(reader, &block)) {
            return sr_err_set(err, SR_CORRUPT, "truncated audit block");
        }
        if (block.end.number <= head.number) {
            continue;
        }
        if (sr_audit_link_advance(&head, &block, err) != SR_OK) {
            return sr_err_prefix(err, "audit log");
        }
        sr_audit_append(writer->store, &block);
        writer->position.request += block.end.number - block.first + 1;
    }
    return SR_OK;
}

bool sr_snapshot_writer_is_duplicate(const struct sr_snapshot_writer *writer,
                                     const struct sr_snapshot_version *version)
{
    const struct sr_memtable_entry *newest =
        sr_memtable_get(writer->store->active, version->key, INT64_MAX);

    return newest != NULL && newest->version.mod_revision == version->version.mod_revision;
}

/* The lease of an old version may have been revoked, in which case the key is not attached. */
static void add_version(struct sr_store *store, const struct sr_snapshot_version *version)
{
    int64_t id = version->version.lease;
    struct sr_lease lease;
    sr_writer_add(store, version->key, version->value, version->author, &version->version);
    if (id != 0 && !sr_lease_find(store, id, &lease)) {
        sr_writer_detach(store, id);
    }
}

static int put_versions(struct sr_snapshot_writer *writer, struct sr_reader *reader,
                        struct sr_err *err)
{
    struct sr_snapshot_position *position = &writer->position;
    struct sr_snapshot_version version = {0};
    int64_t revision;

    while (sr_reader_left(reader) > 0) {
        SR_TRY(sr_snapshot_version_read(reader, &version, err));
        revision = version.version.mod_revision;
        if (position->requests < writer->point.request_count ||
            revision > writer->point.state.revision || revision < position->revision ||
            (revision == position->revision && version.version.sub < position->sub) ||
            version.version.sub == UINT32_MAX ||
            sr_snapshot_writer_is_duplicate(writer, &version)) {
            return sr_err_set(err, SR_CORRUPT, "revision %lld is a duplicate or out of order",
                              (long long)revision);
        }
        add_version(writer->store, &version);
        position->revision = revision;
        position->sub = version.version.sub + 1;
        position->versions++;
        writer->store->apply.revision = revision;
    }
    return SR_OK;
}

static int put_trailer(struct sr_snapshot_writer *writer, struct sr_bytes data, struct sr_err *err)
{
    SR_TRY(sr_snapshot_trailer_check(data, &writer->position, err));

    if (writer->position.requests != writer->point.request_count) {
        return sr_err_set(err, SR_CORRUPT, "deduplication entries are missing");
    }
    if (sr_lease_count(writer->store) != writer->point.lease_count) {
        return sr_err_set(err, SR_CORRUPT, "leases are missing");
    }
    if (!sr_audit_link_equal(&writer->store->apply.audit.head, &writer->point.state.audit.head)) {
        return sr_err_set(err, SR_CORRUPT, "the audit log does not end at its head");
    }
    if (memcmp(&writer->store->apply.subjects, &writer->point.state.subjects,
               sizeof(struct sr_subjects_point)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "subject keys are missing");
    }
    writer->position.revision = SR_SNAPSHOT_END;
    return SR_OK;
}

static int put_content(struct sr_snapshot_writer *writer, const struct sr_snapshot_chunk *chunk,
                       struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(chunk->data.data, chunk->data.size);
    enum sr_snapshot_kind kind = (enum sr_snapshot_kind)sr_read_u8(&reader);

    if ((kind == SR_SNAPSHOT_HEADER) != (chunk->number == 0)) {
        return sr_err_set(err, SR_CORRUPT, "missing or unexpected header");
    }
    switch (kind) {
    case SR_SNAPSHOT_HEADER:
        return put_header(writer, chunk->data, err);
    case SR_SNAPSHOT_LEASES:
        return put_leases(writer, &reader, err);
    case SR_SNAPSHOT_CONTROL:
        return sr_control_put_list(writer->store, &reader, err);
    case SR_SNAPSHOT_SUBJECTS:
        return put_subjects(writer, &reader, err);
    case SR_SNAPSHOT_REQUESTS:
        return put_requests(writer, &reader, err);
    case SR_SNAPSHOT_AUDIT:
        return sr_snapshot_writer_put_audit(writer, &reader, err);
    case SR_SNAPSHOT_VERSIONS:
        return put_versions(writer, &reader, err);
    case SR_SNAPSHOT_TRAILER:
        return put_trailer(writer, chunk->data, err);
    default:
        return sr_err_set(err, SR_FORMAT, "unknown chunk type %u", (unsigned)kind);
    }
}

int sr_snapshot_chunk_verify(uint8_t content[SR_SNAPSHOT_HASH_BYTES],
                             const struct sr_snapshot_chunk *chunk, struct sr_err *err)
{
    SR_TRY(sr_snapshot_content_add(content, chunk->number, chunk->data, err));
    return memcmp(content, chunk->content, SR_SNAPSHOT_HASH_BYTES) == 0
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "checksum mismatch");
}

/* Checks that @chunk is intact and is the next one of this snapshot. */
static int check_chunk(const struct sr_snapshot_writer *writer,
                       const struct sr_snapshot_chunk *chunk, bool is_hashed, struct sr_err *err)
{
    uint8_t content[SR_SNAPSHOT_HASH_BYTES];

    if (writer->position.revision == SR_SNAPSHOT_END) {
        return sr_err_set(err, SR_CORRUPT, "received after the last chunk");
    }
    if (chunk->number != writer->position.chunk) {
        return sr_err_set(err, SR_CORRUPT, "expected chunk %llu",
                          (unsigned long long)writer->position.chunk);
    }
    if (chunk->data.size == 0 || chunk->data.size > SR_SNAPSHOT_CHUNK_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "invalid size %zu", chunk->data.size);
    }
    if (is_hashed) {
        return SR_OK;
    }
    memcpy(content, writer->position.content, sizeof(content));
    return sr_snapshot_chunk_verify(content, chunk, err);
}

/* Whether the memtable may be flushed before @chunk. A flush must not split a revision, because the
 * index covers only complete revisions. */
static bool starts_revision(const struct sr_snapshot_writer *writer,
                            const struct sr_snapshot_chunk *chunk)
{
    struct sr_reader reader = sr_reader_of(chunk->data.data, chunk->data.size);

    if (sr_read_u8(&reader) != SR_SNAPSHOT_VERSIONS) {
        return true;
    }
    return sr_read_u64(&reader) != (uint64_t)writer->position.revision;
}

/* Compute the hash that the staged state will have. Its header may differ from that of the
 * snapshot. */
static int update_expected_hash(struct sr_snapshot_writer *writer,
                                const struct sr_snapshot_chunk *chunk, struct sr_err *err)
{
    struct sr_snapshot_header header = writer->point;
    SR_AUTO(sr_buf_close) struct sr_buf own = {0};
    struct sr_bytes data = chunk->data;

    if (writer->new_cluster == NULL) {
        memcpy(writer->expected, chunk->content, sizeof(writer->expected));
        return SR_OK;
    }
    if (chunk->number == 0) {
        sr_snapshot_new_cluster_header(writer->new_cluster, writer->options.cluster_id, &header);
        sr_snapshot_header_pack(&header, &own);
        data = sr_buf_bytes(&own);
    } else if (writer->position.revision == SR_SNAPSHOT_END) {
        struct sr_snapshot_position end = writer->position;
        sr_snapshot_new_cluster_header(writer->new_cluster, writer->options.cluster_id, &header);
        sr_snapshot_header_pack(&header, &own);
        end.bytes = end.bytes - writer->header.size + own.size;
        sr_buf_clear(&own);
        sr_snapshot_trailer_pack(&end, &own);
        data = sr_buf_bytes(&own);
    }
    return sr_snapshot_content_add(writer->expected, chunk->number, data, err);
}

static int check_and_put(struct sr_snapshot_writer *writer, const struct sr_snapshot_chunk *chunk,
                         bool is_hashed, struct sr_err *err)
{
    struct sr_snapshot_position *position = &writer->position;
    writer->failed = true; /* until the chunk is stored */
    SR_TRY(check_chunk(writer, chunk, is_hashed, err));
    if (starts_revision(writer, chunk)) {
        int status = sr_snapshot_writer_flush(writer, false, err);
        writer->failed = status != SR_NO_SPACE; /* the caller may send the chunk again */
        SR_TRY(status);
    }
    SR_TRY(put_content(writer, chunk, err));
    /* A restore has its own sum, and would otherwise hash each chunk a second time. */
    if (!is_hashed || writer->new_cluster == NULL) {
        SR_TRY(update_expected_hash(writer, chunk, err));
    }
    writer->failed = false;
    position->chunk++;
    position->bytes += chunk->data.size;
    memcpy(position->content, chunk->content, sizeof(position->content));
    return SR_OK;
}

static int put_chunk(struct sr_snapshot_writer *writer, const struct sr_snapshot_chunk *chunk,
                     bool is_hashed, struct sr_err *err)
{
    if (writer->failed) {
        return sr_err_set(err, SR_CLOSED, "stage snapshot: aborted by an earlier error");
    }
    SR_TRY_PREFIX(check_and_put(writer, chunk, is_hashed, err), err, "stage snapshot: chunk %llu",
                  (unsigned long long)chunk->number);
    return SR_OK;
}

int sr_snapshot_writer_put(struct sr_snapshot_writer *writer, const struct sr_snapshot_chunk *chunk,
                           struct sr_err *err)
{
    return put_chunk(writer, chunk, false, err);
}

int sr_snapshot_writer_put_hashed(struct sr_snapshot_writer *writer,
                                  const struct sr_snapshot_chunk *chunk, struct sr_err *err)
{
    return put_chunk(writer, chunk, true, err);
}

int sr_snapshot_writer_set_state(struct sr_snapshot_writer *writer,
                                 const struct sr_snapshot_header *header,
                                 struct sr_hold_set *point_holds, struct sr_err *err)
{
    struct sr_store *store = writer->store;
    int64_t compacted = writer->point.state.compact_revision;

    if (store->apply.applied_index != 0) {
        return SR_OK;
    }
    for (unsigned id = 0; id < SR_SYSTEM_RECORDS; id++) {
        SR_TRY(sr_system_record_import(store, (enum sr_system_record_id)id,
                                       header->system_records[id].packed,
                                       header->system_records[id].secret, err));
    }
    SR_TRY(sr_holds_load(store, err));
    /* A snapshot has no superseded or purged versions. The incremental backups of a restore can
     * have purged ones, so the walk for those starts after it. */
    int64_t point = writer->point.state.revision;
    int64_t last_purge = store->apply.purge_revision;
    store->compaction =
        (struct sr_compaction){.target = compacted,
                               .cursor.revision = compacted + 1,
                               .purge_cursor.revision = point + 1,
                               .purged_before = last_purge < point ? last_purge : point};
    /* A restore can have a later policy, which retains fewer. */
    SR_SHARED const Strongroom__V1__PolicyState *before =
        sr_shared_unpack(&strongroom__v1__policy_state__descriptor,
                         writer->point.system_records[SR_SYSTEM_POLICY].packed);
    sr_compaction_rewind(
        &store->compaction,
        sr_released_from((struct sr_retention){before, point_holds},
                         sr_retention_in(store->system_records[SR_SYSTEM_POLICY])));
    /* All versions are flushed and indexed, so the revisions after the last flush have none. */
    sr_check(sr_memtable_log(store->active, 0, 0) == NULL);
    store->index_buffer.indexed = header->state.revision;
    store->apply = header->state;
    store->apply.purge_revision = last_purge; /* it comes from the markers, and not from a header */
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
    return sr_snapshot_writer_set_state(writer, &header, NULL, err);
}

static int flush_all(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    SR_TRY(sr_snapshot_writer_build_index(writer, err));
    SR_TRY(set_state(writer, err));
    return sr_snapshot_writer_flush(writer, true, err);
}

int sr_snapshot_writer_finish(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    struct sr_store *store = writer->store;

    if (writer->failed || store == NULL) {
        return sr_err_set(err, SR_CLOSED, "stage snapshot: aborted by an earlier error");
    }
    if (writer->position.revision != SR_SNAPSHOT_END) {
        return sr_err_set(err, SR_AGAIN, "stage snapshot: chunks are missing");
    }
    int status = flush_all(writer, err);
    if (status != SR_OK) {
        writer->failed = status != SR_NO_SPACE;
        return sr_err_prefix(err, "stage snapshot");
    }
    status = sr_snapshot_writer_sync(writer, writer->position.versions, err);
    writer->failed = status != SR_OK;
    SR_TRY_PREFIX(status, err, "stage snapshot");
    status = sr_snapshot_writer_read_back(writer, err);
    writer->failed = status != SR_OK && status != SR_NO_SPACE;
    SR_TRY_PREFIX(status, err, "stage snapshot");
    return SR_OK;
}
