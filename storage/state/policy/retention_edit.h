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

/* The legal holds of the next state, and memory from which that state borrows, as it does from the
 * other arguments. The functions below modify the state's patterns. */
struct sr_retention_edit {
    struct sr_hold_set *holds; /* a reference */
    Strongroom__V1__RetainedKeys **patterns;
    Strongroom__V1__RetainedKeys added[SR_RETENTION_RULES_MAX];
};

/* Apply thread: starts with the current holds of @store. */
struct sr_retention_edit sr_retention_edit_of(const struct sr_store *store);
void sr_retention_edit_close(struct sr_retention_edit *edit);

/* Follows a change of the policy. At most once for each edit. */
void sr_retention_follow(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                         const struct sr_policy *from, const struct sr_policy *to,
                         int64_t compact_revision, uint64_t wall_ms);
/* Adds a copy of @hold with its revision, or replaces that of the same subject and case. */
void sr_retention_hold(struct sr_retention_edit *edit, const Strongroom__V1__PolicyState *state,
                       Strongroom__V1__LegalHold hold, int64_t compact_revision);
/* Removes the hold of @case_name on @subject. */
void sr_retention_release(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                          struct sr_bytes subject, const char *case_name);

/* Whether @state has space for the patterns of @to. */
bool sr_retention_fits(const Strongroom__V1__PolicyState *state, const struct sr_policy *to);

/* For a restore that stops within an archive. @later is the archive's packed state, and @store has
 * its holds (storage/mvcc/history/hold_rows.h). Extends both to all history that the restored
 * @point retains, and replaces the content of @out by the packed state. SR_CORRUPT. Also fails as
 * sr_control_read. */
int sr_retention_restore(struct sr_store *store, struct sr_bytes later, struct sr_retention point,
                         int64_t compact_revision, struct sr_buf *out, struct sr_err *err);

#endif
