/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes old versions from LMDB, on the flush thread. Every put or delete (an event) adds a
 * version, so without compaction the database would only grow. A version is stored twice: the
 * table `log` has its record in revision order, and the table `idx` has its header in key order,
 * newest first. The version of a delete is a tombstone.
 *
 * Compacting to revision C removes each version superseded by a newer one at or below C, and each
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
 * Because of this order, an event that the walk compacts has at most one older version left. A
 * tombstone exactly at C is kept, because a reader at C must see the deletion and its revision. The
 * next compaction starts again with the events at C and removes it.
 *
 * The walk skips the events of retained keys once (history/retention.h). The marker of a purge or
 * an erasure (history/marker.h) removes those versions through the index. Only the end of a
 * retention or hold makes the walk start again further back.
 *
 * A purge must not wait a month for C to reach its marker. So a second walk runs ahead, looks only
 * for those markers, and removes the purged values. It leaves their tombstones to the first walk,
 * because watchers need them, and because apply charges for those after C on all members alike.
 *
 * A key is retained if the policy or a legal hold keeps its history. A key that
 * is too long for LMDB also has links: rows of `idx` that lead a scan to it (lmdb/links.h).
 *
 * Each batch runs inside a transaction of flush.c, which also stores the position of the walk.
 * So a version always leaves both tables together, and the walk resumes after a crash.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "proto/access_change.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/lmdb/links.h"
#include "storage/mvcc/store_internal.h"

/* Events are copied out in groups before they are processed, because removals move the cursor on
 * the log table and invalidate the rows that it has returned. The size of a group only bounds that
 * copy, and does not affect the result. */
#define GROUP_EVENTS 128
/* A batch ends after this many links of long keys and purged versions, because each changes a
 * random page. The limit on events alone would not bound the transaction, as one marker can
 * remove any number of versions. */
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
    struct sr_compaction *compaction;
    /* Processes one event. SR_AGAIN: the batch is full, and the next one must repeat it. */
    int (*process)(struct batch *batch, struct event *event, struct sr_err *err);
    int64_t target;
    int64_t limit; /* last revision to process */
    struct event *events;
    size_t scattered; /* removals that count toward BATCH_SCATTERED */
};

bool sr_compaction_is_pending(const struct sr_compaction *compaction)
{
    return compaction->cursor.revision <= compaction->target;
}

/* @limit is below the target while the next incremental backup still needs the versions in between.
 * A compaction can thus be pending, and yet have nothing that it may do now. */
bool sr_compaction_has_work(const struct sr_compaction *compaction, int64_t limit)
{
    return compaction->cursor.revision <= limit;
}

bool sr_compaction_has_purges(const struct sr_compaction *compaction, int64_t limit)
{
    return compaction->purge_cursor.revision <= limit;
}

void sr_compaction_set_target(struct sr_compaction *compaction, int64_t target)
{
    if (target <= compaction->target) {
        return;
    }
    /* Tombstones at the old target were kept. Revisit its events to remove them. A cursor that is
     * still before them will get there anyway, and must not skip ahead. Before the first
     * compaction, there is no old target. */
    if (compaction->cursor.revision >= compaction->target && compaction->target > 0) {
        compaction->cursor.revision = compaction->target;
        compaction->cursor.sub = 0;
    }
    compaction->target = target;
}

/* Returns the highest revision that the walk has ever entered, even partly. An incremental backup
 * uses it to decide whether the events that it needs are all still stored. */
int64_t sr_compaction_reached(const struct sr_compaction *compaction)
{
    /* The cursor names the next event. At sub 0, no event of its revision has been processed. */
    int64_t last = compaction->cursor.revision - (compaction->cursor.sub == 0);
    return last > compaction->rewound_from ? last : compaction->rewound_from;
}

