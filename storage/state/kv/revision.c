/* SPDX-License-Identifier: Apache-2.0
 *
 * Executes puts and deletes, on the apply thread. Each is an event, which adds a version of its key
 * to the memtable. The version of a delete is a tombstone. Each event also enters the state hash,
 * which members compare to detect divergence. The fields of etcd's responses are written here too.
 *
 * All events of a command have one revision, and are numbered within it by `sub`. They cannot be
 * undone, so the caller has validated and charged the request, and nothing here rejects it. Reads
 * use the revision INT64_MAX, to see the command's own earlier events.
 */
#include "storage/state/kv/revision.h"

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/mvcc/lease/lease_keys.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/blob/format.h"
#include "storage/state/index/update.h"
#include "storage/state/kv/origin.h"
#include "storage/state/range/response.h"
#include "storage/state/subject/subject_command.h"
#include "storage/state/values/command_values.h"

/* A delete collects this many keys before it writes their tombstones. It must not write while its
 * scan is open, or the result would depend on what the scan sees. The number only trades memory
 * against reopening the scan, and does not affect the result. */
#define DELETE_BATCH_KEYS 256

/* Counts the space that a compaction will free, for the account of the command's caller. A key
 * whose history is retained frees none. @size is that of the version's value and author. */
static void note_obsolete(struct sr_change *change, struct sr_bytes key, size_t size)
{
    const struct sr_system_record *policy = change->store->system_records[SR_SYSTEM_POLICY];
    if (change->cost != NULL && sr_retained_from(sr_retention_in(policy), key) == SR_NOT_RETAINED) {
        change->cost->obsolete_bytes += sr_share_version_bytes(key.size, size);
    }
}

/* Adds one version by the packed @author. Every event of a change passes through here, so the hash
 * and the leases cannot miss one. @lease_before is the lease of the replaced version. The key is
 * detached from that, whose expiry must no longer delete it, unless the new version has the same
 * lease. */
static void add_event_by(struct sr_change *change, struct sr_bytes author, struct sr_bytes key,
                         struct sr_bytes value, struct sr_version version, int64_t lease_before)
{
    sr_check(change->store != NULL && change->events < UINT32_MAX);
    version.mod_revision = change->base_revision + 1;
    version.sub = change->events;
    version.value_size = (uint32_t)value.size;
    version.author_size = (uint16_t)author.size;
    /* The time comes from the log entry, so that all members store the same one. The timeline keeps
     * it from decreasing, because reads of the past bisect these times. */
    version.time_ms =
        sr_timeline_commit(&change->store->apply.timeline, change->store->entry_time_ms);
    /* The link begins only now, because a command without events must leave the hash unchanged. */
    if (change->events == 0) {
        sr_statehash_begin(change->hash, change->store->apply.hash, version.mod_revision);
    }
    /* A put of a key that is missing or deleted gives it a new create revision. */
    if (version.create_revision == 0 && !version.tombstone) {
        version.create_revision = version.mod_revision;
    }
    sr_writer_add(change->store, key, value, author, &version);
    /* The first call makes the flush delete the key's row for its old lease. The second updates the
     * totals in memory, from which apply knows the cost of revoking each lease. */
    sr_writer_detach(change->store, lease_before);
    sr_lease_move_key(change->store, key, lease_before, version.lease);
    sr_statehash_event(change->hash, key, value, author, &version);
    change->events++;
}

/* The same with the author of @change. */
static void add_event(struct sr_change *change, struct sr_bytes key, struct sr_bytes value,
                      struct sr_version version, int64_t lease_before)
{
    /* An internal key has no history that a client could list, and may outlive an erasure. */
    struct sr_bytes author = sr_key_is_internal(key) ? (struct sr_bytes){0} : change->author;
    add_event_by(change, author, key, value, version, lease_before);
}

int sr_change_set_internal(struct sr_change *change, struct sr_bytes key, struct sr_bytes value,
                           struct sr_err *err)
{
    /* Ordinary lookups skip internal keys. A key that never existed counts as deleted. */
    struct sr_version old = {.tombstone = true};
    int status = sr_view_get_any(change->view, key, INT64_MAX, &old, err);
    SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
    if (value.size > 0) {
        add_event(
            change, key, value,
            (struct sr_version){.create_revision = old.create_revision, .version = old.version + 1},
            0);
    } else if (!old.tombstone) {
        add_event(change, key, value, (struct sr_version){.tombstone = true}, 0);
    }
    return SR_OK;
}

