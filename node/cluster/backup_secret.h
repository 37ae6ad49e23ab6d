/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates and rotates the backup secret, which encrypts and signs backups (decision 0018). A member
 * that has backups configured generates it, or else the leader, if it must sign evidence. After a
 * member is removed, the leader rotates it, because the old secret is on that member's disk
 * (decision 0041).
 */
#ifndef SR_NODE_CLUSTER_BACKUP_SECRET_H
#define SR_NODE_CLUSTER_BACKUP_SECRET_H

#include "node/cluster/controller.h"

/* Initialize to zero. */
struct sr_backup_secret_task {
    uint64_t retry_after_ms;   /* earliest time of the next proposal */
    uint64_t missing_since_ms; /* when this node first found no catalog */
    uint64_t key_id;           /* the first bytes of the public key, */
    uint64_t key_index;        /* and an entry at or after the one that introduced it */
    uint64_t checked_epoch;    /* membership epoch for which no rotation is needed */
};

/* Runs one round. May block for as long as env.backup does. */
void sr_backup_secret_tick(struct sr_backup_secret_task *state,
                           const struct sr_controller_options *options, bool is_leader,
                           const Strongroom__Membership *membership);

#endif
