/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the versions of system records, which are replicated state other than keys, such as the
 * membership or the users. The threads of a store are at different log entries, so it has three
 * slots for each record:
 *
 *    1. system_records has the one that the last command installed. Only the apply thread uses
 *       it.
 *    2. published_records has the one that readers see, from the end of that command's batch.
 *       The mutex guards it.
 *    3. durable_records has the one in LMDB. Only the flush thread uses it.
 *
 * A version never changes once it is shared. So threads read it without a lock, and equal
 * pointers mean that nothing has changed. Its confidential part, the secret, is kept apart,
 * because the rest is hashed and shown to operators.
 */
#include "storage/mvcc/system_record.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/mvcc/history/hold_set.h"
#include "storage/mvcc/lmdb/lmdb_format.h"
#include "storage/mvcc/state_hash.h"
#include "storage/mvcc/store_internal.h"

/* ---- One version ---- */

struct sr_system_record *sr_system_record_new(struct sr_bytes packed,
                                              struct sr_system_record_secret *secret)
{
    struct sr_system_record *record = sr_zalloc(sizeof(*record) + packed.size);
    atomic_init(&record->references, 1);
    record->secret = secret;
    record->size = packed.size;
    memcpy(record->packed, packed.data, packed.size);
    return record;
}

/* A version keeps both forms. The packed bytes are hashed and stored, and the message spares each
 * reader from unpacking its own copy. */
const void *sr_system_record_unpack(struct sr_system_record *record,
                                    const ProtobufCMessageDescriptor *descriptor)
{
    sr_check(record->message == NULL);
    record->message = sr_shared_unpack(descriptor, (struct sr_bytes){record->packed, record->size});
    return record->message;
}

struct sr_system_record *sr_system_record_ref(struct sr_system_record *record)
{
    if (record != NULL) {
        /* An existing reference keeps the version alive, so the increment needs no ordering. */
        size_t before = atomic_fetch_add_explicit(&record->references, 1, memory_order_relaxed);
        sr_check(before > 0);
    }
    return record;
}

/* The decrement is acq_rel, so that all uses by other threads precede the free. */
void sr_system_record_unref(struct sr_system_record *record)
{
    if (record != NULL &&
        atomic_fetch_sub_explicit(&record->references, 1, memory_order_acq_rel) == 1) {
        sr_dictionaries_free(record->dictionaries);
        sr_system_record_secret_unref(record->secret);
        sr_shared_unref(record->message);
        sr_hidden_set_unref(record->hidden);
        sr_hold_set_unref(record->holds);
        sr_free(record);
    }
}

/* A secret has its own reference count, because successive versions share it. */
struct sr_system_record_secret *sr_system_record_secret_new(struct sr_bytes secret)
{
    struct sr_system_record_secret *shared = sr_secret_alloc(sizeof(*shared) + secret.size);
    atomic_init(&shared->references, 1);
    shared->size = secret.size;
    memcpy(shared->bytes, secret.data, secret.size);
    return shared;
}

struct sr_system_record_secret *sr_system_record_secret_ref(struct sr_system_record_secret *secret)
{
    atomic_fetch_add_explicit(&secret->references, 1, memory_order_relaxed);
    return secret;
}

void sr_system_record_secret_unref(struct sr_system_record_secret *secret)
{
    if (secret != NULL &&
        atomic_fetch_sub_explicit(&secret->references, 1, memory_order_acq_rel) == 1) {
        sr_secret_free(secret, sizeof(*secret) + secret->size);
    }
}

/* ---- Disk ---- */

/* Appends the value @name of `meta`. A record is absent until its first version, so that is no
 * error. A value that was removed from the file is detected by the digest of `meta`. */
static int read_decrypted(struct sr_decryptor *decryptor, MDB_txn *txn, const char *name,
                          struct sr_buf *out, struct sr_err *err)
{
    size_t size = 0;
    size_t before = out->size;
    int status = sr_meta_plaintext_size(decryptor->lmdb, txn, name, &size, err);
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    status = sr_meta_get_decrypted(decryptor, txn, name, sr_buf_extend(out, size), size, err);
    if (status != SR_OK) {
        /* Do not leave unauthenticated bytes in the result. */
        out->size = before;
    }
    return status;
}

int sr_system_record_read(const struct sr_system_record_type *type, struct sr_decryptor *decryptor,
                          MDB_txn *txn, struct sr_buf *ret_packed, struct sr_buf *ret_secret,
                          struct sr_err *err)
{
    SR_TRY(read_decrypted(decryptor, txn, type->name, ret_packed, err));
    if (type->secret_name != NULL) {
        SR_TRY(read_decrypted(decryptor, txn, type->secret_name, ret_secret, err));
    }
    return SR_OK;
}

