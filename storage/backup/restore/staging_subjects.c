/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives a restored state its subject keys, and removes the records of erased subjects.
 *
 * A subject is a person whose records share a key prefix, which a pattern in the policy defines.
 * Their values are encrypted with the subject's own key. An erasure destroys that key, because
 * backups cannot be changed. The keys are stored apart from the archives and are usually newer, so
 * the archives can have records that no client may read any longer.
 *
 * The pass that reads the state back also decrypts every encrypted version. It must not change the
 * store, so it only notes the few versions that need more. The *sweep* then visits those:
 *
 *   import the subject keys ──► inspect all versions, and sweep ──► drop later subjects
 *                                  ├─ its subject is newer than the keys: add a row for it
 *                                  ├─ erased: delete the record, if it is live
 *                                  └─ no key decrypts it: fail
 *
 * Only a row in the table of keys shows that a subject is erased, so a missing key is never taken
 * for an erasure. Such a record is keyless. It fails the restore, unless the option drops_keyless
 * accepts its deletion. A subject that is newer than the keys is readable, because its key is
 * derived from the epoch key, which comes with them.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "proto/rejection.h"
#include "storage/audit/key_list.h"
#include "storage/backup/restore/staging_impl.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/events.h"
#include "storage/state/erasure/erasure_command.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/kv/revision.h"
#include "storage/state/subject/erasure_state.h"

/* How many versions to read in one view. Between two views, the sweep checks for a cancellation,
 * and writes its deletions if enough have accumulated. */
#define BATCH_EVENTS 20000
/* How long such a batch may take before compaction resumes. */
#define BATCH_SECONDS_MAX 600
/* The memory for sorting the noted versions. */
#define NOTED_MEMORY_BYTES ((size_t)2 * 1024 * 1024)
#define POSITION_BYTES     12

struct sr_staged_sweep {
    struct sr_staged *staged;
    struct sr_store *store;
    struct sr_subject_patterns patterns;
    bool is_outdated;  /* the keys no longer show all erasures that affect this backup */
    bool must_compact; /* a version, live or not, has no key, or is erased but readable */
    struct sr_buf plain;
    struct sr_buf to_delete;       /* record keys, each preceded by its size u16 */
    struct sr_buf erased, keyless; /* the same keys by cause, for an audit entry */
    /* For each version: its key, that key's size u32, and the revision u64 of the next version. The
     * size follows the key because the list is read backward. */
    struct sr_buf to_purge;
    struct sr_buf to_mark; /* erased subjects that need a marker, each preceded by its size u16 */

    pthread_mutex_t mutex; /* guards `noted` while versions are inspected */
    /* The revision u64 and the sub u32 of each version to visit. There can be any number, as after
     * the loss of all keys. */
    struct sr_sorter *noted;
    uint64_t visited;
};

/* The erasure state that comes with the keys replaces that of the archive, which may be older. If
 * the keys are lost, the patterns continue with a random epoch key. */
static int import_keys(struct sr_staged_sweep *sweep, struct sr_bytes keys, struct sr_err *err)
{
    struct sr_store *store = sweep->store;
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_bytes erasure_state = sr_read_bytes(&reader, sr_read_u32(&reader));
    uint8_t random[SR_SUBJECT_HEAD_BYTES];
    SR_AUTO_WIPE(random);
    if (erasure_state.size != 0) {
        SR_TRY(sr_system_record_import(store, SR_SYSTEM_ERASURE, erasure_state,
                                       (struct sr_bytes){0}, err));
    }
    if (store->system_records[SR_SYSTEM_ERASURE] == NULL) {
        return SR_OK;
    }
    sr_subject_patterns_update(&sweep->patterns, store->system_records[SR_SYSTEM_ERASURE]);
    const Strongroom__ErasureState *state = store->system_records[SR_SYSTEM_ERASURE]->message;
    /* The cluster has dropped rows of erased subjects that backups up to this revision may have. */
    sweep->is_outdated = sweep->staged->state.revision <= state->forgotten_revision;
    sr_random_bytes(random, sizeof(random));
    /* This is the head of an empty table, for lost keys: the epoch, a random epoch key, and a
     * random salt. */
    sr_put_u32(random, sweep->patterns.key_epoch);
    return sr_subjects_unpack(
        store->subjects, (struct sr_subjects_point){.epoch = sweep->patterns.key_epoch},
        erasure_state.size > 0 ? sr_read_bytes(&reader, sr_reader_left(&reader))
                               : (struct sr_bytes){random, sizeof(random)},
        err);
}

