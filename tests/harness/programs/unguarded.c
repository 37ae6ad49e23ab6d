/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes the rule that the environment variable REMOVED_RULE names from strongroomd. That shows
 * whether the search in tests/attack/stolen_credential.py would notice its absence.
 */
#include <stdlib.h>
#include <string.h>

#include "storage/state/auth/users.h"
#include "storage/state/auth/widening.h"
#include "storage/state/erasure/due.h"
#include "storage/state/policy/confirmation.h"
#include "storage/state/policy/safeguards.h"
#include "tests/wrap.h"

static bool is_removed(const char *rule)
{
    const char *removed = getenv("REMOVED_RULE");
    return removed != NULL && strcmp(removed, rule) == 0;
}

WRAP(bool, sr_access_permits,
     (struct sr_access * access, const Strongroom__Caller *caller, enum sr_right right,
      struct sr_bytes key, struct sr_bytes range_end))
{
    return (is_removed("root") && right == SR_RIGHT_READ && sr_access_is_root(access, caller)) ||
           __real_sr_access_permits(access, caller, right, key, range_end);
}

WRAP(bool, sr_access_change_widens,
     (const struct sr_widening_scope *scope, const Strongroom__AuthChange *change))
{
    return !is_removed("grants") && __real_sr_access_change_widens(scope, change);
}

WRAP(bool, sr_access_withholds,
     (struct sr_access * access, const Strongroom__Caller *caller, const char *pattern))
{
    return !is_removed("indexes") && __real_sr_access_withholds(access, caller, pattern);
}

WRAP(enum sr_api_error, sr_safeguards_check,
     (struct sr_store * store, const Strongroom__Command *command))
{
    enum sr_api_error error = __real_sr_safeguards_check(store, command);
    return is_removed(error == SR_API_TOO_FEW_REPLICAS ? "replicas" : "history") ? SR_API_NONE
                                                                                 : error;
}

WRAP(uint64_t, sr_subject_period, (const struct sr_policy *policy, struct sr_bytes subject))
{
    return is_removed("retention") ? 0 : __real_sr_subject_period(policy, subject);
}

WRAP(bool, sr_approval_is_allowed, (const struct sr_confirmation *confirmation))
{
    return is_removed("approvers") || __real_sr_approval_is_allowed(confirmation);
}
