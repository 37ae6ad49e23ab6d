/* SPDX-License-Identifier: Apache-2.0
 *
 * Evaluates the statuses of the members that decide on a promotion (decision 0138). The command
 * chooses its steps with these rules, and the nodes check the steps with them. All are pure.
 */
#ifndef SR_NODE_FAILOVER_QUORUM_H
#define SR_NODE_FAILOVER_QUORUM_H

#include "node/failover/statement.h"
#include "proto/limits.h"

/* The statuses of distinct members of one cluster; borrowed. */
struct sr_statuses {
    const sr_failover_status *of[SR_MEMBERS_MAX];
    size_t count;
};

/* Returns the status of the member @id, or NULL. */
const sr_failover_status *sr_statuses_find(const struct sr_statuses *statuses, uint64_t id);

bool sr_region_has_voters(const Strongroom__Membership *membership, const char *region);
/* Whether the member @id decides on a promotion of @region. The standbys of all regions do, unless
 * @region has the voters, which then decide alone. */
bool sr_is_acceptor(const Strongroom__Membership *membership, const char *region, uint64_t id);
/* Counts those members, except any that have never started and are not in @responding. */
size_t sr_count_acceptors(const Strongroom__Membership *membership, const char *region,
                          const struct sr_statuses *responding);

/* These return the members that have stored, or also accepted, @decision in @round. */
struct sr_statuses sr_statuses_proposing(const struct sr_statuses *statuses, uint64_t round,
                                         const Strongroom__Promotion *decision);
struct sr_statuses sr_statuses_accepting(const struct sr_statuses *statuses, uint64_t round,
                                         const Strongroom__Promotion *decision);
/* Returns what was accepted in the latest round. A majority may have accepted it, so no other
 * promotion may be decided. NULL: nothing, or a cancellation. */
const Strongroom__Promotion *sr_latest_accepted(const struct sr_statuses *statuses);

/* Returns a member that has read a heartbeat which shows life after the last contact of any of
 * @statuses with a leader, or NULL. The cluster that they have decided on does not count. */
const sr_failover_status *sr_find_recent_heartbeat(const struct sr_statuses *statuses);

/* Returns the most advanced of @voters, which is not empty; among equals, the first. */
const sr_failover_status *sr_choose_source(const struct sr_statuses *voters);
/* Sets the fields of @decision that follow from the position of its @source. */
void sr_decision_set_source(Strongroom__Promotion *decision, const sr_failover_status *source);
/* Whether the voters of @decision are distinct members of @statuses, and it continues the log of
 * the most advanced one. */
bool sr_decision_fits(const Strongroom__Promotion *decision, const struct sr_statuses *statuses);

#endif