/* Whether the sweep could change anything for the stored version @event. It cannot if the
 * subject's key has decrypted that, and if its row already shows that it is in use. */
static bool needs_visit(const struct sr_staged_sweep *sweep, struct sr_view *view,
                        const struct sr_event *event, bool is_readable)
{
    if (!event->version.encrypted) {
        return !event->version.tombstone &&
               sr_subject_patterns_match(&sweep->patterns, event->key, UINT32_MAX) > 0;
    }
    struct sr_subject subject = sr_subject_of(sr_view_cipher(view), event->key, event->value);
    struct sr_subject_info info = sr_subjects_info(sweep->store->subjects, subject.id);
    return !is_readable || !info.has_key || info.unused != SR_SUBJECT_IN_USE ||
           info.created > event->version.mod_revision;
}

int sr_staged_inspect(void *arg, struct sr_view *view, const struct sr_event *event,
                      bool is_readable, struct sr_err *err)
{
    struct sr_staged_sweep *sweep = ((struct sr_staged *)arg)->sweep;
    if (!needs_visit(sweep, view, event, is_readable)) {
        return SR_OK;
    }
    uint8_t position[POSITION_BYTES];
    sr_put_u64(position, (uint64_t)event->version.mod_revision);
    sr_put_u32(position + 8, event->version.sub);
    pthread_mutex_lock(&sweep->mutex);
    /* A failed sorter takes no more items. The first error ends the pass anyway. */
    int status = sweep->noted == NULL
                     ? SR_OK
                     : sr_sorter_add(sweep->noted, 0, (struct sr_bytes){position, sizeof(position)},
                                     (struct sr_bytes){0}, err);
    if (status != SR_OK) {
        sr_sorter_free(SR_TAKE(sweep->noted));
    }
    pthread_mutex_unlock(&sweep->mutex);
    return status;
}

/* Returns SR_OK if the version may stay, SR_NOT_FOUND if its subject is erased, and SR_KEY if it is
 * keyless. An unencrypted value of a subject was written before its pattern existed, and so is
 * older than any erasure of that subject. */
static int check_version(struct sr_staged_sweep *sweep, const struct sr_events *event)
{
    struct sr_subject_cipher *cipher = sr_view_cipher(event->view);
    struct sr_subjects *table = sweep->store->subjects;
    if (!event->version.encrypted) {
        /* UINT32_MAX selects the patterns of all epochs, including those added after this write. */
        struct sr_bytes prefix = {
            event->key.data, sr_subject_patterns_match(&sweep->patterns, event->key, UINT32_MAX)};
        /* The record belongs to no subject, or the version has no value to remove. */
        if (prefix.size == 0 || event->version.tombstone) {
            return SR_OK;
        }
        struct sr_subject subject = sr_subject_named(cipher, prefix);
        if (sr_subjects_find(table, &subject, NULL) == SR_SUBJECT_ERASED) {
            return SR_NOT_FOUND;
        }
        /* Outdated keys cannot show that this subject was not erased, so the value must not
         * return. */
        return sweep->is_outdated ? SR_KEY : SR_OK;
    }
    struct sr_subject subject = sr_subject_of(cipher, event->key, event->value);
    sr_buf_reserve(&sweep->plain, event->value.size);
    /* The plaintext is not used. The status shows whether the subject is erased or keyless. */
    SR_TRY(sr_subject_decrypt(cipher, event->key, event->value, sweep->plain.data, NULL));
    /* A full table cannot store the derived key, which begin_epoch would then make unobtainable. */
    if (!sr_subjects_has_space(table, subject.id)) {
        return SR_KEY;
    }
    /* A row records since when the subject is in use, so that its key is kept while a backup needs
     * it. For a subject without a row, that is unknown, and older backups may have it. So it gets
     * the revision 0. */
    bool has_row = sr_subjects_info(table, subject.id).row != SR_NO_ROW;
    sr_subjects_use(table, &subject, has_row ? event->version.mod_revision : 0);
    return SR_OK;
}

