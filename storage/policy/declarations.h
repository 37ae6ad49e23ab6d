/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and searches the users, roles, and indexes that a policy file declares. These functions
 * use nothing but their arguments.
 */
#ifndef SR_STORAGE_POLICY_DECLARATIONS_H
#define SR_STORAGE_POLICY_DECLARATIONS_H

#include "storage/policy/index_definition.h"
#include "storage/policy/policy.h"

/* Checks the names in the declarations of @policy, which was filled from @source. SR_INVALID names
 * the key and the rule. */
int sr_declarations_validate(const struct sr_config_source *source, const struct sr_policy *policy,
                             struct sr_err *err);

/* These return the first declaration with @name, or NULL. */
const struct sr_declared_user *sr_declared_user(const struct sr_declared_access *access,
                                                const char *name);
const struct sr_declared_role *sr_declared_role(const struct sr_declared_access *access,
                                                const char *name);
/* Returns the call that @index stands for, which borrows from it and from @fields. That is
 * overwritten. */
Strongroom__V1__IndexCreateRequest sr_declared_index_request(const struct sr_declared_index *index,
                                                             struct sr_index_fields *fields);

#endif
