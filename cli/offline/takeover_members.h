/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which nodes may join the cluster that a restore or a recovery creates (decision 0500).
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_MEMBERS_H
#define SR_CLI_OFFLINE_TAKEOVER_MEMBERS_H

#include "cli/offline/takeover.h"
#include "node/config/config.h"

/* The members of an old cluster (storage/state/cluster/expected_members.h). Borrowed. */
struct old_members {
    Strongroom__MemberInfo *const *list;
    size_t count; /* 0: they are unknown */
};

/* After the survey of @takeover: makes cluster.members of @config the nodes of the new cluster,
 * prints them, and adds a loss wherever they may differ from the old members by mistake. Those are
 * @of_source, unless the survey has read later backups of a trusted signer. It may be repeated. A
 * rehearsal must not call it, because the old members are the production nodes. SR_INVALID: @config
 * has cluster.join, and the old members are unknown. */
int takeover_plan_members(struct takeover *takeover, const struct takeover_parent *parent,
                          struct old_members of_source, struct sr_config *config,
                          struct sr_err *err);

#endif
