/* SPDX-License-Identifier: Apache-2.0
 *
 * The keys of a lease. The table `attached` has a row for each key that is under a lease as of the
 * last flush, and memtables find the later ones. A row may be stale, as a memtable may have a newer
 * version of the key. So whoever reads looks at the newest version of each name.
 */
#ifndef SR_STORAGE_MVCC_LEASE_LEASE_KEYS_H
#define SR_STORAGE_MVCC_LEASE_LEASE_KEYS_H

#include "storage/mvcc/store_internal.h"

/* Names, in one buffer: size u16 and bytes of each. */
struct sr_lease_names {
    struct sr_buf packed;
    size_t count;
};

/* A search for the keys of a lease, in slices. Each has a view of its own. Every key that is under
 * the lease from the first slice to the last is found, and none that never was. Set lease, all else
 * to zeros. */
struct sr_lease_search {
    int64_t lease;
    bool omits_hidden; /* may be set, too: omit the keys of hidden subjects (hidden.h) */
    bool started;
    uint8_t last[SR_ENCRYPTED_NAME_BYTES_MAX]; /* of the rows, encrypted */
    size_t last_size;
    struct sr_buf name;          /* of that row, decrypted */
    struct sr_lease_names names; /* those found */
};
/* Go on, and look at about @max more names. SR_AGAIN: call again, with another view. SR_OK: all are
 * found; then sort them with sr_lease_names_sort, as some may be there twice. Otherwise the store
 * has failed. */
int sr_lease_search_step(struct sr_lease_search *search, struct sr_view *view, size_t max,
                         struct sr_err *err);
void sr_lease_search_close(struct sr_lease_search *search);

/* Get the names in ascending order, each once. They point into @names. Free the result with
 * sr_free. */
struct sr_bytes *sr_lease_names_sort(const struct sr_lease_names *names, size_t *ret_count);

/* ---- Flush thread ---- */

/* Delete all rows of lease @id. */
int sr_attached_clear(struct sr_lmdb *lmdb, MDB_txn *txn, int64_t id, struct sr_err *err);
/* Write and delete rows as the versions in @memtable say. */
int sr_attached_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_memtable *memtable,
                      struct sr_err *err);

#endif
