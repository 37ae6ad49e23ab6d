/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the definition of an index, which a call or a policy file supplies.
 */
#ifndef SR_STORAGE_POLICY_INDEX_DEFINITION_H
#define SR_STORAGE_POLICY_INDEX_DEFINITION_H

#include <stdbool.h>

/* Whether an index may have this @name, pattern of @keys, and path of a @field. Any thread. */
bool sr_index_definition_is_valid(const char *name, const char *keys, const char *field);

#endif
