/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps one administrator from discarding the replicas or the history of protected keys (decision
 * 0219). Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_SAFEGUARDS_H
#define SR_STORAGE_STATE_POLICY_SAFEGUARDS_H

#include "proto/api_error.h"
#include "proto/command.h"
#include "storage/mvcc/store.h"

/* Returns SR_API_TOO_FEW_REPLICAS or SR_API_HISTORY_PROTECTED if the authorized @command would go
 * below what the policy promises, and otherwise SR_API_NONE. Authentication must be enabled. */
enum sr_api_error sr_safeguards_check(struct sr_store *store, const Strongroom__Command *command);

#endif
