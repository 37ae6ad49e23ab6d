/* SPDX-License-Identifier: Apache-2.0
 *
 * Compacts to revision C: removes each version superseded by a newer one at or below C, and each
 * tombstone before C. It walks the log table in order, so its cost depends on the number of events
 * since the last compaction, not on the database size:
 *
 *    any event at revision r        removes the next older version of its key, if any
 *    a tombstone at revision r < C  is removed as well
 *    a version superseded up to C   likewise
 *
 * The last rule changes only the order of the removals. A removal in log order shares its page with
 * the next one, whereas that of an older version rewrites a page or two at a random position. The
 * further compaction lags, the more versions this rule removes, so it catches up (decision 0107).
 *
 * Because of this order, a key never has more than one older version left. A tombstone exactly at C
 * is kept, because a reader at C must see the deletion and its revision. The next compaction starts
 * again with the events at C and removes it.
 *
 * The walk skips the events of retained keys once (history/retention.h). A purge marker
 * removes those versions through the index. Only the end of a retention or hold makes the walk
 * start again further back.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/lmdb/links.h"
#include "storage/mvcc/store_internal.h"

/* Events are read in groups, so that no cursor is open on the log table while it is changed. */
#define GROUP_EVENTS 128
/* A batch ends after this many links of long keys and purged versions, because each changes a
 * random page. */
#define BATCH_SCATTERED 2048

struct event {
    int64_t revision;
    uint32_t sub;
    struct sr_idx_key key;
};

struct batch {
    struct sr_store *store;
    MDB_txn *txn;
    MDB_cursor *idx;
    MDB_cursor *log;
    struct sr_retention retention;
    struct sr_buf name; /* of the current event, if the policy retains any key */
    int64_t target;
    int64_t limit; /* last revision to process */
    struct event *events;
    size_t scattered; /* removals that count toward BATCH_SCATTERED */
};

bool sr_compaction_is_pending(const struct sr_compaction *compaction)
{
    return compaction->cursor_rev <= compaction->target;
}

bool sr_compaction_has_work(const struct sr_compaction *compaction, int64_t limit)
{
    return compaction->cursor_rev <= limit;
}

void sr_compaction_set_target(struct sr_compaction *compaction, int64_t target)
{
    if (target <= compaction->target) {
        return;
    }
    /* Tombstones at the old target were kept. Revisit its events to remove them. */
    if (compaction->cursor_rev >= compaction->target && compaction->target > 0) {
        compaction->cursor_rev = compaction->target;
        compaction->cursor_sub = 0;
    }
    compaction->target = target;
}

int64_t sr_compaction_reached(const struct sr_compaction *compaction)
{
    int64_t last = compaction->cursor_rev - (compaction->cursor_sub == 0);
    return last > compaction->rewound_from ? last : compaction->rewound_from;
}

void sr_compaction_rewind(struct sr_compaction *compaction, int64_t revision)
{
    if (revision < compaction->target && revision <= compaction->cursor_rev) {
        compaction->rewound_from = sr_compaction_reached(compaction);
        compaction->cursor_rev = revision > 0 ? revision : 0;
        compaction->cursor_sub = 0;
    }
}

static int corrupt(int64_t revision, const char *what, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "compaction: revision %lld: %s", (long long)revision, what);
}

static int parse_event(const MDB_val *key, const MDB_val *data, struct event *ret,
                       struct sr_err *err)
{
    const uint8_t *bytes = key->mv_data;
    struct sr_bytes name;

    if (key->mv_size != SR_LOG_KEY_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "log: invalid key size %zu", key->mv_size);
    }
    ret->revision = (int64_t)sr_get_u64(bytes);
    ret->sub = sr_get_u32(bytes + 8);
    if (!sr_record_name(data, &name) || bytes[12] != 0 || bytes[13] != 0) {
        return corrupt(ret->revision, "invalid record", err);
    }
    ret->key.encrypted_name_size = name.size;
    memcpy(ret->key.bytes, name.data, name.size);
    return SR_OK;
}

