/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines every key of a node's file. deploy/strongroom.yaml documents them, and validate.c checks
 * the rules that involve several keys.
 */
#include "node/config/schema.h"

#include <limits.h>
#include <string.h>

#include "base/file.h"
#include "base/text/ip_network.h"
#include "proto/budgets.h"
#include "proto/certificate/name.h"
#include "proto/confirmation_code.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/member.h"
#include "storage/policy/table.h"
#include "storage/policy/web_origin.h"

static const char *address(const char *text)
{
    return sr_is_address(text) ? NULL
                               : "must be host:port or [address]:port, with a port from 1 to 65535";
}

static const char *ip_network(const char *text)
{
    return sr_ip_network_parse(text, &(struct sr_ip_network){0});
}

static const char *url(const char *text)
{
    return sr_is_client_url(text) ? NULL : "must be https://host:port, without a path";
}

static const char *confirmation_code(const char *text)
{
    return sr_is_confirmation_code(text)
               ? NULL
               : "must be a confirmation_code from `strongroom pending list --json`";
}

/* Without the slash, the prefix would also match other hosts, which would get the token. */
static const char *url_prefix(const char *text)
{
    return sr_issuer_check_url(text) == NULL && text[strlen(text) - 1] == '/'
               ? NULL
               : "must be an https:// URL that ends with a slash";
}

/* A relative path would depend on the directory in which the node was started. */
static const char *path(const char *text)
{
    return text[0] == '/' ? NULL : "must be an absolute path";
}

/* Leaves space for the paths of its files, so that sr_path_join can build all of them. */
static const char *data_dir(const char *text)
{
    return strlen(text) < PATH_MAX - NAME_MAX ? path(text) : "path is too long";
}

/* clang-format off */
#define RELOAD .is_reloadable = true
#define TLS(key, member) VALUE(key, member, STRUCT, .keys = tls_keys, REQUIRED, RELOAD)

/* Each list is in the order of its enum, or has the word for false first. */
static const char *const crl_actions[] = {"reject", "warn", NULL};
static const char *const roles[] = {"voter", "standby", NULL};
static const char *const log_levels[] = {"debug", "info", "warn", "error", NULL};
static const char *const log_formats[] = {"logfmt", "json", NULL};

#define OWNER struct sr_config_tls
static const struct sr_config_key tls_keys[] = {
    TEXT("certificate", certificate, .check = path, REQUIRED),
    TEXT("private_key", private_key, .check = path, REQUIRED),
    TEXT("ca", ca, .check = path, REQUIRED),
    TEXT("crl", crl, .check = path),
    CHOICE("crl_expired", crl_warns, crl_actions),
    {0}};
#undef OWNER

#define OWNER struct sr_config_member
static const struct sr_config_key member_keys[] = {
    TEXT("name", name, .check = sr_schema_check_name, REQUIRED),
    TEXT("zone", zone, .check = sr_schema_check_name, REQUIRED),
    TEXT("region", region, .check = sr_schema_check_name),
    CHOICE("role", standby, roles),
    TEXT("peer_address", peer_address, .check = address, REQUIRED),
    LIST("client_urls", client_urls, OF(url), 1, SR_CLIENT_URLS_MAX, REQUIRED),
    {0}};
#undef OWNER

#define OWNER struct sr_config_join
static const struct sr_config_key join_keys[] = {
    LIST("peers", peers, OF(address), 1, SR_MEMBERS_MAX, REQUIRED),
    TEXT("token_file", token_file, .check = path),
    {0}};
#undef OWNER

#define OWNER struct sr_config_address_override
static const struct sr_config_key override_keys[] = {
    TEXT("name", name, .check = sr_schema_check_name, REQUIRED),
    TEXT("peer_address", peer_address, .check = address, REQUIRED),
    {0}};
#undef OWNER

#define OWNER struct sr_config_provider
static const struct sr_config_key provider_keys[] = {
    TEXT("url", url, .check = url_prefix, REQUIRED),
    TEXT("token_file", token_file, .check = path),
    TEXT("ca_file", ca_file, .check = path),
    TEXT("proxy", proxy),
    {0}};
#undef OWNER

