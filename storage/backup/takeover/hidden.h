/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds backups and announcements that a takeover would miss because they are behind delete markers
 * (decision 0215).
 *
 * Object lock protects a version, not its name. A plain DELETE adds a delete marker, after which no
 * listing or download shows the object. The target then looks as if the cluster had been lost
 * earlier, before a hold was placed or a user was deleted.
 *
 * The cluster's own deletions remove every version, and leave no marker. A lifecycle rule leaves
 * markers, but on the oldest backups, so only later ones count.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_HIDDEN_H
#define SR_STORAGE_BACKUP_TAKEOVER_HIDDEN_H

#include "proto/generation.h"
#include "storage/target/target.h"

/* The newest backups of a cluster at a target that the caller knows to be genuine. The names at the
 * target cannot stand in for this, because an attacker can also store a higher name. */
struct sr_known_backups {
    uint64_t cluster_id;
    uint64_t last_full; /* the highest sequence of each kind; 0: there is none */
    uint64_t last_incremental;
    int64_t revision; /* the highest of either kind; 0: unknown */
};

/* Looks for a manifest that is later than @known, and is behind a delete marker. SR_EXISTS: there
 * is one, and @err has its name and the remedy. Other errors are those of sr_target_list_hidden.
 * Blocks. */
int sr_hidden_find_backup(struct sr_target *target, const struct sr_known_backups *known,
                          struct sr_err *err);

/* Likewise for the announcement of a higher generation than @own. Raises @number, which may be
 * NULL, to the highest that is hidden. */
int sr_hidden_find_announcement(struct sr_target *target, const Strongroom__Generation *own,
                                uint64_t *number, struct sr_err *err);

/* Whether a listing of delete markers has failed with @status because the credentials or the server
 * do not allow it. That is no loss, or every takeover at such a target would have one. */
static inline bool sr_hidden_is_unsupported(int status)
{
    return status == SR_REJECTED || status == SR_FORMAT || status == SR_NOT_FOUND;
}

#endif
