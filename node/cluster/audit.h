/* SPDX-License-Identifier: Apache-2.0
 *
 * Looks after the audit log, on every node. It adds what the node's configuration asks for to the
 * policy, and never takes anything away: so files that disagree do not flap. And it prunes.
 */
#ifndef SR_NODE_CLUSTER_AUDIT_H
#define SR_NODE_CLUSTER_AUDIT_H

#include "node/config/config.h"
#include "node/consensus/proposer.h"
#include "storage/state/audit/audit.h"

/* What @config asks for. It points into @config. */
Strongroom__V1__AuditPolicy sr_audit_policy_of(const struct sr_config *config);

/* One round of the member @self. It may wait for a commit. */
void sr_audit_policy_tick(const struct sr_config *config, uint64_t self, struct sr_store *store,
                          struct sr_proposer *proposer);

#endif
