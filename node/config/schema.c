/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines every configuration key. deploy/strongroom.yaml documents them, and validate.c checks the
 * rules that involve several keys.
 */
#include "node/config/schema.h"

#include "proto/budgets.h"
#include "proto/level.h"
#include "proto/member.h"
#include "proto/subject.h"
#include "storage/encryption/archive_key.h"

#define KIB    UINT64_C(1024)
#define MIB    (1024 * KIB)
#define GIB    (1024 * MIB)
#define TIB    (1024 * GIB)
#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)

_Static_assert(SR_NAME_BYTES_MAX == 63 && SR_SUBJECT_PATTERN_BYTES_MAX == 127, "see the rules");

static const char *name(const char *text)
{
    return sr_is_name(text) ? NULL
                            : "must be 1 to 63 of a-z, 0-9 and '-', and not start or end with '-'";
}

static const char *address(const char *text)
{
    return sr_is_address(text) ? NULL
                               : "must be host:port or [address]:port, with a port from 1 to 65535";
}

static const char *url(const char *text)
{
    return sr_is_client_url(text) ? NULL : "must be https://host:port, without a path";
}

/* A relative path would depend on the directory in which the node was started. */
static const char *path(const char *text)
{
    return text[0] == '/' ? NULL : "must be an absolute path";
}

static const char *time_of_day(const char *text)
{
    return sr_config_time_of_day(text) >= 0 ? NULL : "must be HH:MM, from 00:00 to 23:59";
}

static const char *pattern(const char *text)
{
    return sr_subject_pattern_is_valid(text)
               ? NULL
               : "must be like \"person/*/\": up to 127 ASCII characters, with a trailing slash, "
                 "and each star as an entire segment";
}

