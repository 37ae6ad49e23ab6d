/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares lease storage functions that are internal to the store. leases.h has the table layout
 * and the public interface.
 *
 * Leases exist twice. leases.c has all of them in memory, by ID. lease_table.c stores them in
 * LMDB by their grant number, which unlike an ID is never reused. The apply thread changes the
 * former at once, and queues the change in the memtable, so that LMDB gets it in the same
 * transaction as the keys.
 */
#ifndef SR_STORAGE_MVCC_LEASE_LEASE_TABLE_H
#define SR_STORAGE_MVCC_LEASE_LEASE_TABLE_H

#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/store_internal.h"

/* A grant or revocation awaiting flush, in a memtable's list. The list is in the order of the
 * changes, because one memtable can grant and revoke the same lease. Each has a copy, because the
 * lease may be gone from memory by the time of the flush. */
struct sr_lease_change {
    struct sr_lease_change *next;
    struct sr_lease lease;
    bool revoked; /* otherwise it was granted */
};

/* ---- leases.c ---- */

/* Creates an empty table. Clients choose IDs, so they are hashed with the secret @hash_key, which
 * keeps a client from forcing collisions. */
struct sr_leases *sr_leases_new(const uint8_t hash_key[16]);
void sr_leases_free(struct sr_leases *leases); /* accepts NULL */
/* Apply thread: these add a lease whose ID is free, and remove one that exists, in memory only.
 * Commands use sr_lease_add and sr_lease_remove, which also queue the change. Startup uses
 * sr_leases_put directly, because its leases are already stored. */
void sr_leases_put(struct sr_leases *leases, const struct sr_lease *lease);
void sr_leases_drop(struct sr_leases *leases, int64_t id);

/* ---- lease_table.c ---- */

/* When the store opens: create store->leases and load them through the read transaction @txn. */
int sr_leases_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Flush thread: writes the lease changes and key attachments of @memtable. It leaves the list of
 * changes intact, so that a failed flush can be repeated. */
int sr_leases_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                    struct sr_err *err);
/* Call after the transaction of sr_leases_write has committed, but only if a lease was ever
 * granted, because the tables do not exist otherwise. It lets new views use the lease tables, which
 * that transaction may have created. An earlier call would publish handles that an abort
 * invalidates. */
void sr_leases_written(struct sr_store *store);
void sr_lease_changes_free(struct sr_lease_change *list); /* accepts NULL */

#define SR_LEASE_BYTES 32 /* packed, without its number */
/* LMDB and snapshots share this form. It omits the number, which in LMDB is the row's key. */
void sr_lease_pack(const struct sr_lease *lease, uint8_t out[SR_LEASE_BYTES]);
/* SR_CORRUPT if a field is out of range. The ID 0 would mean "no lease", and an unbounded TTL would
 * overflow the expiry time. */
int sr_lease_unpack(const uint8_t in[SR_LEASE_BYTES], uint64_t number, struct sr_lease *ret,
                    struct sr_err *err);
/* Read the leases of @txn from the one after number *@after, until @max or the end, and append them
 * to @out as struct sr_lease. *@after becomes the last one. The tables must exist in @txn.
 * SR_CORRUPT, SR_KEY, SR_IO. A snapshot reads them here because the leases in memory can be ahead
 * of its state. Startup sets @max, so that it needs no second copy of all leases. */
int sr_leases_read(struct sr_decryptor *decryptor, MDB_txn *txn, uint64_t *after, size_t max,
                   struct sr_buf *out, struct sr_err *err);
/* Append those that were granted at revision @since or later, the newest first. This is for
 * incremental backups. It reads backward, so that it need not decrypt all older leases. @since is
 * included because a grant does not advance the revision, and so can follow the backup that ended
 * there. The precondition and the errors are those of sr_leases_read. */
int sr_leases_read_since(struct sr_decryptor *decryptor, MDB_txn *txn, int64_t since,
                         struct sr_buf *out, struct sr_err *err);

#endif
