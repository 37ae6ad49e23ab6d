/* SPDX-License-Identifier: Apache-2.0
 *
 * Persists leases. A flush writes grants and revocations first, then key attachments. Revoking a
 * lease deletes all its existing rows, so a stale row, whatever its origin, never outlives its
 * lease.
 *
 * A lease deletes its attached keys when it expires or is revoked. The apply thread changes the
 * leases in memory at once, and queues each change in the memtable, so that LMDB gets it in the
 * same transaction as the keys. A row's key is the lease's grant number, which unlike its ID is
 * never reused. It is also the associated data, so a row cannot be moved. Expiry times are not
 * stored, because a new leader restarts every TTL.
 */
#include "storage/mvcc/lease/lease_table.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/mvcc/lease/lease_keys.h"
#include "storage/mvcc/lmdb/lmdb_format.h"

#define NUMBER_BYTES 8
/* Leases are loaded in batches of this size, so that startup needs no second copy of them all. */
#define BATCH_LEASES 4096

/* ---- Apply thread ---- */

static void queue_change(struct sr_memtable *active, const struct sr_lease *lease, bool revoked)
{
    struct sr_lease_change *change = sr_zalloc(sizeof(*change));
    change->lease = *lease;
    change->revoked = revoked;
    if (active->leases_last == NULL) {
        active->leases = change;
    } else {
        active->leases_last->next = change;
    }
    active->leases_last = change;
    /* This counts toward the memtable's size limit, because a grant adds no version that would. */
    active->leases_bytes += sizeof(*change);
}

void sr_lease_add(struct sr_store *store, const struct sr_lease *lease)
{
    struct sr_lease added = *lease;
    uint64_t *granted = &store->apply.leases_granted;
    /* A lease from a snapshot keeps its number, which must be the same on all members. An expiry
     * names that number, so that it cannot revoke a later lease with the same ID. A restore passes
     * 0 for the leases that it adds from incremental backups. */
    if (added.number == 0) {
        added.number = *granted + 1;
    }
    *granted = added.number > *granted ? added.number : *granted;
    sr_leases_put(store->leases, &added);
    queue_change(store->active, &added, false);
}

void sr_lease_remove(struct sr_store *store, int64_t id)
{
    struct sr_lease lease = {0};
    /* The flush needs the lease's number to find its row. */
    sr_check(sr_lease_find(store, id, &lease));
    sr_leases_drop(store->leases, id);
    queue_change(store->active, &lease, true);
}

void sr_lease_changes_free(struct sr_lease_change *list)
{
    while (list != NULL) {
        struct sr_lease_change *next = list->next;
        sr_free(list);
        list = next;
    }
}

/* ---- One lease ---- */

/* The revision of the grant selects the leases of an incremental backup. The grantor identifies the
 * user who may use the lease while it has no keys whose permissions could decide that. */
void sr_lease_pack(const struct sr_lease *lease, uint8_t out[SR_LEASE_BYTES])
{
    sr_put_u64(out, (uint64_t)lease->id);
    sr_put_u64(out + 8, (uint64_t)lease->ttl);
    sr_put_u64(out + 16, (uint64_t)lease->revision);
    sr_put_u64(out + 24, lease->grantor);
}

int sr_lease_unpack(const uint8_t in[SR_LEASE_BYTES], uint64_t number, struct sr_lease *ret,
                    struct sr_err *err)
{
    *ret = (struct sr_lease){.id = (int64_t)sr_get_u64(in),
                             .ttl = (int64_t)sr_get_u64(in + 8),
                             .number = number,
                             .revision = (int64_t)sr_get_u64(in + 16),
                             .grantor = sr_get_u64(in + 24)};
    /* Leases also come from snapshots and backups. The ID 0 means "no lease", and an unbounded
     * TTL would overflow the expiry time. */
    if (ret->id == 0 || ret->ttl < 1 || ret->ttl > SR_LEASE_TTL_MAX || ret->revision < 1) {
        return sr_err_set(err, SR_CORRUPT, "lease %llu is invalid", (unsigned long long)number);
    }
    return SR_OK;
}