/* Read up to @count events, starting at (@revision, @sub) and not beyond the limit. */
static int read_group(struct batch *batch, int64_t revision, uint32_t sub, size_t count,
                      size_t *ret_count, struct sr_err *err)
{
    uint8_t bytes[SR_LOG_KEY_BYTES];
    size_t have = 0;

    while (have < count) {
        MDB_val key = {sizeof(bytes), bytes};
        MDB_val data;
        sr_log_key_pack(bytes, revision, sub, 0);
        int status = mdb_cursor_get(batch->log, &key, &data, MDB_SET_RANGE);
        if (status == MDB_NOTFOUND) {
            break;
        }
        if (status != 0) {
            return sr_lmdb_failed(status, "compaction: read log", err);
        }
        struct event *event = &batch->events[have];
        status = parse_event(&key, &data, event, err);
        SR_TRY(status);
        if (event->revision > batch->limit) {
            break;
        }
        have++;
        revision = event->revision;
        sub = event->sub + 1;
    }
    *ret_count = have;
    return SR_OK;
}

/* Seeks to each chunk again, because LMDB's cursor position is uncertain after a deletion. */
static int remove_record(struct batch *batch, size_t encrypted_name_size,
                         const struct sr_version *version, struct sr_err *err)
{
    struct sr_table_digests *digests = &batch->store->lmdb.digests;
    size_t size = 1;

    digests->sums[SR_DIGEST_LOG] -=
        sr_table_digest_version(digests, version->mod_revision, version->sub);
    for (size_t chunk = 0, removed = 0; removed < size; chunk++) {
        MDB_val data;
        if (sr_record_find_chunk(batch->log, version, chunk, &data, err) != SR_OK) {
            return sr_err_prefix(err, "compaction");
        }
        size = chunk == 0 ? sr_record_bytes(&data, encrypted_name_size, version) : size;
        removed += data.mv_size;
        int status = mdb_cursor_del(batch->log, 0);
        if (status != 0) {
            return sr_lmdb_failed(status, "compaction: remove record", err);
        }
    }
    return SR_OK;
}

/* Remove the version at the idx cursor. */
static int remove_version(struct batch *batch, size_t encrypted_name_size,
                          const struct sr_version *version, struct sr_err *err)
{
    int status = mdb_cursor_del(batch->idx, 0);

    if (status != 0) {
        return sr_lmdb_failed(status, "compaction: remove version", err);
    }
    return remove_record(batch, encrypted_name_size, version, err);
}

/* Move the idx cursor to the version of @event. It must exist as long as its record does. */
static int find_version(struct batch *batch, struct event *event, struct sr_version *ret_version,
                        struct sr_err *err)
{
    struct sr_bytes encrypted_name = {event->key.bytes, event->key.encrypted_name_size};
    MDB_val key;
    MDB_val encrypted;

    sr_idx_key_set_revision(&event->key, event->revision);
    key = sr_idx_key_val(&event->key);
    int status = mdb_cursor_get(batch->idx, &key, &encrypted, MDB_SET_KEY);
    if (status == MDB_NOTFOUND) {
        return corrupt(event->revision, "in the log but not in the index", err);
    }
    if (status != 0) {
        return sr_lmdb_failed(status, "compaction: read index", err);
    }
    SR_TRY(sr_header_decrypt(&batch->store->decryptor, batch->txn, encrypted_name, event->revision,
                             &encrypted, ret_version, err));
    if (ret_version->sub != event->sub) {
        return corrupt(event->revision, "index and log differ", err);
    }
    return SR_OK;
}

/* Remove the next older version of the event's key, if there is one. */
static int remove_older(struct batch *batch, struct event *event, struct sr_err *err)
{
    struct sr_version older;
    MDB_val key;
    MDB_val encrypted;
    int status = mdb_cursor_get(batch->idx, &key, &encrypted, MDB_NEXT);

    if (status == MDB_NOTFOUND || (status == 0 && !sr_idx_key_same(&event->key, &key))) {
        return SR_OK;
    }
    if (status != 0) {
        return sr_lmdb_failed(status, "compaction: read index", err);
    }
    SR_TRY(sr_idx_entry_decrypt(&batch->store->decryptor, batch->txn, key, encrypted, &older, err));
    return remove_version(batch, event->key.encrypted_name_size, &older, err);
}

/* Removes the tombstone at the idx cursor, and the links that no other key needs. */
static int remove_tombstone(struct batch *batch, const struct event *event,
                            const struct sr_version *version, struct sr_err *err)
{
    struct sr_store *store = batch->store;
    SR_AUTO(sr_buf_close) struct sr_buf links = {0};
    if (sr_name_is_grouped(store->lmdb.codec, event->key.bytes)) {
        SR_TRY(sr_record_links(batch->log, version, &links, err));
    }

    SR_TRY(remove_version(batch, event->key.encrypted_name_size, version, err));
    SR_TRY(sr_links_prune(&store->lmdb, &store->decryptor, batch->idx, sr_buf_bytes(&links), err));
    batch->scattered += links.size / SR_LINK_BYTES;
    return SR_OK;
}

