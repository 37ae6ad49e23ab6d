/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates the newer control rows of superseded clusters into calls, for `strongroom takeover
 * merge` (decision 0205). A control row is one fact about access, such as a user, a legal hold, or
 * the erasure of a subject (a person). A restore or a failover that could not read every backup may
 * have missed some. "Own" refers to the running cluster. A merged list is sorted, and has only the
 * latest row of each fact.
 *
 * A superseded cluster may be an attacker's. So its rows are never installed. A row becomes an
 * ordinary call only if that narrows access, places a hold, or cancels a pending action or erasure,
 * or if the server makes any weakening wait, as it would for any administrator. Every other
 * difference is only listed.
 *
 * A change that the running cluster has, or that is pending there, is omitted. So a merge can be
 * repeated without restarting a grace period. No text has a password hash. Nothing here does I/O.
 */
#ifndef SR_CLI_ACCESS_MERGE_CHANGES_H
#define SR_CLI_ACCESS_MERGE_CHANGES_H

#include "proto/message.h"
#include "proto/methods.h"
#include "storage/mvcc/control/rows.h"
#include "storage/policy/policy.h"

/* The calls are made in this order. */
enum merge_phase {
    MERGE_PROTECT, /* holds and cancellations, which must precede anything irreversible */
    /* Users, roles, revoked identities, and retain-until dates. */
    MERGE_RESTRICT,
    MERGE_CONFIGURE, /* the policy and authentication, which can end the caller's own permissions */
    /* Has no call of its own: the record of the merge carries revocations and erased IDs. */
    MERGE_RECORD,
    MERGE_ERASE, /* releases and erasures, which the server may reject until the merge is recorded
                  */
    /* Has no call, but needs consent: the own row stays, although the other one may be later. */
    MERGE_CONFLICT,
    MERGE_LIST_ONLY /* has no call */
};

struct merge_change {
    enum merge_phase phase;
    enum sr_method_id method;  /* valid only if there is a request */
    ProtobufCMessage *request; /* NULL if the change has no call */
    /* What the operator reviews, with a terminating 0. It is escaped, because an attacker may have
     * chosen the names. The consent is a digest of the texts, so it is the same if the command is
     * repeated. */
    struct sr_buf text;
    const struct sr_control_row *row; /* that causes it */
};

/* Zero it first, and close it. It borrows from both lists of rows. */
struct merge_changes {
    struct sr_buf list; /* of struct merge_change */
    /* The sorted hashes of erased subjects, whose rows have no name. The caller has the cluster
     * resolve them, and passes each result to merge_changes_add_erasure. */
    struct sr_buf erased_ids;
    struct sr_buf dated_ids; /* likewise, for merge_changes_add_date */
    /* The uint64_t IDs of the certificate revocations in MERGE_RECORD. The server cannot verify
     * them, so they wait with the pending action that records the merge. */
    struct sr_buf revocations;
    /* The subject IDs of the erasures in MERGE_RECORD, which wait with the revocations. */
    struct sr_buf retired_ids;
    struct sr_buf resolved_ids; /* those of erased_ids that merge_changes_add_erasure has seen */
    /* Erasures and requests for them whose subject pattern the running cluster's policy lacks. It
     * cannot find those subjects, so the merge is not finished unless this is 0. */
    size_t without_pattern;

    /* The user who runs the merge; NULL: none. Its password is not cleared, because its remaining
     * calls would fail. */
    const char *caller;
    struct sr_buf newer_rows;
    struct sr_control_index own, other, newer;
    struct sr_policy own_policy;
    struct sr_hold_set *released; /* the own holds that the other cluster has released */
};

/* Lists what the merged list @other changes in the merged list @own. @caller may be NULL. Errors
 * are those of sr_control_value_unpack. */
int merge_changes_list(struct merge_changes *changes, struct sr_bytes own, struct sr_bytes other,
                       const char *caller, struct sr_err *err);
/* Adds the erasure of @subject, whose ID is in erased_ids. Its row has only that ID. */
void merge_changes_add_erasure(struct merge_changes *changes, struct sr_bytes subject);
/* Adds the erasures in erased_ids that the cluster could not resolve, because it has no records of
 * their subjects. */
void merge_changes_add_unresolved(struct merge_changes *changes);
/* Adds the change of the retain-until date of @subject, whose ID is in dated_ids, or its conflict.
 */
void merge_changes_add_date(struct merge_changes *changes, struct sr_bytes subject);
/* Whether the other cluster has released an own hold on the subject of the erasure @change. If so,
 * a rejection because of a hold only means that the release is still pending, and the merge must be
 * repeated. Otherwise the hold rightly prevails. @change must have a request. */
bool merge_changes_follows_release(const struct merge_changes *changes,
                                   const struct merge_change *change);
/* Returns the change at @index, or NULL after the last. */
const struct merge_change *merge_changes_at(const struct merge_changes *changes, size_t index);
void merge_changes_close(struct merge_changes *changes);

#endif
