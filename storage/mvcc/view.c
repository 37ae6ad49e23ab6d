/* SPDX-License-Identifier: Apache-2.0
 *
 * A view is a consistent read snapshot of the store. A version moves from the active memtable to
 * the frozen one, and then its record goes to LMDB. Its header stays in the index buffer (the
 * memtables `filling` and `flushing`) until LMDB's index has it. A view searches these in that
 * order, newest first. The writer's view belongs to the apply thread, and also sees what is not
 * published yet.
 *
 * Opening a view takes two steps. First, under one lock, it takes references
 * to the memtables and copies the published state. Then it begins an LMDB transaction. Between the
 * two steps, a flush may move versions to the next memtable or to LMDB. The view then sees them
 * twice, which is harmless, as versions never change. In the opposite order, it could miss them.
 *
 * The filling table of the index buffer grows while views read it. New entries there may have
 * records that this view's LMDB transaction does not see. But the view does not need them: either
 * their revision is too new for it, or it finds them first in its own memtables.
 *
 * Compaction may also have removed versions between the two steps, up to a compact revision later
 * than this view's. Then the view may lack versions, so it is opened again. The flush thread
 * announces how far it compacts before it commits. The same holds for purges, and for index
 * entries, of which LMDB has only one version.
 */
#include "storage/mvcc/view.h"

#include "base/alloc.h"
#include "base/check.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/lmdb/index_lookup.h"
#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/store_internal.h"

/* Creates the transaction and the cursors, and leaves them reset. A reset transaction keeps its
 * reader slot, but does not keep LMDB from reusing pages. */
static int open_txn(struct sr_view *view, struct sr_err *err)
{
    struct sr_lmdb *lmdb = &view->store->lmdb;
    int status = mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &view->txn);

    if (status == 0) {
        status = mdb_cursor_open(view->txn, lmdb->idx, &view->idx);
    }
    if (status == 0) {
        status = mdb_cursor_open(view->txn, lmdb->log, &view->log);
    }
    if (status != 0) {
        return sr_lmdb_failed(status, "open view", err);
    }
    mdb_txn_reset(view->txn);
    return SR_OK;
}

int sr_view_new(struct sr_store *store, struct sr_view **ret, struct sr_err *err)
{
    struct sr_view *view = sr_zalloc(sizeof(*view));
    int status;

    view->store = store;
    sr_decryptor_init(&view->decryptor, &store->lmdb);
    /* LMDB passes no context to the comparator of encrypted names, so a thread must select its
     * store before it calls LMDB. */
    sr_lmdb_enter(&store->lmdb);
    status = open_txn(view, err);
    if (status != SR_OK) {
        sr_view_free(view);
        return status;
    }
    *ret = view;
    return SR_OK;
}

void sr_view_free(struct sr_view *view)
{
    if (view == NULL) {
        return;
    }
    sr_view_end(view);
    /* LMDB does not free the cursors of a read transaction with it. They can be missing if open_txn
     * has failed. */
    if (view->idx != NULL) {
        mdb_cursor_close(view->idx);
    }
    if (view->log != NULL) {
        mdb_cursor_close(view->log);
    }
    if (view->txn != NULL) {
        mdb_txn_abort(view->txn);
    }
    sr_decryptor_close(&view->decryptor);
    sr_buf_close(&view->scratch);
    sr_subject_cipher_free(view->cipher);
    sr_decompressor_close(&view->decompressor);
    sr_free(view);
}

static int renew(struct sr_view *view, struct sr_err *err)
{
    /* The lease and audit tables are created on first use, and a transaction that started earlier
     * cannot use them. So the flags are read before it starts. */
    view->has_leases = atomic_load(&view->store->lmdb.has_leases);
    view->has_audit = atomic_load(&view->store->lmdb.has_audit);
    /* Lookups skip the integrity check of the index page that they checked last. LMDB may have
     * reused that page since the previous transaction. */
    view->checked_page = 0;
    view->tombstones = SR_TOMBSTONES_UNKNOWN;
    int status = mdb_txn_renew(view->txn);

    if (status != 0) {
        return sr_lmdb_failed(status, "renew view", err);
    }
    status = mdb_cursor_renew(view->txn, view->idx);
    if (status == 0) {
        status = mdb_cursor_renew(view->txn, view->log);
    }
    if (status == 0) {
        return SR_OK;
    }
    mdb_txn_reset(view->txn);
    return sr_lmdb_failed(status, "renew view", err);
}

