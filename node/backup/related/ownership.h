/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the ownership rules (storage/backup/owner.h) for one target, on a thread of its own, so that
 * no backup or deletion delays a heartbeat. A step blocks.
 */
#ifndef SR_NODE_BACKUP_RELATED_OWNERSHIP_H
#define SR_NODE_BACKUP_RELATED_OWNERSHIP_H

#include "node/backup/context.h"
#include "storage/backup/owner.h"

/* The owner of a target, as last read; zero: none, or unknown. */
struct sr_owner_summary {
    uint64_t cluster_id;
    uint64_t heartbeat_ms; /* this and the next two are as in OwnerObject */
    uint32_t timeout_ms;
    int64_t backed_up_revision;
    char text[SR_OWNER_TEXT_BYTES];
    char failure[SR_ERR_TEXT_MAX]; /* set once every step has failed for a claim timeout */
};

struct sr_ownership {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    struct sr_target *target;
    struct sr_owner_summary owner; /* other threads use sr_ownership_summary */
    struct sr_owner_watch watch;
    bool probed;
    unsigned failures;            /* consecutive failed steps */
    uint64_t due_ms;              /* monotonic */
    uint64_t seen_requests;       /* to adopt the owner, before the last read */
    char logged[SR_ERR_TEXT_MAX]; /* the last problem */
};

/* Opens task->target, which the caller closes, without connecting. Fails as sr_target_open. */
int sr_ownership_open(struct sr_ownership *task, const struct sr_backup_context *context,
                      const struct sr_config_target *config, struct sr_err *err);
/* Does what is due, with or without a leader, and logs its own errors. Returns whether the cluster
 * has just become the owner. */
bool sr_ownership_step(struct sr_ownership *task);
struct sr_owner_summary sr_ownership_summary(const struct sr_ownership *task); /* any thread */

#endif
