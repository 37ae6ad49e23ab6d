/* SPDX-License-Identifier: Apache-2.0
 *
 * The new cluster reserves a slot for each node in cluster.members (node/datadir/create.c), and
 * such a node receives all data. But no change of the membership updates that list. The file of an
 * initial member still has machines that were retired years ago, and that of a later member has
 * only itself. So the members of the source decide:
 *
 * - A configuration with cluster.join cannot have a list, and gets those members.
 * - A list may be outdated, or may be edited on purpose, as to exclude a stolen machine or to move
 *   to another region. The two look alike, so it is neither trusted nor overridden: a difference is
 *   a loss, which the operator must remove or accept.
 */
#include "cli/offline/takeover_members.h"

#include <string.h>

#include "base/alloc.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"

/* A configuration has no such role. As a voter, a learner would change the size of the quorum. */
static bool is_learner(const Strongroom__MemberInfo *member)
{
    return !member->voter && !member->standby;
}

static bool has_name(struct old_members old, const char *name)
{
    for (size_t i = 0; i < old.count; i++) {
        if (strcmp(old.list[i]->name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* A slot admits only a node with both its name and its address. */
static bool is_listed(const struct sr_config *config, const Strongroom__MemberInfo *member)
{
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *listed = &config->cluster.members[i];
        if (strcmp(listed->name, member->name) == 0 &&
            strcmp(listed->peer_address, member->peer_address) == 0) {
            return true;
        }
    }
    return false;
}

static struct sr_config_member to_config(const Strongroom__MemberInfo *member)
{
    /* It needs no client URLs, because a node reports its own when it claims its slot. */
    return (struct sr_config_member){.name = sr_strdup(member->name),
                                     .zone = sr_strdup(member->zone),
                                     .region = member->region[0] != '\0' ? sr_strdup(member->region)
                                                                         : NULL,
                                     .standby = member->standby,
                                     .peer_address = sr_strdup(member->peer_address)};
}

static int adopt_members(struct sr_config *config, struct old_members old, struct sr_err *err)
{
    if (old.count == 0) {
        return sr_err_set(err, SR_INVALID,
                          "the source does not show the old cluster's members, and a configuration "
                          "with cluster.join lists none: delete cluster.join, and list the nodes "
                          "that you will use in cluster.members");
    }
    struct sr_config_member *members = sr_calloc(old.count + 1, sizeof(*members));
    unsigned count = 1;
    members[0] = *sr_config_self(config);
    for (size_t i = 0; i < old.count; i++) {
        const Strongroom__MemberInfo *member = old.list[i];
        if (strcmp(member->name, config->name) == 0) {
            /* The file does not follow a switchover, and this role determines those of all. */
            members[0].standby = member->standby;
        } else if (!is_learner(member) &&
                   strcmp(member->peer_address, members[0].peer_address) != 0) {
            members[count++] = to_config(member);
        }
    }
    sr_config_set_members(config, members, count);
    return count <= SR_MEMBERS_MAX
               ? SR_OK
               : sr_err_set(err, SR_INVALID,
                            "%s was not a member, and the old cluster had no capacity for another: "
                            "use the configuration of a member",
                            config->name);
}

static void list_differences(const struct sr_config *config, struct old_members old,
                             struct losses *losses)
{
    /* Certificates are bound to names, so an old name at another address admits no other holder.
     * This node needs no slot, whatever its name is. */
    for (unsigned i = 0; old.count > 0 && i < config->cluster.members_count; i++) {
        const struct sr_config_member *listed = &config->cluster.members[i];
        if (listed != sr_config_self(config) && !has_name(old, listed->name)) {
            losses_list(losses, SR_LOSS(UNKNOWN_MEMBER, NULL, listed->name, listed->peer_address));
        }
    }
    /* A list without any of the old machines describes another site, where none is missing. */
    bool is_same_site = false;
    for (size_t i = 0; i < old.count; i++) {
        is_same_site |= is_listed(config, old.list[i]);
    }
    for (size_t i = 0; is_same_site && i < old.count; i++) {
        const Strongroom__MemberInfo *member = old.list[i];
        if (!is_listed(config, member) && !is_learner(member) &&
            strcmp(member->name, config->name) != 0) {
            losses_list(losses, SR_LOSS(OMITTED_MEMBER, NULL, member->name, member->peer_address));
        }
    }
}

static void print_members(const struct sr_config *config, struct old_members old)
{
    progress_clear();
    if (old.count == 0) {
        output_result(NULL, "  old members  unknown, so check that no node below is retired\n");
    }
    for (size_t i = 0; i < old.count; i++) {
        const Strongroom__MemberInfo *member = old.list[i];
        output_result(NULL, "  %-12s %s at %s, zone %s%s\n", i == 0 ? "old members" : "",
                      member->name, member->peer_address, member->zone,
                      member->standby      ? ", standby"
                      : is_learner(member) ? ", learner"
                                           : "");
    }
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        output_result(json_pack("{ss ss ss}", "type", "member", "name", member->name,
                                "peer_address", member->peer_address),
                      "  %-12s %s at %s\n", i == 0 ? "new members" : "", member->name,
                      member->peer_address);
    }
}

int takeover_plan_members(struct sr_config *config, struct old_members old, struct losses *losses,
                          struct sr_err *err)
{
    if (config->cluster.join != NULL) {
        SR_TRY(adopt_members(config, old, err));
    }
    print_members(config, old);
    if (config->cluster.join == NULL) {
        list_differences(config, old, losses);
    }
    return SR_OK;
}