/* Creates a version from untrusted bytes and validates it. */
static int decode_record(const struct sr_store *store, enum sr_system_record_id id,
                         struct sr_bytes packed, struct sr_bytes secret,
                         struct sr_system_record **ret, struct sr_err *err)
{
    const struct sr_system_record_type *type = &store->record_types[id];
    /* This also rejects a missing secret. The check of the type reads it without testing its
     * size. */
    if (secret.size != type->secret_bytes) {
        return sr_err_set(err, SR_CORRUPT, "%s: invalid secret size %zu", type->name, secret.size);
    }
    struct sr_system_record *record =
        sr_system_record_new(packed, secret.size == 0 ? NULL : sr_system_record_secret_new(secret));
    int status = type->check(store, record, err);
    if (status != SR_OK) {
        sr_system_record_unref(record);
        return status;
    }
    *ret = record;
    return SR_OK;
}

static int load_one(struct sr_store *store, MDB_txn *txn, enum sr_system_record_id id,
                    struct sr_err *err)
{
    const struct sr_system_record_type *type = &store->record_types[id];
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf secret = {0};
    struct sr_system_record *record = NULL;
    SR_TRY(sr_system_record_read(type, &store->decryptor, txn, &packed, &secret, err));
    if (packed.size > 0) {
        SR_TRY(
            decode_record(store, id, sr_buf_bytes(&packed), sr_buf_bytes(&secret), &record, err));
    }
    if (record == NULL) {
        return SR_OK;
    }
    store->system_records[id] = record;
    /* This keeps the first flush from writing the same version again. */
    store->durable_records[id] = sr_system_record_ref(record);
    /* The backup catalog uses this to hold back compaction until the backup jobs have started. */
    if (type->loaded != NULL) {
        type->loaded(store, record);
    }
    return SR_OK;
}

int sr_system_records_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    int status = SR_OK;
    for (unsigned id = 0; status == SR_OK && id < SR_SYSTEM_RECORDS; id++) {
        status = load_one(store, txn, (enum sr_system_record_id)id, err);
    }
    /* The store is still being opened, so this needs no mutex. After an error, the open fails, and
     * no reader sees the incomplete set. */
    sr_system_records_publish(store);
    return status;
}

/* This leaves durable_records alone. The flush updates them after its commit, so that the retry of
 * a failed transaction writes the same versions again. */
int sr_system_records_write(struct sr_store *store, MDB_txn *txn,
                            struct sr_system_record *const records[SR_SYSTEM_RECORDS],
                            struct sr_err *err)
{
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        const struct sr_system_record_type *type = &store->record_types[id];
        const struct sr_system_record *record = records[id];
        const struct sr_system_record *durable = store->durable_records[id];
        if (record == NULL || record == durable) {
            continue;
        }
        SR_TRY(sr_meta_put_encrypted(&store->lmdb, txn, type->name,
                                     (struct sr_bytes){record->packed, record->size}, err));
        if (id == SR_SYSTEM_MEMBERSHIP &&
            record->cached.feature_level >= SR_LEVEL_IDENTITY_TOKENS) {
            SR_TRY(sr_lmdb_format_add(&store->lmdb, txn, SR_STORE_LEVEL_2, err));
        }
        /* Most changes keep the secret of the previous version, which LMDB already has. */
        if (record->secret != NULL && (durable == NULL || durable->secret != record->secret)) {
            SR_TRY(sr_meta_put_encrypted(
                &store->lmdb, txn, type->secret_name,
                (struct sr_bytes){record->secret->bytes, record->secret->size}, err));
        }
    }
    return SR_OK;
}

/* ---- Installing and publishing ---- */

static void replace(struct sr_system_record **slot, struct sr_system_record *record)
{
    sr_system_record_unref(*slot);
    *slot = record;
}

/* Unlike an installation, this adds nothing to the state hash. The snapshot brings its own hash,
 * which already covers the record. */
int sr_system_record_import(struct sr_store *store, enum sr_system_record_id id,
                            struct sr_bytes packed, struct sr_bytes secret, struct sr_err *err)
{
    sr_check(id < SR_SYSTEM_RECORDS);
    struct sr_system_record *record = NULL;
    if (packed.size != 0) {
        SR_TRY(decode_record(store, id, packed, secret, &record, err));
    }
    replace(&store->system_records[id], record);
    return SR_OK;
}

