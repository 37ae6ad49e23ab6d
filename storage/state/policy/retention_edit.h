/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits the retained patterns and the legal holds of a policy state. A new one retains only the
 * history that can still be read, so that no key's compact revision decreases
 * (storage/mvcc/history/retention.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_RETENTION_EDIT_H
#define SR_STORAGE_STATE_POLICY_RETENTION_EDIT_H

#include "storage/mvcc/history/retention.h"
#include "storage/policy/policy.h"

/* Memory for one call of the functions below, from which the state then borrows, as it does from
 * the other arguments. They modify the state's patterns. Zero it at first. */
struct sr_retention_edit {
    Strongroom__V1__RetainedKeys **patterns;
    Strongroom__V1__RetainedKeys added[SR_RETENTION_RULES_MAX];
    Strongroom__V1__LegalHold **holds;
    Strongroom__V1__LegalHold hold;
};

void sr_retention_edit_close(struct sr_retention_edit *edit);

/* Follows a change of the policy. */
void sr_retention_follow(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                         const struct sr_policy *from, const struct sr_policy *to,
                         int64_t compact_revision, uint64_t wall_ms);
/* Adds edit->hold, or replaces that of the same subject. False: it exceeds SR_HOLDS_BYTES_MAX. */
bool sr_retention_hold(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                       int64_t compact_revision);
/* Removes the hold on @subject. */
void sr_retention_release(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                          struct sr_bytes subject);

/* Whether @state has space for the patterns of @to. */
bool sr_retention_fits(const Strongroom__V1__PolicyState *state, const struct sr_policy *to);

/* For a restore that stops within an archive: returns the archive's packed state @later, which may
 * be empty, so that it retains all history that the state at the restored @point did. The result is
 * one of the two, or the content of @out, from which both may borrow. */
struct sr_bytes sr_retention_restore(struct sr_bytes later, struct sr_bytes point,
                                     int64_t compact_revision, struct sr_buf *out);

#endif
