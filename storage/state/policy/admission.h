/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether the policy at this point of the log allows a command of any kind. The receiving
 * node has checked the caller too, but possibly before it had applied a revocation or a new list of
 * administrators. Without this check, a stolen certificate would still work through a lagging node.
 *
 * Apply thread. Call sr_access_follow first, because the functions read the caller's roles.
 */
#ifndef SR_STORAGE_STATE_POLICY_ADMISSION_H
#define SR_STORAGE_STATE_POLICY_ADMISSION_H

#include "proto/api_error.h"
#include "proto/command.h"
#include "storage/mvcc/store.h"

struct sr_access;
struct sr_policy;

/* Returns why the policy forbids @command, or SR_API_NONE. The reasons are a revoked certificate or
 * name, a public key to which the name is not bound, a caller who is no longer an administrator,
 * and a change of erasure that only a policy command may make. Until the cluster has a policy, only
 * the certificate is checked. The check applies even while authentication is disabled. Permissions
 * on keys are checked separately (sr_access_authorize).
 *
 * Revocations and the list of administrators name certificates, which a client presents with or
 * without authentication. A node's own commands are exempt from the rules for names, so that an
 * administrator cannot stop a member by revoking its name. */
enum sr_api_error sr_policy_admit(struct sr_store *store, const Strongroom__Command *command);
/* Whether the caller may send @command as a privacy officer, who handles legal holds and erasures,
 * but is no administrator. Such a caller may cancel only some kinds of pending actions, which the
 * command does not show, so the code that finds the action must check this. It is false while
 * authentication is disabled, because roles do not count then. */
bool sr_policy_admits_only_as_officer(struct sr_store *store, const Strongroom__Command *command);
/* The same while authentication is enabled, for any thread. @policy may be NULL. */
bool sr_policy_is_only_officer(const struct sr_policy *policy, const struct sr_access *access,
                               const Strongroom__Command *command);

#endif