/* How this node reaches a target of the policy. A default of 0 selects the default of storage/target. */
#define OWNER struct sr_config_target
static const struct sr_config_key target_keys[] = {
    TEXT("name", name, .check = sr_schema_check_name, REQUIRED),
    TEXT("credentials_file", settings.credentials_file, .check = path),
    TEXT("credentials_command", settings.credentials_command),
    TEXT("profile", settings.profile),
    TEXT("proxy", settings.proxy),
    TEXT("ca_file", settings.ca_file, .check = path),
    NUMBER("upload_concurrency", settings.upload_concurrency, 1, SR_TARGET_UPLOAD_CONCURRENCY_MAX, 0),
    NUMBER("part_bytes", settings.part_bytes, SR_TARGET_PART_BYTES_MIN, SR_TARGET_PART_BYTES_MAX, 0),
    NUMBER("bytes_per_second", settings.bytes_per_second, 0, 4 * GIB, 0),
    DURATION("connect_timeout", settings.connect_timeout_ms, 100, 10 * MINUTE, 0),
    DURATION("stall_timeout", settings.stall_timeout_ms, 100, 10 * MINUTE, 0),
    NUMBER("max_attempts", settings.max_attempts, 1, 100, 0),
    {0}};
#undef OWNER

#define OWNER struct sr_config
static const struct sr_config_key config_keys[] = {
    TEXT("name", name, .check = sr_schema_check_name, REQUIRED),
    TEXT("data_dir", data_dir, .check = data_dir, REQUIRED),
    NUMBER("memory_limit_bytes", memory_limit_bytes, SR_MEMORY_BYTES_MIN, 64 * TIB, 0),

    TEXT("encryption.master_key.file", master_key_file, .check = path, RELOAD),
    TEXT("encryption.master_key.command", master_key_command, RELOAD),
    TEXT("encryption.master_key.credential", master_key_credential, RELOAD),
    DURATION("encryption.master_key.check_interval", encryption.master_key_check_interval_ms, 0, 365 * DAY, 5 * MINUTE, RELOAD),
    NUMBER("encryption.reencrypt_bytes_per_second", encryption.reencrypt_bytes_per_second, 64 * KIB, 4 * GIB, 8 * MIB, RELOAD),

    TEXT("cluster.name", cluster.name, .check = sr_schema_check_name, REQUIRED),
    LIST("cluster.members", cluster.members, OF_STRUCT(sr_config_member, member_keys), 1, SR_MEMBERS_MAX, REQUIRED),
    TEXT("cluster.initial_policy", cluster.initial_policy, .check = path),
    OPTIONAL("cluster.join", cluster.join, OF_STRUCT(sr_config_join, join_keys)),
    LIST("cluster.failover_operators", cluster.failover_operators, OF(NULL), 1, SR_ADMINISTRATORS_MAX, RELOAD),
    LIST("cluster.confirmed_actions", cluster.confirmed_actions, OF(confirmation_code), 0, SR_PENDING_ACTIONS_MAX, RELOAD),
    DURATION("cluster.bootstrap_delay", cluster.bootstrap_delay_ms, 0, 10 * MINUTE, 5 * SECOND),
    VALUE("cluster.clock_confirmed_at", cluster.clock_confirmed_ms, TIME, RELOAD),
    NUMBER("cluster.max_feature_level", cluster.max_feature_level, 1, SR_FEATURE_LEVEL, SR_FEATURE_LEVEL),

    TEXT("client.listen", client.listen, .check = address, REQUIRED),
    TLS("client.tls", client.tls),
    NUMBER("client.threads", client.threads, 0, SR_CLIENT_LOOPS_MAX, 0),
    NUMBER("client.max_connections", client.max_connections, 1, SR_CONNECTIONS_MAX, SR_CONNECTIONS_MAX, RELOAD),
    LIST("client.trusted_proxies", client.trusted_proxies, OF(ip_network), 0, SR_TRUSTED_PROXIES_MAX, RELOAD),
    DURATION("client.request_timeout", client.request_timeout_ms, 100, 10 * MINUTE, 0, RELOAD), /* see derive_defaults */
    DURATION("client.drain_timeout", client.drain_timeout_ms, 0, 10 * MINUTE, 10 * SECOND, RELOAD),
    DURATION("client.watch_progress_interval", client.watch_progress_interval_ms, 100, DAY, 10 * MINUTE, RELOAD),

    TEXT("peer.listen", peer.listen, .check = address, REQUIRED),
    TLS("peer.tls", peer.tls),
    LIST("peer.certificate_names", peer.certificate_names, OF(sr_certificate_rule_check), 1, SR_CERTIFICATE_RULES_MAX, RELOAD),
    LIST("peer.address_overrides", peer.address_overrides, OF_STRUCT(sr_config_address_override, override_keys), 1, SR_MEMBERS_MAX),

    DURATION("raft.election_timeout", raft.election_timeout_ms, 150, MINUTE, SECOND),
    DURATION("raft.rollback_timeout", raft.rollback_timeout_ms, 0, DAY, SR_ROLLBACK_TIMEOUT_MS),
    NUMBER("raft.log_retention_bytes", raft.log_retention_bytes, 0, TIB, GIB),
    NUMBER("raft.log_retention_entries", raft.log_retention_entries, 0, 1000000000, 2000000),
    NUMBER("raft.snapshot_bytes_per_second", raft.snapshot_bytes_per_second, 0, 4 * GIB, 0, RELOAD),

    TEXT("admin.listen", admin.listen, .check = address),
    TEXT("admin.loopback_listen", admin.loopback_listen, .check = address),
    OPTIONAL("admin.tls", admin.tls, OF_STRUCT(sr_config_tls, tls_keys), RELOAD),
    BOOLEAN("admin.unauthenticated_probes", admin.unauthenticated_probes),

    TEXT("console.listen", console.listen, .check = address),
    LIST("console.urls", console.urls, OF(sr_web_origin_check), 0, 16),
    TEXT("console.certificate", console.certificate, .check = path),
    TEXT("console.private_key", console.private_key, .check = path),
    DURATION("console.idle_timeout", console.idle_timeout_ms, 5 * SECOND, 8 * HOUR, 15 * MINUTE),

    NUMBER("storage.disk_reserve_bytes", storage.disk_reserve_bytes, 0, TIB, 256 * MIB),
    NUMBER("storage.compression_min_bytes", storage.compression_min_bytes, 0, 4 * MIB, 4096),
    NUMBER("storage.start_check_bytes", storage.start_check_bytes, 0, TIB, 64 * MIB),
    NUMBER("storage.scrub_bytes_per_second", storage.scrub_bytes_per_second, 64 * KIB, 4 * GIB, 8 * MIB, RELOAD),
    DURATION("storage.scrub_interval", storage.scrub_interval_ms, 100, 366 * DAY, DAY, RELOAD),

    LIST("backup.targets", target_access, OF_STRUCT(sr_config_target, target_keys), 1, SR_BACKUP_TARGETS_MAX, RELOAD),
    LIST("identity_providers", identity_providers, OF_STRUCT(sr_config_provider, provider_keys), 0, 16, RELOAD),

    CHOICE("log.level", log.level, log_levels, .fallback = SR_LOG_INFO, RELOAD),
    CHOICE("log.format", log.format, log_formats, RELOAD),
    DURATION("log.slow_call_threshold", log.slow_call_threshold_ms, 0, 10 * MINUTE, 250, RELOAD),

    DURATION("unstable.tick_interval", unstable.tick_interval_ms, 5, SECOND, 50),
    DURATION("unstable.commit_delay", unstable.commit_delay_ms, 0, 20, 1),
    NUMBER("unstable.log_segment_bytes", unstable.log_segment_bytes, 64 * KIB, GIB, 16 * MIB),
    BOOLEAN("unstable.log_buffered_io", unstable.log_buffered_io),
    NUMBER("unstable.max_db_bytes", unstable.max_db_bytes, 64 * MIB, 64 * TIB, 0),
    NUMBER("unstable.memtable_entries", unstable.memtable_entries, 16, 1000000, SR_MEMTABLE_ENTRIES_MAX),
    NUMBER("unstable.memtable_bytes", unstable.memtable_bytes, 64 * KIB, 4 * GIB, (uint64_t)SR_MEMTABLE_BYTES_MAX),
    NUMBER("unstable.sweep_min_subjects", unstable.sweep_min_subjects, 1, SR_SUBJECTS_MAX, 0),
    NUMBER("unstable.index_buffer_entries", unstable.index_buffer_entries, 16, 10000000, SR_INDEX_BUFFER_ENTRIES_MAX),
    {0}};
/* clang-format on */

const struct sr_config_key sr_config_schema = {
    .type = SR_CONFIG_STRUCT, .size = sizeof(struct sr_config), .keys = config_keys};
