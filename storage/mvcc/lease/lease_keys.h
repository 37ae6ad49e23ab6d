/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the keys attached to a lease. The `attached` table has a row for each key attached as of
 * the last flush, and the memtables index later ones. A memtable may have a newer version that
 * makes a row stale, so readers check the newest version of each key.
 */
#ifndef SR_STORAGE_MVCC_LEASE_LEASE_KEYS_H
#define SR_STORAGE_MVCC_LEASE_LEASE_KEYS_H

#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/store_internal.h"

/* Names, in one buffer: size u16 and bytes of each. */
struct sr_lease_names {
    struct sr_buf packed;
    size_t count;
};

/* A batched search for the keys of a lease; each batch has its own view. It finds every key that is
 * attached from the first batch to the last, and none that was never attached. Set @lease and zero
 * the rest. */
struct sr_lease_search {
    int64_t lease;
    bool omits_hidden; /* optional: omit the keys of hidden subjects (hidden.h) */
    bool started;
    uint8_t last[SR_ENCRYPTED_NAME_BYTES_MAX]; /* encrypted name of the last row read */
    size_t last_size;
    struct sr_buf name;          /* of that row, decrypted */
    struct sr_lease_names names; /* results */
};
/* Examines about @max more names. SR_AGAIN: call again with a new view. SR_OK: done; pass the names
 * to sr_lease_names_sort, since they may contain duplicates. Any other error means that the store
 * has failed. */
int sr_lease_search_step(struct sr_lease_search *search, struct sr_view *view, size_t max,
                         struct sr_err *err);
void sr_lease_search_close(struct sr_lease_search *search);

/* Get the names in ascending order, each once. They point into @names. Free the result with
 * sr_free. */
struct sr_bytes *sr_lease_names_sort(const struct sr_lease_names *names, size_t *ret_count);

/* ---- Apply thread ---- */

/* As sr_lease_summary_of, but the weight is known. @view must be current. Fails only if the store
 * fails. */
int sr_lease_summarize(struct sr_view *view, int64_t id, struct sr_lease_summary **ret,
                       struct sr_err *err);
/* Updates the summaries after @key has moved from lease @from to lease @to. 0: no lease. */
void sr_lease_move_key(struct sr_store *store, struct sr_bytes key, int64_t from, int64_t to);

/* ---- Flush thread ---- */

/* Delete all rows of lease @id. */
int sr_attached_clear(struct sr_lmdb *lmdb, MDB_txn *txn, int64_t id, struct sr_err *err);
/* Writes and deletes rows according to the versions in @memtable. */
int sr_attached_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_memtable *memtable,
                      struct sr_err *err);

#endif
