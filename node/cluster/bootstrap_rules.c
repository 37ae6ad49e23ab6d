/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the bootstrap rules. A data directory never becomes empty again under the same
 * incarnation. So two equal rounds prove that all initial members were empty at the same time. One
 * round would not: a member could be wiped after the members probed before it had formed a cluster.
 */
#include "node/cluster/bootstrap_rules.h"

#include <string.h>

#include "base/check.h"

void sr_bootstrap_saw_cluster(struct sr_bootstrap_rules *rules, uint64_t cluster_id)
{
    if (rules->state.cluster_id == 0) {
        rules->state.cluster_id = cluster_id;
    }
}

/* Completes the bootstrap if the cluster that this node has seen was created from @incarnations,
 * and they include this data directory. */
static void complete_if_included(struct sr_bootstrap_rules *rules, const uint64_t *incarnations,
                                 size_t count)
{
    struct sr_incarnations initial = {.count = count};
    if (count != rules->member_count || incarnations[rules->self] != rules->state.incarnation) {
        return;
    }
    memcpy(initial.values, incarnations, count * sizeof(initial.values[0]));
    uint64_t cluster_id = sr_bootstrap_cluster_id(rules->config_id, &initial);
    sr_bootstrap_saw_cluster(rules, cluster_id);
    if (rules->state.cluster_id == cluster_id) {
        rules->state.initial = initial;
    }
}

const char *sr_bootstrap_saw_member(struct sr_bootstrap_rules *rules, size_t member,
                                    const Strongroom__Hello *response)
{
    sr_check(member < rules->member_count && member != rules->self);
    if (response->cluster_id != 0) {
        sr_bootstrap_saw_cluster(rules, response->cluster_id);
        complete_if_included(rules, response->initial_incarnations,
                             response->n_initial_incarnations);
        return "it knows an existing cluster";
    }
    if (response->config_id != rules->config_id) {
        return "its cluster.name or the names or roles in its cluster.members differ from this "
               "node's";
    }
    if (response->policy_id != rules->policy_id) {
        return "its cluster.initial_policy differs from this node's";
    }
    rules->round[member] = response->incarnation;
    return response->incarnation == 0 ? "it may not bootstrap yet; see its log" : NULL;
}

void sr_bootstrap_end_round(struct sr_bootstrap_rules *rules)
{
    bool is_stable = rules->state.cluster_id == 0;
    for (size_t i = 0; i < rules->member_count; i++) {
        is_stable = is_stable && (i == rules->self ||
                                  (rules->round[i] != 0 && rules->round[i] == rules->previous[i]));
    }
    if (is_stable) {
        rules->round[rules->self] = rules->state.incarnation;
        complete_if_included(rules, rules->round, rules->member_count);
    }
    memcpy(rules->previous, rules->round, sizeof(rules->previous));
    memset(rules->round, 0, sizeof(rules->round));
}