void sr_compaction_rewind(struct sr_compaction *compaction, int64_t revision)
{
    /* History that was retained from the target or later has not made the walk skip anything.
     * Neither has history that the cursor has yet to reach. Repeating events is harmless, because
     * the same rules apply to the versions that are left. */
    if (revision < compaction->target && revision <= compaction->cursor.revision) {
        /* Versions up to the old position are gone. An incremental backup must still learn that,
         * or it would read the log table as if it were complete. */
        compaction->rewound_from = sr_compaction_reached(compaction);
        compaction->cursor.revision = revision > 0 ? revision : 0;
        compaction->cursor.sub = 0;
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
    /* Bytes 12 and 13 are the chunk number. The seek must have found the first chunk of a
     * record, which is the one with the name. */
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
        /* Seeking to each event, instead of stepping, skips the further chunks of a large
         * record. */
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
    /* The first chunk gives the real size. This value only lets the loop start. */
    size_t size = 1;

    /* The digest authenticates which rows exist. Without this update, the next check of the table
     * would report the removal as corruption. The row in `idx` needs no such update, because the
     * index is verified against the log table. */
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
    /* remove_record finds the record by the header's sub, and would otherwise remove that of
     * another key. */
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
    /* The links are stored in the record, so they must be read before it is removed. Only the
     * removal of a tombstone can leave a key without any version, and thus a link unused. */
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
        /* A version that was replaced only after @target is the one that a reader at @target
         * sees. */
        *ret = newer.mod_revision > event->revision && newer.mod_revision <= target;
        status = 0;
    }
    /* Undo the step. If there was no previous row, the event's version is the first one. */
    if (status == 0 || status == MDB_NOTFOUND) {
        status = mdb_cursor_get(batch->idx, &key, &encrypted, status == 0 ? MDB_NEXT : MDB_FIRST);
    }
    return status == 0 ? SR_OK : sr_lmdb_failed(status, "compaction: read index", err);
}

/* Moves the idx cursor to the oldest version of @name after the revision @after. SR_NOT_FOUND:
 * there is none. */
