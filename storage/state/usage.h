/* SPDX-License-Identifier: Apache-2.0
 *
 * Charges what a command uses to the share of its identity, which is its user or else the name in
 * its certificate (storage/mvcc/shares/shares.h). The API limits calls by these accounts, so that
 * one application cannot exhaust a resource for all others.
 *
 * Every node charges every command, because a write takes space and time on all of them. The
 * accounts are not replicated, so this only observes the state, and never rejects. Apply thread.
 */
#ifndef SR_STORAGE_STATE_USAGE_H
#define SR_STORAGE_STATE_USAGE_H

#include "proto/command.pb-c.h"
#include "storage/mvcc/shares/shares.h"

/* The measurement before one command. The store owns the shares, so nothing needs to be freed. */
struct sr_usage {
    /* Never NULL. The nodes' own commands have an account without limits. */
    struct sr_share *payer;
    /* The share in which the lease counts that the command grants or removes, or NULL. It differs
     * from the payer when one identity revokes the lease of another. Owners are kept only in
     * memory, so a lease that this node has loaded from disk has none, and its removal refunds no
     * share. */
    struct sr_share *lease_owner;
    /* On the monotonic clock, for the charge of apply time. That differs between nodes, which is
     * safe because no result of a command depends on the accounts. */
    uint64_t started_ns;
    /* The store's counters. Charging their growth covers all effects, without code in each
     * feature. */
    int64_t before[SR_STORED_RESOURCES];
};

/* Call this before executing @command, while a lease that it removes still has its owner. The
 * active memtable must not be replaced before sr_usage_end, because the byte counters belong to
 * it. */
struct sr_usage sr_usage_begin(struct sr_store *store, const Strongroom__Command *command);
/* Charges the difference. Call it after the audit entry was added, also for a rejected command,
 * which has used time and audit space too. @is_local means that this node proposed the command, and
 * has already counted its call. The other nodes count it here, because each identity's limits
 * depend on how active the others are. */
void sr_usage_end(struct sr_store *store, const Strongroom__Command *command,
                  const struct sr_usage *usage, bool is_local);

#endif
