/* SPDX-License-Identifier: Apache-2.0
 *
 * A request of a few bytes, such as the deletion of a prefix, can name any amount of data. Without
 * a limit, applying it could block all other writes, or exhaust the memory of every member. Apply
 * has no rollback, so it cannot stop a command halfway.
 *
 * So this module charges the work of a command to one budget, before the command changes anything
 * (decision 0125). A unit is one short key that is examined or written, or SR_COST_UNIT_BYTES of
 * memory. The full budget takes a few tenths of a second, and fits in the memory of the smallest
 * node. A charge depends only on the replicated state, so all members accept the same commands.
 *
 * Charge the operations in the order of their execution, and then check sr_cost_error. A function
 * that returns a status fails only if the store fails. When the budget is exceeded, it stops
 * scanning and returns SR_OK, which bounds the measurement itself. Apply thread.
 */
#ifndef SR_STORAGE_STATE_CORE_COST_H
#define SR_STORAGE_STATE_CORE_COST_H

#include "storage/mvcc/lease/leases.h"
#include "storage/state/range/range.h"

struct sr_cost {
    /* The writer's view, in which a scan costs the same on all members. */
    struct sr_view *view;
    struct sr_work work; /* exceeded when nothing is left */
    /* The initial allowance. If it was the small one, a command that exceeds it may still fit in
     * another entry. */
    size_t budget;
    /* The weight of the keys that the command attaches to leases. The puts are not executed yet, so
     * the leases' own weights lack them. */
    size_t attached;
    bool is_lease_full; /* one of them does not fit */
    /* What compacting the command will free. It is not charged. The caller's share of the database,
     * which is its quota, gets these bytes back after a compaction. */
    size_t obsolete_bytes;
    /* What each new version costs for its author: one unit for each full SR_COST_UNIT_BYTES. The
     * request has the author once, so the size of a log entry does not bound these copies. */
    size_t author_weight;
    struct sr_buf puts; /* of a transaction so far, which its later operations see */
};

/* Starts the budget of a command whose predecessors in the log entry cost @entry_cost. An entry is
 * applied as a whole, so after expensive predecessors the budget is small. */
struct sr_cost sr_cost_begin(struct sr_store *store, size_t entry_cost);
/* Frees the list of puts, and returns what was charged, which is at most the budget plus 1. Call it
 * for a rejected command too, because measuring that has also used the entry's time. The other
 * fields stay valid, because the accounting of shares reads obsolete_bytes afterward. */
size_t sr_cost_end(struct sr_cost *cost);
/* Returns why the command must not run: TOO_EXPENSIVE, LEASE_FULL, or ENTRY_FULL if it may run in
 * another entry. Otherwise SR_API_NONE. */
enum sr_api_error sr_cost_error(const struct sr_cost *cost);

/* Charges for a put, and for the old value if that is returned or kept. It also limits the keys of
 * the put's lease, because their deletion at its expiry cannot be rejected. */
int sr_cost_put(struct sr_cost *cost, const Etcdserverpb__PutRequest *request, struct sr_err *err);
/* Makes later operations pay for reading @key, which their transaction puts with a value of
 * @plain_size bytes. @key must outlive @cost. The put is not executed yet, so they would not find
 * it in the store. */
void sr_cost_note_put(struct sr_cost *cost, struct sr_bytes key, size_t plain_size);
/* Charges for finding and deleting @keys, and with @prev_kv for returning their values. */
int sr_cost_delete(struct sr_cost *cost, const struct sr_interval *keys, bool prev_kv,
                   struct sr_err *err);
/* Charges for a range in a write transaction, also on a node that builds no response. Its revision
 * must be readable, because members differ in which compacted versions they still store. */
int sr_cost_range(struct sr_cost *cost, const Etcdserverpb__RangeRequest *request,
                  struct sr_err *err);

/* A lease's keys are visited to check that the caller may write them, and again, at a higher price,
 * to delete them. */
enum sr_lease_use { SR_LEASE_AUTHORIZE, SR_LEASE_REVOKE };
/* Charges for visiting the keys of a lease. Both uses of one lease together fit in a budget.
 * Otherwise, a lease could become impossible to revoke. Only an author of 256 bytes or more can
 * exceed it, and an expiry has none. */
void sr_cost_lease(struct sr_cost *cost, const struct sr_lease_summary *lease,
                   enum sr_lease_use use);

/* Charges for deleting the @keys of a subject (a person who is being erased), and sets @ret_records
 * to the number of those that it has charged for. Tombstones use up the budget but never exceed it.
 */
int sr_cost_subject(struct sr_cost *cost, const struct sr_interval *keys, uint64_t *ret_records,
                    struct sr_err *err);
/* Charges for holding or copying @size bytes of stored data. The request's own values are free,
 * because the size of a log entry bounds them. */
void sr_cost_bytes(struct sr_cost *cost, size_t size);

#endif
