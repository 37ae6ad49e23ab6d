/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares the evidence of a subject's last erasure among the parts of Review.DescribeErasure:
 *
 *    evidence.c          what the register, or each entry of the audit log, contributes
 *    evidence_search.c   the search of the log, and its position
 *    certificate.c       the response, which adds the current state and the limitations
 *
 * Texts are the bytes of the log. Times are in milliseconds since 1970, and 0 means unknown.
 */
#ifndef SR_STORAGE_STATE_REVIEW_EVIDENCE_H
#define SR_STORAGE_STATE_REVIEW_EVIDENCE_H

#include "storage/audit/block.h"
#include "storage/audit/cancellation.h"
#include "storage/state/review/subject.h"
#include "storage/state/subject/erasure.h"

/* All key holders of one time, and as many that replace them before the erasure is complete. */
#define SR_EVIDENCE_LOCATIONS_MAX ((size_t)2 * (SR_KEY_HOLDERS_MAX + SR_KEY_COPIES_MAX))

struct sr_evidence_decision {
    uint64_t entry; /* 0: the log does not have it */
    uint64_t time_ms;
    struct sr_buf author, reason;
};

struct sr_evidence_location {
    uint64_t id; /* of a member or a former key holder; 0: a target, which its name identifies */
    bool is_former;
    bool is_destroyed;
    uint64_t destroyed_ms;
    struct sr_buf name, note;
};

/* An erasure that has begun to delete records. */
struct sr_evidence_erasure {
    struct sr_evidence_decision request, destruction;
    uint64_t records;
    /* Of its last step. If only its completion is in the log, the entry is one before its reports.
     */
    uint64_t entry, time_ms, revision;
    uint64_t number, key_epoch; /* as in ErasureEntry; 0: unknown */
    uint64_t completed_ms;
    bool was_retained, was_retention_unknown;
    bool is_from_register;
    bool has_earlier;       /* the log has an earlier erasure of the subject */
    bool is_rewritten;      /* the log has a later put */
    bool has_all_locations; /* its entry has listed them, and none was omitted since */
    bool has_gap;           /* entries may be missing between its request and its completion */
    uint64_t location_count;
    struct sr_evidence_location locations[SR_EVIDENCE_LOCATIONS_MAX];
};

/* Zero it, and set the subject. */
struct sr_evidence {
    struct sr_bytes subject;
    /* A request that is neither canceled nor carried out. It is separate, because its cancellation
     * leaves an earlier erasure in effect. */
    struct sr_evidence_decision request;
    struct sr_evidence_decision canceled; /* the last request that was canceled */
    struct sr_audit_cancellation cancellation;
    bool is_canceled_by_hold; /* and the log has no later request */
    struct sr_evidence_erasure last;
    uint64_t gap_entry;  /* the last entry after which others may be missing; 0: none */
    bool has_unreadable; /* the search has skipped moved entries */
    uint64_t takeover_entry, takeover_ms; /* of the last takeover */
};

void sr_evidence_close(struct sr_evidence *evidence);
/* Frees and zeroes @erasure. */
void sr_evidence_erasure_clear(struct sr_evidence_erasure *erasure);

/* Fills the zeroed @evidence from a @record whose subject is erased. It needs no search. */
void sr_evidence_from_record(struct sr_evidence *evidence, const Strongroom__ErasureRecord *record);

/* These take any entries, oldest first. The first finds the decisions about the subject. The second
 * then finds the reports of the key holders, and needs the number of the erasure. */
void sr_evidence_add_decision(struct sr_evidence *evidence, const struct sr_audit_event *event);
void sr_evidence_add_report(struct sr_evidence_erasure *erasure,
                            const struct sr_audit_event *event);
/* Takes any entry after the last erasure, and notes whether it has written the subject again. */
void sr_evidence_add_put(struct sr_evidence *evidence, const struct sr_audit_event *event);

/* Returns the location with @id, or if that is 0, the target @name. Adds it if it is new. NULL: the
 * list is full. */
struct sr_evidence_location *sr_evidence_location(struct sr_evidence_erasure *erasure, uint64_t id,
                                                  struct sr_bytes name, bool is_former);

/* Writes the last page of the response. This changes @evidence. */
void sr_evidence_certify(struct sr_evidence *evidence, const struct sr_review_subject *subject,
                         struct sr_review_page *page);

#endif
