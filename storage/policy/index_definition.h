/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the definition of an index, which a call or a policy file supplies.
 */
#ifndef SR_STORAGE_POLICY_INDEX_DEFINITION_H
#define SR_STORAGE_POLICY_INDEX_DEFINITION_H

#include <stdbool.h>

#include "proto/index.pb-c.h"

/* Whether an index may have this @name, pattern of @keys, and path of a @field. Any thread. */
bool sr_index_definition_is_valid(const char *name, const char *keys, const char *field);
/* Whether @index has a valid ID, name, pattern, field, and state. The other functions need that. */
bool sr_index_is_valid(const Strongroom__V1__IndexStatus *index);

#endif