static int decrypt_row(struct sr_decryptor *decryptor, MDB_txn *txn, const MDB_val *key,
                       const MDB_val *encrypted, struct sr_lease *ret, struct sr_err *err)
{
    uint8_t packed[SR_LEASE_BYTES];
    if (key->mv_size != NUMBER_BYTES ||
        encrypted->mv_size != sizeof(packed) + SR_ENCRYPTED_OVERHEAD_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "lease: invalid size");
    }
    int status = sr_value_decrypt(
        decryptor, txn, SR_DOMAIN_LEASE, (struct sr_bytes){key->mv_data, key->mv_size},
        (struct sr_bytes){encrypted->mv_data, encrypted->mv_size}, packed, err);
    return status == SR_OK ? sr_lease_unpack(packed, sr_get_u64(key->mv_data), ret, err)
                           : sr_err_prefix(err, "lease");
}

/* ---- Reading ---- */

int sr_leases_read(struct sr_decryptor *decryptor, MDB_txn *txn, uint64_t *after, size_t max,
                   struct sr_buf *out, struct sr_err *err)
{
    uint8_t first[NUMBER_BYTES];
    sr_put_u64(first, *after + 1);
    MDB_val key = {sizeof(first), first};
    MDB_val encrypted = {0};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(txn, decryptor->lmdb->lease, &cursor);
    if (code == 0) {
        code = mdb_cursor_get(cursor, &key, &encrypted, MDB_SET_RANGE);
    }
    for (size_t i = 0; code == 0 && i < max; i++) {
        struct sr_lease lease;
        SR_TRY(decrypt_row(decryptor, txn, &key, &encrypted, &lease, err));
        sr_buf_append(out, &lease, sizeof(lease));
        *after = lease.number;
        code = mdb_cursor_get(cursor, &key, &encrypted, MDB_NEXT);
    }
    return code == 0 || code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read leases", err);
}

int sr_leases_read_since(struct sr_decryptor *decryptor, MDB_txn *txn, int64_t since,
                         struct sr_buf *out, struct sr_err *err)
{
    MDB_val key = {0};
    MDB_val encrypted = {0};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    struct sr_lease lease = {.revision = INT64_MAX};
    int code = mdb_cursor_open(txn, decryptor->lmdb->lease, &cursor);
    if (code == 0) {
        code = mdb_cursor_get(cursor, &key, &encrypted, MDB_LAST);
    }
    /* Numbers are in the order of the grants, so the backward walk can stop at the first older
     * lease. @since itself is included, because a grant does not advance the revision, and so can
     * follow the backup that ended there. */
    while (code == 0 && lease.revision >= since) {
        SR_TRY(decrypt_row(decryptor, txn, &key, &encrypted, &lease, err));
        if (lease.revision >= since) {
            sr_buf_append(out, &lease, sizeof(lease));
            code = mdb_cursor_get(cursor, &key, &encrypted, MDB_PREV);
        }
    }
    return code == 0 || code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read leases", err);
}

/* Inserts the leases in @found into the in-memory table. */
static int insert_all(struct sr_store *store, const struct sr_buf *found, struct sr_err *err)
{
    for (size_t at = 0; at < found->size; at += sizeof(struct sr_lease)) {
        struct sr_lease lease;
        struct sr_lease other;
        memcpy(&lease, found->data + at, sizeof(lease));
        /* A higher number would be assigned again, and a duplicate ID would abort in
         * sr_leases_put. */
        if (lease.number > store->apply.leases_granted || sr_lease_find(store, lease.id, &other)) {
            return sr_err_set(err, SR_CORRUPT,
                              "lease %llu has a duplicate ID or an out-of-range number",
                              (unsigned long long)lease.number);
        }
        sr_leases_put(store->leases, &lease);
    }
    return SR_OK;
}

