/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds backups and announcements that a takeover would miss because they are behind delete markers
 * in a versioned bucket (decision 0215). A takeover replaces a cluster by one of a higher
 * generation, and an announcement is the object that shows such a generation. A finding is reported
 * as a possible loss of data: the operator must remove the markers, or accept the loss. Hidden
 * objects are never read, because some of their versions may be forged.
 *
 * Object lock protects a version, not its name. A plain DELETE adds a delete marker, after which no
 * listing or download shows the object. The target then looks as if the cluster had been lost
 * earlier, before a hold was placed or a user was deleted.
 *
 * The cluster's own deletions remove every version, and leave no marker. A lifecycle rule leaves
 * markers, but on the oldest backups, so only later ones count.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_DELETE_MARKERS_H
#define SR_STORAGE_BACKUP_TAKEOVER_DELETE_MARKERS_H

#include "proto/generation.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/target/target.h"

/* The newest backups of a cluster at a target that the caller knows to be genuine. The names at the
 * target cannot stand in for this, because an attacker can also store a higher name. */
struct sr_known_backups {
    uint64_t cluster_id;
    /* The highest sequence numbers; 0: there is none. Each kind of backup is numbered separately,
     * and its search starts after this number. */
    uint64_t last_full;
    uint64_t last_incremental;
    /* The highest revision of either kind; 0: unknown. A hidden backup below it is not later. If
     * all backups of one kind have expired, only this shows that their markers are harmless. An
     * equal revision counts as later, because changes of access add no revision. */
    int64_t revision;
};

/* Looks for a manifest that is later than @known, and is behind a delete marker. SR_EXISTS: there
 * is one, and @err has its name and the remedy. Other errors are those of sr_target_list_hidden.
 * Only manifests count, because an archive without one is not a complete backup. The call
 * blocks. */
int sr_delete_markers_find_backup(struct sr_target *target, const struct sr_known_backups *known,
                                  struct sr_err *err);

/* Likewise for the announcement of a higher generation than @own. Raises @number
 * to the highest that is hidden. With a lower number, the new cluster would stop as soon as
 * that announcement is visible again. The names are not authenticated, so one whose number is
 * implausibly far ahead is ignored. */
int sr_delete_markers_find_announcement(struct sr_target *target, const Strongroom__Generation *own,
                                        uint64_t *number, struct sr_err *err);

/* Calls @each with every generation of the store @store_id that its listing @announced may omit,
 * because forged names have displaced it, or a delete marker hides it. A takeover lists both as
 * losses, and relies on the new cluster's survey to find those clusters with this function. @each
 * must not call the target. Fails with the target's error, unless the search is unsupported. */
int sr_delete_markers_each_omitted(struct sr_target *target, uint64_t store_id,
                                   const struct sr_announced *announced, sr_generation_cb each,
                                   void *arg, struct sr_err *err);

/* Whether a listing of delete markers has failed with @status because the target does not offer it:
 * the credentials lack the permission (SR_REJECTED), the response is no valid listing (SR_FORMAT),
 * or the server reports nothing at that address (SR_NOT_FOUND). That is no loss, or every takeover
 * at such a target would have one. That would teach operators to accept losses unread, so the
 * caller only warns. Hidden backups then go unnoticed. */
static inline bool sr_delete_markers_are_unsupported(int status)
{
    return status == SR_REJECTED || status == SR_FORMAT || status == SR_NOT_FOUND;
}

#endif