/* Notes a purge for a version that has no key, if a retention or a legal hold would
 * keep it through compactions. The purge ends at the next version of its record, which may be
 * readable, and must stay. @is_lost: it has a later version. */
static int note_purge(struct sr_staged_sweep *sweep, const struct sr_events *event, bool is_lost,
                      struct sr_err *err)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(event->view);
    struct sr_version next;
    if (sr_retained_from(retention, event->key) == SR_NOT_RETAINED) {
        return SR_OK;
    }
    SR_TRY(sr_view_get_oldest(event->view, event->key, event->version.mod_revision + 1,
                              &(struct sr_work){0}, &next, err));
    sr_buf_append(&sweep->to_purge, event->key.data, event->key.size);
    sr_buf_append_u32(&sweep->to_purge, (uint32_t)event->key.size);
    sr_buf_append_u64(&sweep->to_purge,
                      next.mod_revision != 0 ? (uint64_t)next.mod_revision : INT64_MAX);
    /* Retained history counts as a loss, unless the old cluster had purged it anyway. */
    if (is_lost) {
        int64_t compacted = INT64_MAX; /* so that all markers count */
        SR_TRY(sr_key_compact_revision(event->view, retention, event->key, &compacted, err));
        sweep->staged->keyless += compacted < next.mod_revision;
    }
    return SR_OK;
}

/* Starts with the newest version, whose marker also covers the older ones. A key thus gets at most
 * one marker in this revision, which must not change any key twice. */
static int purge_keys(struct sr_staged_sweep *sweep, struct sr_change *change, struct sr_err *err)
{
    for (size_t end = sweep->to_purge.size; end > 0;) {
        const uint8_t *trailer = sweep->to_purge.data + end - (4 + 8);
        struct sr_bytes key = {trailer - sr_get_u32(trailer), sr_get_u32(trailer)};
        int64_t bound = (int64_t)sr_get_u64(trailer + 4);
        int64_t purged;
        SR_TRY(sr_view_last_purge(change->view, key, INT64_MAX, &purged, err));
        if (purged < bound) {
            sr_change_mark(change, SR_MARKER_PURGE, key, bound);
        }
        end -= key.size + 4 + 8;
    }
    sr_buf_clear(&sweep->to_purge);
    return SR_OK;
}

/* Notes that the subject of an erased version needs the marker of its erasure, unless the restored
 * history has that. A retention would otherwise keep the version forever. */
static int note_erasure(struct sr_staged_sweep *sweep, const struct sr_events *event, bool is_live,
                        struct sr_err *err)
{
    struct sr_bytes subject = {event->key.data,
                               sr_subject_patterns_match(&sweep->patterns, event->key, UINT32_MAX)};
    int64_t bound = event->version.mod_revision;
    SR_TRY(sr_view_marker_bound(event->view, SR_MARKER_ERASE, subject, INT64_MAX, &bound, err));
    /* A live record is deleted after any marker that an earlier batch has written, and needs
     * another. */
    if (subject.size > 0 && (is_live || bound == event->version.mod_revision)) {
        sr_buf_append_u16(&sweep->to_mark, (uint16_t)subject.size);
        sr_buf_append(&sweep->to_mark, subject.data, subject.size);
    }
    return SR_OK;
}

/* A subject is listed for each of its versions, but a revision must not change a key twice. */
static int mark_erasures(struct sr_staged_sweep *sweep, struct sr_change *change,
                         struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(sweep->to_mark.data, sweep->to_mark.size);
    while (sr_reader_left(&reader) > 0) {
        struct sr_bytes subject = sr_read_bytes(&reader, sr_read_u16(&reader));
        int64_t bound = change->base_revision;
        SR_TRY(
            sr_view_marker_bound(change->view, SR_MARKER_ERASE, subject, INT64_MAX, &bound, err));
        if (bound == change->base_revision) {
            sr_change_mark(change, SR_MARKER_ERASE, subject, INT64_MAX);
        }
    }
    sr_buf_clear(&sweep->to_mark);
    return SR_OK;
}

