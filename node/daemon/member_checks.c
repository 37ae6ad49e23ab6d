/* SPDX-License-Identifier: Apache-2.0
 *
 * Probes the other members for what a node cannot determine from its own state.
 */
#include "node/daemon/member_checks.h"

#include <inttypes.h>
#include <string.h>

#include "node/admin/port_tls.h"
#include "node/peer/bulk.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"

#define CONNECT_MS 3000

struct survey {
    const struct sr_config *config;
    const struct sr_datadir *dir;
    unsigned others;
    unsigned reports; /* of the removal */
};

/* Returns the connection with the response, or NULL. With a @member of 0, a node of any cluster
 * responds. */
static struct sr_bulk *probe(const struct sr_config *config, const struct sr_datadir *dir,
                             uint64_t member, const char *name, const char *address)
{
    static const atomic_bool never;
    address = sr_config_peer_address(config, name, address);
    struct sr_tls_files tls = sr_port_tls_files(config, SR_PORT_PEER);
    struct sr_bulk_options options = {.cluster_id = member != 0 ? dir->current_cluster_id : 0,
                                      .self = member != 0 ? dir->member_id : 0,
                                      .target = member,
                                      .target_name = name,
                                      .address = address,
                                      .purpose = STRONGROOM__HELLO__PURPOSE__PROBE,
                                      .feature_level = config->cluster.max_feature_level,
                                      .connect_ms = CONNECT_MS,
                                      .tls = &tls,
                                      .stop = &never};
    struct sr_bulk *bulk = NULL;
    return sr_bulk_connect(&options, &bulk, &(struct sr_err){0}) == SR_OK ? bulk : NULL;
}

static void query(struct survey *survey, uint64_t member, const char *name, const char *address)
{
    if (member == survey->dir->member_id || *name == 0) {
        return;
    }
    struct sr_bulk *bulk = probe(survey->config, survey->dir, member, name, address);
    survey->others++;
    survey->reports += bulk != NULL &&
                       sr_bulk_hello(bulk)->rejection_code == STRONGROOM__HELLO__REJECTION__REMOVED;
    sr_bulk_close(bulk);
}

/* Requires a majority, as a running node does (node/consensus/membership.c). */
int sr_removal_check(const struct sr_config *config, const struct sr_datadir *dir,
                     struct sr_store *store, struct sr_err *err)
{
    struct survey survey = {.config = config, .dir = dir};
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        query(&survey, member->id, member->name, member->peer_address);
    }
    for (unsigned i = 0; membership->n_members == 0 && i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        query(&survey, member->id, member->name, member->peer_address);
    }
    bool is_removed =
        sr_cluster_has_removed(membership, dir->member_id) || survey.reports > survey.others / 2;
    return is_removed ? sr_err_set(err, SR_REMOVED, "this member was removed from the cluster")
                      : SR_OK;
}

int sr_first_member_check(const struct sr_config *config, const struct sr_datadir *dir,
                          struct sr_store *store, struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    const Strongroom__MemberInfo *self = sr_cluster_member(membership, dir->member_id);
    /* A member publishes its incarnation once it has started. Until then, one that joined has its
     * claim. */
    if (self == NULL || self->incarnation != 0 || self->token_hash.len > 0 ||
        membership->rehearsal != NULL) {
        return SR_OK;
    }
    for (size_t i = 0; i < membership->n_reserved; i++) {
        const Strongroom__MemberInfo *slot = membership->reserved[i];
        SR_AUTO_PTR(sr_bulk_close)
        struct sr_bulk *bulk = probe(config, dir, 0, slot->name, slot->peer_address);
        const Strongroom__Hello *hello = bulk != NULL ? sr_bulk_hello(bulk) : NULL;
        if (hello != NULL && hello->config_id == 0 && hello->cluster_id != 0 &&
            hello->cluster_id != dir->current_cluster_id) {
            return sr_err_set(err, SR_EXISTS,
                              "%s runs in another cluster, %016" PRIx64
                              ". If that cluster has the records, keep it, and rebuild this node "
                              "instead. Otherwise stop its nodes, and move their data_dir aside",
                              slot->name, hello->cluster_id);
        }
    }
    return SR_OK;
}
