/* SPDX-License-Identifier: Apache-2.0
 *
 * The leases. A lease is granted for a time, and keys can be put under it. When it ends, its keys
 * are deleted. Which leases there are is part of the replicated state. When they end is not: only
 * the leader decides that, by its own clock, and ends them through the log.
 *
 * All leases are in memory. A change waits in the list of its memtable until a flush writes it. The
 * keys of a lease are not in memory: LMDB and the memtables find them by lease (lease_keys.h).
 *
 *   lease     number u64 -> sealed: id, TTL, revision u64 each
 *   attached  id u64, encrypted name -> nothing
 *   meta      "leases" -> sealed: the number of the next lease u64
 *
 * These tables are there only once a lease was granted. From then on the database has an
 * incompatible feature: a version without leases would not delete their keys.
 */
#ifndef SR_STORAGE_MVCC_LEASE_LEASES_H
#define SR_STORAGE_MVCC_LEASE_LEASES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sr_store;

struct sr_lease {
    int64_t id;       /* never 0 */
    int64_t ttl;      /* seconds, as granted */
    uint64_t number;  /* counts all that were ever granted, from 1: an id can be given again */
    int64_t revision; /* of the store when it was granted */
};

/* ---- Apply thread ---- */

/* Add a lease, whose id must be free. Its number is lease->number, or the next one if that is 0. */
void sr_lease_add(struct sr_store *store, const struct sr_lease *lease);
/* End a lease that exists. Its keys must be gone, or go in the same entry. */
void sr_lease_remove(struct sr_store *store, int64_t id);

/* ---- Any thread. These see a change as soon as it is applied, maybe before a view does ---- */

bool sr_lease_find(const struct sr_store *store, int64_t id, struct sr_lease *ret);
size_t sr_lease_count(const struct sr_store *store);
/* How many were ever granted. */
uint64_t sr_leases_granted(const struct sr_store *store);

/* ---- When they end: for the node, by its monotonic clock in milliseconds; any thread ---- */

/* The lease is not here, or not yet. */
#define SR_LEASE_UNKNOWN UINT64_MAX

/* This node leads now. No lease ends before @from_ms and its whole TTL: renewals that an earlier
 * leader has confirmed are not known here. */
void sr_leases_promote(struct sr_store *store, uint64_t from_ms);
/* How many milliseconds a lease still has. 0: it has run out, and is being ended. */
uint64_t sr_lease_remaining_ms(struct sr_store *store, int64_t id, uint64_t now_ms);
/* Let a lease begin anew, unless it has run out. Returns as sr_lease_remaining_ms. */
uint64_t sr_lease_renew(struct sr_store *store, int64_t id, uint64_t now_ms);
/* Find up to @max leases that have run out. From now on they cannot be
 * renewed until the next sr_leases_promote. One that is still there after @retry_ms is found again.
 */
size_t sr_leases_find_expired(struct sr_store *store, uint64_t now_ms, uint64_t retry_ms,
                              struct sr_lease *out, size_t max);
/* Get the ids of all leases, those that end soonest first, as far as this node knows. Free the
 * result with sr_free. */
int64_t *sr_leases_list(struct sr_store *store, uint64_t now_ms, size_t *ret_count);

#endif
