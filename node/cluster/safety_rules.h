/* SPDX-License-Identifier: Apache-2.0
 *
 * Two things must not happen to a cluster by accident: it must not lose its majority, and it must
 * still survive the loss of a zone. These rules refuse a change that would do so. Pure functions
 * for any thread.
 *
 *   remove   refused if those who stay would have no healthy majority. Also refused if the cluster
 *            could then lose fewer zones than before, and fewer than the minimum.
 *   drain    (and every planned stop) refused if no healthy majority would stay. Also refused if
 *            the cluster needs the rest of that zone: with the whole zone gone, it must still be
 *            able to lose the minimum of zones less one. So one zone at a time can be worked on.
 *   move     (to another address) as drain: if the member is not there, the others lose it.
 *   promote, refused if the minimum of zones would get out of reach, and another zone would have
 *   add      kept it in reach. A cluster that grows from three to five voters passes through four.
 *            But the fourth and the fifth must not both go to a zone that has one already.
 *
 * If a cluster could not lose the minimum of zones even with everybody healthy, less is demanded.
 * If the healthy majority is lost already, a removal is allowed.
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

/* The rule that refuses a change. */
enum sr_rule { SR_RULE_NONE, SR_RULE_QUORUM, SR_RULE_ZONES };

/* Judge @action on @target. @target is the id of one of @members. For an addition it is a new id,
 * and the new member is in @target_zone. @zone_tolerance says how many zones the cluster must be
 * able to lose, at least 1. If a rule refuses, @ret_text has one sentence: what would happen, and
 * what would make it safe. */
enum sr_rule sr_rules_validate(const struct sr_zone_member *members, size_t count,
                               enum sr_rule_action action, uint64_t target, const char *target_zone,
                               int zone_tolerance, char ret_text[SR_RULE_TEXT_MAX]);

const char *sr_rule_name(enum sr_rule rule);                 /* "quorum", "zones" */
const char *sr_rule_action_name(enum sr_rule_action action); /* "remove" and so on */

#endif
