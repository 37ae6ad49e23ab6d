/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks a command against the policy once more when it is applied. The node that proposed it may
 * have had an older policy, in which a revoked certificate or a former administrator was valid.
 */
#include "storage/state/policy/admission.h"

#include "storage/state/apply_internal.h"

/* Whether only a PolicyChange may do what @command does. */
static bool bypasses_policy(const Strongroom__Command *command)
{
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        return command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ELAPSE ||
               (command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE &&
                command->erasure->configure->n_patterns > 0);
    default:
        return false;
    }
}

/* Whether the node has let a client act as an administrator whom @policy does not list. */
static bool is_former_administrator(const struct sr_policy *policy,
                                    const Strongroom__Command *command)
{
    const Strongroom__Caller *caller = command->user;
    Strongroom__Command__OperationCase operation = command->operation_case;
    bool needs_one = operation == STRONGROOM__COMMAND__OPERATION_POLICY ||
                     operation == STRONGROOM__COMMAND__OPERATION_BACKUP;
    bool uses_right = operation == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
                      operation == STRONGROOM__COMMAND__OPERATION_ERASURE ||
                      operation == STRONGROOM__COMMAND__OPERATION_COMPACTION;
    return caller != NULL && (needs_one || (uses_right && caller->administrator)) &&
           policy->cluster.administrators_count > 0 &&
           !sr_policy_lists_administrator(policy, command->actor);
}

enum sr_api_error sr_policy_admit(struct sr_store *store, const Strongroom__Command *command)
{
    const struct sr_policy *policy = sr_policy_current(store);
    if (sr_policy_cache_revokes(&store->apply_context->policy, command->revocation_id)) {
        return SR_API_CERTIFICATE_REVOKED; /* the node that accepted the connection was lagging */
    }
    return policy == NULL                             ? SR_API_NONE
           : bypasses_policy(command)                 ? SR_API_POLICY_INVALID
           : is_former_administrator(policy, command) ? SR_API_NOT_ADMINISTRATOR
                                                      : SR_API_NONE;
}
