/* SPDX-License-Identifier: Apache-2.0
 *
 * A member that was removed while it was stopped learns that only from the others. This probes
 * them, and requires a majority as a running node does (node/consensus/membership.c).
 */
#include "node/removal_check.h"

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

static void query(struct survey *survey, uint64_t member, const char *name, const char *address)
{
    static const atomic_bool never;
    const struct sr_config *config = survey->config;
    if (member == survey->dir->member_id || *name == 0) {
        return;
    }
    for (unsigned i = 0; i < config->peer.address_overrides_count; i++) {
        if (strcmp(config->peer.address_overrides[i].name, name) == 0) {
            address = config->peer.address_overrides[i].peer_address;
        }
    }
    struct sr_tls_files tls = sr_tls_files_of(&config->peer.tls);
    struct sr_bulk_options probe = {.cluster_id = survey->dir->current_cluster_id,
                                    .self = survey->dir->member_id,
                                    .target = member,
                                    .target_name = name,
                                    .address = address,
                                    .purpose = STRONGROOM__HELLO__PURPOSE__PROBE,
                                    .feature_level = config->cluster.max_feature_level,
                                    .connect_ms = CONNECT_MS,
                                    .tls = &tls,
                                    .stop = &never};
    struct sr_bulk *bulk = NULL;
    struct sr_err err = {0};
    survey->others++;
    survey->reports += sr_bulk_connect(&probe, &bulk, &err) == SR_OK &&
                       sr_bulk_hello(bulk)->rejection_code == STRONGROOM__HELLO__REJECTION__REMOVED;
    sr_bulk_close(bulk);
}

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
