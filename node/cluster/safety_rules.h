/* SPDX-License-Identifier: Apache-2.0
 *
 * Rejects changes that would cost the cluster its quorum or its zone failure tolerance, the number
 * of zones that it must be able to lose. Pure functions for any thread.
 *
 *   remove   rejected if the remaining members would have no healthy quorum, or if the cluster
 *            could then lose fewer zones than before, and fewer than the tolerance.
 *   drain    (and every planned stop) rejected if no healthy quorum would remain, or if the
 *            cluster needs the rest of that zone: without the entire zone, it must still be able
 *            to lose one zone less than the tolerance. This allows work on one zone at a time.
 *   move     (to another address) as drain: if the address is wrong, the member is unreachable.
 *   promote, rejected if the tolerance would become unreachable, but would not with another zone.
 *   add      Growing from three to five voters passes through four, but the fourth and the fifth
 *            must not both go to a zone that already has one.
 *
 * If a cluster could not meet the tolerance even with all members healthy, a lower one applies. If
 * the healthy quorum is already lost, a removal is allowed.
 */
#ifndef SR_NODE_CLUSTER_SAFETY_RULES_H
#define SR_NODE_CLUSTER_SAFETY_RULES_H

#include "node/cluster/zones.h"

#define SR_RULE_TEXT_MAX 512

enum sr_rule_action {
    SR_ACTION_REMOVE,
    SR_ACTION_DRAIN,
    SR_ACTION_PROMOTE,
    SR_ACTION_ADD,
    SR_ACTION_MOVE
};

/* The rule that rejects a change. */
enum sr_rule { SR_RULE_NONE, SR_RULE_QUORUM, SR_RULE_ZONES };

/* Validates @action on @target, which is the ID of one of @members or, for an addition, a new ID in
 * @target_zone. @zone_tolerance is the number of zones that the cluster must be able to lose, at
 * least 1. If a rule rejects the change, @ret_text is one sentence with the consequence and what
 * would make the change safe. */
enum sr_rule sr_rules_validate(const struct sr_zone_member *members, size_t count,
                               enum sr_rule_action action, uint64_t target, const char *target_zone,
                               int zone_tolerance, char ret_text[SR_RULE_TEXT_MAX]);

/* Validates a switchover likewise. @before and @after list the same @count members, with the
 * desired voters before and after it. All of the latter must be healthy, and must tolerate as many
 * zone failures as the former could, or else @zone_tolerance. */
enum sr_rule sr_rules_validate_switchover(const struct sr_zone_member *before,
                                          const struct sr_zone_member *after, size_t count,
                                          int zone_tolerance, char ret_text[SR_RULE_TEXT_MAX]);

const char *sr_rule_name(enum sr_rule rule);                 /* "quorum", "zones" */
const char *sr_rule_action_name(enum sr_rule_action action); /* "remove" and so on */

#endif
