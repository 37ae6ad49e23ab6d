/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries out a purge, which removes the old versions of one record although its history is
 * retained (decision 0209). A takeover (a restore, a recovery, or a promotion) repeats the purge,
 * because the versions would otherwise return from a backup.
 *
 * A purge can be carried out in another history than the one in which it was requested. That
 * history may end before the first kept version, or may have diverged, and have versions of its own
 * with lower revisions. So the request fixes a scope (PurgeScope in proto/policy.proto), which
 * selects the same versions in any history. It also keeps writes after the request from extending
 * what a second person has reviewed.
 *
 * Apply thread. A function that returns a status fails only if the store fails.
 */
#ifndef SR_STORAGE_STATE_HISTORY_PURGE_H
#define SR_STORAGE_STATE_HISTORY_PURGE_H

#include "proto/policy.pb-c.h"
#include "storage/state/kv/revision.h"
#include "storage/state/pending/pending_purge.h"

/* A scope with the storage of its gaps. protobuf-c needs those as the pointers in `list`, so the
 * struct points into itself, and must not be copied. A gap is a run of revisions that a takeover
 * has skipped. Versions within it were written by another cluster, and are not covered. */
struct sr_purge_scope {
    Strongroom__V1__PurgeScope message;
    Strongroom__V1__RevisionGap gaps[SR_GAPS_MAX];
    Strongroom__V1__RevisionGap *list[SR_GAPS_MAX];
};

/* Sets @ret to the scope of the versions that precede @kept in the history of @store. The scope has
 * the commit time of @kept as well as its revision, because a cluster whose disks were rolled back
 * reuses revisions. */
void sr_purge_scope_init(struct sr_purge_scope *ret, const struct sr_store *store,
                         const struct sr_version *kept);

/* Whether the first kept version is among the revisions that a takeover has skipped in @store. The
 * write that replaced the purged versions is then lost, so a purge that still waits for its
 * confirmation or its grace period is rejected as outdated. A purge that was already decided is
 * carried out regardless. */
bool sr_purge_scope_is_lost(const Strongroom__V1__PurgeScope *scope, const struct sr_store *store);

/* Sets @ret to the newest version of @key up to @revision, which may be a tombstone. It is zeroed
 * if there is none, or if it is compacted, even if this member has not removed it yet. Members
 * remove versions at different times, and would otherwise disagree. */
int sr_purge_find_version(struct sr_view *view, struct sr_bytes key, int64_t revision,
                          struct sr_version *ret, struct sr_err *err);

/* What a purge does to a record in one history. Planning changes nothing, so the caller can still
 * decide against the purge. */
struct sr_purge_plan {
    /* The revision of the first version to keep, or INT64_MAX if there is none. */
    int64_t bound;
    /* The current value is covered, because a takeover has lost the write that replaced it.
     * Compaction never removes a current value, so the record must be deleted. */
    bool deletes;
    /* At least one version is covered. Otherwise a takeover skips the purge. */
    bool has_versions;
};

/* Finds what @scope covers of @key. It bisects the revisions, so it costs at most 65 lookups
 * however long the history is. The result is the same on all members. */
int sr_purge_plan(struct sr_view *view, struct sr_bytes key,
                  const Strongroom__V1__PurgeScope *scope, struct sr_purge_plan *ret,
                  struct sr_err *err);
/* Carries out @plan as the only content of @change, which this ends. The caller
 * checks that no legal hold forbids their removal. */
int sr_purge_run(struct sr_change *change, struct sr_bytes key, struct sr_purge_plan plan,
                 struct sr_err *err);

#endif
