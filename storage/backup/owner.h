/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which cluster owns a backup target (decision 0135). Only the owner writes there, and it
 * refreshes the owner object as a heartbeat. A cluster takes a target
 *
 *   at once                    if it has no owner, or an operator has forced that
 *   once the owner is silent   if an operator has adopted the owner; or if the cluster descends
 *                              from the owner, has never seen it alive, and has never lost the
 * target
 *
 * Nothing here reads a clock or starts a thread. Functions that take a target block.
 */
#ifndef SR_STORAGE_BACKUP_OWNER_H
#define SR_STORAGE_BACKUP_OWNER_H

#include "storage/backup/owner_object.h"

/* How often each member should call sr_owner_step within its timeout. */
#define SR_OWNER_STEPS 6

/* A member and its applied state. Everything is borrowed. */
struct sr_owner_self {
    uint64_t cluster_id;
    const char *cluster_name;
    const char *member_name;
    const char *target; /* its name in the catalog */
    const Strongroom__Membership *membership;
    const Strongroom__BackupCatalog *catalog;
    const struct sr_backup_secret
        *secret;         /* NULL: it only reads, as it is no voter with a leader */
    bool is_forced;      /* the cluster comes from a promotion that was forced and approved */
    uint32_t timeout_ms; /* after so long without a heartbeat, this cluster counts as silent */
    uint64_t wall_ms;
    uint64_t monotonic_ms;
};

/* What a member has seen at one target since it started. Zero it first. */
struct sr_owner_watch {
    struct sr_owner_version seen;
    uint64_t read_ms;   /* monotonic */
    uint64_t silent_ms; /* for how long the target was readable and the version unchanged */
    bool was_live;      /* this owner has sent a heartbeat meanwhile */
};

enum sr_owner_state {
    SR_OWNER_NONE,
    SR_OWNER_SELF,
    SR_OWNER_TAKEN, /* by this cluster, in this step */
    SR_OWNER_OTHER,
    SR_OWNER_LIVE /* another cluster, which has sent a heartbeat since the last step, or cannot */
};

/* Reads the owner object into @ret_owner, which the caller always closes. Then refreshes it or
 * takes the target, if that is due. A rehearsal only reads. SR_CRYPTO, or the target's error. */
int sr_owner_step(struct sr_target *target, const struct sr_owner_self *self,
                  struct sr_owner_watch *watch, struct sr_owner *ret_owner,
                  enum sr_owner_state *ret_state, struct sr_err *err);

/* Whether @owner was promoted from the cluster of @self, and proves it with a key that only current
 * members have, or claims to replace it. The member must then verify owner->lineage, and stop.
 * Needs no secret and no times. */
bool sr_owner_fences(const struct sr_owner *owner, const struct sr_owner_self *self);

/* For a promotion, which cannot wait: whether @owner's heartbeat has not timed out at @now_ms, and
 * is clearly newer than @contact_ms, the standbys' last contact with a leader. Both are wall times.
 */
bool sr_owner_is_live(const struct sr_owner *owner, uint64_t contact_ms, uint64_t now_ms);

/* SR_EXISTS: a cluster other than @cluster_id owns @target; the error names it. Other errors are
 * the target's. */
int sr_owner_check(struct sr_target *target, uint64_t cluster_id, struct sr_err *err);
/* Makes that check precede each upload and deletion at @target and at @keys, its separate location
 * for subject keys (NULL: none). The owner object is stored with the keys, where nothing is locked.
 * One thread must use both. */
void sr_owner_guard(struct sr_target *target, struct sr_target *keys, uint64_t cluster_id);

#endif