/* The unencrypted version @event keeps no key in use, but the date of its subject needs one. */
static int keep_date(struct sr_staged_sweep *sweep, const struct sr_events *event,
                     struct sr_err *err)
{
    struct sr_bytes subject = {event->key.data,
                               sr_subject_patterns_match(&sweep->patterns, event->key, UINT32_MAX)};
    if (subject.size == 0 || event->version.tombstone) {
        return SR_OK;
    }
    return sr_retain_until_keep_key(event->view, subject, sweep->staged->state.revision, err);
}

static int visit_version(struct sr_staged_sweep *sweep, const struct sr_events *event,
                         struct sr_err *err)
{
    struct sr_version live;
    int result = check_version(sweep, event);
    if (result == SR_OK) {
        return event->version.encrypted ? SR_OK : keep_date(sweep, event, err);
    }

    /* A deletion leaves the history. Reads recognize an encrypted version as erased, but they would
     * return an unencrypted one, and cannot decrypt a keyless one. Only a compaction removes
     * those. */
    sweep->must_compact |= result == SR_KEY || !event->version.encrypted;
    /* An ordinary read would not find a record that is hidden for a pending erasure. The record is
     * deleted only if this is its latest version, because a later one may be readable. */
    int status = sr_view_get_any(event->view, event->key, INT64_MAX, &live, err);
    bool is_live = status == SR_OK && live.mod_revision == event->version.mod_revision;
    if (is_live) {
        sr_buf_append_u16(&sweep->to_delete, (uint16_t)event->key.size);
        sr_buf_append(&sweep->to_delete, event->key.data, event->key.size);
        sr_audit_keys_add(result == SR_KEY ? &sweep->keyless : &sweep->erased, SR_AUDIT_DELETE,
                          event->key, (struct sr_bytes){0});
        sweep->staged->keyless += result == SR_KEY;
        sweep->staged->erased += result != SR_KEY;
    }
    SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
    return result == SR_KEY ? note_purge(sweep, event, !is_live, err)
                            : note_erasure(sweep, event, is_live, err);
}

static int visit_next(struct sr_staged_sweep *sweep, struct sr_view *view, struct sr_err *err)
{
    struct sr_bytes position;
    struct sr_bytes unused;
    SR_TRY(sr_sorter_next(sweep->noted, &position, &unused, err));
    const int64_t revision = (int64_t)sr_get_u64(position.data);
    const uint32_t sub = sr_get_u32(position.data + 8);
    SR_AUTO(sr_events_close) struct sr_events events;
    sr_events_open(&events, view, revision, sub, NULL);
    int status = sr_events_next(&events, &(struct sr_work){.left = SIZE_MAX}, err);
    SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
    /* The pin keeps every version, unless it has expired. */
    bool is_found =
        status == SR_OK && events.version.mod_revision == revision && events.version.sub == sub;
    sweep->visited++;
    return is_found ? visit_version(sweep, &events, err) : SR_OK;
}

static int visit_batch(struct sr_staged_sweep *sweep, struct sr_err *err)
{
    const atomic_bool *stopping = sweep->staged->options.stopping;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    if (stopping != NULL && atomic_load(stopping)) {
        return sr_err_set(err, SR_CLOSED, "canceled");
    }
    /* Otherwise the pin would expire during the sweep of a large store. */
    sr_pin_extend(sweep->store, &sweep->staged->pin,
                  (size_t)SR_SNAPSHOT_RATE_MIN * BATCH_SECONDS_MAX);
    SR_TRY(sr_view_open(sweep->store, &view, err));
    for (unsigned i = 0; i < BATCH_EVENTS && sweep->visited < sr_sorter_count(sweep->noted); i++) {
        SR_TRY(visit_next(sweep, view, err));
    }
    return SR_OK;
}

static int audit_deletion(struct sr_staged_sweep *sweep, const char *cause, struct sr_buf *keys,
                          struct sr_err *err)
{
    int status = sr_audit_record_deletion(sweep->store, &sweep->staged->options.origin, cause,
                                          sr_buf_bytes(keys), err);
    sr_buf_clear(keys);
    return status;
}