/* Sets *ret to whether the index has a newer version of the event's key, at or below @target.
 * The idx cursor must be at the event's version, and stays there. */
static int is_superseded(struct batch *batch, const struct event *event, int64_t target, bool *ret,
                         struct sr_err *err)
{
    struct sr_version newer;
    MDB_val key;
    MDB_val encrypted;
    int status = mdb_cursor_get(batch->idx, &key, &encrypted, MDB_PREV);

    *ret = false;
    if (status == 0 && sr_idx_key_same(&event->key, &key)) {
        status =
            sr_idx_entry_decrypt(&batch->store->decryptor, batch->txn, key, encrypted, &newer, err);
        SR_TRY(status);
        *ret = newer.mod_revision > event->revision && newer.mod_revision <= target;
        status = 0;
    }
    if (status == 0 || status == MDB_NOTFOUND) {
        status = mdb_cursor_get(batch->idx, &key, &encrypted, status == 0 ? MDB_NEXT : MDB_FIRST);
    }
    return status == 0 ? SR_OK : sr_lmdb_failed(status, "compaction: read index", err);
}

/* Moves the idx cursor to the oldest version of @name. SR_NOT_FOUND: there is none. */
static int find_oldest(struct batch *batch, struct sr_idx_key *name, struct sr_version *ret,
                       struct sr_err *err)
{
    sr_idx_key_set_last(name);
    MDB_val key = sr_idx_key_val(name);
    MDB_val encrypted;
    int code = mdb_cursor_get(batch->idx, &key, &encrypted, MDB_SET_RANGE);
    if (code == 0 || code == MDB_NOTFOUND) {
        code = mdb_cursor_get(batch->idx, &key, &encrypted, code == 0 ? MDB_PREV : MDB_LAST);
    }
    if (code == MDB_NOTFOUND || (code == 0 && !sr_idx_key_same(name, &key))) {
        return SR_NOT_FOUND;
    }
    return code == 0 ? sr_idx_entry_decrypt(&batch->store->decryptor, batch->txn, key, encrypted,
                                            ret, err)
                     : sr_lmdb_failed(code, "compaction: read index", err);
}

/* Compacts @key to @revision, the oldest version first. SR_AGAIN: the batch is full. */
static int purge_key(struct batch *batch, struct sr_bytes key, int64_t revision, struct sr_err *err)
{
    struct event event = {0};
    event.key.encrypted_name_size =
        sr_name_encrypt(batch->store->lmdb.codec, key.data, key.size, event.key.bytes);
    for (; batch->scattered < BATCH_SCATTERED; batch->scattered++) {
        struct sr_version oldest = {0};
        int status = find_oldest(batch, &event.key, &oldest, err);
        if (status != SR_OK) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
        event.revision = oldest.mod_revision;
        bool is_obsolete = event.revision <= revision && event.revision < batch->target;
        if (!oldest.tombstone) {
            SR_TRY(is_superseded(batch, &event, revision, &is_obsolete, err));
        }
        if (!is_obsolete) {
            return SR_OK;
        }
        SR_TRY(oldest.tombstone
                   ? remove_tombstone(batch, &event, &oldest, err)
                   : remove_version(batch, event.key.encrypted_name_size, &oldest, err));
    }
    return SR_AGAIN;
}

SR_DEFINE_AUTO_PTR(sr_view_free, struct sr_view *);

