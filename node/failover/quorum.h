/* SPDX-License-Identifier: Apache-2.0
 *
 * Evaluates the statuses of the members that decide on a promotion (decision 0138).
 *
 * These members, the acceptors, run single-decree Paxos. In a numbered round, each first stores a
 * proposal and then accepts it. The resulting decision names the voters of the new cluster, and the
 * first of them is the source, whose log it continues. A NULL decision is a cancellation.
 *
 * The command chooses its steps with these rules, and the nodes check the steps with them. Each
 * node uses its own membership, so one that has missed a change can count differently. All
 * functions are pure, and none verifies a signature.
 */
#ifndef SR_NODE_FAILOVER_QUORUM_H
#define SR_NODE_FAILOVER_QUORUM_H

#include "node/failover/statement.h"
#include "proto/limits.h"

/* The statuses of distinct members of one cluster; borrowed. A member that was listed twice would
 * count twice toward a majority. */
struct sr_statuses {
    const sr_failover_status *of[SR_MEMBERS_MAX];
    size_t count;
};

/* Returns the status of the member @id, or NULL. */
const sr_failover_status *sr_statuses_find(const struct sr_statuses *statuses, uint64_t id);

/* Whether a voter is in @region. Such a region can be promoted too, as when a promoted cluster has
 * lost its source. But it may still elect a leader by itself, which loses no write, so the command
 * first waits for that. */
bool sr_region_has_voters(const Strongroom__Membership *membership, const char *region);
/* Whether the member @id decides on a promotion of @region. The standbys of all regions do, so that
 * two regions cannot each be promoted. If @region has the voters, those decide alone, as they do in
 * its elections. They share no majority with the standbys, so this rule does not exclude a
 * promotion of another region. */
bool sr_is_acceptor(const Strongroom__Membership *membership, const char *region, uint64_t id);
/* Counts those members, except any that are not known to have ever started and are not in
 * @responding. Those would only make a majority harder to reach. One that responds must count,
 * because its status counts toward the majority. If an omitted member has started after all,
 * partitioned groups can disagree on who the standbys are, and each promote a successor. Decision
 * 0138 accepts that risk. */
size_t sr_count_acceptors(const Strongroom__Membership *membership, const char *region,
                          const struct sr_statuses *responding);

/* These return the members that have stored, or also accepted, @decision in @round. A node needs a
 * majority of the first kind to accept the decision, because those members reveal what earlier
 * rounds have accepted. It needs a majority of the second kind to carry it out, because every later
 * majority then learns of it. If the operator declares the others gone, one member replaces each
 * majority, and these guarantees rest on that declaration. */
struct sr_statuses sr_statuses_proposing(const struct sr_statuses *statuses, uint64_t round,
                                         const Strongroom__Promotion *decision);
struct sr_statuses sr_statuses_accepting(const struct sr_statuses *statuses, uint64_t round,
                                         const Strongroom__Promotion *decision);
/* Returns what was accepted in the latest round. A majority may have accepted it, so no other
 * promotion may be decided. NULL: nothing, or a cancellation. */
const Strongroom__Promotion *sr_latest_accepted(const struct sr_statuses *statuses);

/* Returns a member that has read a recent heartbeat at a backup target, or NULL. The heartbeat must
 * be later than the last contact of any of @statuses with a leader, which shows that a cluster runs
 * and only the link is lost. The cluster that they have decided on does not count. Its heartbeats
 * would otherwise keep a rerun of the command from finishing that promotion. */
const sr_failover_status *sr_find_recent_heartbeat(const struct sr_statuses *statuses);

/* Returns the most up-to-date of those @voters whose log is known to have every entry that the
 * others have applied, because applying cannot be undone. Among equals, it is the first. @voters
 * must not be empty. */
const sr_failover_status *sr_choose_source(const struct sr_statuses *voters);
/* Sets the fields of @decision that follow from the position of its @source. They record where the
 * old log ends, and how much of it is known to be committed, from which each other member
 * determines whether it can follow. They also give the new cluster a higher term and generation. */
void sr_decision_set_source(Strongroom__Promotion *decision, const sr_failover_status *source);
/* Whether the voters of @decision are distinct members of @statuses, and it continues the log of
 * the one that sr_choose_source returns, at its current position. A decision from before that log
 * has grown does not fit. @decision must have a voter, as sr_promotion_is_valid ensures, or this
 * aborts. */
bool sr_decision_fits(const Strongroom__Promotion *decision, const struct sr_statuses *statuses);

#endif
