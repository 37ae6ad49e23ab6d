/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes prune records. A failed proposal is retried in the next round.
 */
#include "node/cluster/audit.h"

#include "proto/command.h"

#define TIMEOUT_MS 2000

struct proposal {
    struct sr_proposer *proposer;
    const char *actor;
};

static void propose(void *arg, const Strongroom__V1__AuditChange *change)
{
    const struct proposal *proposal = arg;
    (void)sr_proposer_propose(proposal->proposer, SR_COMMAND(AUDIT, audit, sr_unconst(change)),
                              proposal->actor, TIMEOUT_MS);
}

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
    struct proposal proposal = {proposer, config->name};
    const struct sr_audit_expiry_options options = {.store = store,
                                                    .backup = config->backup,
                                                    .member_id = self,
                                                    .propose = propose,
                                                    .arg = &proposal};
    sr_audit_expiry_step(expiry, &options);
}
