/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks leases. When a lease expires or is revoked, its attached keys are deleted. The set of
 * leases is replicated state, but expiry times are not: the leader detects expiry with its own
 * clock and revokes the lease through the Raft log.
 *
 * Renewals are too frequent for the log, so a new leader does not know them, and restarts every
 * TTL. A lease thus never expires early, but lasts longer if the leader changes (decision 0044).
 *
 * All leases are in memory; changes stay in a memtable's list until flushed. Attached keys are not
 * kept in memory but looked up in LMDB and the memtables (lease_keys.h).
 *
 *    lease     number u64 -> encrypted: id, TTL, revision, grantor u64 each
 *    attached  id u64, encrypted name -> the links of a long key, and an authentication tag
 *    meta      "leases" -> encrypted: number of leases ever granted u64
 *
 * The first grant creates these tables and sets an incompatible feature flag, because a version
 * without leases would not delete their keys.
 */
#ifndef SR_STORAGE_MVCC_LEASE_LEASES_H
#define SR_STORAGE_MVCC_LEASE_LEASES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sr_store;

/* Clients can choose an ID and grant it again, so the number distinguishes a lease from an earlier
 * one. The revision selects the leases of an incremental backup. Access to a lease follows from the
 * permissions for its keys, so without the grantor, any user could revoke or take one that has none
 * yet. */
struct sr_lease {
    int64_t id;       /* never 0 */
    int64_t ttl;      /* seconds, as granted */
    uint64_t number;  /* grant sequence number, from 1; unlike an ID, never reused */
    int64_t revision; /* of the store when it was granted */
    uint64_t grantor; /* identifies who may use it while it has no keys; 0: anyone */
};

/* ---- Apply thread ---- */

/* What apply remembers about the keys of a lease, so that a put need not visit them. It is not
 * stored; sr_lease_summarize derives it. The weight is limited, because an expiry must delete all
 * keys in one command. A caller is charged for the check in each log entry even if it is cached,
 * because a restarted member lacks the cache, and all members must charge the same. */
struct sr_lease_summary {
    _Atomic uint32_t weight; /* the sum of their sr_key_weight; expiry reads it on another thread */
    bool is_known;           /* whether weight is set */
    uint64_t writer;         /* identifies a caller that may write all of them; 0: none is known */
    uint64_t writer_index;   /* the last log entry in which that caller was charged for the check */
};

/* Returns NULL if lease @id does not exist. The pointer is valid until a lease is added or removed,
 * which can move the others in their array. */
struct sr_lease_summary *sr_lease_summary_of(struct sr_store *store, int64_t id);

/* Add a lease, whose id must be free. Its number is lease->number, or the next one if that is 0. A
 * lease from a snapshot keeps its number, which must be the same on all members. */
void sr_lease_add(struct sr_store *store, const struct sr_lease *lease);
/* Removes an existing lease. Its keys must be deleted before or in the same entry, because no
 * expiry would delete them afterward. */
void sr_lease_remove(struct sr_store *store, int64_t id);

/* ---- Any thread. These see a change as soon as it is applied, maybe before a view does ---- */

bool sr_lease_find(const struct sr_store *store, int64_t id, struct sr_lease *ret);
size_t sr_lease_count(const struct sr_store *store);

/* Caches that @user may write all keys that lease @id has at log @index, with the permissions of
 * @epoch. A lease has one such user, that of the highest index. The cache is not replicated. It
 * spares each renewal a check of all keys, and a change of the permissions invalidates it. The
 * cached user may lack permission for a new key, so a put that attaches one replaces that user with
 * its own. The index keeps a slow check of an older state from undoing that. */
void sr_lease_set_renewer(struct sr_store *store, int64_t id, const char *user, uint64_t epoch,
                          uint64_t index);
/* Whether that is cached. Also true if the lease does not exist, because it then has no keys to
 * check. */
bool sr_lease_has_renewer(struct sr_store *store, int64_t id, const char *user, uint64_t epoch);

/* ---- For shares (storage/mvcc/shares/shares.h); any thread ---- */

/* The resource account of the client that granted the lease. Unlike the grantor, it is kept only in
 * memory, and has no effect on access. NULL if it does not exist, or if this store loaded it
 * instead of applying its grant. Its expiry is charged to that account, so that one client's leases
 * cannot monopolize the apply thread. */
struct sr_share *sr_lease_owner(const struct sr_store *store, int64_t id);
void sr_lease_set_owner(struct sr_store *store, int64_t id, struct sr_share *owner);

/* ---- Expiry, in milliseconds of the node's monotonic clock; any thread ---- */

/* The lease does not exist on this node, or not yet. */
#define SR_LEASE_UNKNOWN UINT64_MAX

/* Call when this node becomes leader. No lease expires before @from_ms plus its full TTL, because
 * renewals confirmed by the previous leader are unknown. Expired leases become renewable again,
 * which is safe because a proposed expiry is valid only in its own term. */
void sr_leases_promote(struct sr_store *store, uint64_t from_ms);
/* Returns the remaining TTL in milliseconds; 0 if it has run out, or SR_LEASE_UNKNOWN. Apply reads
 * no clock, so the TTL of a new lease starts at the @now_ms of the first query, renewal, or check
 * for expiry. */
uint64_t sr_lease_remaining_ms(struct sr_store *store, int64_t id, uint64_t now_ms);
/* Resets a lease to its full TTL unless sr_leases_find_expired has found it expired. Until then,
 * even a lease whose time has passed can be renewed, because no revocation has been proposed.
 * Returns as sr_lease_remaining_ms. */
uint64_t sr_lease_renew(struct sr_store *store, int64_t id, uint64_t now_ms);
/* Finds up to @max expired leases, which can then not be renewed until the next sr_leases_promote.
 * A lease that still exists after @retry_ms is returned again. Those beyond their owner's share are
 * returned later, as are those behind more than SR_LEASE_TIMERS_MAX renewed or revoked ones, so
 * that one call cannot stall the consensus loop. The caller proposes the revocation of the returned
 * leases. A renewal after that would promise a TTL that is not kept, and the retry covers a
 * proposal that is lost. */
size_t sr_leases_find_expired(struct sr_store *store, uint64_t now_ms, uint64_t retry_ms,
                              struct sr_lease *out, size_t max);
/* Returns all lease IDs, ordered by expiry as known to this node. @now_ms only places the leases
 * whose TTL has not started. Free the result with sr_free. */
int64_t *sr_leases_list(struct sr_store *store, uint64_t now_ms, size_t *ret_count);

#endif
