/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the operation names in a search of the audit log. Any thread.
 */
#ifndef SR_STORAGE_AUDIT_OPERATIONS_H
#define SR_STORAGE_AUDIT_OPERATIONS_H

#include <stdbool.h>

/* Whether each name in the comma-separated list @wanted, which may be NULL, can match an entry.
 * Some can only match denials, and need @only_denied. */
bool sr_audit_operations_exist(const char *wanted, bool only_denied);

#endif
