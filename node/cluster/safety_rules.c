/* SPDX-License-Identifier: Apache-2.0
 *
 * Evaluates each rule by comparing the member lists before and after the change. To suggest what
 * would make a change safe, the rules are rerun on variants: first with all members healthy, then
 * with an extra voter in each zone.
 */
#include "node/cluster/safety_rules.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "proto/limits.h"

struct cluster {
    struct sr_zone_member members[SR_MEMBERS_MAX + 2];
    size_t count;
};

struct change {
    enum sr_rule_action action;
    struct sr_zone_member target;
    int zone_tolerance;
    struct cluster before;
};

const char *sr_rule_name(enum sr_rule rule)
{
    static const char *const names[] = {"none", "quorum", "zones"};
    return names[rule];
}

const char *sr_rule_action_name(enum sr_rule_action action)
{
    static const char *const names[] = {"remove", "drain", "promote", "add", "move"};
    return names[action];
}

static int survivable(const struct cluster *cluster)
{
    return sr_zones_survivable(cluster->members, cluster->count);
}

static void add_voter(struct cluster *cluster, const char *zone)
{
    sr_check(cluster->count < SR_MEMBERS_MAX + 2);
    cluster->members[cluster->count++] =
        (struct sr_zone_member){.name = "", .zone = zone, .voter = true, .healthy = true};
}

static void remove_member(struct cluster *cluster, uint64_t id)
{
    size_t kept = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].id != id) {
            cluster->members[kept++] = cluster->members[i];
        }
    }
    cluster->count = kept;
}

static struct sr_zone_member *find_member(struct cluster *cluster, uint64_t id)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].id == id) {
            return &cluster->members[i];
        }
    }
    return NULL;
}

/* Returns @cluster after @change. */
static struct cluster apply_change(const struct change *change, struct cluster cluster)
{
    struct sr_zone_member *target = find_member(&cluster, change->target.id);
    switch (change->action) {
    case SR_ACTION_REMOVE:
        remove_member(&cluster, change->target.id);
        break;
    case SR_ACTION_DRAIN:
    case SR_ACTION_MOVE:
        target->healthy = false;
        break;
    case SR_ACTION_PROMOTE:
        target->voter = true;
        break;
    case SR_ACTION_ADD:
        add_voter(&cluster, change->target.zone); /* it is healthy by the time it votes */
        break;
    }
    return cluster;
}

/* ---- The rules ---- */

static bool keeps_quorum(const struct change *change, const struct cluster *cluster)
{
    struct cluster next = apply_change(change, *cluster);
    /* Unhealthy voters may still form a quorum, which a drain would break. */
    return survivable(&next) >= 0 || (survivable(cluster) < 0 && change->action != SR_ACTION_DRAIN);
}

static int required_tolerance(const struct change *change, const struct cluster *cluster)
{
    int best = sr_zones_survivable_at_best(cluster->members, cluster->count);
    return best < change->zone_tolerance ? best : change->zone_tolerance;
}

/* Allows one zone at a time: the other zones must suffice even if all of the target's is down. */
static bool drain_keeps_zones(const struct change *change, struct cluster cluster)
{
    int required = required_tolerance(change, &cluster);
    if (required <= 0) {
        return true;
    }
    for (size_t i = 0; i < cluster.count; i++) {
        if (strcmp(cluster.members[i].zone, change->target.zone) == 0) {
            cluster.members[i].healthy = false;
        }
    }
    return survivable(&cluster) >= required - 1;
}

static size_t count_voters(const struct cluster *cluster)
{
    size_t voters = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        voters += cluster->members[i].voter;
    }
    return voters;
}

/* Returns how many zones @cluster could lose with an extra voter in @zone and all members healthy.
 * If the number of voters is then even, another is added in the zone where it helps most. */
static int best_case_tolerance(const struct cluster *cluster, const char *zone)
{
    struct cluster next = *cluster;
    add_voter(&next, zone);
    int best = sr_zones_survivable_at_best(next.members, next.count);
    for (size_t i = 0; i < next.count && count_voters(&next) % 2 == 0; i++) {
        struct cluster more = next;
        add_voter(&more, next.members[i].zone);
        int with = sr_zones_survivable_at_best(more.members, more.count);
        best = with > best ? with : best;
    }
    return best;
}

