/* SPDX-License-Identifier: Apache-2.0
 *
 * The new cluster reserves a slot for each node in cluster.members (node/datadir/create.c), and
 * such a node receives all data. But no change of the membership updates that list. The file of an
 * initial member still has machines that were retired years ago, and that of a later member has
 * only itself. So the old members decide:
 *
 * - A configuration with cluster.join cannot have a list, and gets those members.
 * - A list may be outdated, or may be edited on purpose, as to exclude a stolen machine or to move
 *   to another region. The two look alike, so it is neither trusted nor overridden: a difference is
 *   a loss, which the operator must remove or accept.
 *
 * The machines do not go back in time with the records. The source may be an earlier cluster, or an
 * old disk, so the old members are those of the latest trusted backup, if that is later.
 */
#include "cli/offline/takeover_members.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"

/* The last known members. It may point into itself, and borrows from the takeover. */
struct latest_members {
    struct old_members old;
    Strongroom__Generation generation; /* of their cluster */
    bool is_of_source;
    Strongroom__MemberInfo *list[SR_MEMBERS_MAX];
    Strongroom__MemberInfo entries[SR_MEMBERS_MAX];
};

/* Returns the latest backups that list members and are later than the source, or NULL. The reader
 * has no digests of backups whose signer is unknown or rejected, so a forger names no members. */
static struct sr_fetched_backups *find_later_backups(struct sr_takeover_reader *reader,
                                                     const struct takeover_parent *parent)
{
    struct sr_fetched_backups *latest = NULL;
    const Strongroom__Generation *generation = &parent->generation;
    uint64_t index = parent->index;
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        struct sr_fetched_backups *fetched = &item->read.fetched;
        if (fetched->digest_count == 0 || fetched->member_count == 0 ||
            sr_trust_excludes(&reader->trust, item->read.source.cluster_id)) {
            continue;
        }
        /* Log indexes can be compared only within one cluster. */
        if (fetched->generation.cluster_id == generation->cluster_id
                ? fetched->index > index
                : sr_generation_is_higher(&fetched->generation, generation)) {
            latest = fetched;
            generation = &fetched->generation;
            index = fetched->index;
        }
    }
    return latest;
}

static void find_latest_members(struct takeover *takeover, const struct takeover_parent *parent,
                                struct old_members of_source, struct latest_members *ret)
{
    struct sr_fetched_backups *later = find_later_backups(&takeover->reader, parent);
    *ret = (struct latest_members){
        .old = of_source, .generation = parent->generation, .is_of_source = later == NULL};
    if (later == NULL) {
        return;
    }
    for (size_t i = 0; i < later->member_count; i++) {
        struct sr_fetched_member *member = &later->members[i];
        Strongroom__MemberInfo *entry = ret->list[i] = &ret->entries[i];
        strongroom__member_info__init(entry);
        entry->name = member->name;
        entry->zone = member->zone;
        entry->region = member->region;
        entry->peer_address = member->peer_address;
        entry->voter = member->is_voter;
        entry->standby = member->is_standby;
    }
    ret->old = (struct old_members){ret->list, later->member_count};
    ret->generation = later->generation;
}

/* Whether a cluster above @generation has served. Its members are unknown if it has no backups, or
 * if they are unreadable or not trusted. */
static bool has_successor(const struct takeover *takeover, const Strongroom__Generation *generation)
{
    for (size_t i = 0; i < takeover->clusters.count; i++) {
        const struct takeover_cluster *cluster = &takeover->clusters.list[i];
        if (cluster->has_served && takeover_cluster_is_later(cluster, generation)) {
            return true;
        }
    }
    return false;
}

/* Whether backups of @generation, or of a later cluster, were not read. The removal of a member
 * rotates the keys, so an old disk or an old fingerprint fails at exactly the backups that show it.
 */
static bool has_unread_backups(const struct sr_takeover_reader *reader,
                               const Strongroom__Generation *generation)
{
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        const Strongroom__Generation *own =
            item->is_of_parent ? &reader->parent.generation : &item->generation;
        if ((item->read.failure.status != SR_OK || item->read.is_distrusted) &&
            !sr_generation_is_higher(generation, own)) {
            return true;
        }
    }
    return false;
}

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

/* Lists the nodes that get a slot, although they may be retired machines. @is_outdated: the
 * members may have changed since @latest. */
static void list_doubtful(const struct sr_config *config, const struct latest_members *latest,
                          bool is_outdated, struct losses *losses)
{
    bool is_adopted = config->cluster.join != NULL;
    char detail[SR_ERR_TEXT_MAX];
    (void)snprintf(detail, sizeof(detail),
                   "the latest backup, of cluster %016" PRIx64
                   ", does not list it. If that machine "
                   "is retired, %s cluster.members",
                   latest->generation.cluster_id,
                   is_adopted ? "replace cluster.join by a list in" : "delete it from");
    /* Certificates are bound to names, so an old name at another address admits no other holder.
     * This node needs no slot, whatever its name is. */
    for (unsigned i = 0; latest->old.count > 0 && i < config->cluster.members_count; i++) {
        const struct sr_config_member *listed = &config->cluster.members[i];
        if (listed == sr_config_self(config)) {
            continue;
        }
        bool is_known = has_name(latest->old, listed->name);
        const char *cause = is_known || latest->is_of_source ? NULL : detail;
        if (is_adopted && (!is_known || is_outdated)) {
            losses_list(losses,
                        SR_LOSS(UNCONFIRMED_MEMBER, cause, listed->name, listed->peer_address));
        } else if (!is_known) {
            losses_list(losses, SR_LOSS(UNKNOWN_MEMBER, cause, listed->name, listed->peer_address));
        }
    }
}

static void list_omitted(const struct sr_config *config, struct old_members old,
                         struct losses *losses)
{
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

static void print_members(const struct sr_config *config, const struct latest_members *latest,
                          bool is_outdated)
{
    struct old_members old = latest->old;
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
    if (!latest->is_of_source) {
        output_result(NULL, "  %-12s as of a later backup, of cluster %016" PRIx64 "\n", "",
                      latest->generation.cluster_id);
    }
    if (old.count > 0 && is_outdated) {
        output_result(NULL,
                      "  %-12s later changes are unknown, so check that no node below is retired\n",
                      "");
    }
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        output_result(json_pack("{ss ss ss}", "type", "member", "name", member->name,
                                "peer_address", member->peer_address),
                      "  %-12s %s at %s\n", i == 0 ? "new members" : "", member->name,
                      member->peer_address);
    }
}

int takeover_plan_members(struct takeover *takeover, const struct takeover_parent *parent,
                          struct old_members of_source, struct sr_config *config,
                          struct sr_err *err)
{
    struct latest_members latest;
    find_latest_members(takeover, parent, of_source, &latest);
    bool is_outdated = has_successor(takeover, &latest.generation) ||
                       has_unread_backups(&takeover->reader, &latest.generation);
    /* The operator returns to the source's machines, as when undoing a promotion, which has removed
     * the old voters. The source's members are then like a list, and each difference is a loss. */
    bool returns = !has_name(latest.old, config->name) && has_name(of_source, config->name);
    if (config->cluster.join != NULL) {
        SR_TRY(adopt_members(config, returns ? of_source : latest.old, err));
    }
    print_members(config, &latest, is_outdated);
    list_doubtful(config, &latest, is_outdated, &takeover->losses);
    if (config->cluster.join == NULL || returns) {
        list_omitted(config, latest.old, &takeover->losses);
    }
    return SR_OK;
}
