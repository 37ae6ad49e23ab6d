/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries out a purge, which removes the old versions of one record although its history is
 * retained. It finds the first version to keep, and writes a marker with that bound. Readers omit
 * the earlier values from then on, and each node's flush thread removes them.
 *
 * A takeover (a restore, a recovery, or a promotion) must repeat the purge, or the versions would
 * return. But its history may end earlier, or have other versions. So a purge has a scope, which
 * covers the same versions in any history. The scope lists the gaps of the original history, which
 * are the revisions that earlier takeovers have skipped.
 *
 * Two histories never join again after they have diverged. So the covered versions are always the
 * oldest of their record, and bisection finds their end.
 */
#include "storage/state/history/purge.h"

#include "storage/state/kv/revision.h"

/* ---- Scopes ---- */

void sr_purge_scope_init(struct sr_purge_scope *ret, const struct sr_store *store,
                         const struct sr_version *kept)
{
    const struct sr_gap *gaps = store->apply.timeline.gaps;
    strongroom__v1__purge_scope__init(&ret->message);
    ret->message.revision = kept->mod_revision;
    ret->message.time_ms = kept->time_ms;
    ret->message.gaps = ret->list;
    /* Unused gaps are zeroed, and come last. */
    for (size_t i = 0; i < SR_GAPS_MAX && gaps[i].until > 0; i++) {
        strongroom__v1__revision_gap__init(&ret->gaps[i]);
        ret->gaps[i].after = gaps[i].after;
        ret->gaps[i].until = gaps[i].until;
        ret->list[ret->message.n_gaps++] = &ret->gaps[i];
    }
}

/* Whether a takeover has skipped the revision of the first kept version, which is why this reads
 * the gaps of @store, and not those of @scope. The write that replaced the purged versions is then
 * lost, so a purge that is not yet decided is rejected as outdated. */
bool sr_purge_scope_is_lost(const Strongroom__V1__PurgeScope *scope, const struct sr_store *store)
{
    const struct sr_gap *gaps = store->apply.timeline.gaps;
    bool is_lost = false;
    for (size_t i = 0; i < SR_GAPS_MAX && gaps[i].until > 0; i++) {
        is_lost = is_lost || (scope->revision > gaps[i].after && scope->revision < gaps[i].until);
    }
    return is_lost;
}

/* ---- Versions ---- */

/* Finds a version, even a deletion or a hidden one. Members remove compacted versions at different
 * times, so those count as missing, or the members' plans would differ. SR_NOT_FOUND, without @err:
 * there is none. */
static int find_retained(struct sr_view *view, struct sr_bytes key, int64_t revision,
                         struct sr_version *ret, struct sr_err *err)
{
    SR_TRY(sr_view_get_any(view, key, revision, ret, err));
    /* A member that has removed a purged value finds the deletion before it instead. So that must
     * count as missing too. */
    int64_t bound = ret->mod_revision;
    SR_TRY(sr_view_purge_bound(view, key, &bound, err));
    return bound > ret->mod_revision ? SR_NOT_FOUND : sr_view_check_retained(view, key, ret, err);
}

int sr_purge_find_version(struct sr_view *view, struct sr_bytes key, int64_t revision,
                          struct sr_version *ret, struct sr_err *err)
{
    int status = find_retained(view, key, revision, ret, err);
    if (status == SR_NOT_FOUND) {
        *ret = (struct sr_version){0};
        return SR_OK;
    }
    return status;
}

/* Planning is separate from sr_purge_run, because apply cannot undo a change. A takeover skips the
 * purge unless has_versions is set. */
int sr_purge_plan(struct sr_view *view, struct sr_bytes key,
                  const Strongroom__V1__PurgeScope *scope, struct sr_purge_plan *ret,
                  struct sr_err *err)
{
    struct sr_version version;
    SR_TRY(sr_purge_find_version(view, key, INT64_MAX, &version, err));
    bool is_covered = sr_purge_scope_covers(scope, &version);
    /* There is no version to keep. If even the current value is covered, this history lacks the
     * write that replaced it. Compaction never removes a current value, so the record is deleted,
     * unless it already is. The bound INT64_MAX covers all versions before the marker, and not
     * later writes. */
    if (is_covered || version.mod_revision == 0) {
        *ret = (struct sr_purge_plan){.bound = INT64_MAX,
                                      .deletes = is_covered && !version.tombstone,
                                      .has_versions = is_covered};
        return SR_OK;
    }
    /* All versions up to @low are covered, and the one at the bound is not. In the end, @low is
     * just below the bound and has been probed, so has_versions cannot miss a covered version. */
    *ret = (struct sr_purge_plan){.bound = version.mod_revision};
    for (int64_t low = 0; low + 1 < ret->bound;) {
        int64_t middle = low + (ret->bound - low) / 2;
        SR_TRY(sr_purge_find_version(view, key, middle, &version, err));
        /* Without a version up to here, the first one to keep must be later too. */
        if (version.mod_revision == 0 || sr_purge_scope_covers(scope, &version)) {
            ret->has_versions |= version.mod_revision != 0;
            low = middle;
        } else {
            ret->bound = version.mod_revision;
        }
    }
    return SR_OK;
}

int sr_purge_run(struct sr_change *change, struct sr_bytes key, struct sr_purge_plan plan,
                 struct sr_err *err)
{
    if (plan.deletes) {
        SR_TRY(sr_change_delete_keys(change, &key, 1, err));
    }
    sr_change_mark(change, SR_MARKER_PURGE, key, plan.bound);
    return sr_change_end(change, err);
}