/* The macros describe a member of the struct that OWNER names. Their last arguments are options. */
/* clang-format off */
#define REQUIRED .is_required = true
#define RELOAD   .is_reloadable = true
#define KEY(key, member, kind, ...)                                                                \
    {.name = key, .type = SR_CONFIG_##kind, .offset = offsetof(OWNER, member), __VA_ARGS__}
#define VALUE(key, member, kind, ...)                                                              \
    KEY(key, member, kind, .size = sizeof(((OWNER *)0)->member), __VA_ARGS__)
#define TEXT(key, member, ...) VALUE(key, member, TEXT, .min = 1, .max = 4096, __VA_ARGS__)
#define NUMBER(key, member, low, high, initial, ...)                                               \
    VALUE(key, member, NUMBER, .min = low, .max = high, .fallback = initial, __VA_ARGS__)
#define DURATION(key, member, low, high, initial, ...)                                             \
    VALUE(key, member, DURATION, .min = low, .max = high, .fallback = initial, __VA_ARGS__)
#define BOOLEAN(key, member, ...) VALUE(key, member, CHOICE, __VA_ARGS__)
#define CHOICE(key, member, list, ...) VALUE(key, member, CHOICE, .choices = list, __VA_ARGS__)
#define OPTIONAL(key, member, entry, ...)                                                          \
    KEY(key, member, OPTIONAL, .size = sizeof(void *), .keys = entry, __VA_ARGS__)
#define LIST(key, member, entry, low, high, ...)                                                   \
    KEY(key, member, LIST, .size = sizeof(void *), .count_offset = offsetof(OWNER, member##_count),\
        .keys = entry, .min = low, .max = high, __VA_ARGS__)
#define TLS(key, member) VALUE(key, member, STRUCT, .keys = tls_keys, REQUIRED, RELOAD)
/* Entries of lists and optional sections. */
#define OF_STRUCT(tag, table)                                                                      \
    &(const struct sr_config_key){.type = SR_CONFIG_STRUCT, .size = sizeof(struct tag), .keys = (table)}
#define OF_TEXT(low, high, rule)                                                                   \
    &(const struct sr_config_key){.type = SR_CONFIG_TEXT, .size = sizeof(char *), .min = (low),    \
                                  .max = (high), .check = (rule)}
#define OF(rule) OF_TEXT(1, 4096, rule)

/* Each list is in the order of its enum, or has the word for false first. */
static const char *const crl_actions[] = {"reject", "warn", NULL};
static const char *const requirements[] = {"required", "optional", NULL};
static const char *const roles[] = {"voter", "standby", NULL};
static const char *const log_levels[] = {"debug", "info", "warn", "error", NULL};
static const char *const log_formats[] = {"logfmt", "json", NULL};
static const char *const lock_modes[] = {"none", "governance", "compliance", NULL};
static const char *const sse_modes[] = {"none", "aes256", "kms", NULL};

#define OWNER struct sr_config_tls
static const struct sr_config_key tls_keys[] = {
    TEXT("certificate", certificate, .check = path, REQUIRED),
    TEXT("private_key", private_key, .check = path, REQUIRED),
    TEXT("ca", ca, .check = path, REQUIRED),
    TEXT("crl", crl, .check = path),
    CHOICE("crl_expired", crl_warns, crl_actions),
    CHOICE("client_certificates", client_certificate_optional, requirements),
    {0}};
#undef OWNER

#define OWNER struct sr_config_member
static const struct sr_config_key member_keys[] = {
    TEXT("name", name, .check = name, REQUIRED),
    TEXT("zone", zone, .check = name, REQUIRED),
    TEXT("region", region, .check = name),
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
    TEXT("name", name, .check = name, REQUIRED),
    TEXT("peer_address", peer_address, .check = address, REQUIRED),
    {0}};
#undef OWNER

/* A default of 0 selects the default of storage/target. */
#define OWNER struct sr_config_target
static const struct sr_config_key target_keys[] = {
    TEXT("name", name, .check = name, REQUIRED),
    TEXT("url", url, REQUIRED),
    TEXT("region", region),
    TEXT("endpoint", endpoint),
    BOOLEAN("virtual_host", virtual_host),
    TEXT("credentials_file", credentials_file, .check = path),
    TEXT("credentials_command", credentials_command),
    TEXT("profile", profile),
    TEXT("storage_class", storage_class),
    TEXT("acl", acl),
    CHOICE("sse", sse, sse_modes),
    TEXT("sse_kms_key", sse_kms_key),
    CHOICE("object_lock_mode", object_lock_mode, lock_modes),
    NUMBER("object_lock_days", object_lock_days, 1, 36500, 0),
    TEXT("subject_keys_url", subject_keys_url),
    BOOLEAN("checksum_sha256", checksum_sha256),
    TEXT("proxy", proxy),
    TEXT("ca_file", ca_file, .check = path),
    NUMBER("upload_concurrency", upload_concurrency, 1, SR_TARGET_UPLOAD_CONCURRENCY_MAX, 0),
    NUMBER("part_bytes", part_bytes, SR_TARGET_PART_BYTES_MIN, SR_TARGET_PART_BYTES_MAX, 0),
    NUMBER("bytes_per_second", bytes_per_second, 0, 4 * GIB, 0),
    DURATION("connect_timeout", connect_timeout_ms, 100, 10 * MINUTE, 0),
    DURATION("stall_timeout", stall_timeout_ms, 100, 10 * MINUTE, 0),
    NUMBER("max_attempts", max_attempts, 1, 100, 0),
    {0}};
#undef OWNER

#define OWNER struct sr_config_backup
static const struct sr_config_key backup_keys[] = {
    LIST("targets", targets, OF_STRUCT(sr_config_target, target_keys), 1, SR_BACKUP_TARGETS_MAX, REQUIRED),
    LIST("recovery_keys", recovery_keys, OF(path), 1, SR_RECOVERY_KEYS_MAX, REQUIRED),
    LIST("allowed_regions", allowed_regions, OF(NULL), 1, SR_BACKUP_REGIONS_MAX),
    LIST("full_times", full_times, OF(time_of_day), 1, SR_BACKUP_TIMES_MAX),
    DURATION("full_interval", full_interval_ms, SECOND, 7 * DAY, 0), /* see derive_defaults */
    DURATION("jitter", jitter_ms, 0, HOUR, 30 * MINUTE),
    DURATION("incremental_interval", incremental_interval_ms, 200, DAY, 10 * SECOND),
    DURATION("claim_timeout", claim_timeout_ms, SECOND, HOUR, 30 * SECOND),
    BOOLEAN("restore_test.enabled", restore_test_enabled, .fallback = true),
    DURATION("restore_test.min_interval", restore_test_min_interval_ms, 0, 7 * DAY, 0),
    NUMBER("retention.last", retention.last, 1, 500, 10),
    NUMBER("retention.daily", retention.daily, 0, 400, 14),
    NUMBER("retention.monthly", retention.monthly, 0, 400, 12),
    NUMBER("retention.yearly", retention.yearly, 0, 100, 10),
    NUMBER("retention.incremental_days", retention.incremental_days, 0, 36500, 35),
    {0}};
#undef OWNER

#define OWNER struct sr_config
static const struct sr_config_key config_keys[] = {
    TEXT("name", name, .check = name, REQUIRED),
    TEXT("data_dir", data_dir, .check = path, REQUIRED),
    NUMBER("memory_limit_bytes", memory_limit_bytes, SR_MEMORY_BYTES_MIN, 64 * TIB, 0),

    TEXT("encryption.master_key.file", master_key_file, .check = path, RELOAD),
    TEXT("encryption.master_key.command", master_key_command, RELOAD),
    TEXT("encryption.master_key.credential", master_key_credential, RELOAD),
    DURATION("encryption.master_key.max_age", encryption.master_key_max_age_ms, 0, 36500 * DAY, 365 * DAY, RELOAD),
    DURATION("encryption.master_key.check_interval", encryption.master_key_check_interval_ms, 0, 365 * DAY, 5 * MINUTE, RELOAD),
    DURATION("encryption.data_key.max_age", encryption.data_key_max_age_ms, 0, 36500 * DAY, 365 * DAY, RELOAD),
    NUMBER("encryption.data_key.max_uses", encryption.data_key_max_uses, 0, UINT64_C(1) << 50, UINT64_C(1) << 32, RELOAD),
    DURATION("encryption.backup_secret.max_age", encryption.backup_secret_max_age_ms, 0, 36500 * DAY, 0, RELOAD),
    NUMBER("encryption.backup_secret.max_uses", encryption.backup_secret_max_uses, 0, UINT64_C(1) << 50, 100000000, RELOAD),
    NUMBER("encryption.reencrypt_bytes_per_second", encryption.reencrypt_bytes_per_second, 64 * KIB, 4 * GIB, 8 * MIB, RELOAD),
    BOOLEAN("encryption.openssl_only", encryption.openssl_only, RELOAD),

    TEXT("cluster.name", cluster.name, .check = name, REQUIRED),
    LIST("cluster.members", cluster.members, OF_STRUCT(sr_config_member, member_keys), 1, SR_MEMBERS_MAX, REQUIRED),
    OPTIONAL("cluster.join", cluster.join, OF_STRUCT(sr_config_join, join_keys)),
    LIST("cluster.preferred_zones", cluster.preferred_zones, OF(name), 1, SR_MEMBERS_MAX, RELOAD),
    LIST("cluster.administrators", cluster.administrators, OF(NULL), 1, SR_ADMINISTRATORS_MAX, RELOAD),
    LIST("cluster.failover_operators", cluster.failover_operators, OF(NULL), 1, SR_ADMINISTRATORS_MAX, RELOAD),
    LIST("cluster.sealers", cluster.sealers, OF(NULL), 1, SR_ADMINISTRATORS_MAX, RELOAD),
    NUMBER("cluster.zone_failure_tolerance", cluster.zone_failure_tolerance, 1, 4, 1, RELOAD),
    DURATION("cluster.bootstrap_delay", cluster.bootstrap_delay_ms, 0, 10 * MINUTE, 5 * SECOND),
    DURATION("cluster.consistency_check_interval", cluster.consistency_check_interval_ms, SECOND, DAY, MINUTE, RELOAD),
    VALUE("cluster.clock_confirmed_at", cluster.clock_confirmed_ms, TIME, RELOAD),
    NUMBER("cluster.max_feature_level", cluster.max_feature_level, 1, SR_FEATURE_LEVEL, SR_FEATURE_LEVEL),

    TEXT("client.listen", client.listen, .check = address, REQUIRED),
    TLS("client.tls", client.tls),
    NUMBER("client.threads", client.threads, 0, 8, 0),
    NUMBER("client.max_connections", client.max_connections, 1, SR_CONNECTIONS_MAX, SR_CONNECTIONS_MAX, RELOAD),
    NUMBER("client.max_request_bytes", client.max_request_bytes, 64 * KIB, SR_REQUEST_BYTES_CEILING, SR_REQUEST_BYTES_MAX),
    DURATION("client.request_timeout", client.request_timeout_ms, 100, 10 * MINUTE, 0, RELOAD), /* see derive_defaults */
    DURATION("client.drain_timeout", client.drain_timeout_ms, 0, 10 * MINUTE, 10 * SECOND, RELOAD),
    NUMBER("client.share_percent", client.share_percent, 0, 99, 75, RELOAD),
    DURATION("client.watch_progress_interval", client.watch_progress_interval_ms, 100, DAY, 10 * MINUTE, RELOAD),

    TEXT("peer.listen", peer.listen, .check = address, REQUIRED),
    TLS("peer.tls", peer.tls),
    LIST("peer.address_overrides", peer.address_overrides, OF_STRUCT(sr_config_address_override, override_keys), 1, SR_MEMBERS_MAX),

    DURATION("raft.election_timeout", raft.election_timeout_ms, 150, MINUTE, SECOND),
    DURATION("raft.tick_interval", raft.tick_interval_ms, 5, SECOND, 50),
    DURATION("raft.commit_delay", raft.commit_delay_ms, 0, 20, 1),
    DURATION("raft.rollback_timeout", raft.rollback_timeout_ms, 0, DAY, SR_ROLLBACK_TIMEOUT_MS),
    NUMBER("raft.log_segment_bytes", raft.log_segment_bytes, 64 * KIB, GIB, 16 * MIB),
    NUMBER("raft.log_retention_bytes", raft.log_retention_bytes, 0, TIB, GIB),
    NUMBER("raft.log_retention_entries", raft.log_retention_entries, 0, 1000000000, 2000000),
    BOOLEAN("raft.log_buffered_io", raft.log_buffered_io),
    NUMBER("raft.snapshot_bytes_per_second", raft.snapshot_bytes_per_second, 0, 4 * GIB, 0, RELOAD),

    TEXT("admin.listen", admin.listen, .check = address),
    TEXT("admin.loopback_listen", admin.loopback_listen, .check = address),
    OPTIONAL("admin.tls", admin.tls, OF_STRUCT(sr_config_tls, tls_keys), RELOAD),
    BOOLEAN("admin.unauthenticated_probes", admin.unauthenticated_probes),

    NUMBER("storage.max_db_bytes", storage.max_db_bytes, 64 * MIB, 64 * TIB, 0),
    NUMBER("storage.memtable_entries", storage.memtable_entries, 16, 1000000, SR_MEMTABLE_ENTRIES_MAX),
    NUMBER("storage.memtable_bytes", storage.memtable_bytes, 64 * KIB, 4 * GIB, (uint64_t)SR_MEMTABLE_BYTES_MAX),
    NUMBER("storage.index_buffer_entries", storage.index_buffer_entries, 16, 10000000, SR_INDEX_BUFFER_ENTRIES_MAX),
    NUMBER("storage.disk_reserve_bytes", storage.disk_reserve_bytes, 0, TIB, 256 * MIB),
    NUMBER("storage.quota_bytes", storage.quota_bytes, 0, 64 * TIB, 0),
    NUMBER("storage.compression_min_bytes", storage.compression_min_bytes, 0, 4 * MIB, 4096),
    DURATION("storage.history_retention", storage.history_retention_ms, 0, 366 * DAY, 30 * DAY, RELOAD),
    NUMBER("storage.history_retention_revisions", storage.history_retention_revisions, 0, UINT64_C(1000000000000), 0, RELOAD),
    NUMBER("storage.start_check_bytes", storage.start_check_bytes, 0, TIB, 64 * MIB),
    NUMBER("storage.scrub_bytes_per_second", storage.scrub_bytes_per_second, 64 * KIB, 4 * GIB, 8 * MIB, RELOAD),
    DURATION("storage.scrub_interval", storage.scrub_interval_ms, 100, 366 * DAY, DAY, RELOAD),

    BOOLEAN("audit.enabled", audit.enabled, RELOAD),
    LIST("audit.read_prefixes", audit.read_prefixes, OF_TEXT(0, SR_AUDIT_PREFIX_BYTES_MAX, NULL), 0, SR_AUDIT_READS_MAX, RELOAD),
    DURATION("audit.retention", audit.retention_ms, SECOND, 36525 * DAY, 2192 * DAY, RELOAD),
    NUMBER("audit.budget_bytes", audit.budget_bytes, 0, 64 * TIB, 0, RELOAD),

    BOOLEAN("auth.required", auth.required, RELOAD),
    NUMBER("auth.password_min_length", auth.password_min_length, 0, 128, 0, RELOAD),
    NUMBER("auth.password_min_classes", auth.password_min_classes, 0, 4, 0, RELOAD),
    NUMBER("auth.max_login_attempts", auth.max_login_attempts, 0, 1000, 10, RELOAD),
    DURATION("auth.lockout_duration", auth.lockout_duration_ms, SECOND, DAY, 15 * MINUTE, RELOAD),
    DURATION("auth.token_idle_timeout", auth.token_idle_timeout_ms, SECOND, 365 * DAY, 15 * MINUTE, RELOAD),
    DURATION("auth.max_staleness", auth.max_staleness_ms, SECOND, 365 * DAY, 15 * SECOND, RELOAD),
    DURATION("auth.token_max_age", auth.token_max_age_ms, SECOND, 365 * DAY, DAY, RELOAD),

    OPTIONAL("backup", backup, OF_STRUCT(sr_config_backup, backup_keys), RELOAD),

    LIST("erasure.subjects", erasure.subjects, OF(pattern), 0, SR_SUBJECT_PATTERNS_MAX, RELOAD),
    DURATION("erasure.grace_period", erasure.grace_period_ms, 0, 365 * DAY, 7 * DAY, RELOAD),

    CHOICE("log.level", log.level, log_levels, .fallback = SR_LOG_INFO, RELOAD),
    CHOICE("log.format", log.format, log_formats, RELOAD),
    {0}};
/* clang-format on */

const struct sr_config_key sr_config_schema = {
    .type = SR_CONFIG_STRUCT, .size = sizeof(struct sr_config), .keys = config_keys};
