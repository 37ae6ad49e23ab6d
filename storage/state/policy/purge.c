/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the first version that a purge keeps, and compacts the record to it.
 *
 * Two histories never join again after they have diverged. So the covered versions are always the
 * oldest of their record, and bisection finds their end.
 */
#include "storage/state/policy/purge.h"

/* ---- Scopes ---- */

void sr_purge_scope_init(struct sr_purge_scope *ret, const struct sr_store *store,
                         const struct sr_version *kept)
{
    const struct sr_gap *gaps = store->apply.timeline.gaps;
    strongroom__v1__purge_scope__init(&ret->message);
    ret->message.revision = kept->mod_revision;
    ret->message.time_ms = kept->time_ms;
    ret->message.gaps = ret->list;
    for (size_t i = 0; i < SR_GAPS_MAX && gaps[i].until > 0; i++) {
        strongroom__v1__revision_gap__init(&ret->gaps[i]);
        ret->gaps[i].after = gaps[i].after;
        ret->gaps[i].until = gaps[i].until;
        ret->list[ret->message.n_gaps++] = &ret->gaps[i];
    }
}

bool sr_purge_scope_is_valid(const Strongroom__V1__PurgeScope *scope)
{
    return scope != NULL && scope->n_gaps <= SR_GAPS_MAX;
}

/* The gaps exclude what other clusters have written. The time excludes what the same cluster has
 * written with reused revisions, after its disks were rolled back. */
bool sr_purge_scope_covers(const Strongroom__V1__PurgeScope *scope,
                           const struct sr_version *version)
{
    int64_t revision = version->mod_revision;
    for (size_t i = 0; i < scope->n_gaps; i++) {
        if (revision > scope->gaps[i]->after && revision < scope->gaps[i]->until) {
            return false;
        }
    }
    return revision > 0 && revision < scope->revision && version->time_ms <= scope->time_ms;
}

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

/* SR_NOT_FOUND, without @err: there is none. */
static int find_retained(struct sr_view *view, struct sr_bytes key, int64_t revision,
                         struct sr_version *ret, struct sr_err *err)
{
    SR_TRY(sr_view_get_any(view, key, revision, ret, err));
    return sr_view_check_retained(view, key, ret, err);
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

int sr_purge_plan(struct sr_view *view, struct sr_bytes key,
                  const Strongroom__V1__PurgeScope *scope, struct sr_purge_plan *ret,
                  struct sr_err *err)
{
    struct sr_version version;
    SR_TRY(sr_purge_find_version(view, key, INT64_MAX, &version, err));
    bool is_covered = sr_purge_scope_covers(scope, &version);
    if (is_covered || version.mod_revision == 0) {
        *ret = (struct sr_purge_plan){.bound = INT64_MAX,
                                      .deletes = is_covered && !version.tombstone,
                                      .has_versions = is_covered};
        return SR_OK;
    }
    /* All versions up to @low are covered, and the one at the bound is not. */
    *ret = (struct sr_purge_plan){.bound = version.mod_revision};
    for (int64_t low = 0; low + 1 < ret->bound;) {
        int64_t middle = low + (ret->bound - low) / 2;
        SR_TRY(sr_purge_find_version(view, key, middle, &version, err));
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
    sr_change_purge(change, SR_PURGE_KEY, key, plan.bound);
    SR_TRY(sr_change_end(change, err));
    /* Otherwise, a Range or a Watch at an earlier revision would still return the versions. */
    return sr_compact(change->store, change->hash, sr_change_revision(change), err);
}
