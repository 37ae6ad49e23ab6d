/* SPDX-License-Identifier: Apache-2.0
 *
 * The archive secret, which seals and signs backups (decision 0018). A member that makes backups
 * draws it. After a member was removed, the leader draws a new one, because that member's disk has
 * the old one (decision 0041).
 */
#ifndef SR_NODE_CLUSTER_BACKUP_SECRET_H
#define SR_NODE_CLUSTER_BACKUP_SECRET_H

#include "node/cluster/controller.h"

/* All zeros at first. */
struct sr_backup_secret_task {
    uint64_t retry_after_ms;   /* no proposal before */
    uint64_t missing_since_ms; /* when this node first found no catalogue */
    uint64_t checked_epoch;    /* the secret is good for the cluster record of this epoch */
};

/* One round. It may block for as long as env.offsite does. */
void sr_backup_secret_tick(struct sr_backup_secret_task *state,
                           const struct sr_controller_options *options, bool is_leader,
                           const Strongroom__Membership *membership);

#endif
