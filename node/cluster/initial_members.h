/* SPDX-License-Identifier: Apache-2.0
 *
 * The members in the configuration file. A node talks to them until there is a cluster record.
 */
#ifndef SR_NODE_CLUSTER_INITIAL_MEMBERS_H
#define SR_NODE_CLUSTER_INITIAL_MEMBERS_H

#include "node/config/config.h"
#include "node/consensus/consensus.h"

/* Sort the members by id. That order is the same on all nodes; the order in the configuration may
 * not be. Returns how many there are. They still belong to @config. */
unsigned sr_initial_members_sort(const struct sr_config *config,
                                 const struct sr_config_member *sorted[SR_MEMBERS_MAX]);

/* Fill in the options of consensus: the members, and the addresses that were set by hand. */
void sr_initial_members_to_options(const struct sr_config *config,
                                   struct sr_consensus_member members[SR_MEMBERS_MAX],
                                   struct sr_consensus_options *ret);

/* A member as MemberList returns it while there is no cluster record. */
struct sr_initial_member {
    uint64_t id;
    const char *name;
    const char *zone;
    const char *peer_url;
    const char *const *client_urls;
    size_t client_url_count;
};

/* All of them. Texts belong to the configuration, except the peer URLs. */
struct sr_initial_members {
    struct sr_initial_member members[SR_MEMBERS_MAX];
    char *peer_urls[SR_MEMBERS_MAX];
};
void sr_initial_members_describe(const struct sr_config *config, struct sr_initial_members *ret);
void sr_initial_members_close(
    struct sr_initial_members *initial_members); /* a zeroed one is fine */

#endif
