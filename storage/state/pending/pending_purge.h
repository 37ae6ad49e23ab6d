/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which versions a requested purge covers (storage/state/history/purge.h). Any thread.
 */
#ifndef SR_STORAGE_STATE_PENDING_PENDING_PURGE_H
#define SR_STORAGE_STATE_PENDING_PENDING_PURGE_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/mvcc.h"

/* Whether the purge removes @version, which is one of its record. A zeroed version is not covered,
 * so any result of sr_purge_find_version can be passed. Pure. */
bool sr_purge_scope_covers(const Strongroom__V1__PurgeScope *scope,
                           const struct sr_version *version);
/* Whether a pending purge of @policy, which may be NULL, covers @version of @key. That includes a
 * purge that is decided, but not yet carried out. Pure. */
bool sr_pending_purge_covers(const Strongroom__V1__PolicyState *policy, struct sr_bytes key,
                             const struct sr_version *version);

#endif
