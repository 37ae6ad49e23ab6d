/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the controller on its own thread: once a second, and whenever the leader or a system record
 * changes.
 */
#ifndef SR_NODE_CLUSTER_CONTROLLER_LOOP_H
#define SR_NODE_CLUSTER_CONTROLLER_LOOP_H

#include "node/cluster/controller.h"
#include "node/config/config.h"
#include "node/consensus/proposer.h"

struct sr_controller_loop;

struct sr_controller_loop_options {
    const struct sr_config *config; /* all pointers here must outlive the loop */
    uint64_t self;
    uint64_t incarnation; /* of the data directory */
    struct sr_store *store;
    const struct sr_raftlog *log;
    struct sr_consensus *consensus;
    struct sr_proposer *proposer;
    /* See struct sr_api_env. NULL: progress is unavailable. */
    size_t (*progress)(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms);
    /* Whether every witness has the log @index (node/backup/witnesses.h). Does not block. */
    bool (*is_witnessed)(void *arg, uint64_t index);
    /* Called regularly and after changes, so that the node can follow a new policy. May block. */
    void (*follow_policy)(void *arg);
    /* Likewise, for sr_repair_report_skips and sr_repair_register_key. Returns the result of the
     * former. */
    bool (*prepare_repairs)(void *arg);
    void *arg;
};

struct sr_controller_loop *
sr_controller_loop_start(const struct sr_controller_loop_options *options);
/* Stops the controller's thread. Call after sr_proposer_stop, and before consensus stops. Accepts
 * NULL. */
void sr_controller_loop_stop(struct sr_controller_loop *loop);
const struct sr_controller *sr_controller_loop_controller(const struct sr_controller_loop *loop);

/* Wakes the controller, which then uses @config. That must outlive the loop. Any thread. */
void sr_controller_loop_configure(struct sr_controller_loop *loop, const struct sr_config *config);

#endif
