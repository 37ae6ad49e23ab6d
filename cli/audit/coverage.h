/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines where the audit log does not cover a query, so that an empty result is never mistaken
 * for proof that nothing happened (decision 0132).
 */
#ifndef SR_CLI_AUDIT_COVERAGE_H
#define SR_CLI_AUDIT_COVERAGE_H

#include "cli/audit/audit_log.h"

#define AUDIT_GAP_CHARS 320

enum audit_gap {
    /* These concern every query. */
    AUDIT_GAP_DISABLED,
    AUDIT_GAP_MOVED,
    AUDIT_GAP_EXPIRED,
    AUDIT_GAP_RESTORED,
    AUDIT_GAP_EXPORTED,
    AUDIT_GAP_MISDATED,
    /* These concern reads. */
    AUDIT_GAP_READS, /* of the query's key */
    AUDIT_GAP_WATCHERS,
    AUDIT_GAP_OTHER_READS, /* the query has no key, and not all reads were audited */
    /* These concern denials. */
    AUDIT_GAP_COUNTED,
    AUDIT_GAP_TRUNCATED,
    /* Entries are complete, but permissions did not apply. */
    AUDIT_GAP_UNAUTHENTICATED,
    AUDIT_GAP_COUNT
};

/* Initialize with zeros, except for @query, which is borrowed. Times are in ms since 1970. */
struct audit_coverage {
    const struct audit_query *query;
    struct audit_period {
        uint64_t count;    /* of such gaps that overlap the query's period */
        uint64_t from_ms;  /* the start of the first; 0: unknown */
        uint64_t until_ms; /* the end of the last; UINT64_MAX: it has not ended */
    } gaps[AUDIT_GAP_COUNT];
    uint64_t first_ms, last_ms;  /* of the entries so far */
    uint64_t policy_ms, auth_ms; /* of the last entry that states each setting */
};

/* Verifies like audit_log_verify, calls @each for the entries that match @filter, oldest first, and
 * fills @coverage. After audit_log_select, it may omit the entries that were not selected. */
int audit_log_search(struct audit_log *log, const struct audit_query *filter,
                     struct audit_coverage *coverage, sr_audit_each *each, void *arg,
                     struct sr_err *err);
/* Adds the gaps that @policy leaves after the last entry. NULL counts as disabled. */
void audit_coverage_add_policy(struct audit_coverage *coverage,
                               const Strongroom__V1__AuditPolicy *policy);
/* Describes @gap in sentences. Returns @out, or NULL if there is no such gap. */
const char *audit_coverage_text(const struct audit_coverage *coverage, enum audit_gap gap,
                                char out[AUDIT_GAP_CHARS]);
/* Prints a warning for each gap. Returns whether the result of the query is complete. An empty
 * result needs more proof, because it also states that nothing was attempted. */
bool audit_coverage_warn(const struct audit_coverage *coverage, bool is_empty);

#endif