static int find_oldest(struct batch *batch, struct sr_idx_key *name, int64_t after,
                       struct sr_version *ret, struct sr_err *err)
{
    /* LMDB can only seek forward. So seek past the key's later versions, and step back to the last
     * one. */
    sr_idx_key_set_revision(name, after);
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

/* Compacts @key to @revision, the oldest version first. SR_AGAIN: the batch is full. A batch can
 * end between any two removals. In the opposite order, a read could then find an older value in
 * place of a removed one. */
static int purge_key(struct batch *batch, struct sr_bytes key, int64_t revision, struct sr_err *err)
{
    struct event event = {0};
    event.key.encrypted_name_size =
        sr_name_encrypt(batch->store->lmdb.codec, key.data, key.size, event.key.bytes);
    for (; batch->scattered < BATCH_SCATTERED; batch->scattered++) {
        struct sr_version oldest = {0};
        int status = find_oldest(batch, &event.key, 0, &oldest, err);
        if (status != SR_OK) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
        event.revision = oldest.mod_revision;
        /* A tombstone exactly at the target stays, as in the ordinary walk. A value stays unless it
         * was replaced by @revision. */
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

/* Compacts each key of @keys to @bound. They are records, or the markers of their purges, and are
 * skipped unless the marker batch->name covers the record. SR_AGAIN: the batch is full. */
static int purge_keys(struct batch *batch, struct sr_view *view, const struct sr_interval *keys,
                      int64_t bound, struct sr_err *err)
{
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    bool are_markers = sr_key_is_internal(keys->begin);
    SR_TRY(sr_scan_open(view, keys, INT64_MAX, NULL, &scan, err));
    sr_scan_include_deleted(scan);
    if (are_markers) {
        sr_scan_include_internal(scan);
    }
    struct sr_bytes key;
    struct sr_version version;
    int status;
    while ((status = sr_scan_next(scan, &key, &version, err)) == SR_OK) {
        /* A marker abbreviates a very long name, and its interval then also has the keys of other
         * names with the same start. */
        if (sr_marker_covers(sr_buf_bytes(&batch->name),
                             are_markers ? sr_marker_name_start(key) : key)) {
            SR_TRY(purge_key(batch, key, bound, err));
        }
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Carries out @event if it is the marker of a purge or an erasure. SR_AGAIN: the batch is full. The
 * next batch then scans from the first key again. It gets further, because keys that are already
 * purged do not count toward its limit. */
static int purge(struct batch *batch, struct event *event, struct sr_err *err)
{
    enum sr_marker_kind kind = sr_marker_kind_of(sr_buf_bytes(&batch->name));
    if (kind != SR_MARKER_PURGE && kind != SR_MARKER_ERASE) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    SR_AUTO_PTR(sr_view_free) struct sr_view *view = NULL; /* in addition to those of clients */
    struct sr_interval keys = sr_marker_interval(sr_buf_bytes(&batch->name), &end);
    struct sr_version marker = {0};
    SR_TRY(find_version(batch, event, &marker, err));
    /* The view does not see this transaction's removals. That is safe because it only supplies the
     * names, and purge_key looks up their versions in the transaction. */
    SR_TRY(sr_view_new(batch->store, &view, err));
    SR_TRY(sr_view_begin(view, false, err));
    /* An ordinary scan skips the keys of a person whose erasure is pending. Their history must be
     * purged too. */
    view->shows_hidden = true;
    SR_TRY(purge_keys(batch, view, &keys, marker.create_revision, err));
    if (kind == SR_MARKER_PURGE) {
        return SR_OK;
    }
    /* The markers of the subject's purges would keep the keys of its records forever. They are
     * removed last, because readers need them while any purged version is stored. */
    SR_AUTO(sr_buf_wipe) struct sr_buf first = {0};
    sr_marker_key(SR_MARKER_PURGE, keys.begin, &first);
    sr_buf_clear(&end);
    sr_append_prefix_end(sr_buf_bytes(&first), &end);
    keys = (struct sr_interval){sr_buf_bytes(&first), sr_buf_bytes(&end)};
    return purge_keys(batch, view, &keys, marker.create_revision, err);
}

/* Sets batch->name to the plaintext key of @event, which retention rules are matched against. */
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
    /* If nothing is retained, the ordinary rules remove all that a marker would, and no name
     * needs to be decrypted. Otherwise a marker is carried out before it can be removed below:
     * readers rely on it to omit the purged versions for as long as any is stored. */
    if (sr_retains_any(batch->retention)) {
        SR_TRY(decrypt_name(batch, event, err));
        SR_TRY(purge(batch, event, err));
        int64_t from = sr_retained_from(batch->retention, sr_buf_bytes(&batch->name));
        target = from < target ? from : target;
    }
    /* The event is part of its key's retained history. */
    if (event->revision > target) {
        return SR_OK;
    }
    SR_TRY(find_version(batch, event, &version, err));

    if (version.tombstone) {
        /* This uses the store's target, and not the key's. A watch can start at the former, and
         * needs the deletion there. A read at the latter finds no key with or without it. */
        is_obsolete = event->revision < batch->target;
    } else {
        SR_TRY(is_superseded(batch, event, target, &is_obsolete, err));
    }
    /* If a tombstone were removed without its predecessor, the deleted key would reappear. */
    SR_TRY(remove_older(batch, event, err));
    if (!is_obsolete) {
        return SR_OK;
    }
    /* remove_older has moved the cursor away from this version. */
    SR_TRY(find_version(batch, event, &version, err));
    return version.tombstone ? remove_tombstone(batch, event, &version, err)
                             : remove_version(batch, event->key.encrypted_name_size, &version, err);
}

/* Removes the values of @key before @bound, and leaves its tombstones. SR_AGAIN: the batch is full.
 * As in purge_key, the oldest is removed first. */
static int remove_values(struct batch *batch, struct sr_bytes key, int64_t bound,
                         struct sr_err *err)
{
    struct sr_idx_key name;
    name.encrypted_name_size =
        sr_name_encrypt(batch->store->lmdb.codec, key.data, key.size, name.bytes);
    /* The tombstones that are passed do not count toward the batch. They change no page, and each
     * batch starts at the oldest, so many of them would otherwise prevent all progress. */
    for (struct sr_version version = {0}; batch->scattered < BATCH_SCATTERED;) {
        int status = find_oldest(batch, &name, version.mod_revision, &version, err);
        if (status != SR_OK || version.mod_revision >= bound) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
        if (!version.tombstone) {
            SR_TRY(remove_version(batch, name.encrypted_name_size, &version, err));
            batch->scattered++;
        }
    }
    return SR_AGAIN;
}

/* Processes @event for the walk that runs ahead of the target. */
static int purge_event(struct batch *batch, struct event *event, struct sr_err *err)
{
    SR_TRY(decrypt_name(batch, event, err));
    struct sr_bytes key = sr_buf_bytes(&batch->name);
    /* No request can purge a key that is abbreviated. A restore can, but it also compacts. */
    if (sr_marker_kind_of(key) != SR_MARKER_PURGE || key.size == SR_KEY_BYTES_MAX) {
        return SR_OK;
    }
    struct sr_version marker = {0};
    SR_TRY(find_version(batch, event, &marker, err));
    if (marker.create_revision > batch->compaction->purged_before) {
        batch->compaction->purged_before = marker.create_revision;
    }
    return remove_values(batch, sr_marker_name_start(key), marker.create_revision, err);
}

static int process_events(struct batch *batch, struct sr_log_cursor *cursor, size_t events_max,
                          struct sr_err *err)
{
    size_t done = 0;

    while (done < events_max) {
        size_t want = events_max - done < GROUP_EVENTS ? events_max - done : GROUP_EVENTS;
        size_t count = 0;
        SR_TRY(read_group(batch, cursor->revision, cursor->sub, want, &count, err));
        for (size_t i = 0; i < count; i++) {
            SR_TRY(batch->process(batch, &batch->events[i], err));
            cursor->revision = batch->events[i].revision;
            cursor->sub = batch->events[i].sub + 1;
        }
        done += count;
        /* No event is left up to the limit. The last one may have a lower revision, so the
         * cursor must be moved past the limit for the compaction to count as finished. */
        if (count < want) {
            cursor->revision = batch->limit + 1;
            cursor->sub = 0;
            break;
        }
    }
    return SR_OK;
}

/* After an error, the transaction may have half of a removal, and @cursor may have advanced. The
 * flush aborts the transaction and discards its copy of the progress. */
static int run_batch(struct batch *batch, struct sr_log_cursor *cursor, size_t events_max,
                     struct sr_err *err)
{
    /* No snapshot or backup holds a pin, which would entitle it to the old versions. */
    sr_check(batch->store->removing);
    int status = mdb_cursor_open(batch->txn, batch->store->lmdb.idx, &batch->idx);
    if (status == 0) {
        status = mdb_cursor_open(batch->txn, batch->store->lmdb.log, &batch->log);
    }
    if (status == 0) {
        batch->events = sr_calloc(GROUP_EVENTS, sizeof(*batch->events));
        status = process_events(batch, cursor, events_max, err);
        /* A full batch is committed like any other. The cursor is still at the unfinished event. */
        status = status == SR_AGAIN ? SR_OK : status;
        /* A purge can remove versions without moving the cursor. The scrub detects that by this
         * count. */
        batch->compaction->batches++;
        sr_buf_wipe(&batch->name);
        sr_free(batch->events);
    } else {
        status = sr_lmdb_failed(status, "compaction", err);
    }
    if (batch->idx != NULL) {
        mdb_cursor_close(batch->idx);
    }
    if (batch->log != NULL) {
        mdb_cursor_close(batch->log);
    }
    return status;
}

int sr_compaction_step(struct sr_store *store, MDB_txn *txn, struct sr_compaction *compaction,
                       const struct sr_system_record *policy, int64_t limit, size_t events_max,
                       struct sr_err *err)
{
    struct batch batch = {.store = store,
                          .txn = txn,
                          .retention = sr_retention_in(policy),
                          .compaction = compaction,
                          .process = compact_event,
                          .target = compaction->target,
                          .limit = limit};
    /* The target is already announced, so that a view that opens during the commit starts again
     * instead of missing versions. */
    sr_check(atomic_load(&store->compacting_to) == compaction->target);
    sr_check(limit <= compaction->target); /* readers may still need what comes later */
    return run_batch(&batch, &compaction->cursor, events_max, err);
}

int sr_compaction_purge_step(struct sr_store *store, MDB_txn *txn, struct sr_compaction *compaction,
                             int64_t limit, size_t events_max, struct sr_err *err)
{
    struct batch batch = {.store = store,
                          .txn = txn,
                          .compaction = compaction,
                          .process = purge_event,
                          .limit = limit};
    sr_check(atomic_load(&store->purging_to) >= limit);
    return run_batch(&batch, &compaction->purge_cursor, events_max, err);
}
