/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the audit log, on every node: merges the node's configuration into the audit policy,
 * and prunes expired entries. The policy is only ever extended, so that differing configuration
 * files do not make it flap.
 */
#ifndef SR_NODE_CLUSTER_AUDIT_H
#define SR_NODE_CLUSTER_AUDIT_H

#include "node/config/config.h"
#include "node/consensus/proposer.h"
#include "storage/state/audit/audit.h"

/* Returns the policy that @config specifies. The result points into @config. */
Strongroom__V1__AuditPolicy sr_audit_policy_of(const struct sr_config *config);

/* Runs one round on member @self. May block until a proposal commits. */
void sr_audit_policy_tick(const struct sr_config *config, uint64_t self, struct sr_store *store,
                          struct sr_proposer *proposer);

#endif
