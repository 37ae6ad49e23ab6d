/* SPDX-License-Identifier: Apache-2.0
 *
 * Prunes the expired entries of the audit log, on every node.
 */
#ifndef SR_NODE_CLUSTER_AUDIT_H
#define SR_NODE_CLUSTER_AUDIT_H

#include "node/config/config.h"
#include "node/consensus/proposer.h"
#include "storage/state/audit/audit.h"
#include "storage/state/history/audit_expiry.h"

/* Runs one round on member @self. May block until a proposal commits. */
void sr_audit_policy_tick(struct sr_audit_expiry *expiry, const struct sr_config *config,
                          uint64_t self, struct sr_store *store, struct sr_proposer *proposer);

#endif
