/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches the audit log, and warns about its gaps (storage/audit/coverage.h).
 */
#ifndef SR_CLI_AUDIT_COVERAGE_H
#define SR_CLI_AUDIT_COVERAGE_H

#include "cli/audit/audit_log.h"
#include "storage/audit/coverage.h"

/* Verifies like audit_log_verify, calls @each for the entries that match @filter, oldest first, and
 * fills @coverage. After audit_log_select, it may omit the entries that were not selected. */
int audit_log_search(struct audit_log *log, const struct sr_audit_query *filter,
                     struct sr_audit_coverage *coverage, sr_audit_each *each, void *arg,
                     struct sr_err *err);
/* Prints a warning for each gap. Returns sr_audit_coverage_is_complete. */
bool audit_coverage_warn(const struct sr_audit_coverage *coverage, bool is_empty);

#endif
