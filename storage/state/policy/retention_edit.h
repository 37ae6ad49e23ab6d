/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits what exempts history from compaction: the key patterns of storage.retention, and the legal
 * holds, each of which retains a subject's history for one case.
 *
 * A new one retains only the history that can still be read, which is why the functions take the
 * store's @compact_revision. Some members have already removed older versions, so no key's compact
 * revision may decrease (storage/mvcc/history/retention.h).
 *
 * Open an edit, change a deep copy of the policy state, install that with edit->holds, and only
 * then close the edit. Nothing takes effect without the installation.
 */
#ifndef SR_STORAGE_STATE_POLICY_RETENTION_EDIT_H
#define SR_STORAGE_STATE_POLICY_RETENTION_EDIT_H

#include "storage/mvcc/history/retention.h"
#include "storage/policy/policy.h"

/* The legal holds of the next state, and memory from which that state borrows, as it does from the
 * other arguments. The functions below modify the state's patterns. The holds are here because the
 * state has only their count and digest. `patterns` replaces the state's unpacked list, which
 * cannot grow, and `added` has the new patterns. */
struct sr_retention_edit {
    struct sr_hold_set *holds; /* a reference */
    Strongroom__V1__RetainedKeys **patterns;
    Strongroom__V1__RetainedKeys added[SR_RETENTION_RULES_MAX];
};

/* Apply thread: starts with the current holds of @store. */
struct sr_retention_edit sr_retention_edit_of(const struct sr_store *store);
void sr_retention_edit_close(struct sr_retention_edit *edit);

/* Updates the patterns of @state for a change of the policy from @from to @to. A dropped pattern
 * stays while a hold or another pattern needs its history. Call it at most once for each edit,
 * because a second call would overwrite edit->added. @wall_ms is stored as the time at which the
 * new patterns were added. A read as of a time uses it to find their history.
 *
 * Only patterns that @from lists are dropped. A takeover passes the defaults, so that it does not
 * release the history that it has restored. */
void sr_retention_follow(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                         const struct sr_policy *from, const struct sr_policy *to,
                         int64_t compact_revision, uint64_t wall_ms);
/* Adds a copy of @hold with its revision, or replaces that of the same subject and case. @state is
 * needed because a pattern may already retain older history of the subject, which the hold must
 * then cover too. */
void sr_retention_hold(struct sr_retention_edit *edit, const Strongroom__V1__PolicyState *state,
                       Strongroom__V1__LegalHold hold, int64_t compact_revision);
/* Removes the hold of @case_name on @subject. Dropped patterns that only this hold has needed are
 * removed too. */
void sr_retention_release(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                          struct sr_bytes subject, const char *case_name);

/* Whether @state has space for the patterns of @to. Dropped patterns that have stayed count too, so
 * a valid policy may not fit. Call it before sr_retention_follow, which does not check the
 * limit. */
bool sr_retention_fits(const Strongroom__V1__PolicyState *state, const struct sr_policy *to);

/* A restore that stops within an archive combines the records of that point with a later policy.
 * @later is the archive's packed state, and @store has its holds
 * (storage/mvcc/history/hold_rows.h). Extends both to all history that the restored @point retains,
 * and replaces the content of @out by the packed state. Their revisions could otherwise lie after
 * that point, and would not protect the restored history. SR_CORRUPT: a state or a hold is
 * malformed. Also fails as sr_control_read. After an error, @out is unchanged, but some holds of
 * @store may be extended already. */
int sr_retention_restore(struct sr_store *store, struct sr_bytes later, struct sr_retention point,
                         int64_t compact_revision, struct sr_buf *out, struct sr_err *err);

#endif