static void acquire_tables(struct sr_view *view, bool writer)
{
    struct sr_store *store = view->store;
    struct sr_memtable **tables = view->tables;

    pthread_mutex_lock(&store->mutex);
    tables[SR_ACTIVE] = store->active;
    tables[SR_FROZEN] = store->frozen;
    tables[SR_FILLING] = store->index_buffer.filling;
    tables[SR_FLUSHING] = store->index_buffer.flushing;
    for (int i = 0; i < SR_TABLES; i++) {
        if (tables[i] != NULL) {
            sr_memtable_ref(tables[i]);
        }
    }
    /* These records are taken under the same lock as the state, so that all are of one log
     * entry. A read needs the dictionaries to decompress values, and the policy for the definitions
     * of the indexes. */
    view->dictionaries = sr_system_record_ref(store->published_records[SR_SYSTEM_DICTIONARIES]);
    view->state = store->published;
    view->policy = sr_system_record_ref(store->published_records[SR_SYSTEM_POLICY]);
    /* Index entries, which find records by a field of their values, have a sequence of their own.
     * It hides unpublished entries from a reader, as `visible` does for versions. */
    view->entry_sequence = writer ? INT64_MAX : store->entries.published;
    /* A view needs the erasure state only to skip hidden subjects (people whose erasure is
     * pending), and usually there are none. */
    struct sr_system_record *erasure = store->published_records[SR_SYSTEM_ERASURE];
    view->erasure =
        erasure != NULL && erasure->hidden != NULL ? sr_system_record_ref(erasure) : NULL;
    pthread_mutex_unlock(&store->mutex);
    view->visible = view->state.revision;
    /* A command must see the effects of earlier commands in its batch, and its own. For that
     * reason, reads through the writer's view also use the current dictionaries and erasure state
     * instead of the published ones above. */
    if (writer) {
        view->state = store->apply;
        view->visible = INT64_MAX;
    }
}

static void release_tables(struct sr_view *view)
{
    for (int i = 0; i < SR_TABLES; i++) {
        sr_memtable_unref(view->tables[i]);
        view->tables[i] = NULL;
    }
    sr_system_record_unref(view->erasure);
    view->erasure = NULL;
    /* The guard detects an erasure between the views of one long read. It belongs to that read, and
     * must not reach the next user of this view. */
    view->guard = NULL;
    sr_system_record_unref(view->dictionaries);
    view->dictionaries = NULL;
    sr_system_record_unref(view->policy);
    view->policy = NULL;
}

int sr_view_begin(struct sr_view *view, bool writer, struct sr_err *err)
{
    struct sr_store *store = view->store;

    sr_check(!sr_view_is_open(view));
    sr_lmdb_enter(&store->lmdb);
    for (;;) {
        acquire_tables(view, writer);
        int status = renew(view, err);
        if (status != SR_OK) {
            release_tables(view);
            return status;
        }
        view->open_status = SR_OK;
        /* This check follows the start of the transaction, so it notices every removal that the
         * transaction can see. A retry gets a published state that includes that flush. */
        if (atomic_load(&store->compacting_to) <= view->state.compact_revision &&
            atomic_load(&store->purging_to) <= view->state.purge_revision &&
            atomic_load(&store->entries.flushing) <= view->entry_sequence) {
            return SR_OK;
        }
        sr_view_end(view);
    }
}

void sr_view_end(struct sr_view *view)
{
    if (!sr_view_is_open(view)) {
        return;
    }
    mdb_txn_reset(view->txn);
    release_tables(view);
}

/* Reports an error of the database to the store too. Corruption or an I/O error concerns more than
 * this request, so the store then fails, and later attempts to open a view return that error. */
int sr_view_failed(struct sr_view *view, struct sr_err *err)
{
    if (err != NULL) {
        *err = view->err;
    }
    return sr_store_fail(view->store, &view->err);
}

/* Begins *@view, which is created if it is NULL, and freed after a failure. */
static int begin_reader(struct sr_store *store, struct sr_view **view, struct sr_err *err)
{
    if (*view == NULL) {
        SR_TRY(sr_view_new(store, view, err));
    }
    int status = sr_view_begin(*view, false, err);
    if (status != SR_OK) {
        sr_view_free(*view);
    }
    return status;
}

int sr_view_open(struct sr_store *store, struct sr_view **ret, struct sr_err *err)
{
    /* @err may be NULL, but the store must keep the text of its failure. */
    struct sr_err local;
    struct sr_view *view;
    SR_TRY(sr_store_failure(store, err));
    pthread_mutex_lock(&store->mutex);
    /* Each view takes one of LMDB's reader slots, some of which must remain for the store
     * itself. */
    if (store->views_open == SR_VIEWS_MAX) {
        pthread_mutex_unlock(&store->mutex);
        return sr_err_set(err, SR_LIMIT, "too many open views (%d)", SR_VIEWS_MAX);
    }
    store->views_open++;
    /* Reusing a view saves creating its transaction and deriving its decryption keys. */
    view = store->idle_views;
    if (view != NULL) {
        store->idle_views = view->next_idle;
    }
    pthread_mutex_unlock(&store->mutex);

    if (begin_reader(store, &view, &local) != SR_OK) {
        pthread_mutex_lock(&store->mutex);
        store->views_open--;
        pthread_mutex_unlock(&store->mutex);
        if (err != NULL) {
            *err = local;
        }
        /* A lack of reader slots is SR_LIMIT, which does not fail the store. */
        return sr_store_fail(store, &local);
    }
    *ret = view;
    return SR_OK;
}

