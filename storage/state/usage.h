/* SPDX-License-Identifier: Apache-2.0
 *
 * Charges what a command uses to the share of its identity (storage/mvcc/shares/shares.h). This
 * only observes the replicated state. Apply thread.
 */
#ifndef SR_STORAGE_STATE_USAGE_H
#define SR_STORAGE_STATE_USAGE_H

#include "proto/command.pb-c.h"
#include "storage/mvcc/shares/shares.h"

struct sr_usage {
    struct sr_share *payer;
    struct sr_share *lease_owner; /* of the lease that the command grants or removes, or NULL */
    uint64_t started_ns;
    int64_t before[SR_STORED_RESOURCES];
};

/* Call these around @command. @is_local: this node proposed it, and has counted its call. */
struct sr_usage sr_usage_begin(struct sr_store *store, const Strongroom__Command *command);
void sr_usage_end(struct sr_store *store, const Strongroom__Command *command,
                  const struct sr_usage *usage, bool is_local);

#endif