/* Carries out @event if it is a purge marker. SR_AGAIN: the batch is full. */
static int purge(struct batch *batch, struct event *event, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    SR_AUTO_PTR(sr_view_free) struct sr_view *view = NULL; /* in addition to those of clients */
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_interval keys;
    if (!sr_purge_marker_keys(sr_buf_bytes(&batch->name), &end, &keys)) {
        return SR_OK;
    }
    struct sr_version marker = {0};
    SR_TRY(find_version(batch, event, &marker, err));
    SR_TRY(sr_view_new(batch->store, &view, err));
    SR_TRY(sr_view_begin(view, false, err));
    view->shows_hidden = true;
    SR_TRY(sr_scan_open(view, &keys, INT64_MAX, NULL, &scan, err));
    sr_scan_include_deleted(scan);
    struct sr_bytes key;
    struct sr_version version;
    int status;
    while ((status = sr_scan_next(scan, &key, &version, err)) == SR_OK) {
        SR_TRY(purge_key(batch, key, marker.create_revision, err));
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Sets batch->name. */
static int decrypt_name(struct batch *batch, struct event *event, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf links = {0};
    if (sr_name_is_grouped(batch->store->lmdb.codec, event->key.bytes)) {
        struct sr_version version = {0};
        SR_TRY(find_version(batch, event, &version, err));
        SR_TRY(sr_record_links(batch->log, &version, &links, err));
    }
    return sr_name_decrypt(batch->store->lmdb.codec, sr_buf_bytes(&links),
                           (struct sr_bytes){event->key.bytes, event->key.encrypted_name_size},
                           &batch->name, err);
}

/* SR_AGAIN: the batch is full, and the next one must repeat @event. */
static int compact_event(struct batch *batch, struct event *event, struct sr_err *err)
{
    struct sr_version version = {0};
    bool is_obsolete = false;
    int64_t target = batch->target;
    if (batch->scattered >= BATCH_SCATTERED) {
        return SR_AGAIN;
    }
    if (sr_retains_any(batch->retention)) {
        SR_TRY(decrypt_name(batch, event, err));
        SR_TRY(purge(batch, event, err));
        int64_t from = sr_retained_from(batch->retention, sr_buf_bytes(&batch->name));
        target = from < target ? from : target;
    }
    if (event->revision > target) {
        return SR_OK;
    }
    SR_TRY(find_version(batch, event, &version, err));

    if (version.tombstone) {
        is_obsolete = event->revision < batch->target;
    } else {
        SR_TRY(is_superseded(batch, event, target, &is_obsolete, err));
    }
    SR_TRY(remove_older(batch, event, err));
    if (!is_obsolete) {
        return SR_OK;
    }
    SR_TRY(find_version(batch, event, &version, err));
    return version.tombstone ? remove_tombstone(batch, event, &version, err)
                             : remove_version(batch, event->key.encrypted_name_size, &version, err);
}

static int compact_events(struct batch *batch, struct sr_compaction *compaction, size_t events_max,
                          struct sr_err *err)
{
    size_t done = 0;

    while (done < events_max) {
        size_t want = events_max - done < GROUP_EVENTS ? events_max - done : GROUP_EVENTS;
        size_t count = 0;
        SR_TRY(
            read_group(batch, compaction->cursor_rev, compaction->cursor_sub, want, &count, err));
        for (size_t i = 0; i < count; i++) {
            SR_TRY(compact_event(batch, &batch->events[i], err));
            compaction->cursor_rev = batch->events[i].revision;
            compaction->cursor_sub = batch->events[i].sub + 1;
        }
        done += count;
        if (count < want) {
            compaction->cursor_rev = batch->limit + 1;
            compaction->cursor_sub = 0;
            break;
        }
    }
    return SR_OK;
}

int sr_compaction_step(struct sr_store *store, MDB_txn *txn, struct sr_compaction *compaction,
                       const struct sr_system_record *policy, int64_t limit, size_t events_max,
                       struct sr_err *err)
{
    struct batch batch = {.store = store,
                          .txn = txn,
                          .retention = sr_retention_in(policy),
                          .target = compaction->target,
                          .limit = limit};
    int status;

    /* No pin is held, and new views know the target. */
    sr_check(store->removing);
    sr_check(atomic_load(&store->compacting_to) == compaction->target);
    sr_check(limit <= compaction->target); /* readers may still need what comes later */
    status = mdb_cursor_open(txn, store->lmdb.idx, &batch.idx);
    if (status == 0) {
        status = mdb_cursor_open(txn, store->lmdb.log, &batch.log);
    }
    if (status == 0) {
        batch.events = sr_calloc(GROUP_EVENTS, sizeof(*batch.events));
        status = compact_events(&batch, compaction, events_max, err);
        status = status == SR_AGAIN ? SR_OK : status;
        compaction->batches++;
        sr_buf_wipe(&batch.name);
        sr_free(batch.events);
    } else {
        status = sr_lmdb_failed(status, "compaction", err);
    }
    if (batch.idx != NULL) {
        mdb_cursor_close(batch.idx);
    }
    if (batch.log != NULL) {
        mdb_cursor_close(batch.log);
    }
    return status;
}