/* Returns the zone where an extra voter helps most, preferring the target's zone in a tie. */
static const char *best_zone(const struct change *change, struct cluster cluster)
{
    const char *best = change->target.zone;
    remove_member(&cluster, change->target.id);
    for (size_t i = 0; i < cluster.count; i++) {
        const char *zone = cluster.members[i].zone;
        if (best_case_tolerance(&cluster, zone) > best_case_tolerance(&cluster, best)) {
            best = zone;
        }
    }
    return best;
}

/* A new voter may be in a less useful zone, as long as the required tolerance stays reachable. */
static bool growth_keeps_zones(const struct change *change, struct cluster cluster)
{
    const char *zone = best_zone(change, cluster);
    remove_member(&cluster, change->target.id);
    int tolerance = best_case_tolerance(&cluster, change->target.zone);
    return tolerance >= change->zone_tolerance || tolerance >= best_case_tolerance(&cluster, zone);
}

static bool is_pause(enum sr_rule_action action)
{
    return action == SR_ACTION_DRAIN || action == SR_ACTION_MOVE;
}

static bool is_growth(enum sr_rule_action action)
{
    return action == SR_ACTION_PROMOTE || action == SR_ACTION_ADD;
}

static bool keeps_zones(const struct change *change, const struct cluster *cluster)
{
    if (is_pause(change->action)) {
        return drain_keeps_zones(change, *cluster);
    }
    if (is_growth(change->action)) {
        return growth_keeps_zones(change, *cluster);
    }
    struct cluster next = apply_change(change, *cluster);
    int tolerance = survivable(&next);
    return tolerance >= survivable(cluster) || tolerance >= change->zone_tolerance;
}

/* ---- The error message ---- */

static const char *label(const struct sr_zone_member *member)
{
    return member->name[0] != 0 ? member->name : "the member";
}

/* Lists the unhealthy voters other than the target, as "n2 and n3". False: there are none. */
static bool list_unhealthy(const struct change *change, char *out, size_t size)
{
    size_t used = 0;
    out[0] = 0;
    for (size_t i = 0; i < change->before.count && used < size; i++) {
        const struct sr_zone_member *member = &change->before.members[i];
        if (member->voter && !member->healthy && member->id != change->target.id) {
            used += (size_t)snprintf(out + used, size - used, "%s%s", used == 0 ? "" : " and ",
                                     label(member));
        }
    }
    return out[0] != 0;
}

/* Whether the change would be safe in @cluster instead of the current cluster. */
static bool is_safe(const struct change *change, const struct cluster *cluster)
{
    struct cluster next = apply_change(change, *cluster);
    int required = survivable(&change->before);
    if (change->action == SR_ACTION_DRAIN) {
        return keeps_quorum(change, cluster) && drain_keeps_zones(change, *cluster);
    }
    required = required < change->zone_tolerance ? required : change->zone_tolerance;
    return survivable(&next) >= required;
}

static bool is_safe_with_all_healthy(const struct change *change)
{
    struct cluster cluster = change->before;
    for (size_t i = 0; i < cluster.count; i++) {
        if (cluster.members[i].id != change->target.id) {
            cluster.members[i].healthy = true;
        }
    }
    return keeps_quorum(change, &cluster) && keeps_zones(change, &cluster);
}

/* Finds a zone where an extra voter makes the change safe, trying the target's zone first. "": a
 * zone without members. NULL: there is none. */
static const char *find_safe_zone(const struct change *change)
{
    for (size_t i = 0; i <= change->before.count + 1; i++) {
        const char *zone = i == 0                      ? change->target.zone
                           : i <= change->before.count ? change->before.members[i - 1].zone
                                                       : "\1";
        struct cluster more = change->before;
        if (zone[0] == 0) {
            continue;
        }
        add_voter(&more, zone);
        if (is_safe(change, &more)) {
            return zone[0] == '\1' ? "" : zone;
        }
    }
    return NULL;
}

static void format_hint(const struct change *change, char *out, size_t size)
{
    char names[192];
    const char *zone = NULL;
    if (list_unhealthy(change, names, sizeof(names)) && is_safe_with_all_healthy(change)) {
        (void)snprintf(out, size, "bring %s back first", names);
    } else if (is_growth(change->action)) {
        (void)snprintf(out, size, "put it in zone %s", best_zone(change, change->before));
    } else if ((zone = find_safe_zone(change)) == NULL) {
        (void)snprintf(out, size, "add voters in other zones first");
    } else if (zone[0] == 0) {
        (void)snprintf(out, size, "add a voter in a zone that has none first");
    } else {
        (void)snprintf(out, size, "add a voter in zone %s first", zone);
    }
}

