/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts a snapshot of the state to an etcd database. The snapshot is read twice, because a bbolt
 * file starts with a pointer to its root, which is known only at the end.
 */
#include "storage/etcd/export.h"

#include <openssl/evp.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/leasepb.pb-c.h"
#include "proto/message.h"
#include "storage/etcd/bolt_format.h"
#include "storage/etcd/bolt_writer.h"
#include "storage/etcd/pair.h"
#include "storage/etcd/users.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/history/retention.h"
#include "storage/snapshot/leases.h"

struct export
{
    const struct sr_export_sink *sink;
    const atomic_bool *stopping;
    struct sr_snapshot_reader *reader;
    struct sr_bolt_writer *writer;
    struct sr_snapshot_header header; /* its system records are valid only until the next chunk */
    EVP_MD_CTX *digest;
    struct sr_store *store;
    struct sr_view *view; /* shows erasures; NULL between chunks, and while the sink may block */
    struct etcd_decoder decoder;
    int64_t revision;     /* of the last pair */
    struct sr_buf value;  /* of the pair that is being written */
    struct sr_buf leases; /* struct sr_lease of each: the snapshot has them before the keys */
};

/* ---- Pairs ---- */

static void close_view(struct export *export)
{
    sr_view_close(export->view);
    export->view = NULL;
}

static int add_version(struct export *export, struct sr_snapshot_version *version,
                       struct sr_err *err)
{
    if (sr_marker_kind_of(version->key) != SR_MARKER_NONE) {
        return SR_OK;
    }
    if (export->view == NULL) {
        SR_TRY(sr_view_open(export->store, &export->view, err));
    }
    sr_view_guard(export->view, &export->decoder.guard);
    int status = etcd_pair_decode(&export->decoder, export->view, version, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? SR_OK : status; /* erased */
    }
    export->revision = version->version.mod_revision;
    uint8_t name[ETCD_TOMBSTONE_BYTES];
    size_t size = etcd_pair_pack(version, name, &export->value);
    return sr_bolt_writer_add(export->writer, (struct sr_bytes){name, size},
                              sr_buf_bytes(&export->value), err);
}

static int collect_leases(struct export *export, struct sr_bytes chunk, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(chunk.data + 1, chunk.size - 1);
    while (sr_reader_left(&reader) > 0) {
        struct sr_lease lease;
        SR_TRY(sr_snapshot_lease_read(&reader, &lease, err));
        sr_buf_append(&export->leases, &lease, sizeof(lease));
    }
    return SR_OK;
}

/* As etcd sorts them, by their bytes: negative ones come last. */
static int compare_leases(const void *one, const void *other)
{
    uint64_t a = (uint64_t)((const struct sr_lease *)one)->id;
    uint64_t b = (uint64_t)((const struct sr_lease *)other)->id;
    return (a > b) - (a < b);
}

static int add_leases(struct export *export, struct sr_err *err)
{
    struct sr_lease *leases = (struct sr_lease *)(void *)export->leases.data;
    size_t count = export->leases.size / sizeof(*leases);
    if (count > 0) {
        qsort(leases, count, sizeof(*leases), compare_leases);
    }
    for (size_t i = 0; i < count; i++) {
        uint8_t key[8];
        Leasepb__Lease lease = LEASEPB__LEASE__INIT;
        lease.id = leases[i].id;
        lease.ttl = leases[i].ttl;
        sr_put_u64(key, (uint64_t)lease.id);
        sr_buf_clear(&export->value);
        sr_message_append(&export->value, &lease.base);
        SR_TRY(sr_bolt_writer_add(export->writer, (struct sr_bytes){key, sizeof(key)},
                                  sr_buf_bytes(&export->value), err));
    }
    return SR_OK;
}

static int add_each_version(struct export *export, struct sr_reader *reader, struct sr_err *err)
{
    struct sr_snapshot_version version = {0};
    while (sr_reader_left(reader) > 0) {
        SR_TRY(sr_snapshot_version_read(reader, &version, err));
        SR_TRY(add_version(export, &version, err));
    }
    return SR_OK;
}

static int add_versions(struct export *export, struct sr_bytes chunk, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(chunk.data + 1, chunk.size - 1);
    int status = add_each_version(export, &reader, err);
    close_view(export);
    return status;
}

static int add_meta_number(struct export *export, const char *name, uint64_t number,
                           struct sr_err *err)
{
    uint8_t packed[8];
    sr_put_u64(packed, number);
    return sr_bolt_writer_add(export->writer, sr_bytes_of(name),
                              (struct sr_bytes){packed, sizeof(packed)}, err);
}

static int add_meta_revision(struct export *export, const char *name, int64_t revision,
                             struct sr_err *err)
{
    uint8_t packed[ETCD_REVISION_BYTES];
    etcd_revision_pack(packed, revision, 0);
    return sr_bolt_writer_add(export->writer, sr_bytes_of(name),
                              (struct sr_bytes){packed, sizeof(packed)}, err);
}

/* ---- Buckets, in the order of their names ---- */

static int end_bucket(struct export *export, const char *name, struct sr_err *err)
{
    return sr_bolt_writer_end_bucket(export->writer, name, err);
}

static int write_before_keys(struct export *export, struct sr_err *err)
{
    SR_TRY(end_bucket(export, "alarm", err));
    SR_TRY(etcd_users_write(export->writer, export->header.system_records[SR_SYSTEM_USERS].packed,
                            err));
    return end_bucket(export, "cluster", err);
}

/* etcd has no gaps. */
static int64_t compact_revision_of(const struct sr_state *state)
{
    int64_t restored = sr_timeline_restored_at(&state->timeline);
    return restored > state->compact_revision ? restored : state->compact_revision;
}

