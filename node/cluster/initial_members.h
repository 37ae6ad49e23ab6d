/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the members in the configuration file, which a node uses until the membership exists.
 */
#ifndef SR_NODE_CLUSTER_INITIAL_MEMBERS_H
#define SR_NODE_CLUSTER_INITIAL_MEMBERS_H

#include "node/config/config.h"
#include "node/consensus/consensus.h"

/* Sorts the members by ID, which gives the same order on all nodes, and returns their number. They
 * remain owned by @config. */
unsigned sr_initial_members_sort(const struct sr_config *config,
                                 const struct sr_config_member *sorted[SR_MEMBERS_MAX]);

/* Sets the members and address overrides in the consensus options. */
void sr_initial_members_to_options(const struct sr_config *config,
                                   struct sr_consensus_member members[SR_MEMBERS_MAX],
                                   struct sr_consensus_options *ret);

/* A member as MemberList returns it before the membership exists. */
struct sr_initial_member {
    uint64_t id;
    const char *name;
    const char *zone;
    const char *region; /* NULL: none */
    bool standby;
    const char *peer_url;
    const char *const *client_urls;
    size_t client_url_count;
};

/* Strings are owned by the configuration, except the peer URLs. */
struct sr_initial_members {
    struct sr_initial_member members[SR_MEMBERS_MAX];
    char *peer_urls[SR_MEMBERS_MAX];
};
void sr_initial_members_describe(const struct sr_config *config, struct sr_initial_members *ret);
void sr_initial_members_close(
    struct sr_initial_members *initial_members); /* accepts a zeroed struct */

#endif
