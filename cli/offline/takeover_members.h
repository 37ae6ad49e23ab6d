/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which nodes may join the cluster that a restore or a recovery creates (decision 0500).
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_MEMBERS_H
#define SR_CLI_OFFLINE_TAKEOVER_MEMBERS_H

#include "cli/util/consent.h"
#include "node/config/config.h"

/* The members that the source shows (storage/state/cluster/expected_members.h). Borrowed. */
struct old_members {
    Strongroom__MemberInfo *const *list;
    size_t count; /* 0: they are unknown */
};

/* Makes cluster.members of @config the nodes of the new cluster, prints them, and adds to @losses
 * where they may differ from @old by mistake. It may be repeated. A rehearsal must not call it,
 * because @old are the production nodes. SR_INVALID: @config has cluster.join, and @old is
 * unknown. */
int takeover_plan_members(struct sr_config *config, struct old_members old, struct losses *losses,
                          struct sr_err *err);

#endif
