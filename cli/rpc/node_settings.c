/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives connection settings from a node's configuration. A node that has joined lists the other
 * members only in its data directory. If that is lost, only the hosts of cluster.join.peers remain.
 */
#include "cli/rpc/node_settings.h"

#include <stdlib.h>
#include <string.h>

#include "node/datadir/joined.h"
#include "proto/message.h"

static struct sr_config *config;
static struct sr_buf endpoints; /* each is followed by a comma */
static size_t endpoint_count;

static void add_url(const char *url)
{
    char item[512];
    snprintf(item, sizeof(item), "%.500s,", url);
    if (endpoint_count == 0 ||
        (endpoint_count < SR_ENDPOINTS_MAX &&
         memmem(endpoints.data, endpoints.size, item, strlen(item)) == NULL)) {
        sr_buf_append(&endpoints, item, strlen(item));
        endpoint_count++;
    }
}

static void add_members(bool is_self)
{
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        for (unsigned j = 0;
             (member == sr_config_self(config)) == is_self && j < member->client_urls_count; j++) {
            add_url(member->client_urls[j]);
        }
    }
}

/* Most clusters have the same client port everywhere. */
static void guess_from_peers(void)
{
    for (unsigned i = 0; i < config->cluster.join->peers_count; i++) {
        const char *peer = config->cluster.join->peers[i];
        char url[512];
        snprintf(url, sizeof(url), "https://%.*s%s", (int)(strrchr(peer, ':') - peer), peer,
                 strrchr(config->client.listen, ':'));
        add_url(url);
    }
}

static void load_endpoints(struct sr_remote *remote)
{
    struct sr_err ignored = {0};
    Strongroom__JoinReply *joined = NULL;
    if (!remote->is_node_lost) {
        add_members(true);
    }
    add_members(false);
    if (sr_joined_read(config->data_dir, &joined, &ignored) == SR_OK) {
        if (sr_joined_apply(config, joined, &ignored) == SR_OK) {
            add_members(false);
        }
        sr_message_free(joined);
    }
    remote->endpoints_guessed =
        remote->is_node_lost && endpoint_count == 0 && config->cluster.join != NULL;
    if (remote->endpoints_guessed) {
        guess_from_peers();
    }
    if (endpoint_count > 0) {
        endpoints.data[endpoints.size - 1] = 0;
        remote->settings[SETTING_ENDPOINTS] = (const char *)endpoints.data;
    }
}

static bool is_unset(const struct sr_remote *remote, enum setting setting)
{
    return remote->settings[setting] == NULL && getenv(setting_names[setting].variable) == NULL;
}

bool node_settings_supply_identity(const struct sr_remote *remote)
{
    return (remote->profile == NULL || *remote->profile == 0) &&
           is_unset(remote, SETTING_CERTIFICATE) && is_unset(remote, SETTING_KEY);
}

int node_settings_load(struct sr_remote *remote, struct sr_err *err)
{
    if (remote->node_config == NULL || (remote->profile != NULL && *remote->profile != 0)) {
        return SR_OK;
    }
    remote->profile = ""; /* the current profile may be for another cluster */
    SR_TRY(sr_config_load(remote->node_config, &config, err));
    if (is_unset(remote, SETTING_CA)) {
        remote->settings[SETTING_CA] = config->client.tls.ca;
    }
    if (node_settings_supply_identity(remote)) {
        remote->settings[SETTING_CERTIFICATE] = config->client.tls.certificate;
        remote->settings[SETTING_KEY] = config->client.tls.private_key;
    }
    if (is_unset(remote, SETTING_ENDPOINTS)) {
        load_endpoints(remote);
    }
    return is_unset(remote, SETTING_ENDPOINTS)
               ? sr_err_set(err, SR_INVALID, "%s lists no member to call: use --endpoints",
                            remote->node_config)
               : SR_OK;
}
