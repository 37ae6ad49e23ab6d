/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries a policy into the other system records that depend on it. That happens within the command
 * that installs the policy, so there is no moment at which, for example, authentication is required
 * but not enabled.
 *
 * Apply has no rollback, so check the effects before applying them. The first policy of a cluster,
 * whether initial or inherited, skips the check, because the cluster cannot work without one. So
 * does a newer policy that a promotion of standbys installs. Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_POLICY_EFFECTS_H
#define SR_STORAGE_STATE_POLICY_CHANGE_POLICY_EFFECTS_H

#include "proto/command.h"
#include "storage/policy/policy.h"
#include "storage/state/kv/revision.h"

/* Returns why the state cannot go from the policy @from to @to, or SR_API_NONE. A policy that is
 * valid by itself can still conflict with the state. That can change, so check a pending policy
 * again when it is carried out.
 *
 * A subject pattern, which selects the keys of persons, must not overlap an existing one, because a
 * value is encrypted for only one subject. One of @from that has taken effect cannot be dropped.
 * Subject and retention patterns must fit beside those that the state still has. A dictionary must
 * exist unless @from names it too, so that one which a restored policy lacks blocks no other
 * change. The members' regions must be allowed, because a policy removes no member. */
enum sr_api_error sr_policy_check_effects(struct sr_store *store, const struct sr_policy *from,
                                          const struct sr_policy *to);
/* Sets the audit policy and the subject patterns to those of @to, and enables authentication if @to
 * requires it. Each that changes gets an audit entry in the name of @command, which must be a
 * PolicyChange, because its random bytes give all members the same new keys. Those entries clear
 * the description of the command's own entry. Also makes the dictionaries of @to permanent. It
 * never rejects the command, because earlier effects would stay: a conflict only appears in the
 * audit entry. Fails only if the store fails.
 *
 * A dictionary must be permanent because values are unreadable without it. @from gives the time for
 * which a lagging node may still use the old audit settings. If @to lets tokens last longer, those
 * that have expired under @from are removed. */
int sr_policy_apply_effects(struct sr_change *change, const Strongroom__Command *command,
                            const struct sr_policy *from, const struct sr_policy *to,
                            struct sr_err *err);

#endif
