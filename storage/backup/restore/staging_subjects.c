/* SPDX-License-Identifier: Apache-2.0
 *
 * Imports the subject keys. This is the last step of a restore, after the state has been verified
 * against the archives:
 *
 *   import the subject keys ──► decrypt every encrypted version ──► drop later subjects
 *                                  ├─ its subject is newer than the keys: add a row for it
 *                                  ├─ erased: delete the record, if it is live
 *                                  └─ no key decrypts it: fail
 */
#include <inttypes.h>

#include "base/secret.h"
#include "storage/audit/key_list.h"
#include "storage/backup/restore/staging_impl.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/events.h"
#include "storage/state/erasure/erasure_state.h"

/* How many events to read per view. */
#define BATCH_EVENTS 20000

struct sweep {
    struct sr_staged *staged;
    struct sr_store *store;
    struct sr_subject_patterns patterns;
    bool is_outdated;  /* the keys no longer show all erasures that affect this backup */
    bool must_compact; /* a version, live or not, has no key, or is erased but readable */
    struct sr_buf plain;
    struct sr_buf to_delete;       /* record keys, each preceded by its size u16 */
    struct sr_buf erased, keyless; /* the same keys by cause, for an audit entry */
    struct sr_buf to_purge;        /* for each version: key, its size u32, the bound u64 */

    int64_t revision; /* the next version is at or after (revision, sub) */
    uint32_t sub;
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
    sweep->is_outdated = sweep->staged->state.revision <= state->forgotten_revision;
    sr_random_bytes(random, sizeof(random));
    sr_put_u32(random, sweep->patterns.key_epoch);
    return sr_subjects_unpack(
        store->subjects, (struct sr_subjects_point){.epoch = sweep->patterns.key_epoch},
        erasure_state.size > 0 ? sr_read_bytes(&reader, sr_reader_left(&reader))
                               : (struct sr_bytes){random, sizeof(random)},
        err);
}

/* Returns what sr_subject_decrypt does. An unencrypted value is older than any erasure of its
 * subject. */
static int check_version(struct sweep *sweep, const struct sr_events *event)
{
    struct sr_subject_cipher *cipher = sr_view_cipher(event->view);
    struct sr_subjects *table = sweep->store->subjects;
    if (!event->version.encrypted) {
        struct sr_bytes prefix = {
            event->key.data, sr_subject_patterns_match(&sweep->patterns, event->key, UINT32_MAX)};
        if (prefix.size == 0 || event->version.tombstone) {
            return SR_OK;
        }
        struct sr_subject subject = sr_subject_named(cipher, prefix);
        if (sr_subjects_find(table, &subject, NULL) == SR_SUBJECT_ERASED) {
            return SR_NOT_FOUND;
        }
        return sweep->is_outdated ? SR_KEY : SR_OK;
    }
    struct sr_subject subject = sr_subject_of(cipher, event->key, event->value);
    sr_buf_reserve(&sweep->plain, event->value.size);
    SR_TRY(sr_subject_decrypt(cipher, event->key, event->value, sweep->plain.data, NULL));
    if (!sr_subjects_has_space(table, subject.id)) {
        return SR_KEY;
    }
    /* Older backups may have a subject whose row is newer than the keys. */
    bool has_row = sr_subjects_info(table, subject.id).row != SR_NO_ROW;
    sr_subjects_use(table, &subject, has_row ? event->version.mod_revision : 0);
    return SR_OK;
}

/* Prevents a retention from keeping a version that is erased or has no key. Later versions of its
 * record may be readable, and must stay. @is_lost: it has no key, and a later version. */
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
    if (is_lost) {
        int64_t compacted = INT64_MAX; /* so that all purge markers count */
        SR_TRY(sr_key_compact_revision(event->view, retention, event->key, &compacted, err));
        sweep->staged->keyless += compacted < next.mod_revision;
    }
    return SR_OK;
}

/* Starts with the newest version, so that a key gets at most one marker. */
static int purge_keys(struct sweep *sweep, struct sr_change *change, struct sr_err *err)
{
    for (size_t end = sweep->to_purge.size; end > 0;) {
        const uint8_t *trailer = sweep->to_purge.data + end - (4 + 8);
        struct sr_bytes key = {trailer - sr_get_u32(trailer), sr_get_u32(trailer)};
        int64_t bound = (int64_t)sr_get_u64(trailer + 4);
        int64_t purged;
        SR_TRY(sr_view_last_purge(change->view, key, INT64_MAX, &purged, err));
        if (purged < bound) {
            sr_change_purge(change, SR_PURGE_KEY, key, bound);
        }
        end -= key.size + 4 + 8;
    }
    sr_buf_clear(&sweep->to_purge);
    return SR_OK;
}

static int visit_version(struct sweep *sweep, const struct sr_events *event, struct sr_err *err)
{
    struct sr_version live;
    int result = check_version(sweep, event);
    if (result == SR_OK) {
        return SR_OK;
    }

    sweep->must_compact |= result == SR_KEY || !event->version.encrypted;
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
    return status == SR_OK || status == SR_NOT_FOUND
               ? note_purge(sweep, event, result == SR_KEY && !is_live, err)
               : status;
}

