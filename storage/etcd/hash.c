/* SPDX-License-Identifier: Apache-2.0
 *
 * Reproduces etcd's hash of its "key" bucket in revision order (mvcc/hash.go). At or below the last
 * compaction, etcd includes only versions that are still live at the requested revision, because
 * members may differ in whether they have removed the rest. If no key is live then, it includes
 * what the compaction left.
 */
#include "storage/etcd/hash.h"

#include "base/alloc.h"
#include "base/crc32.h"
#include "storage/etcd/pair.h"
#include "storage/mvcc/erasure/hidden.h"

/* An open view prevents LMDB from reusing pages, so it is reopened after this many lookups. */
#define LOOKUPS_PER_VIEW 1000

struct hasher {
    struct sr_store *store;
    struct sr_etcd_hash *result;
    struct sr_view *view;
    unsigned lookups;  /* with `view` */
    bool no_live_keys; /* no key is alive at the wanted revision */
    struct sr_buf value;
    struct etcd_decoder decoder;
};

static int renew_view(struct hasher *hasher, struct sr_err *err)
{
    sr_view_close(hasher->view);
    hasher->view = NULL;
    hasher->lookups = 0;
    SR_TRY(sr_view_open(hasher->store, &hasher->view, err));
    if (sr_view_compact_revision(hasher->view) > hasher->result->revision) {
        return sr_err_set(err, SR_INVALID, "the revision has been compacted");
    }
    sr_view_guard(hasher->view, &hasher->decoder.guard);
    return SR_OK;
}

static int find_live_key(struct hasher *hasher, struct sr_err *err)
{
    static const uint8_t zero;
    const struct sr_interval all = {.end = {&zero, 1}};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes key;
    struct sr_version version;
    SR_TRY(sr_scan_open(hasher->view, &all, hasher->result->revision, NULL, &scan, err));
    int status = sr_scan_next(scan, &key, &version, err);
    hasher->no_live_keys = status == SR_NOT_FOUND;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Whether @item, which is not newer than the last compaction, counts: SR_OK, or SR_NOT_FOUND. */
static int check_included(struct hasher *hasher, const struct sr_snapshot_version *item,
                          struct sr_err *err)
{
    struct sr_version live;
    if (hasher->no_live_keys || item->version.tombstone) {
        return item->version.tombstone ? SR_NOT_FOUND : SR_OK;
    }
    if (++hasher->lookups > LOOKUPS_PER_VIEW) {
        SR_TRY(renew_view(hasher, err));
    }
    SR_TRY(sr_view_get(hasher->view, item->key, hasher->result->revision, &live, err));
    return live.mod_revision != item->version.mod_revision ? SR_NOT_FOUND : SR_OK;
}

static int add_version(struct hasher *hasher, struct sr_snapshot_version *item, struct sr_err *err)
{
    struct sr_etcd_hash *result = hasher->result;
    if (item->version.mod_revision > result->revision || sr_key_is_internal(item->key)) {
        return SR_OK;
    }
    if (item->version.mod_revision <= result->compact_revision) {
        int status = check_included(hasher, item, err);
        if (status != SR_OK && !hasher->decoder.guard.is_disturbed) { /* else decoding fails */
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
    }
    int status = etcd_pair_decode(&hasher->decoder, hasher->view, item, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? SR_OK : status; /* erased */
    }
    uint8_t name[ETCD_TOMBSTONE_BYTES];
    size_t name_size = etcd_pair_pack(item, name, &hasher->value);
    result->hash = sr_crc32c(result->hash, name, name_size);
    result->hash = sr_crc32c(result->hash, hasher->value.data, hasher->value.size);
    return SR_OK;
}

static int add_chunk(struct hasher *hasher, struct sr_bytes chunk, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(chunk.data + 1, chunk.size - 1);
    struct sr_snapshot_version item = {0};
    while (sr_reader_left(&reader) > 0) {
        SR_TRY(sr_snapshot_version_read(&reader, &item, err));
        SR_TRY(add_version(hasher, &item, err));
    }
    return SR_OK;
}

/* Reads the snapshot's revision from its first chunk. */
static int begin(struct hasher *hasher, struct sr_bytes chunk, int64_t revision, struct sr_err *err)
{
    struct sr_snapshot_header header;
    SR_TRY(sr_snapshot_header_unpack(chunk, &header, err));
    if (revision > header.state.revision) {
        return sr_err_set(err, SR_INVALID, "the revision has not been flushed yet");
    }
    *hasher->result =
        (struct sr_etcd_hash){.hash = sr_crc32c(0, "key", 3), /* the bucket's name */
                              .revision = revision == 0 ? header.state.revision : revision,
                              .compact_revision = header.state.compact_revision};
    SR_TRY(renew_view(hasher, err));
    return find_live_key(hasher, err);
}

static void hasher_close(struct hasher *hasher)
{
    sr_view_close(hasher->view);
    sr_buf_wipe(&hasher->value);
    etcd_decoder_close(&hasher->decoder);
}

int sr_etcd_hash(struct sr_store *store, int64_t revision, const atomic_bool *stopping,
                 struct sr_etcd_hash *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    SR_AUTO(hasher_close) struct hasher hasher = {.store = store, .result = ret};
    struct sr_snapshot_chunk chunk = {0};
    SR_TRY(sr_snapshot_reader_open_backup(store, 0, &reader, err));
    sr_snapshot_reader_omit_retained(reader);
    while (!chunk.last) {
        if (atomic_load(stopping)) {
            return sr_err_set(err, SR_CLOSED, "canceled");
        }
        SR_TRY(sr_snapshot_reader_next(reader, &chunk, err));
        if (chunk.data.data[0] == SR_SNAPSHOT_HEADER) {
            SR_TRY(begin(&hasher, chunk.data, revision, err));
        } else if (chunk.data.data[0] == SR_SNAPSHOT_VERSIONS) {
            SR_TRY(add_chunk(&hasher, chunk.data, err));
        }
    }
    return SR_OK;
}
