/* SPDX-License-Identifier: Apache-2.0
 *
 * Charges all that a command causes to one budget, before the command changes anything (decision
 * 0125). The unit is that of struct sr_work. A charge depends only on the replicated state, so all
 * members accept the same commands.
 *
 * Charge the operations in the order of their execution, and then check sr_cost_error. A function
 * that returns a status fails only if the store fails. Apply thread.
 */
#ifndef SR_STORAGE_STATE_KV_COST_H
#define SR_STORAGE_STATE_KV_COST_H

#include "storage/mvcc/lease/leases.h"
#include "storage/state/kv/range.h"

struct sr_cost {
    struct sr_view *view;
    struct sr_work work; /* exceeded when nothing is left */
    size_t budget;
    size_t attached;       /* the weight of the keys that the command attaches to leases */
    bool is_lease_full;    /* one of them does not fit */
    size_t obsolete_bytes; /* what compacting the command will free; only for the shares */
    struct sr_buf puts;    /* of a transaction so far, which its later operations see */
};

/* Starts the budget of a command whose predecessors in the log entry cost @entry_cost. */
struct sr_cost sr_cost_begin(struct sr_store *store, size_t entry_cost);
/* Frees @cost, and returns what was charged. */
size_t sr_cost_end(struct sr_cost *cost);
/* Returns why the command must not run: TOO_EXPENSIVE, LEASE_FULL, or ENTRY_FULL if it may run in
 * another entry. Otherwise SR_API_NONE. */
enum sr_api_error sr_cost_error(const struct sr_cost *cost);

int sr_cost_put(struct sr_cost *cost, const Etcdserverpb__PutRequest *request, struct sr_err *err);
/* Makes later operations pay for reading @key, which their transaction puts with a value of
 * @plain_size bytes. @key must outlive @cost. */
void sr_cost_note_put(struct sr_cost *cost, struct sr_bytes key, size_t plain_size);
int sr_cost_delete(struct sr_cost *cost, const struct sr_interval *keys, bool prev_kv,
                   struct sr_err *err);
/* The revision of @request must be readable. */
int sr_cost_range(struct sr_cost *cost, const Etcdserverpb__RangeRequest *request,
                  struct sr_err *err);

enum sr_lease_use { SR_LEASE_AUTHORIZE, SR_LEASE_REVOKE };
/* Charges for visiting the keys of a lease. Both uses of one lease together fit in a budget. */
void sr_cost_lease(struct sr_cost *cost, const struct sr_lease_summary *lease,
                   enum sr_lease_use use);

/* Charges for deleting the @keys of a subject, and with @rewrites for copying their values.
 * Tombstones use up the budget but never exceed it, so that deleting records always helps. */
int sr_cost_subject(struct sr_cost *cost, const struct sr_interval *keys, bool rewrites,
                    struct sr_err *err);
/* Charges for holding or copying @size bytes. */
void sr_cost_bytes(struct sr_cost *cost, size_t size);

#endif