void sr_view_close(struct sr_view *view)
{
    struct sr_store *store;

    if (view == NULL) {
        return;
    }
    store = view->store;
    /* On the idle list, the view of the apply thread would be shared with a reader. */
    sr_check(view != store->writer);
    sr_check(sr_view_is_open(view)); /* a second close would put it on the idle list twice */
    /* The next reader that gets this view must not see hidden records. */
    view->shows_hidden = false;
    sr_view_end(view);
    pthread_mutex_lock(&store->mutex);
    view->next_idle = store->idle_views;
    store->idle_views = view;
    store->views_open--;
    pthread_mutex_unlock(&store->mutex);
}

struct sr_store *sr_view_store(const struct sr_view *view)
{
    return view->store;
}

int64_t sr_view_revision(const struct sr_view *view)
{
    return view->state.revision;
}

int64_t sr_view_compact_revision(const struct sr_view *view)
{
    return view->state.compact_revision;
}

/* A restored cluster skips the revisions that the old one may have issued. It does not know what a
 * client saw at those, so it treats them as compacted. */
bool sr_view_lacks_revision(const struct sr_view *view, int64_t revision)
{
    return revision < view->state.compact_revision ||
           sr_timeline_skips(&view->state.timeline, revision);
}

/* A watch may not start before the last restore, even if that history exists. Its client may have
 * seen changes that the restore lost, and no event would undo them. */
int64_t sr_view_watch_revision(const struct sr_view *view)
{
    int64_t restored = sr_timeline_restored_at(&view->state.timeline);
    return restored > view->state.compact_revision ? restored : view->state.compact_revision;
}

int sr_view_search(struct sr_view *view, struct sr_idx_key *name, int64_t revision,
                   struct sr_version *ret_version)
{
    struct sr_version version;
    MDB_val encrypted;
    int status;

    sr_lmdb_enter(&view->store->lmdb);
    /* The versions of a name sort newest first, so the first row from here on is the wanted one,
     * unless it has another name. */
    sr_idx_key_set_revision(name, revision);
    MDB_val found = sr_idx_key_val(name);
    int code = sr_index_lookup_seek(view, view->idx, &found, &encrypted, &version, &status);
    /* `status` comes from verifying the rows around the position, and `code` from LMDB. The former
     * takes precedence, because a corrupt name can misdirect the search and make a key look
     * absent. */
    SR_TRY(status);
    if (code == MDB_NOTFOUND || (code == 0 && !sr_idx_key_same(name, &found))) {
        return SR_NOT_FOUND;
    }
    if (code != 0) {
        return sr_lmdb_failed(code, "read index", &view->err);
    }
    *ret_version = version;
    return SR_OK;
}

static int get_in_lmdb(struct sr_view *view, struct sr_bytes key, int64_t revision,
                       struct sr_version *ret_version)
{
    struct sr_store *store = view->store;
    struct sr_idx_key name;

    /* sr_writer_view cannot return an error, so its failure to open is reported here. */
    if (view->open_status != SR_OK) {
        return view->open_status;
    }
    /* A client may look up such a key, but none can have been stored. */
    if (key.size > SR_KEY_BYTES_MAX) {
        return SR_NOT_FOUND;
    }
    name.encrypted_name_size = sr_name_encrypt(store->lmdb.codec, key.data, key.size, name.bytes);
    return sr_view_search(view, &name, revision, ret_version);
}

int sr_view_get_any(struct sr_view *view, struct sr_bytes key, int64_t revision,
                    struct sr_version *ret_version, struct sr_err *err)
{
    const struct sr_memtable_entry *entry;
    int status;

    /* The active memtable keeps growing, and may have part of an unfinished revision. */
    if (revision > view->visible) {
        revision = view->visible;
    }
    entry = sr_memtables_get(view->tables, SR_TABLES, key, revision);
    if (entry != NULL) {
        *ret_version = entry->version;
        return SR_OK;
    }
    status = get_in_lmdb(view, key, revision, ret_version);
    return status == SR_OK || status == SR_NOT_FOUND ? status : sr_view_failed(view, err);
}

