/* SPDX-License-Identifier: Apache-2.0
 *
 * The scope of a purge is fixed at its request, but its versions stay readable until it is carried
 * out. A value that is written again meanwhile is outside the scope, and would survive the purge.
 * So listings and compares need to know what a pending purge covers.
 */
#include "storage/state/pending/pending_purge.h"

#include "proto/message.h"
#include "proto/pending_action.h"

/* The gaps exclude what other clusters have written. The time excludes what the same cluster has
 * written with reused revisions, after its disks were rolled back. */
bool sr_purge_scope_covers(const Strongroom__V1__PurgeScope *scope,
                           const struct sr_version *version)
{
    int64_t revision = version->mod_revision;
    for (size_t i = 0; i < scope->n_gaps; i++) {
        /* Both ends belong to the purging cluster's history: it had reached `after`, and continued
         * at `until`. */
        if (revision > scope->gaps[i]->after && revision < scope->gaps[i]->until) {
            return false;
        }
    }
    /* The revision 0 stands for a version that was not found. The scope's own revision is that of
     * the kept version, and is excluded. Its time is included, because earlier versions can have
     * the same commit time. */
    return revision > 0 && revision < scope->revision && version->time_ms <= scope->time_ms;
}

bool sr_pending_purge_covers(const Strongroom__V1__PolicyState *policy, struct sr_bytes key,
                             const struct sr_version *version)
{
    for (size_t i = 0; policy != NULL && i < policy->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = policy->pending[i];
        if (action->kind_case == SR_ACTION_KIND(PURGE) &&
            sr_bytes_equal(sr_bytes_from(action->purge->key), key) &&
            sr_purge_scope_covers(action->purge->scope, version)) {
            return true;
        }
    }
    return false;
}
