/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates the newer control rows of superseded clusters into calls (decision 0205).
 *
 * A superseded cluster may be an attacker's. So its rows are never installed. A row becomes an
 * ordinary call only if that narrows access, or if the server makes it wait as it would for any
 * administrator. Every other difference is only listed.
 *
 * A change that the running cluster has, or that is pending there, is omitted. So a merge can be
 * repeated without restarting a grace period. No text has a password hash. Nothing here does I/O.
 */
#ifndef SR_CLIENT_CLI_ACCESS_MERGE_CHANGES_H
#define SR_CLIENT_CLI_ACCESS_MERGE_CHANGES_H

#include "proto/message.h"
#include "storage/mvcc/control/rows.h"
#include "storage/policy/policy.h"

/* The calls are made in this order. */
enum merge_phase {
    MERGE_PROTECT,   /* holds and cancellations, which must precede anything irreversible */
    MERGE_RESTRICT,  /* users and roles */
    MERGE_CONFIGURE, /* the policy and authentication, which can end the caller's own permissions */
    MERGE_REVOKE,    /* has no call of its own: the record of the merge carries the revocations */
    MERGE_ERASE, /* releases and erasures, which the server may reject until the merge is recorded
                  */
    MERGE_LIST_ONLY /* has no call */
};

struct merge_change {
    enum merge_phase phase;
    const char *method;        /* static; NULL if it has no call */
    ProtobufCMessage *request; /* likewise NULL */
    struct sr_buf text;        /* escaped and terminated; the same if the command is repeated */
    const struct sr_control_row *row; /* that causes it */
};

/* Zero it first, and close it. It borrows from the list of own rows. */
struct merge_changes {
    struct sr_buf list;        /* of struct merge_change */
    struct sr_buf erased_ids;  /* sorted subject IDs, for merge_changes_add_erasure */
    struct sr_buf revocations; /* the uint64_t IDs of the changes in MERGE_REVOKE */
    /* Erasures and requests for them whose subject pattern the running cluster's policy lacks. */
    size_t without_pattern;

    const char *caller; /* the user whose password must stay; NULL: none */
    struct sr_buf newer_rows;
    struct sr_control_index own, newer;
    struct sr_policy own_policy;
    struct sr_hold_set *released; /* the own holds that the other cluster has released */
};

/* Lists what the merged list @other changes in the merged list @own. @caller may be NULL. Errors
 * are those of sr_control_value_unpack. */
int merge_changes_list(struct merge_changes *changes, struct sr_bytes own, struct sr_bytes other,
                       const char *caller, struct sr_err *err);
/* Adds the erasure of @subject, whose ID is in erased_ids. Its row has only that ID. */
void merge_changes_add_erasure(struct merge_changes *changes, struct sr_bytes subject);
/* Whether the other cluster has released an own hold on the subject of the erasure @change. */
bool merge_changes_follows_release(const struct merge_changes *changes,
                                   const struct merge_change *change);
/* Returns the change at @index, or NULL after the last. */
const struct merge_change *merge_changes_at(const struct merge_changes *changes, size_t index);
void merge_changes_close(struct merge_changes *changes);

#endif