int sr_view_marker_bound(struct sr_view *view, enum sr_marker_kind kind, struct sr_bytes name,
                         int64_t revision, int64_t *bound, struct sr_err *err)
{
    if (name.size == 0 || revision <= *bound) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf key = {0};
    struct sr_version marker = {0};
    sr_marker_key(kind, name, &key);
    int status = SR_OK;
    /* An older marker can have a higher bound than a newer one. But no bound exceeds its
     * marker's revision, which ends the search. */
    while (revision > *bound &&
           (status = sr_view_get_any(view, sr_buf_bytes(&key), revision, &marker, err)) == SR_OK) {
        *bound = marker.create_revision > *bound ? marker.create_revision : *bound;
        revision = marker.mod_revision - 1;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_view_purge_bound(struct sr_view *view, struct sr_bytes key, int64_t *bound,
                        struct sr_err *err)
{
    int64_t last = view->state.purge_revision;
    return last > 0 ? sr_view_marker_bound(view, SR_MARKER_PURGE, key, last, bound, err) : SR_OK;
}

int sr_view_check_purged(struct sr_view *view, int64_t revision, struct sr_bytes key,
                         const struct sr_version *version, struct sr_err *err)
{
    if (version->tombstone) {
        return SR_OK;
    }
    int64_t bound = version->mod_revision;
    revision = revision < view->state.purge_revision ? revision : view->state.purge_revision;
    SR_TRY(sr_view_marker_bound(view, SR_MARKER_PURGE, key, revision, &bound, err));
    return bound > version->mod_revision ? SR_NOT_FOUND : SR_OK;
}

/* Returns only what a client may see: no deletion, no internal key such as the chunk of a blob, and
 * no record of a hidden subject. Retention, purges, and blobs need those, and use
 * sr_view_get_any. */
int sr_view_get(struct sr_view *view, struct sr_bytes key, int64_t revision,
                struct sr_version *ret_version, struct sr_err *err)
{
    struct sr_version version = {0};
    SR_TRY(sr_view_get_any(view, key, revision, &version, err));
    if (version.tombstone || sr_key_is_internal(key) || sr_view_hides(view, key) != NULL) {
        return SR_NOT_FOUND;
    }
    /* A purge removes only versions that were replaced before it, so a later read cannot find one.
     */
    if (revision < view->state.purge_revision) {
        SR_TRY(sr_view_check_purged(view, INT64_MAX, key, &version, err));
    }
    *ret_version = version;
    return SR_OK;
}

/* Returns the entry of @version, or NULL if its record is only in LMDB. Of the memtables, only the
 * active and the frozen one have values and authors. */
static const struct sr_memtable_entry *
entry_with_value(const struct sr_view *view, struct sr_bytes key, const struct sr_version *version)
{
    const struct sr_memtable_entry *entry =
        sr_memtables_get(view->tables, SR_TABLES_WITH_VALUES, key, version->mod_revision);
    return entry != NULL && entry->version.mod_revision == version->mod_revision ? entry : NULL;
}

/* Appends the value and then the author of @version to @out. */
static int read_record(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                       struct sr_buf *out, struct sr_err *err)
{
    uint8_t encrypted_name[SR_ENCRYPTED_NAME_BYTES_MAX];
    size_t encrypted_name_size;
    int status;

    /* The caller has found @version through a successful read, which rules out both a view that
     * failed to open and a key that is too long. */
    sr_check(view->open_status == SR_OK && key.size <= SR_KEY_BYTES_MAX);
    sr_lmdb_enter(&view->store->lmdb);
    encrypted_name_size =
        sr_name_encrypt(view->store->lmdb.codec, key.data, key.size, encrypted_name);
    status = sr_record_read(&view->decryptor, view->log,
                            (struct sr_bytes){encrypted_name, encrypted_name_size}, version,
                            &view->scratch, out, &view->err);
    return status == SR_OK ? SR_OK : sr_view_failed(view, err);
}

int sr_view_value(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                  struct sr_buf *value, struct sr_err *err)
{
    const struct sr_memtable_entry *entry = entry_with_value(view, key, version);
    if (entry != NULL) {
        sr_buf_append(value, entry->value, entry->version.value_size);
        return SR_OK;
    }
    SR_TRY(read_record(view, key, version, value, err));
    value->size -= version->author_size;
    return SR_OK;
}

int sr_view_author(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                   struct sr_buf *author, struct sr_err *err)
{
    if (version->author_size == 0) {
        return SR_OK;
    }
    const struct sr_memtable_entry *entry = entry_with_value(view, key, version);
    if (entry != NULL) {
        sr_buf_append(author, entry->author, entry->version.author_size);
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf record = {0};
    SR_TRY(read_record(view, key, version, &record, err));
    sr_buf_append(author, record.data + version->value_size, version->author_size);
    return SR_OK;
}