static int delete_keys(struct sr_staged_sweep *sweep, struct sr_reader *reader,
                       struct sr_change *change, Etcdserverpb__DeleteRangeRequest *request,
                       struct sr_err *err)
{
    struct sr_reply ignored = {0};
    while (sr_reader_left(reader) > 0) {
        request->key.len = sr_read_u16(reader);
        request->key.data = sweep->to_delete.data + reader->offset;
        (void)sr_read_bytes(reader, request->key.len);
        SR_TRY(sr_change_delete_range(change, request, &ignored, err));
    }
    return SR_OK;
}

static int delete_pending(struct sr_staged_sweep *sweep, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(sweep->to_delete.data, sweep->to_delete.size);
    struct sr_change change = sr_change_begin(sweep->store, sweep->staged->hash);
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    /* A subject may have returned, and be hidden for a second erasure. The deletion would not find
     * its records then. */
    change.view->shows_hidden = true;
    int status = delete_keys(sweep, &reader, &change, &request, err);
    change.view->shows_hidden = false;
    sr_buf_clear(&sweep->to_delete);
    SR_TRY(status);
    SR_TRY(purge_keys(sweep, &change, err));
    SR_TRY(mark_erasures(sweep, &change, err));
    SR_TRY(sr_change_end(&change, err));
    SR_TRY(audit_deletion(sweep, "erased", &sweep->erased, err));
    SR_TRY(audit_deletion(sweep, "keyless", &sweep->keyless, err));
    return sr_store_flush_offline(sweep->store, err);
}

static int sweep_versions(struct sr_staged_sweep *sweep, struct sr_err *err)
{
    SR_TRY(sr_sorter_finish(sweep->noted, err));
    for (bool more = true; more;) {
        sr_staging_report(&sweep->staged->options.progress, SR_STAGING_SUBJECTS, sweep->visited,
                          sr_sorter_count(sweep->noted) + 1);
        SR_TRY(visit_batch(sweep, err));
        more = sweep->visited < sr_sorter_count(sweep->noted);
        /* Deleting in batches bounds the memory, and the size of each revision. */
        if (!more || sweep->to_delete.size + sweep->to_purge.size + sweep->to_mark.size >
                         SR_SNAPSHOT_CHUNK_FILL) {
            SR_TRY(delete_pending(sweep, err));
        }
    }
    /* The keys may exist elsewhere, so dropping their records is the operator's decision. Failing
     * only now reports their full number. The deletions so far do no harm, because the caller
     * discards the directory after an error. */
    if (sweep->staged->keyless > 0 && !sweep->staged->options.drops_keyless) {
        return sr_err_set(err, SR_CORRUPT,
                          "the subject keys do not decrypt %" PRIu64
                          " records or retained versions, and do not show them as erased",
                          sweep->staged->keyless);
    }
    /* The store has one compact revision, so this also gives up the history of all other records,
     * unless it is retained. */
    if (sweep->must_compact) {
        sweep->store->apply.compact_revision = sweep->store->apply.revision;
        SR_TRY(sr_store_flush_offline(sweep->store, err));
    }
    return SR_OK;
}

/* Removes the subjects that were first written after the restored revision. A row that records an
 * erasure or a request for one stays, because those must not roll back. The old cluster may also
 * have marked a subject as unused, in order to drop its key later. This earlier state can still
 * have its records, so that mark is reset. */
static void drop_later_subjects(const struct sr_staged_sweep *sweep)
{
    struct sr_store *store = sweep->store;
    int64_t restored = sweep->staged->state.revision;
    /* The loop runs backward, because a removal moves the last row into the free place. */
    for (uint32_t row = sr_subjects_point(store->subjects).rows; row-- > 0;) {
        struct sr_subject_info info = sr_subjects_row_info(store->subjects, row);
        bool is_later = info.created > restored;
        if (is_later && info.erased == 0 && !info.is_hidden) {
            sr_subjects_remove(store->subjects, row);
        } else if (is_later || info.unused != SR_SUBJECT_IN_USE) {
            info.created = is_later ? restored : info.created;
            info.unused = SR_SUBJECT_IN_USE;
            sr_subjects_set_span(store->subjects, &info);
        }
        /* The table keeps the earlier content of each changed row until the change is durable. This
         * frees it at once, which is safe because the state is discarded after a crash. */
        sr_subjects_destroy(store->subjects, sr_subjects_point(store->subjects));
    }
}

