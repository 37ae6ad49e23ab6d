/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines where the audit log does not cover a query, so that an empty result is never mistaken
 * for proof that nothing happened (decision 0132). Any thread.
 */
#ifndef SR_STORAGE_AUDIT_COVERAGE_H
#define SR_STORAGE_AUDIT_COVERAGE_H

#include <jansson.h>

#include "proto/audit.pb-c.h"
#include "storage/audit/query.h"

#define SR_AUDIT_GAP_CHARS 384

enum sr_audit_gap {
    /* These concern every query. */
    SR_AUDIT_GAP_DISABLED,
    SR_AUDIT_GAP_MOVED,
    SR_AUDIT_GAP_EXPIRED,
    SR_AUDIT_GAP_RESTORED,
    SR_AUDIT_GAP_EXPORTED,
    SR_AUDIT_GAP_MISDATED,
    /* These concern reads. */
    SR_AUDIT_GAP_READS, /* of the query's key */
    SR_AUDIT_GAP_WATCHERS,
    SR_AUDIT_GAP_OTHER_READS, /* the query has no key, and not all reads were audited */
    /* These concern denials. */
    SR_AUDIT_GAP_COUNTED,
    SR_AUDIT_GAP_TRUNCATED,
    /* Entries are complete, but permissions did not apply. */
    SR_AUDIT_GAP_UNAUTHENTICATED,
    SR_AUDIT_GAP_COUNT
};

/* Initialize with zeros, except for @query, which is borrowed. Times are in ms since 1970. */
struct sr_audit_coverage {
    const struct sr_audit_query *query;
    struct sr_audit_period {
        uint64_t count;    /* of such gaps that overlap the query's period */
        uint64_t from_ms;  /* the start of the first; 0: unknown */
        uint64_t until_ms; /* the end of the last; UINT64_MAX: it has not ended */
        /* With several gaps, the end of the first and the start of the last. `first_until_ms` is 0
         * if the gaps overlap or are out of order. */
        uint64_t first_until_ms, last_from_ms;
    } gaps[SR_AUDIT_GAP_COUNT];
    uint64_t first_ms, last_ms;  /* of the entries so far */
    uint64_t policy_ms, auth_ms; /* of the last entry that states each setting */
};

/* Adds the gaps that @entry shows. Call it for each entry that a search reads, oldest first. */
void sr_audit_coverage_add_entry(struct sr_audit_coverage *coverage,
                                 const struct sr_audit_entry *entry);
/* Adds a gap, if it overlaps the period of the query. */
void sr_audit_coverage_add_gap(struct sr_audit_coverage *coverage, enum sr_audit_gap gap,
                               uint64_t from_ms, uint64_t until_ms);
/* Starts a gap of the kind SR_AUDIT_GAP_MOVED or SR_AUDIT_GAP_EXPIRED where the search has skipped
 * entries. The next entry ends it. */
void sr_audit_coverage_skip(struct sr_audit_coverage *coverage, enum sr_audit_gap gap);
/* Adds the gaps of a search that has omitted all moved entries, which precede `first_ms`. */
void sr_audit_coverage_add_moved(struct sr_audit_coverage *coverage);
/* Adds the gaps that @policy leaves after the last entry. NULL counts as disabled. */
void sr_audit_coverage_add_policy(struct sr_audit_coverage *coverage,
                                  const Strongroom__V1__AuditPolicy *policy);
/* Describes @gap in sentences. Returns @out, or NULL if there is no such gap. */
const char *sr_audit_coverage_text(const struct sr_audit_coverage *coverage, enum sr_audit_gap gap,
                                   char out[SR_AUDIT_GAP_CHARS]);
/* Whether the result of the query is complete. An empty result needs more proof, because it also
 * states that nothing was attempted. */
bool sr_audit_coverage_is_complete(const struct sr_audit_coverage *coverage, bool is_empty);
/* Sets `accesses`, `audit`, and `audit_gaps` in the @summary of a subject's export. */
void sr_audit_coverage_summarize(const struct sr_audit_coverage *coverage, int64_t accesses,
                                 json_t *summary);

#endif
