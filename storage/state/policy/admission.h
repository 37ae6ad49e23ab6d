/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether the policy at this point of the log allows a command of any kind. Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_ADMISSION_H
#define SR_STORAGE_STATE_POLICY_ADMISSION_H

#include "proto/api_error.h"
#include "proto/command.h"
#include "storage/mvcc/store.h"

/* Returns why the policy forbids @command, or SR_API_NONE. */
enum sr_api_error sr_policy_admit(struct sr_store *store, const Strongroom__Command *command);
/* Whether the caller of @command is a privacy officer, who may send it, and no administrator. */
bool sr_policy_admits_only_as_officer(struct sr_store *store, const Strongroom__Command *command);

#endif