/* Starts an epoch with a fresh random key. The keys of new subjects are derived from the epoch key,
 * so the old cluster's disks would otherwise reveal them, even after an erasure. */
static int begin_epoch(struct sr_staged_sweep *sweep, struct sr_err *err)
{
    Strongroom__ErasureConfigure configure = STRONGROOM__ERASURE_CONFIGURE__INIT;
    Strongroom__ErasureChange command = {
        .change_case = STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE, .configure = &configure};
    struct sr_change change = sr_change_begin(sweep->store, sweep->staged->hash);
    struct sr_reply ignored = {0};
    uint8_t random[SR_KEY_BYTES];
    SR_AUTO_WIPE(random);
    sr_random_bytes(random, sizeof(random));
    configure.random = (ProtobufCBinaryData){sizeof(random), random};
    int status = sr_erasure_apply(&change, &command, 0, &ignored, err);
    if (status == SR_COMMAND_REJECTED) { /* the command is valid, so the restored state is not */
        return sr_err_set(err, SR_CORRUPT, "%s", sr_api_error_text(sr_rejection(status, err)));
    }
    SR_TRY(status);
    return sr_store_flush_offline(sweep->store, err);
}

void sr_staged_sweep_free(struct sr_staged_sweep *sweep)
{
    if (sweep == NULL) {
        return;
    }
    sr_buf_wipe(&sweep->plain);
    sr_buf_wipe(&sweep->to_delete);
    sr_buf_wipe(&sweep->to_purge);
    sr_buf_wipe(&sweep->to_mark);
    sr_buf_wipe(&sweep->erased);
    sr_buf_wipe(&sweep->keyless);
    sr_sorter_free(sweep->noted);
    pthread_mutex_destroy(&sweep->mutex);
    sr_free(sweep);
}

int sr_staged_import_subjects(struct sr_staged *staged, struct sr_err *err)
{
    struct sr_store *store = staged->writer->store;
    struct sr_staged_sweep *sweep = staged->sweep = sr_zalloc(sizeof(*sweep));
    sweep->staged = staged;
    sweep->store = store;
    sr_check(pthread_mutex_init(&sweep->mutex, NULL) == 0);
    sweep->noted = sr_sorter_new(
        &(struct sr_sorter_options){.dir = staged->writer->dir,
                                    .disk_reserve_bytes = staged->options.writer.disk_reserve_bytes,
                                    .memory_bytes = NOTED_MEMORY_BYTES,
                                    .proceed = sr_snapshot_writer_proceed,
                                    .arg = staged->writer});
    /* No log entry supplies a commit time for the deletions, so they get that of the restore. */
    store->entry_time_ms = staged->options.origin.time_ms;
    SR_TRY(import_keys(sweep, staged->options.subject_keys, err));
    /* A store that never had subjects needs no sweep. If only incremental backups had some, and the
     * keys are lost, the sweep must still find their records. */
    if (store->system_records[SR_SYSTEM_ERASURE] == NULL && !staged->has_encrypted) {
        sr_staged_sweep_free(SR_TAKE(staged->sweep));
    }
    /* The entry of the origin precedes those of the deletions. */
    return sr_audit_record_origin(store, &staged->options.origin, err);
}

int sr_staged_sweep(struct sr_staged *staged, struct sr_err *err)
{
    struct sr_staged_sweep *sweep = staged->sweep;
    /* The pin keeps the flushes of the sweep from compacting versions that it has yet to read. */
    sr_check(staged->pinned);
    SR_TRY(sweep_versions(sweep, err));
    if (sweep->store->system_records[SR_SYSTEM_ERASURE] == NULL) {
        return SR_OK;
    }
    drop_later_subjects(sweep);
    return begin_epoch(sweep, err);
}