/* A blob is a large value whose chunks are stored under internal keys. This adds a reference, which
 * keeps them from being collected as garbage, and ends the upload, so that they cannot change. The
 * reference is named after this event, because several records can share a blob. For a copy of a
 * blob, the upload is gone already, and deleting it adds no event. */
static int refer_to_blob(struct sr_change *change, const Etcdserverpb__PutRequest *put,
                         struct sr_err *err)
{
    const uint8_t *id = put->blob->id.data;
    struct sr_blob_name name =
        sr_blob_name(id, SR_BLOB_REFERENCE, (uint64_t)sr_change_revision(change), change->events);
    SR_TRY(sr_change_set_internal(change, sr_bytes_of(name.text), sr_bytes_from(put->key), err));
    name = sr_blob_name(id, SR_BLOB_UPLOAD, 0, 0);
    return sr_change_set_internal(change, sr_bytes_of(name.text), (struct sr_bytes){0}, err);
}

/* Writes the previous record as field @tag of the response. If it does not fit, only the response
 * is discarded. The limit differs between nodes, so it must not affect the change. */
static int reply_previous(struct sr_change *change, enum sr_response_tag tag, struct sr_bytes key,
                          const struct sr_version *version, struct sr_reply *reply,
                          struct sr_err *err)
{
    if (!sr_reply_is_open(reply)) {
        return SR_OK;
    }
    /* The version gives the size, so a value that cannot fit is not even read. */
    if (sr_response_key_value_size(key, version, true) + reply->buf.size > reply->limit) {
        sr_reply_discard(reply);
        return SR_OK;
    }
    return sr_response_key_value(&reply->buf, tag, change->view, key, version, true, err);
}

int sr_change_put(struct sr_change *change, const Etcdserverpb__PutRequest *request,
                  struct sr_reply *reply, struct sr_err *err)
{
    struct sr_bytes key = sr_bytes_from(request->key);
    struct sr_bytes value = sr_bytes_from(request->value);
    SR_AUTO(sr_buf_close) struct sr_buf kept = {0};
    struct sr_version old = {0};
    int status = sr_range_get(change->view, key, INT64_MAX, &old, err);
    bool exists = status == SR_OK;
    if (status == SR_NOT_FOUND) {
        old = (struct sr_version){0};
        status = SR_OK;
    }
    SR_TRY(status);
    if (exists && request->prev_kv) {
        SR_TRY(reply_previous(change, SR_TAG_PUT_PREV_KV, key, &old, reply, err));
    }
    if (exists && request->ignore_value) {
        SR_TRY(sr_view_value(change->view, key, &old, &kept, err));
        value = sr_buf_bytes(&kept);
    }
    struct sr_version version = {.create_revision = old.create_revision,
                                 .version = old.version + 1,
                                 .lease = request->ignore_lease ? old.lease : request->lease};
    /* A kept value is copied as it is stored, so it must keep its encryption and compression. */
    if (request->ignore_value) {
        version.encrypted = old.encrypted;
        version.plain_size = old.plain_size;
    } else {
        /* The proposing node has already compressed and encrypted the value, so the command carries
         * its original size. The subject, whose key has encrypted it, is registered only now,
         * because a put in a transaction may never run. */
        version.encrypted = sr_subject_register_put(change, key, value);
        version.plain_size =
            change->plain_sizes == NULL ? 0 : sr_plain_sizes_next(change->plain_sizes, request);
    }
    /* The value of a blob's record is a descriptor, and a trailer with the blob's encryption key.
     * Reads return only plain_size bytes of it, so clients never get the trailer. */
    if (request->blob != NULL) {
        version.plain_size = (uint32_t)value.size - SR_BLOB_TRAILER_BYTES -
                             (version.encrypted ? SR_SUBJECT_OVERHEAD_BYTES : 0);
    }
    uint8_t author[SR_VERSION_AUTHOR_BYTES_MAX];
    version.origin_ms = request->origin != NULL ? request->origin->time_ms : 0;
    add_event_by(change, sr_origin_author(change, request, author), key, value, version, old.lease);
    if (exists) {
        note_obsolete(change, key, old.value_size + old.author_size);
    }
    sr_count(&change->store->metrics.puts, 1);
    return request->blob != NULL ? refer_to_blob(change, request, err) : SR_OK;
}

