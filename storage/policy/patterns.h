/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the key patterns of a policy (proto/key_pattern.h).
 *
 * Release 0.9.0 took each entry of audit.read_prefixes and access.roles for a plain prefix, stars
 * included. Its stored and pending policies must keep that meaning, or an upgrade would widen their
 * grants. So the entries are patterns only in a policy with the setting `notation`, which reading a
 * file adds where it is needed (decision 0410). Any thread.
 */
#ifndef SR_STORAGE_POLICY_PATTERNS_H
#define SR_STORAGE_POLICY_PATTERNS_H

#include "storage/policy/policy.h"

#define SR_NOTATION_PATTERNS "patterns" /* the only value of `notation` */

/* Completes @policy, which was filled from @source, and checks its patterns. SR_INVALID names the
 * key and the rule. */
int sr_policy_load_patterns(const struct sr_config_source *source, struct sr_policy *policy,
                            struct sr_err *err);
/* SR_INVALID: @policy has entries that look like patterns, but lacks `notation`. A node checks that
 * before it proposes a policy. Apply cannot, because a member of 0.9.0 would accept it. */
int sr_policy_check_notation(const struct sr_policy *policy, struct sr_err *err);
/* SR_INVALID: @policy has a claim outside a grant. Apply cannot check that either. The subjects and
 * retention rules that @current has from 0.9.0 pass, because their braces may be literal. A subject
 * pattern can never be removed, so rejecting it would prevent every change of the policy. For an
 * initial policy, @current is zeroed. */
int sr_policy_check_claims(const struct sr_policy *policy, const struct sr_policy *current,
                           struct sr_err *err);

#endif
