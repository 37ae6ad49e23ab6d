/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the rules that involve several configuration keys, and those between a node's file and
 * the initial policy.
 * schema.c has the rules for single values.
 */
#include "node/config/validate.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "proto/limits.h"
#include "proto/member.h"

static bool is_loopback(const char *address)
{
    char host[SR_HOST_BYTES_MAX + 1];
    if (!sr_split_address(address, host)) {
        return false;
    }
    struct in_addr v4;
    if (inet_pton(AF_INET, host, &v4) == 1) {
        return (ntohl(v4.s_addr) >> 24) == 127;
    }
    struct in6_addr v6;
    if (inet_pton(AF_INET6, host, &v6) == 1) {
        return IN6_IS_ADDR_LOOPBACK(&v6);
    }
    return strcmp(host, "localhost") == 0;
}

static int check_master_key(const struct sr_config_source *source, const struct sr_config *config,
                            struct sr_err *err)
{
    struct sr_master_key_source key = sr_config_master_key(config);
    if ((key.file != NULL) + (key.command != NULL) + (key.credential != NULL) != 1) {
        return sr_config_reject(source, err, "encryption.master_key",
                                "exactly one of file, command, and credential is required");
    }
    if (key.credential != NULL && strchr(key.credential, '/') != NULL) {
        return sr_config_reject(source, err, "encryption.master_key.credential",
                                "must be a name, not a path");
    }
    return SR_OK;
}

static int check_unique(const struct sr_config_source *source, const struct sr_config *config,
                        unsigned i, struct sr_err *err)
{
    const struct sr_config_member *member = &config->cluster.members[i];
    char path[SR_CONFIG_PATH_MAX];
    for (unsigned k = 0; k < i; k++) {
        const struct sr_config_member *other = &config->cluster.members[k];
        bool is_same_name = strcmp(member->name, other->name) == 0;
        bool is_same_address = strcmp(member->peer_address, other->peer_address) == 0;
        (void)snprintf(path, sizeof(path), "cluster.members[%u].%s", i,
                       is_same_address && !is_same_name ? "peer_address" : "name");
        if (is_same_name || is_same_address) {
            return sr_config_reject(source, err, path,
                                    "\"%s\" is already used by cluster.members[%u]",
                                    is_same_name ? member->name : member->peer_address, k);
        }
        if (member->id == other->id || member->id == 0) {
            return sr_config_reject(source, err, path,
                                    "the member ID derived from it is in use; choose another name");
        }
    }
    return SR_OK;
}

static int check_cluster(const struct sr_config_source *source, const struct sr_config *config,
                         struct sr_err *err)
{
    bool found = false;
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        if (check_unique(source, config, i, err) != SR_OK) {
            return SR_INVALID;
        }
        found = found || strcmp(config->cluster.members[i].name, config->name) == 0;
    }
    if (!found) {
        return sr_config_reject(source, err, "name", "\"%s\" is not in cluster.members",
                                config->name);
    }
    if (config->cluster.join != NULL && config->cluster.members_count != 1) {
        return sr_config_reject(source, err, "cluster.members",
                                "must list only this node when cluster.join is set");
    }
    return SR_OK;
}

static bool has_voter(const struct sr_config *config, const char *region)
{
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        if (!member->standby && member->region != NULL && strcmp(member->region, region) == 0) {
            return true;
        }
    }
    return false;
}

/* A failover fences each voter, and then makes it a standby. So these rules apply to voters too. */
static int check_standbys(const struct sr_config_source *source, const struct sr_config *config,
                          struct sr_err *err)
{
    char path[SR_CONFIG_PATH_MAX];
    unsigned standbys = 0;
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        standbys += config->cluster.members[i].standby;
    }
    if (standbys == config->cluster.members_count && config->cluster.join == NULL) {
        return sr_config_reject(source, err, "cluster.members", "needs at least one voter");
    }
    bool has_regions = false;
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        (void)snprintf(path, sizeof(path), "cluster.members[%u].region", i);
        if (member->region == NULL && standbys > 0) {
            return sr_config_reject(source, err, path, "required when a member is a standby");
        }
        if (member->region == NULL) {
            continue;
        }
        has_regions = true;
        if (!sr_policy_allows_region(&config->policy, member->region)) {
            return sr_config_reject(source, err, path, "\"%s\" is not in backup.allowed_regions",
                                    member->region);
        }
        if (member->standby && has_voter(config, member->region)) {
            return sr_config_reject(source, err, path,
                                    "\"%s\" has a voter; a standby must be in another region",
                                    member->region);
        }
    }
    return has_regions && config->cluster.failover_operators_count == 0
               ? sr_config_reject(source, err, "cluster.failover_operators",
                                  "required when a member has a region")
               : SR_OK;
}

static int check_ports(const struct sr_config_source *source, const struct sr_config *config,
                       struct sr_err *err)
{
    if (config->admin.loopback_listen != NULL && !is_loopback(config->admin.loopback_listen)) {
        return sr_config_reject(source, err, "admin.loopback_listen",
                                "\"%s\" is not a loopback address", config->admin.loopback_listen);
    }
    if (config->admin.tls == NULL && !is_loopback(config->admin.listen)) {
        return sr_config_reject(source, err, "admin.listen",
                                "\"%s\" is not a loopback address, so admin.tls is required",
                                config->admin.listen);
    }
    if (config->console.certificate != NULL && config->console.private_key == NULL) {
        return sr_config_reject(source, err, "console.certificate", "requires console.private_key");
    }
    if (config->console.private_key != NULL && config->console.certificate == NULL) {
        return sr_config_reject(source, err, "console.private_key", "requires console.certificate");
    }
    return SR_OK;
}

int sr_config_validate(const struct sr_config_source *source, const struct sr_config *config,
                       struct sr_err *err)
{
    if (check_master_key(source, config, err) || check_cluster(source, config, err) ||
        check_standbys(source, config, err) || check_ports(source, config, err)) {
        return SR_INVALID;
    }
    if (config->unstable.tick_interval_ms * 3 > config->raft.election_timeout_ms) {
        return sr_config_reject(source, err, "unstable.tick_interval",
                                "%ums is more than a third of raft.election_timeout (%ums)",
                                config->unstable.tick_interval_ms,
                                config->raft.election_timeout_ms);
    }
    uint64_t rate = config->raft.snapshot_bytes_per_second;
    if (rate != 0 && rate < SR_SNAPSHOT_RATE_MIN) {
        return sr_config_reject(source, err, "raft.snapshot_bytes_per_second",
                                "must be at least %d, or 0 for no limit", SR_SNAPSHOT_RATE_MIN);
    }
    return SR_OK;
}

int sr_config_validate_policy_level(const struct sr_config_source *source,
                                    const struct sr_config *config, struct sr_err *err)
{
    /* Apply would reject that policy forever, and the cluster would never serve. */
    unsigned level = sr_policy_level_to_propose(&config->policy);
    if (level > config->cluster.max_feature_level) {
        return sr_config_reject(
            source, err, "cluster.max_feature_level",
            "cluster.initial_policy needs feature level %u, because it has "
            "a setting of release 0.10.0, such as auth.issuers, a target on Azure or Cloud "
            "Storage, or a star in a role or in audit.read_prefixes",
            level);
    }
    return SR_OK;
}