/* Keys found by a delete, packed one after the other. The items have offsets and not pointers,
 * because the buffer moves when it grows. */
struct batch {
    struct sr_buf keys;
    size_t count;
    struct {
        size_t offset;
        size_t size;
        struct sr_version version;
    } items[DELETE_BATCH_KEYS];
};

static struct sr_bytes batch_key(const struct batch *batch, size_t index)
{
    return (struct sr_bytes){batch->keys.data + batch->items[index].offset,
                             batch->items[index].size};
}

static void batch_add(struct batch *batch, struct sr_bytes key, const struct sr_version *version)
{
    sr_check(batch->count < DELETE_BATCH_KEYS);
    batch->items[batch->count].offset = batch->keys.size;
    batch->items[batch->count].size = key.size;
    batch->items[batch->count].version = *version;
    sr_buf_append(&batch->keys, key.data, key.size);
    batch->count++;
}

/* Replaces @batch with the next live keys of @interval. If there are fewer than DELETE_BATCH_KEYS,
 * these were the last. */
static int batch_collect(struct batch *batch, struct sr_change *change,
                         const struct sr_interval *interval, struct sr_err *err)
{
    bool resumes = batch->count > 0;
    struct sr_bytes after = resumes ? batch_key(batch, batch->count - 1) : (struct sr_bytes){0};
    struct sr_scan *scan = NULL;
    int status =
        sr_scan_open(change->view, interval, INT64_MAX, resumes ? &after : NULL, &scan, err);
    /* `after` points into the old batch, which is therefore cleared only once the scan is open. */
    batch->count = 0;
    sr_buf_clear(&batch->keys);
    while (status == SR_OK && batch->count < DELETE_BATCH_KEYS) {
        struct sr_bytes key;
        struct sr_version version;
        status = sr_scan_next(scan, &key, &version, err);
        if (status == SR_OK) {
            batch_add(batch, key, &version);
        }
    }
    sr_scan_close(scan);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static int add_tombstone(struct sr_change *change, struct sr_bytes key,
                         const struct sr_version *old, struct sr_err *err)
{
    add_event(change, key, (struct sr_bytes){NULL, 0}, (struct sr_version){.tombstone = true},
              old->lease);
    note_obsolete(change, key, old->value_size + old->author_size);
    note_obsolete(change, key, change->author.size); /* the tombstone */
    sr_count(&change->store->metrics.deletes, 1);
    /* A removal cannot violate an index, so it is done here for every kind of delete. An index can
     * reject a put, so the caller of a put handles those entries. */
    return sr_index_remove(change, key, err);
}

static int delete_one(struct sr_change *change, struct sr_bytes key,
                      const struct sr_version *version, bool prev_kv, struct sr_reply *reply,
                      struct sr_err *err)
{
    if (prev_kv) {
        SR_TRY(reply_previous(change, SR_TAG_DELETE_PREV_KVS, key, version, reply, err));
    }
    return add_tombstone(change, key, version, err);
}

int sr_change_delete_keys(struct sr_change *change, const struct sr_bytes *keys, size_t count,
                          struct sr_err *err)
{
    for (size_t i = 0; i < count; i++) {
        /* The order enters the state hash, and a revision may change a key only once. */
        sr_check(i == 0 || sr_bytes_compare(keys[i - 1], keys[i]) < 0);
        struct sr_version old;
        /* This also finds a key that is hidden while it waits for its erasure. */
        SR_TRY(sr_view_get_any(change->view, keys[i], INT64_MAX, &old, err));
        SR_TRY(add_tombstone(change, keys[i], &old, err));
        /* The request, such as the revocation of a lease, does not name these keys for the audit
         * log. */
        if (change->touched != NULL) {
            sr_audit_keys_add(change->touched, SR_AUDIT_DELETE, keys[i], (struct sr_bytes){0});
        }
    }
    return SR_OK;
}

static void batch_free(struct batch *batch)
{
    sr_buf_close(&batch->keys);
    sr_free(batch);
}
SR_DEFINE_AUTO_PTR(batch_free, struct batch *);

static int delete_interval(struct sr_change *change, const struct sr_interval *interval,
                           bool prev_kv, struct sr_reply *reply, struct sr_err *err)
{
    SR_AUTO_PTR(batch_free) struct batch *batch = sr_zalloc(sizeof(*batch));
    do {
        SR_TRY(batch_collect(batch, change, interval, err));
        for (size_t i = 0; i < batch->count; i++) {
            SR_TRY(delete_one(change, batch_key(batch, i), &batch->items[i].version, prev_kv, reply,
                              err));
        }
    } while (batch->count == DELETE_BATCH_KEYS);
    return SR_OK;
}

int sr_change_delete_first(struct sr_change *change, const struct sr_interval *interval,
                           size_t weight_max, struct sr_err *err)
{
    SR_AUTO_PTR(batch_free) struct batch *batch = sr_zalloc(sizeof(*batch));
    struct sr_work work = {.left = weight_max};
    do {
        SR_TRY(batch_collect(batch, change, interval, err));
        for (size_t i = 0; i < batch->count && work.left > 0; i++) {
            SR_TRY(add_tombstone(change, batch_key(batch, i), &batch->items[i].version, err));
            sr_work_spend(&work, sr_key_weight(batch_key(batch, i)));
        }
    } while (batch->count == DELETE_BATCH_KEYS && work.left > 0);
    return SR_OK;
}

void sr_change_mark(struct sr_change *change, enum sr_marker_kind kind, struct sr_bytes name,
                    int64_t bound)
{
    /* The marker's key contains @name, which can identify a person who is being erased. */
    SR_AUTO(sr_buf_wipe) struct sr_buf key = {0};
    /* A higher bound would also cover versions that are written later. */
    bound = bound <= change->base_revision ? bound : change->base_revision + 1;
    sr_marker_key(kind, name, &key);
    add_event(change, sr_buf_bytes(&key), sr_marker_value(name),
              (struct sr_version){.tombstone = true, .create_revision = bound}, 0);
}

int sr_compact(struct sr_store *store, struct sr_statehash *hash, int64_t revision,
               struct sr_err *err)
{
    sr_check(revision <= store->apply.revision);
    /* Each member removes the versions later, at its own pace. Only this number decides what can be
     * read, so it enters the hash, although it creates no revision. */
    store->apply.compact_revision = revision;
    sr_statehash_begin(hash, store->apply.hash, store->apply.revision);
    sr_statehash_compaction(hash, revision);
    return sr_statehash_end(hash, store->apply.hash, err);
}

int sr_change_delete_range(struct sr_change *change,
                           const Etcdserverpb__DeleteRangeRequest *request, struct sr_reply *reply,
                           struct sr_err *err)
{
    struct sr_interval interval = {.begin = sr_bytes_from(request->key),
                                   .end = sr_bytes_from(request->range_end)};
    /* Each deleted key is one event, but a transaction's earlier operations have events too. */
    uint32_t before = change->events;
    /* As in etcd, a request without an end names one key, which needs no scan or batch. Neither a
     * missing key nor an end that is not after the beginning is an error. */
    if (interval.end.size == 0) {
        struct sr_version version;
        int status = sr_range_get(change->view, interval.begin, INT64_MAX, &version, err);
        if (status != SR_NOT_FOUND) {
            SR_TRY(status);
            SR_TRY(delete_one(change, interval.begin, &version, request->prev_kv, reply, err));
        }
    } else if (!sr_interval_is_empty(&interval)) {
        SR_TRY(delete_interval(change, &interval, request->prev_kv, reply, err));
    }
    if (sr_reply_is_open(reply)) {
        sr_response_number(&reply->buf, SR_TAG_DELETE_DELETED, change->events - before);
    }
    return SR_OK;
}
