/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes the versions that a purge covers from one record (decision 0209).
 *
 * A purge can be carried out in another history than the one in which it was requested. That
 * history may end before the first kept version, or may have diverged, and have versions of its own
 * with lower revisions. So the request fixes a scope (PurgeScope in proto/policy.proto), which
 * selects the same versions in any history.
 *
 * Apply thread. A function that returns a status fails only if the store fails.
 */
#ifndef SR_STORAGE_STATE_POLICY_PURGE_H
#define SR_STORAGE_STATE_POLICY_PURGE_H

#include "proto/policy.pb-c.h"
#include "storage/state/kv/revision.h"

/* A scope with the storage of its gaps. It points into itself, so it must not be copied. */
struct sr_purge_scope {
    Strongroom__V1__PurgeScope message;
    Strongroom__V1__RevisionGap gaps[SR_GAPS_MAX];
    Strongroom__V1__RevisionGap *list[SR_GAPS_MAX];
};

/* Sets @ret to the scope of the versions that precede @kept in the history of @store. */
void sr_purge_scope_init(struct sr_purge_scope *ret, const struct sr_store *store,
                         const struct sr_version *kept);
/* Whether @scope, which may be NULL, is present and within its limits. Pure. */
bool sr_purge_scope_is_valid(const Strongroom__V1__PurgeScope *scope);
/* Whether the purge removes @version, which is one of its record. Pure. */
bool sr_purge_scope_covers(const Strongroom__V1__PurgeScope *scope,
                           const struct sr_version *version);

/* Whether the first kept version is among the revisions that a takeover has skipped in @store. */
bool sr_purge_scope_is_lost(const Strongroom__V1__PurgeScope *scope, const struct sr_store *store);

/* Sets @ret to the newest version of @key up to @revision, which may be a tombstone. It is zeroed
 * if there is none, or if it is compacted, even if this member has not removed it yet. */
int sr_purge_find_version(struct sr_view *view, struct sr_bytes key, int64_t revision,
                          struct sr_version *ret, struct sr_err *err);

/* What a purge does to a record in one history. */
struct sr_purge_plan {
    int64_t bound;     /* of the purge marker */
    bool deletes;      /* the current value is covered, which only a takeover can cause */
    bool has_versions; /* at least one version is covered */
};

/* Costs at most 65 lookups, and has the same result on all members. */
int sr_purge_plan(struct sr_view *view, struct sr_bytes key,
                  const Strongroom__V1__PurgeScope *scope, struct sr_purge_plan *ret,
                  struct sr_err *err);
/* Carries out @plan as the only content of @change, which this ends. It also compacts all history
 * that is not retained. The caller checks for a legal hold. */
int sr_purge_run(struct sr_change *change, struct sr_bytes key, struct sr_purge_plan plan,
                 struct sr_err *err);

#endif
