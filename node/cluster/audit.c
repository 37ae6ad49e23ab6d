/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes prune records. A failed proposal is retried in the next round.
 */
#include "node/cluster/audit.h"

#include "proto/command.h"

#define TIMEOUT_MS 2000

void sr_audit_policy_tick(struct sr_audit_expiry *expiry, const struct sr_config *config,
                          uint64_t self, struct sr_store *store, struct sr_proposer *proposer)
{
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    /* The audit mover takes over while the oldest entries are at the targets. The controller must
     * not wait for those. */
    if (state->n_moved > 0 && config->backup != NULL) {
        sr_audit_expiry_close(expiry);
        return;
    }
    const struct sr_audit_expiry_options options = {
        .store = store, .backup = config->backup, .member_id = self};
    Strongroom__V1__AuditPrune prune;
    if (sr_audit_expiry_step(expiry, &options, &prune)) {
        Strongroom__V1__AuditChange change = SR_AUDIT_CHANGE(PRUNE, prune, &prune);
        (void)sr_proposer_propose(proposer, SR_COMMAND(AUDIT, audit, &change), config->name,
                                  TIMEOUT_MS);
    }
}
