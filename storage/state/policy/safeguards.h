/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps one administrator from discarding the replicas or the history of protected keys, which are
 * those of subjects and audited prefixes (decision 0219).
 *
 * A policy that promises fewer replicas or less history waits for a second administrator. Removing
 * members or compacting would have the same effect at once, so those commands are rejected. They do
 * not wait instead, because a removal that is safe now could cost the quorum a week later.
 *
 * A node's own commands are exempt, so that the leader's automatic compaction continues. So is a
 * cluster without protected keys, which behaves like etcd, and one without a grace period, whose
 * policy the caller could change at once. Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_SAFEGUARDS_H
#define SR_STORAGE_STATE_POLICY_SAFEGUARDS_H

#include "proto/api_error.h"
#include "proto/command.h"
#include "storage/mvcc/store.h"

/* Checks the authorized @command. SR_API_TOO_FEW_REPLICAS: it removes a member that
 * cluster.zone_failure_tolerance needs. SR_API_HISTORY_PROTECTED: it compacts, to whichever
 * revision, and its user lacks the role compact, whose grant is a pending action itself.
 * Authentication must be enabled, because the check depends on roles.
 *
 * For a tolerance of N > 0, a removal must leave 2N + 1 voters, or standbys of that region, so that
 * a majority survives N failures. If it empties a zone, it must also leave that many zones. A
 * member that is down can be removed below that minimum, so that one person can replace it. But N +
 * 1 voters must stay, because an administrator can make a node look dead by sealing it. */
enum sr_api_error sr_safeguards_check(struct sr_store *store, const Strongroom__Command *command);

#endif