int sr_leases_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    store->leases = sr_leases_new(store->hash_key);
    if (!atomic_load(&store->lmdb.has_leases)) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_close) struct sr_buf found = {0};
    uint64_t after = 0;
    do {
        sr_buf_clear(&found);
        SR_TRY(sr_leases_read(&store->decryptor, txn, &after, BATCH_LEASES, &found, err));
        SR_TRY(insert_all(store, &found, err));
    } while (found.size == BATCH_LEASES * sizeof(struct sr_lease));
    return SR_OK;
}

/* ---- Writing ---- */

/* Creates the tables for the first lease. Only @txn may use them until it commits. */
static int create_tables(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    if (atomic_load(&store->lmdb.has_leases)) {
        return SR_OK;
    }
    /* The flag makes startup open the tables. A version without leases, which would never delete
     * their keys, rejects the file. */
    SR_TRY(sr_lmdb_format_add(&store->lmdb, txn, SR_STORE_LEASES, err));
    return sr_lmdb_open_leases(&store->lmdb, txn, MDB_CREATE, err);
}

static int write_change(struct sr_store *store, MDB_txn *txn, const struct sr_lease_change *change,
                        struct sr_buf *encrypted, struct sr_err *err)
{
    uint8_t number[NUMBER_BYTES];
    uint8_t packed[SR_LEASE_BYTES];
    sr_put_u64(number, change->lease.number);
    MDB_val key = {sizeof(number), number};
    if (change->revoked) {
        /* The digest authenticates which rows exist. Without this update, the next start would
         * report the deletion as corruption. */
        sr_table_digest_remove(&store->lmdb.digests, SR_DIGEST_LEASE, key);
        /* A missing row is an error. Changes are written in their order, so even a lease that was
         * granted in this memtable has its row by now. */
        int code = mdb_del(txn, store->lmdb.lease, &key, NULL);
        return code == 0 ? sr_attached_clear(&store->lmdb, txn, change->lease.id, err)
                         : sr_lmdb_failed(code, "delete a lease", err);
    }
    sr_lease_pack(&change->lease, packed);
    sr_buf_clear(encrypted);
    SR_TRY(sr_value_encrypt(&store->lmdb, txn, SR_DOMAIN_LEASE,
                            (struct sr_bytes){number, sizeof(number)},
                            (struct sr_bytes){packed, sizeof(packed)}, encrypted, err));
    MDB_val value = {encrypted->size, encrypted->data};
    int code = sr_table_digest_put(&store->lmdb.digests, SR_DIGEST_LEASE, txn, store->lmdb.lease,
                                   key, value);
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write a lease", err);
}

/* The last number is stored separately, because the lease that had it may be revoked. */
static int write_count(struct sr_store *store, MDB_txn *txn, uint64_t granted, struct sr_err *err)
{
    uint8_t packed[8];
    sr_put_u64(packed, granted);
    return sr_meta_put_encrypted(&store->lmdb, txn, SR_LEASES_GRANTED_NAME,
                                 (struct sr_bytes){packed, sizeof(packed)}, err);
}

int sr_leases_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                    struct sr_err *err)
{
    if (memtable->state.leases_granted == 0) {
        return SR_OK; /* so no key can be attached */
    }
    SR_AUTO(sr_buf_close) struct sr_buf encrypted = {0};
    SR_TRY(create_tables(store, txn, err));
    for (const struct sr_lease_change *change = memtable->leases; change != NULL;
         change = change->next) {
        SR_TRY(write_change(store, txn, change, &encrypted, err));
    }
    if (memtable->state.leases_granted != store->durable.leases_granted) {
        SR_TRY(write_count(store, txn, memtable->state.leases_granted, err));
    }
    /* This comes last. If an ID was revoked and granted again in this memtable, the revocation
     * would otherwise delete the rows of the new lease. */
    return sr_attached_write(&store->lmdb, txn, memtable, err);
}

/* This is separate from create_tables, because other threads may use the tables only after the
 * commit, and a failed transaction must create them again. */
void sr_leases_written(struct sr_store *store)
{
    atomic_store(&store->lmdb.has_leases, true);
}