int sr_system_record_install(struct sr_store *store, struct sr_statehash *hash,
                             enum sr_system_record_id id, struct sr_system_record *next,
                             struct sr_err *err)
{
    sr_check(id < SR_SYSTEM_RECORDS);
    const struct sr_system_record *before = store->system_records[id];
    sr_check(next->epoch >
             (before == NULL ? 0 : before->epoch)); /* lets readers detect the change */
    /* A record without its secret could not be loaded again, and readers of a type with a
     * descriptor rely on its message. */
    sr_check((next->secret != NULL) == (store->record_types[id].secret_name != NULL));
    sr_check((next->message != NULL) == (store->record_types[id].descriptor != NULL));
    replace(&store->system_records[id], next);
    /* The state hash covers the record, so that members detect if theirs differ. It covers the
     * secret indirectly: the only record with one, the backup catalog, contains its digest. */
    sr_statehash_begin(hash, store->apply.hash, store->apply.revision);
    sr_statehash_system_record(hash, store->record_types[id].event,
                               (struct sr_bytes){next->packed, next->size});
    return sr_statehash_end(hash, store->apply.hash, err);
}

void sr_system_records_publish(struct sr_store *store)
{
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        struct sr_system_record *record = store->system_records[id];
        if (record == store->published_records[id]) {
            continue;
        }
        /* A record that was published is never removed, so one that differs is not NULL. */
        replace(&store->published_records[id], sr_system_record_ref(record));
        /* Readers compare this epoch with that of their copy, without taking the mutex. */
        atomic_store(&store->record_epochs[id], record->epoch);
        if (store->record_types[id].published != NULL) {
            store->record_types[id].published(store, record);
        }
    }
}

uint64_t sr_system_records_epoch(const struct sr_store *store)
{
    uint64_t sum = 0;
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        sum += atomic_load(&store->record_epochs[id]);
    }
    return sum;
}

/* The reference is taken under the mutex, or a concurrent publish could free the version first. */
struct sr_system_record *sr_system_record_published(struct sr_store *store,
                                                    enum sr_system_record_id id)
{
    sr_check(id < SR_SYSTEM_RECORDS);
    pthread_mutex_lock(&store->mutex);
    struct sr_system_record *record = sr_system_record_ref(store->published_records[id]);
    pthread_mutex_unlock(&store->mutex);
    return record;
}

/* Before the first version, the type's initial message stands in, so callers never handle NULL.
 * That message is static, and callers release what they get, so it is packed and unpacked into a
 * reference-counted copy. */
static const void *message_of(const struct sr_system_record_type *type,
                              const struct sr_system_record *record)
{
    SR_AUTO(sr_buf_close) struct sr_buf initial = {0};
    if (record == NULL && type->initial != NULL) {
        sr_message_append(&initial, type->initial);
    }
    const void *message = record != NULL
                              ? sr_shared_ref(record->message)
                              : sr_shared_unpack(type->descriptor, sr_buf_bytes(&initial));
    sr_check(message != NULL);
    return message;
}

/* This lets a caller read other published state under the same lock, and thus of the same log
 * entry. */
const void *sr_system_record_message_locked(const struct sr_store *store,
                                            enum sr_system_record_id id)
{
    return message_of(&store->record_types[id], store->published_records[id]);
}

const void *sr_system_record_message(struct sr_store *store, enum sr_system_record_id id)
{
    pthread_mutex_lock(&store->mutex);
    const void *message = sr_system_record_message_locked(store, id);
    pthread_mutex_unlock(&store->mutex);
    return message;
}

/* A command must see the earlier commands of its batch, which are not published yet. Only the apply
 * thread uses this slot, so it needs no lock. */
const void *sr_system_record_current(const struct sr_store *store, enum sr_system_record_id id)
{
    return message_of(&store->record_types[id], store->system_records[id]);
}

/* A command edits a copy, because readers may share the current message. */
void *sr_system_record_copy(const struct sr_store *store, enum sr_system_record_id id)
{
    SR_SHARED const ProtobufCMessage *current = sr_system_record_current(store, id);
    return sr_shared_copy(current);
}

/* A frozen memtable takes these references, so that its flush stores the versions of its last log
 * entry while apply installs newer ones. */
void sr_system_records_ref(struct sr_system_record *const from[SR_SYSTEM_RECORDS],
                           struct sr_system_record *ret[SR_SYSTEM_RECORDS])
{
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        ret[id] = sr_system_record_ref(from[id]);
    }
}

void sr_system_records_unref(struct sr_system_record *records[SR_SYSTEM_RECORDS])
{
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        replace(&records[id], NULL);
    }
}
