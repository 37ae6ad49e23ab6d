/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the keys attached to a lease. The `attached` table has a row for each key attached as of
 * the last flush, and the memtables index later ones. A memtable may have a newer version that
 * makes a row stale, so readers check the newest version of each key.
 *
 * The keys are needed to delete them when their lease ends, and to list them for a client. They
 * are stored by lease, so that they take no memory and startup need not scan all keys.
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
 * attached from the first batch to the last, and only keys that were attached in at least one
 * batch. Set @lease and zero the rest. Batches keep a large lease from blocking a thread, and each
 * resumes after `last`. A listing for a client sets omits_hidden. A revocation must not, because
 * the keys of a person whose erasure is pending are deleted with their lease too. */
struct sr_lease_search {
    int64_t lease;
    bool omits_hidden; /* optional: omit the keys of hidden subjects (hidden.h) */
    bool started;      /* the memtables have been searched, which only the first batch does */
    uint8_t last[SR_ENCRYPTED_NAME_BYTES_MAX]; /* encrypted name of the last row read */
    size_t last_size;
    struct sr_buf name;          /* of that row, decrypted */
    struct sr_lease_names names; /* results */
};
/* Examines about @max more rows. The first call also searches the memtables, without a limit,
 * because a flush could otherwise move a key to rows that were already read. SR_AGAIN: call again
 * with a new view. SR_OK: done; pass the names to sr_lease_names_sort, since they may contain
 * duplicates. Any other error means that the store has failed. */
int sr_lease_search_step(struct sr_lease_search *search, struct sr_view *view, size_t max,
                         struct sr_err *err);
/* Wipes and frees the names. Call it also after an error. */
void sr_lease_search_close(struct sr_lease_search *search);

/* Get the names in ascending order, each once. They point into @names. Free the result with
 * sr_free. The order of the search depends on this node's encryption key and flushes, but all
 * members must delete the keys in the same order. */
struct sr_bytes *sr_lease_names_sort(const struct sr_lease_names *names, size_t *ret_count);

/* ---- Apply thread ---- */

/* Sets @ret to the summary of lease @id, or to NULL if there is no such lease. It is valid until a
 * lease is added or removed. @view must include all applied changes, or the cached weight would
 * stay wrong. Fails only if the store fails. The weight is the cost of deleting the lease's keys.
 * The first call for a lease searches them all, and sr_lease_move_key keeps the result current.
 * Apply limits the weight, because an expiry must delete all keys in one command. */
int sr_lease_summarize(struct sr_view *view, int64_t id, struct sr_lease_summary **ret,
                       struct sr_err *err);
/* Updates the summaries after @key has moved from lease @from to lease @to. 0: no lease. Apply must
 * report each such change, including a delete. Otherwise this member would have another weight than
 * one that has restarted and searched again, and they would reject different puts. */
void sr_lease_move_key(struct sr_store *store, struct sr_bytes key, int64_t from, int64_t to);

/* ---- Flush thread ---- */

/* Delete all rows of lease @id. The flush does this for each revocation, so that no stale row
 * outlives its lease. */
int sr_attached_clear(struct sr_lmdb *lmdb, MDB_txn *txn, int64_t id, struct sr_err *err);
/* Writes and deletes rows according to the versions in @memtable. Call it after
 * sr_attached_clear for the memtable's revocations, because a lease ID can be granted again, and
 * clearing it later would delete the rows of the new lease. */
int sr_attached_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_memtable *memtable,
                      struct sr_err *err);

#endif
