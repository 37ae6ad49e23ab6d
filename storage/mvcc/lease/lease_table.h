/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares lease storage functions that are internal to the store. leases.h has the table layout
 * and the public interface.
 */
#ifndef SR_STORAGE_MVCC_LEASE_LEASE_TABLE_H
#define SR_STORAGE_MVCC_LEASE_LEASE_TABLE_H

#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/store_internal.h"

/* A grant or revocation awaiting flush, in a memtable's list. */
struct sr_lease_change {
    struct sr_lease_change *next;
    struct sr_lease lease;
    bool revoked; /* otherwise it was granted */
};

/* ---- leases.c ---- */

struct sr_leases *sr_leases_new(const uint8_t hash_key[16]);
void sr_leases_free(struct sr_leases *leases); /* accepts NULL */
void sr_leases_put(struct sr_leases *leases, const struct sr_lease *lease);
void sr_leases_drop(struct sr_leases *leases, int64_t id);

/* ---- lease_table.c ---- */

/* When the store opens: create store->leases and load them through the read transaction @txn. */
int sr_leases_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Flush thread: writes the lease changes and key attachments of @memtable. */
int sr_leases_write(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                    struct sr_err *err);
/* Call after the transaction of sr_leases_write has committed. */
void sr_leases_written(struct sr_store *store);
void sr_lease_changes_free(struct sr_lease_change *list); /* accepts NULL */

#define SR_LEASE_BYTES 32 /* packed, without its number */
void sr_lease_pack(const struct sr_lease *lease, uint8_t out[SR_LEASE_BYTES]);
/* SR_CORRUPT if a field is out of range. */
int sr_lease_unpack(const uint8_t in[SR_LEASE_BYTES], uint64_t number, struct sr_lease *ret,
                    struct sr_err *err);
/* Read the leases of @txn from the one after number *@after, until @max or the end, and append them
 * to @out as struct sr_lease. *@after becomes the last one. */
int sr_leases_read(struct sr_decryptor *decryptor, MDB_txn *txn, uint64_t *after, size_t max,
                   struct sr_buf *out, struct sr_err *err);
/* Append those that were granted at revision @since or later, the newest first. */
int sr_leases_read_since(struct sr_decryptor *decryptor, MDB_txn *txn, int64_t since,
                         struct sr_buf *out, struct sr_err *err);

#endif