/* etcd takes its revision from the last pair or compaction. If the last versions were omitted, an
 * empty pair keeps their revisions from being reused, as with `etcdutl --bump-revision`. */
static int keep_revision(struct export *export, struct sr_err *err)
{
    const struct sr_state *state = &export->header.state;
    if (state->revision <= export->revision || state->revision <= compact_revision_of(state)) {
        return SR_OK;
    }
    uint8_t name[ETCD_REVISION_BYTES];
    etcd_revision_pack(name, state->revision, 0);
    return sr_bolt_writer_add(export->writer, (struct sr_bytes){name, sizeof(name)},
                              sr_bytes_of(""), err);
}

static int write_keys(struct export *export, struct sr_err *err)
{
    export->revision = 1; /* of an etcd without keys */
    struct sr_snapshot_chunk chunk = {0};
    while (!chunk.last) {
        if (export->stopping != NULL && atomic_load(export->stopping)) {
            return sr_err_set(err, SR_CLOSED, "canceled");
        }
        SR_TRY(sr_snapshot_reader_next(export->reader, &chunk, err));
        if (chunk.data.data[0] == SR_SNAPSHOT_VERSIONS) {
            SR_TRY(add_versions(export, chunk.data, err));
        } else if (chunk.data.data[0] == SR_SNAPSHOT_LEASES) {
            SR_TRY(collect_leases(export, chunk.data, err));
        }
    }
    SR_TRY(keep_revision(export, err));
    return end_bucket(export, "key", err);
}

static int write_after_keys(struct export *export, struct sr_err *err)
{
    static const char *const names[] = {"lease", "members", "members_removed"};
    const struct sr_state *state = &export->header.state;
    int64_t compacted = compact_revision_of(state);
    SR_TRY(add_leases(export, err));
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        SR_TRY(end_bucket(export, names[i], err));
    }
    SR_TRY(add_meta_number(export, "consistent_index", state->applied_index, err));
    if (compacted > 0) {
        SR_TRY(add_meta_revision(export, "finishedCompactRev", compacted, err));
        SR_TRY(add_meta_revision(export, "scheduledCompactRev", compacted, err));
    }
    SR_TRY(add_meta_number(export, "term", state->term, err));
    return end_bucket(export, "meta", err);
}

/* ---- The file ---- */

static int read_header(struct export *export, struct sr_err *err)
{
    static const struct sr_snapshot_position start = {0};
    struct sr_snapshot_chunk chunk = {0};
    SR_TRY(sr_snapshot_reader_seek(export->reader, &start, err));
    SR_TRY(sr_snapshot_reader_next(export->reader, &chunk, err));
    return sr_snapshot_header_unpack(chunk.data, &export->header, err);
}

static int write_buckets(struct export *export, struct sr_bolt_shape *ret, struct sr_err *err)
{
    SR_TRY(write_before_keys(export, err));
    SR_TRY(write_keys(export, err));
    SR_TRY(write_after_keys(export, err));
    return sr_bolt_writer_finish(export->writer, ret, err);
}

/* Writes the entire database or, if @shape is NULL, only computes its shape. */
static int write_database(struct export *export, const struct sr_bolt_shape *shape,
                          const struct sr_bolt_sink *sink, struct sr_bolt_shape *ret,
                          struct sr_err *err)
{
    SR_TRY(read_header(export, err));
    export->writer = sr_bolt_writer_new(shape, sink);
    sr_buf_clear(&export->leases);
    int status = write_buckets(export, ret, err);
    sr_bolt_writer_free(export->writer);
    export->writer = NULL;
    return status;
}

static int put_page(void *arg, struct sr_bytes data, struct sr_err *err)
{
    struct export *export = arg;
    close_view(export);
    if (EVP_DigestUpdate(export->digest, data.data, data.size) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    return export->sink->put(export->sink->arg, data, err);
}

static int put_digest(struct export *export, struct sr_err *err)
{
    uint8_t digest[ETCD_DIGEST_BYTES];
    if (EVP_DigestFinal_ex(export->digest, digest, NULL) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    return export->sink->put(export->sink->arg, (struct sr_bytes){digest, sizeof(digest)}, err);
}

static int write_file(struct export *export, struct sr_err *err)
{
    struct sr_bolt_sink sink = {.put = put_page, .arg = export};
    struct sr_bolt_shape shape;
    SR_TRY(write_database(export, NULL, NULL, &shape, err));
    uint64_t bytes = shape.pages * BOLT_PAGE_BYTES + ETCD_DIGEST_BYTES;
    SR_TRY(export->sink->begin(export->sink->arg, bytes, err));
    SR_TRY(write_database(export, &shape, &sink, &shape, err));
    return put_digest(export, err);
}

static void export_close(struct export *export)
{
    sr_snapshot_reader_close(export->reader);
    EVP_MD_CTX_free(export->digest);
    sr_buf_wipe(&export->value);
    etcd_decoder_close(&export->decoder);
    sr_buf_close(&export->leases);
}

int sr_export(struct sr_store *store, const struct sr_export_sink *sink,
              const atomic_bool *stopping, struct sr_err *err)
{
    SR_AUTO(export_close)
    struct export export = {
        .store = store, .sink = sink, .stopping = stopping, .digest = EVP_MD_CTX_new()};
    sr_check(export.digest != NULL);
    SR_TRY_PREFIX(EVP_DigestInit_ex(export.digest, EVP_sha256(), NULL) == 1
                      ? sr_snapshot_reader_open_backup(store, 0, &export.reader, err)
                      : sr_err_set(err, SR_CRYPTO, "SHA-256 failed"),
                  err, "export to etcd");
    sr_snapshot_reader_omit_retained(export.reader);
    SR_TRY_PREFIX(write_file(&export, err), err, "export to etcd");
    return SR_OK;
}