static void describe(const struct change *change, enum sr_rule rule, char *out)
{
    static const char *const verbs[] = {"removing", "draining", "promoting", "adding", "moving"};
    struct cluster next = apply_change(change, change->before);
    char hint[256];
    size_t voters = count_voters(&next);
    size_t healthy = 0;
    for (size_t i = 0; i < next.count; i++) {
        healthy += next.members[i].voter && next.members[i].healthy;
    }
    format_hint(change, hint, sizeof(hint));
    if (rule == SR_RULE_QUORUM) {
        (void)snprintf(out, SR_RULE_TEXT_MAX,
                       "%s %s would leave %zu of %zu voters healthy, which is not a quorum: %s",
                       verbs[change->action], label(&change->target), healthy, voters, hint);
    } else if (is_pause(change->action)) {
        (void)snprintf(out, SR_RULE_TEXT_MAX,
                       "%s %s would leave voters unavailable in zone %s and in another zone at the "
                       "same time: %s",
                       verbs[change->action], label(&change->target), change->target.zone, hint);
    } else {
        int tolerance = is_growth(change->action)
                            ? sr_zones_survivable_at_best(next.members, next.count)
                            : survivable(&next);
        (void)snprintf(out, SR_RULE_TEXT_MAX,
                       "%s %s would leave %zu voters, which would lose quorum with the failure of "
                       "%d zone%s: %s",
                       verbs[change->action], label(&change->target), voters, tolerance + 1,
                       tolerance == 0 ? "" : "s", hint);
    }
}

enum sr_rule sr_rules_validate(const struct sr_zone_member *members, size_t count,
                               enum sr_rule_action action, uint64_t target, const char *target_zone,
                               int zone_tolerance, char ret_text[SR_RULE_TEXT_MAX])
{
    struct change change = {.action = action,
                            .zone_tolerance = zone_tolerance < 1 ? 1 : zone_tolerance};
    sr_check(count <= SR_MEMBERS_MAX);
    memcpy(change.before.members, members, count * sizeof(*members));
    change.before.count = count;
    const struct sr_zone_member *known = find_member(&change.before, target);
    if (known != NULL) {
        change.target = *known;
    } else {
        change.target = (struct sr_zone_member){.id = target, .name = "", .zone = target_zone};
    }
    sr_check((action == SR_ACTION_ADD) == (known == NULL));
    /* A non-voter may always be removed or stopped. */
    if ((action == SR_ACTION_REMOVE || is_pause(action)) && !known->voter) {
        return SR_RULE_NONE;
    }
    enum sr_rule rule = SR_RULE_NONE;
    if (!keeps_quorum(&change, &change.before)) {
        rule = SR_RULE_QUORUM;
    } else if (!keeps_zones(&change, &change.before)) {
        rule = SR_RULE_ZONES;
    }
    if (rule != SR_RULE_NONE) {
        describe(&change, rule, ret_text);
    }
    return rule;
}

enum sr_rule sr_rules_validate_switchover(const struct sr_zone_member *before,
                                          const struct sr_zone_member *after, size_t count,
                                          int zone_tolerance, char ret_text[SR_RULE_TEXT_MAX])
{
    for (size_t i = 0; i < count; i++) {
        if (after[i].voter && !after[i].healthy) {
            (void)snprintf(ret_text, SR_RULE_TEXT_MAX,
                           "a switchover would make %s a voter, but it is down, lagging, or has an "
                           "alarm: bring it back first",
                           label(&after[i]));
            return SR_RULE_QUORUM;
        }
    }
    int tolerance = sr_zones_survivable(after, count);
    if (tolerance < zone_tolerance && tolerance < sr_zones_survivable_at_best(before, count)) {
        (void)snprintf(ret_text, SR_RULE_TEXT_MAX,
                       "after a switchover, the cluster would lose quorum with the failure of %d "
                       "zone%s: add standbys in other zones first",
                       tolerance + 1, tolerance == 0 ? "" : "s");
        return SR_RULE_ZONES;
    }
    return SR_RULE_NONE;
}
