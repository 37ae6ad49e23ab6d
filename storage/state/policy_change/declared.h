/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the users, roles, and indexes that the policy file in step->policy declares. They are not
 * stored with the policy, but become the calls that an operator would make, so that they wait and
 * are audited in the same way (decision 0217). A stored copy would be a second list of users,
 * which could diverge from the one that etcd's calls edit.
 *
 * Apply has no rollback. So call sr_declared_check before any part of the policy takes effect, and
 * sr_declared_apply afterward. Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_DECLARED_H
#define SR_STORAGE_STATE_POLICY_CHANGE_DECLARED_H

#include "storage/policy/diff.h"

struct sr_policy_step;

/* Returns SR_COMMAND_REJECTED if the declarations cannot be applied, and changes no state. Unless
 * it is NULL, @ret_order gets SR_POLICY_SAME if they change nothing, SR_POLICY_WEAKER if they widen
 * access and so must wait, and otherwise SR_POLICY_DIFFERENT. With @describes, the audit entry gets
 * each change that widens access, so that it shows why the policy waits. Set that in at most one
 * call for a command, or the entry lists them twice.
 *
 * The check is repeated when a pending policy is carried out, because the state may have changed.
 * That call needs neither the order nor the description. */
int sr_declared_check(struct sr_policy_step *step, bool describes, enum sr_policy_order *ret_order);
/* Returns a digest of the changes that the declarations would make now, or 0 if there are none. A
 * pending policy stores it. If it differs later, the file would do something that was not reviewed,
 * such as bringing back a deleted user. */
uint64_t sr_declared_digest(const struct sr_policy_step *step);
/* The same for @policy in a cluster with @users and @state. Any thread. */
uint64_t sr_declared_digest_of(const Strongroom__AuthState *users,
                               const Strongroom__V1__PolicyState *state,
                               const struct sr_policy *policy);
/* Applies the checked declarations for @requester. Each change gets an audit entry, which clears
 * the description of the step's own. If the other effects of the policy have made the changes of
 * users and roles impossible, those are omitted, and an audit entry has the error. That can happen
 * if the policy has added the user root, and so has filled the record of users. The command is not
 * rejected then, because those effects cannot be undone. Fails only if the store fails.
 *
 * The entries name @requester, because the command may come from the confirming administrator or
 * the leader. A conflicting index aborts the node, so the check must have passed in the same
 * command. */
int sr_declared_apply(struct sr_policy_step *step, const char *requester);

#endif
