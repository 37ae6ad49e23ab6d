/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives a restored state its subject keys, and removes the records of erased subjects.
 *
 * A subject is a person whose records share a key prefix, which a pattern in the policy defines.
 * Their values are encrypted with the subject's own key. An erasure destroys that key, because
 * backups cannot be changed. The keys are stored apart from the archives and are usually newer, so
 * the archives can have records that no client may read any longer.
 *
 * This runs after the state has been verified against the archives, because it changes records:
 *
 *   import the subject keys ──► decrypt every encrypted version ──► drop later subjects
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
/* A database up to this size is always checked in full after the sweep. */
#define RECHECK_BYTES_MAX ((uint64_t)64 * 1024 * 1024)

struct sweep {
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

    int64_t revision; /* the next version is at or after (revision, sub) */
    uint32_t sub;
    uint64_t versions; /* before that position */
};

/* The erasure state that comes with the keys replaces that of the archive, which may be older. If
 * the keys are lost, the patterns continue with a random epoch key. */
static int import_keys(struct sweep *sweep, struct sr_bytes keys, struct sr_err *err)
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

/* Returns SR_OK if the version may stay, SR_NOT_FOUND if its subject is erased, and SR_KEY if it is
 * keyless. An unencrypted value of a subject was written before its pattern existed, and so is
 * older than any erasure of that subject. */
static int check_version(struct sweep *sweep, const struct sr_events *event)
{
    struct sr_subject_cipher *cipher = sr_view_cipher(event->view);
    struct sr_subjects *table = sweep->store->subjects;
    if (!event->version.encrypted) {
        /* UINT32_MAX selects the patterns of all epochs, including those added after this write. */
        struct sr_bytes prefix = {
            event->key.data, sr_subject_patterns_match(&sweep->patterns, event->key, UINT32_MAX)};
        /* The record belongs to no subject, or the version has no value to remove. That includes
         * the deletions of this sweep, which it reads too. */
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
    /* The plaintext is not used. Decrypting shows that the key is the right one, so that the
     * restore fails, and not a client's later read. */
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
static int note_purge(struct sweep *sweep, const struct sr_events *event, bool is_lost,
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
static int purge_keys(struct sweep *sweep, struct sr_change *change, struct sr_err *err)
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
static int note_erasure(struct sweep *sweep, const struct sr_events *event, bool is_live,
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
static int mark_erasures(struct sweep *sweep, struct sr_change *change, struct sr_err *err)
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
static int keep_date(struct sweep *sweep, const struct sr_events *event, struct sr_err *err)
{
    struct sr_bytes subject = {event->key.data,
                               sr_subject_patterns_match(&sweep->patterns, event->key, UINT32_MAX)};
    if (subject.size == 0 || event->version.tombstone) {
        return SR_OK;
    }
    return sr_retain_until_keep_key(event->view, subject, sweep->staged->state.revision, err);
}

static int visit_version(struct sweep *sweep, const struct sr_events *event, struct sr_err *err)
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

static int visit_versions(struct sweep *sweep, struct sr_events *events, struct sr_work *work,
                          struct sr_err *err)
{
    for (;;) {
        SR_TRY(sr_events_next(events, work, err));
        SR_TRY(visit_version(sweep, events, err));
        sweep->versions++;
    }
}

/* SR_AGAIN: there is more. */
static int read_batch(struct sweep *sweep, struct sr_err *err)
{
    const atomic_bool *stopping = sweep->staged->options.stopping;
    struct sr_work work = {.left = BATCH_EVENTS};
    struct sr_view *view = NULL;
    struct sr_events events;
    if (stopping != NULL && atomic_load(stopping)) {
        return sr_err_set(err, SR_CLOSED, "canceled");
    }
    /* Otherwise the pin would expire during the sweep of a large store. */
    sr_pin_extend(sweep->store, &sweep->staged->pin,
                  (size_t)SR_SNAPSHOT_RATE_MIN * BATCH_SECONDS_MAX);
    SR_TRY(sr_view_open(sweep->store, &view, err));
    sr_events_open(&events, view, sweep->revision, sweep->sub, NULL);
    int status = visit_versions(sweep, &events, &work, err);
    sweep->revision = events.revision;
    sweep->sub = events.sub;
    sr_events_close(&events);
    sr_view_close(view);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static int audit_deletion(struct sweep *sweep, const char *cause, struct sr_buf *keys,
                          struct sr_err *err)
{
    int status = sr_audit_record_deletion(sweep->store, &sweep->staged->options.origin, cause,
                                          sr_buf_bytes(keys), err);
    sr_buf_clear(keys);
    return status;
}

static int delete_keys(struct sweep *sweep, struct sr_reader *reader, struct sr_change *change,
                       Etcdserverpb__DeleteRangeRequest *request, struct sr_err *err)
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

static int delete_pending(struct sweep *sweep, struct sr_err *err)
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

static int sweep_versions(struct sweep *sweep, struct sr_err *err)
{
    for (bool more = true; more;) {
        sr_staging_report(&sweep->staged->options.progress, SR_STAGING_SUBJECTS, sweep->versions,
                          sweep->staged->versions);
        int status = read_batch(sweep, err);
        more = status == SR_AGAIN;
        status = more ? SR_OK : status;
        SR_TRY(status);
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
static void drop_later_subjects(const struct sweep *sweep)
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
static int begin_epoch(struct sweep *sweep, struct sr_err *err)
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

static void sweep_close(struct sweep *sweep)
{
    sr_buf_wipe(&sweep->plain);
    sr_buf_wipe(&sweep->to_delete);
    sr_buf_wipe(&sweep->to_purge);
    sr_buf_wipe(&sweep->to_mark);
    sr_buf_wipe(&sweep->erased);
    sr_buf_wipe(&sweep->keyless);
}

int sr_staged_import_subjects(struct sr_staged *staged, struct sr_err *err)
{
    /* The pin keeps the flushes of the sweep from compacting versions that it has yet to read. */
    sr_check(staged->pinned);
    struct sr_store *store = staged->writer->store;
    SR_AUTO(sweep_close)
    struct sweep sweep = {.staged = staged, .store = store};
    /* No log entry supplies a commit time for the deletions, so they get that of the restore. */
    store->entry_time_ms = staged->options.origin.time_ms;
    SR_TRY(import_keys(&sweep, staged->options.subject_keys, err));
    /* A store that never had subjects needs no sweep. If only incremental backups had some, and the
     * keys are lost, the sweep must still find their records. */
    if (store->system_records[SR_SYSTEM_ERASURE] == NULL && !staged->has_encrypted) {
        sr_staged_unpin(staged);
        return sr_audit_record_origin(store, &staged->options.origin, err);
    }
    /* The entry of the origin precedes those of the deletions. */
    SR_TRY(sr_audit_record_origin(store, &staged->options.origin, err));
    SR_TRY(sweep_versions(&sweep, err));
    if (store->system_records[SR_SYSTEM_ERASURE] != NULL) {
        drop_later_subjects(&sweep);
        SR_TRY(begin_epoch(&sweep, err));
    }
    sr_staged_unpin(staged);
    /* Reopening reads the keys back from the disk. The limit 0 makes it check every page of the
     * database again. If no version was added or removed, the records and their index are still the
     * pages that were just verified, so a large database gets the short check of a node's start. */
    bool is_unchanged = store->lmdb.digests.sums[SR_DIGEST_LOG] == staged->verified_digest;
    return sr_snapshot_writer_reopen(staged->writer, is_unchanged ? RECHECK_BYTES_MAX : 0, err);
}
