/* SPDX-License-Identifier: Apache-2.0
 *
 * Warns about the gaps of a search in the audit log (storage/audit/coverage.h).
 */
#ifndef SR_CLI_AUDIT_COVERAGE_H
#define SR_CLI_AUDIT_COVERAGE_H

#include "cli/audit/audit_log.h"
#include "storage/audit/coverage.h"

/* Prints a warning for each gap. Returns sr_audit_coverage_is_complete. */
bool audit_coverage_warn(const struct sr_audit_coverage *coverage, bool is_empty);

#endif