static int visit_versions(struct sweep *sweep, struct sr_events *events, struct sr_work *work,
                          struct sr_err *err)
{
    for (;;) {
        SR_TRY(sr_events_next(events, work, err));
        SR_TRY(visit_version(sweep, events, err));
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
    change.view->shows_hidden = true; /* a subject may be in its second erasure */
    int status = delete_keys(sweep, &reader, &change, &request, err);
    change.view->shows_hidden = false;
    sr_buf_clear(&sweep->to_delete);
    SR_TRY(status);
    SR_TRY(purge_keys(sweep, &change, err));
    SR_TRY(sr_change_end(&change, err));
    SR_TRY(audit_deletion(sweep, "erased", &sweep->erased, err));
    SR_TRY(audit_deletion(sweep, "keyless", &sweep->keyless, err));
    return sr_store_flush_offline(sweep->store, err);
}

static int sweep_versions(struct sweep *sweep, struct sr_err *err)
{
    for (bool more = true; more;) {
        int status = read_batch(sweep, err);
        more = status == SR_AGAIN;
        status = more ? SR_OK : status;
        SR_TRY(status);
        if (!more || sweep->to_delete.size + sweep->to_purge.size > SR_SNAPSHOT_CHUNK_FILL) {
            SR_TRY(delete_pending(sweep, err));
        }
    }
    if (sweep->staged->keyless > 0 && !sweep->staged->options.drops_keyless) {
        return sr_err_set(err, SR_CORRUPT,
                          "the subject keys do not decrypt %" PRIu64
                          " records or retained versions, and do not show them as erased",
                          sweep->staged->keyless);
    }
    if (sweep->must_compact) {
        sweep->store->apply.compact_revision = sweep->store->apply.revision;
        SR_TRY(sr_store_flush_offline(sweep->store, err));
    }
    return SR_OK;
}

/* Removes the subjects that were first written after the restored revision, unless their rows
 * record an erasure. What sweeps found does not hold for this state. */
static void drop_later_subjects(const struct sweep *sweep)
{
    struct sr_store *store = sweep->store;
    int64_t restored = sweep->staged->state.revision;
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
        /* This state is discarded after a crash, so nothing needs the earlier rows. */
        sr_subjects_destroy(store->subjects, sr_subjects_point(store->subjects));
    }
}

/* The old cluster's epoch key must reveal nothing about new subjects. */
static int begin_epoch(struct sweep *sweep, struct sr_err *err)
{
    Strongroom__ErasureConfigure configure = STRONGROOM__ERASURE_CONFIGURE__INIT;
    Strongroom__ErasureChange command = {
        .change_case = STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE, .configure = &configure};
    struct sr_change change = sr_change_begin(sweep->store, sweep->staged->hash);
    struct sr_reply ignored = {0};
    enum sr_api_error error = SR_API_NONE;
    uint8_t random[SR_KEY_BYTES];
    SR_AUTO_WIPE(random);
    sr_random_bytes(random, sizeof(random));
    configure.random = (ProtobufCBinaryData){sizeof(random), random};
    SR_TRY(sr_erasure_apply(&change, &command, 0, &ignored, &error, err));
    if (error != SR_API_NONE) {
        return sr_err_set(err, SR_CORRUPT, "%s", sr_api_error_text(error));
    }
    return sr_store_flush_offline(sweep->store, err);
}

static void sweep_close(struct sweep *sweep)
{
    sr_buf_wipe(&sweep->plain);
    sr_buf_wipe(&sweep->to_delete);
    sr_buf_wipe(&sweep->to_purge);
    sr_buf_wipe(&sweep->erased);
    sr_buf_wipe(&sweep->keyless);
}

int sr_staged_import_subjects(struct sr_staged *staged, struct sr_err *err)
{
    struct sr_store *store = staged->writer->store;
    SR_AUTO(sweep_close)
    struct sweep sweep = {.staged = staged, .store = store};
    store->entry_time_ms = staged->options.origin.time_ms;
    SR_TRY(import_keys(&sweep, staged->options.subject_keys, err));
    if (store->system_records[SR_SYSTEM_ERASURE] == NULL && !staged->has_encrypted) {
        return sr_audit_record_origin(store, &staged->options.origin, err);
    }
    SR_TRY(sr_pin_begin(store, &staged->pin, err));
    staged->pinned = true;
    /* The entry of the origin precedes those of the deletions. */
    SR_TRY(sr_audit_record_origin(store, &staged->options.origin, err));
    SR_TRY(sweep_versions(&sweep, err));
    if (store->system_records[SR_SYSTEM_ERASURE] != NULL) {
        drop_later_subjects(&sweep);
        SR_TRY(begin_epoch(&sweep, err));
    }
    sr_pin_end(store, &staged->pin);
    staged->pinned = false;
    return sr_snapshot_writer_reopen(staged->writer, 0, err); /* reads the keys back */
}
