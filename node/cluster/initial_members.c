/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts the members in the configuration file to the forms that consensus and the client
 * services use.
 */
#include "node/cluster/initial_members.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"

static int compare_ids(const void *a, const void *b)
{
    uint64_t first = (*(const struct sr_config_member *const *)a)->id;
    uint64_t second = (*(const struct sr_config_member *const *)b)->id;
    return first < second ? -1 : first > second;
}

unsigned sr_initial_members_sort(const struct sr_config *config,
                                 const struct sr_config_member *sorted[SR_MEMBERS_MAX])
{
    unsigned count = config->cluster.members_count;
    sr_check(count <= SR_MEMBERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        sorted[i] = &config->cluster.members[i];
    }
    qsort(sorted, count, sizeof(sorted[0]), compare_ids);
    return count;
}

void sr_initial_members_to_options(const struct sr_config *config,
                                   struct sr_consensus_member members[SR_MEMBERS_MAX],
                                   struct sr_consensus_options *ret)
{
    const struct sr_config_member *sorted[SR_MEMBERS_MAX];
    ret->members = members;
    ret->member_count = sr_initial_members_sort(config, sorted);
    for (size_t i = 0; i < ret->member_count; i++) {
        members[i] = (struct sr_consensus_member){.id = sorted[i]->id,
                                                  .name = sorted[i]->name,
                                                  .zone = sorted[i]->zone,
                                                  .standby = sorted[i]->standby,
                                                  .peer_address = sorted[i]->peer_address};
    }
    ret->override_count = config->peer.address_overrides_count;
    for (size_t i = 0; i < ret->override_count; i++) {
        const struct sr_config_address_override *override = &config->peer.address_overrides[i];
        ret->overrides[i] =
            (struct sr_consensus_address_override){override->name, override->peer_address};
    }
}

void sr_initial_members_describe(const struct sr_config *config, struct sr_initial_members *ret)
{
    const struct sr_config_member *sorted[SR_MEMBERS_MAX];
    unsigned count = sr_initial_members_sort(config, sorted);
    for (unsigned i = 0; i < count; i++) {
        const struct sr_config_member *member = sorted[i];
        size_t url_size = sizeof("https://") + strlen(member->peer_address);
        ret->peer_urls[i] = sr_alloc(url_size);
        snprintf(ret->peer_urls[i], url_size, "https://%s", member->peer_address);
        ret->members[i] = (struct sr_initial_member){
            .id = member->id,
            .name = member->name,
            .zone = member->zone,
            .region = member->region,
            .standby = member->standby,
            .peer_url = ret->peer_urls[i],
            .client_urls = (const char *const *)member->client_urls,
            .client_url_count = member->client_urls_count,
        };
    }
}

void sr_initial_members_close(struct sr_initial_members *initial_members)
{
    for (size_t i = 0; i < SR_MEMBERS_MAX; i++) {
        sr_free(initial_members->peer_urls[i]);
    }
}
