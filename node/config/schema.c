/* SPDX-License-Identifier: Apache-2.0
 *
 * Tables for libcyaml, which say where each YAML field goes in struct sr_config. parse_error.c
 * explains what does not fit them.
 */
#include "node/config/schema.h"

#include <cyaml/cyaml.h>

#include "base/alloc.h"
#include "node/config/schema_internal.h"
#include "storage/encryption/archive_key.h" /* SR_RECOVERY_KEYS_MAX */

/* The unnamed structs inside struct sr_config. */
#define KEYS      __typeof__(((struct sr_config *)0)->keys)
#define CLUSTER   __typeof__(((struct sr_config *)0)->cluster)
#define CLIENT    __typeof__(((struct sr_config *)0)->client)
#define PEER      __typeof__(((struct sr_config *)0)->peer)
#define ADMIN     __typeof__(((struct sr_config *)0)->admin)
#define STORAGE   __typeof__(((struct sr_config *)0)->storage)
#define AUDIT     __typeof__(((struct sr_config *)0)->audit)
#define LOGIN     __typeof__(((struct sr_config *)0)->login)
#define SNAPSHOT  __typeof__(((struct sr_config *)0)->image)
#define LOG       __typeof__(((struct sr_config *)0)->log)
#define ERASURE   __typeof__(((struct sr_config *)0)->erasure)
#define RETENTION __typeof__(((struct sr_config_backup *)0)->retention)

#define REQUIRED  CYAML_FLAG_POINTER
#define OPTIONAL  (CYAML_FLAG_POINTER | CYAML_FLAG_OPTIONAL)
#define IF_GIVEN  CYAML_FLAG_OPTIONAL
#define BY_NAME   (CYAML_FLAG_OPTIONAL | CYAML_FLAG_STRICT)

/* libcyaml's own booleans read every unknown word as true: "disabled", "nope", "flase". */
static const cyaml_strval_t truths[] = {
    {"true", true},   {"True", true},   {"TRUE", true},     {"yes", true},
    {"Yes", true},    {"on", true},     {"enable", true},   {"1", true},
    {"false", false}, {"False", false}, {"FALSE", false},   {"no", false},
    {"No", false},    {"off", false},   {"disable", false}, {"0", false}};
#define FIELD_BOOL(of, name) CYAML_FIELD_ENUM(#name, BY_NAME, of, name, truths, COUNT(truths))

static const cyaml_strval_t expiries[] = {{"refuse", false}, {"warn", true}};
static const cyaml_strval_t requirements[] = {{"required", false}, {"optional", true}};

static const cyaml_schema_field_t tls_fields[] = {
    CYAML_FIELD_STRING_PTR("certificate", REQUIRED, struct sr_config_tls, certificate, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("private_key", REQUIRED, struct sr_config_tls, private_key, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("ca", REQUIRED, struct sr_config_tls, ca, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("crl", OPTIONAL, struct sr_config_tls, crl, 1, TEXT_MAX),
    CYAML_FIELD_ENUM("crl_expired", BY_NAME, struct sr_config_tls, crl_warns, expiries,
                     COUNT(expiries)),
    CYAML_FIELD_ENUM("client_certificates", BY_NAME, struct sr_config_tls,
                     client_certificate_optional, requirements, COUNT(requirements)),
    CYAML_FIELD_END};

static const cyaml_schema_value_t url_value = {
    CYAML_VALUE_STRING(CYAML_FLAG_POINTER, char *, 1, TEXT_MAX)};

static const cyaml_schema_value_t zone_value = {
    CYAML_VALUE_STRING(CYAML_FLAG_POINTER, char *, 1, TEXT_MAX)};

static const cyaml_schema_field_t member_fields[] = {
    CYAML_FIELD_STRING_PTR("name", REQUIRED, struct sr_config_member, name, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("zone", REQUIRED, struct sr_config_member, zone, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("peer_address", REQUIRED, struct sr_config_member, peer_address, 1,
                           TEXT_MAX),
    CYAML_FIELD_SEQUENCE("client_urls", REQUIRED, struct sr_config_member, client_urls, &url_value,
                         1, SR_CLIENT_URLS_MAX),
    CYAML_FIELD_END};

static const cyaml_schema_value_t member_value = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct sr_config_member, member_fields)};

static const cyaml_schema_field_t join_fields[] = {
    CYAML_FIELD_SEQUENCE("peers", REQUIRED, struct sr_config_join, peers, &url_value, 1,
                         SR_MEMBERS_MAX),
    CYAML_FIELD_STRING_PTR("token_file", OPTIONAL, struct sr_config_join, token_file, 1, TEXT_MAX),
    CYAML_FIELD_END};

static const cyaml_schema_field_t keys_fields[] = {
    CYAML_FIELD_UINT("master_age_ms", IF_GIVEN, KEYS, master_age_ms),
    CYAML_FIELD_UINT("master_check_ms", IF_GIVEN, KEYS, master_check_ms),
    CYAML_FIELD_UINT("data_age_ms", IF_GIVEN, KEYS, data_age_ms),
    CYAML_FIELD_UINT("data_uses", IF_GIVEN, KEYS, data_uses),
    CYAML_FIELD_UINT("archive_age_ms", IF_GIVEN, KEYS, archive_age_ms),
    CYAML_FIELD_UINT("archive_uses", IF_GIVEN, KEYS, archive_uses),
    CYAML_FIELD_UINT("reseal_bytes_per_second", IF_GIVEN, KEYS, reseal_bytes_per_second),
    FIELD_BOOL(KEYS, openssl_only),
    CYAML_FIELD_END};

static const cyaml_schema_field_t cluster_fields[] = {
    CYAML_FIELD_STRING_PTR("name", REQUIRED, CLUSTER, name, 1, TEXT_MAX),
    CYAML_FIELD_SEQUENCE("members", REQUIRED, CLUSTER, members, &member_value, 1, SR_MEMBERS_MAX),
    CYAML_FIELD_MAPPING_PTR("join", OPTIONAL, CLUSTER, join, join_fields),
    CYAML_FIELD_SEQUENCE("preferred_zones", OPTIONAL, CLUSTER, preferred_zones, &zone_value, 1,
                         SR_MEMBERS_MAX),
    CYAML_FIELD_SEQUENCE("administrators", OPTIONAL, CLUSTER, administrators, &zone_value, 1,
                         SR_ADMINISTRATORS_MAX),
    CYAML_FIELD_SEQUENCE("sealers", OPTIONAL, CLUSTER, sealers, &zone_value, 1,
                         SR_ADMINISTRATORS_MAX),
    CYAML_FIELD_UINT("zones_min", IF_GIVEN, CLUSTER, zones_min),
    CYAML_FIELD_UINT("bootstrap_delay_ms", IF_GIVEN, CLUSTER, bootstrap_delay_ms),
    CYAML_FIELD_UINT("replica_check_ms", IF_GIVEN, CLUSTER, replica_check_ms),
    CYAML_FIELD_UINT("clock_confirmed_ms", IF_GIVEN, CLUSTER, clock_confirmed_ms),
    CYAML_FIELD_UINT("feature_level", IF_GIVEN, CLUSTER, feature_level),
    CYAML_FIELD_END};

static const cyaml_schema_field_t client_fields[] = {
    CYAML_FIELD_STRING_PTR("listen", REQUIRED, CLIENT, listen, 1, TEXT_MAX),
    CYAML_FIELD_MAPPING("tls", CYAML_FLAG_DEFAULT, CLIENT, tls, tls_fields),
    CYAML_FIELD_UINT("loops", IF_GIVEN, CLIENT, loops),
    CYAML_FIELD_UINT("connections_max", IF_GIVEN, CLIENT, connections_max),
    CYAML_FIELD_UINT("request_bytes_max", IF_GIVEN, CLIENT, request_bytes_max),
    CYAML_FIELD_UINT("request_timeout_ms", IF_GIVEN, CLIENT, request_timeout_ms),
    CYAML_FIELD_UINT("drain_timeout_ms", IF_GIVEN, CLIENT, drain_timeout_ms),
    CYAML_FIELD_UINT("watch_progress_ms", IF_GIVEN, CLIENT, watch_progress_ms),
    CYAML_FIELD_END};

static const cyaml_schema_field_t place_fields[] = {
    CYAML_FIELD_STRING_PTR("name", REQUIRED, struct sr_config_address_override, name, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("peer_address", REQUIRED, struct sr_config_address_override,
                           peer_address, 1, TEXT_MAX),
    CYAML_FIELD_END};

static const cyaml_schema_value_t place_value = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct sr_config_address_override, place_fields)};

static const cyaml_schema_field_t peer_fields[] = {
    CYAML_FIELD_STRING_PTR("listen", REQUIRED, PEER, listen, 1, TEXT_MAX),
    CYAML_FIELD_MAPPING("tls", CYAML_FLAG_DEFAULT, PEER, tls, tls_fields),
    CYAML_FIELD_UINT("election_timeout_ms", IF_GIVEN, PEER, election_timeout_ms),
    CYAML_FIELD_UINT("rollback_timeout_ms", IF_GIVEN, PEER, rollback_timeout_ms),
    CYAML_FIELD_UINT("commit_delay_ms", IF_GIVEN, PEER, commit_delay_ms),
    CYAML_FIELD_UINT("tick_ms", IF_GIVEN, PEER, tick_ms),
    CYAML_FIELD_SEQUENCE("places", OPTIONAL, PEER, places, &place_value, 1, SR_MEMBERS_MAX),
    CYAML_FIELD_END};

static const cyaml_schema_field_t admin_fields[] = {
    CYAML_FIELD_STRING_PTR("listen", OPTIONAL, ADMIN, listen, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("loopback_listen", OPTIONAL, ADMIN, loopback_listen, 1, TEXT_MAX),
    CYAML_FIELD_MAPPING_PTR("tls", OPTIONAL, ADMIN, tls, tls_fields),
    FIELD_BOOL(ADMIN, open_probes), CYAML_FIELD_END};

static const cyaml_schema_field_t storage_fields[] = {
    CYAML_FIELD_UINT("map_bytes", IF_GIVEN, STORAGE, map_bytes),
    CYAML_FIELD_UINT("memtable_entries", IF_GIVEN, STORAGE, memtable_entries),
    CYAML_FIELD_UINT("unindexed_entries", IF_GIVEN, STORAGE, unindexed_entries),
    CYAML_FIELD_UINT("memtable_bytes", IF_GIVEN, STORAGE, memtable_bytes),
    CYAML_FIELD_UINT("disk_reserve_bytes", IF_GIVEN, STORAGE, disk_reserve_bytes),
    CYAML_FIELD_UINT("quota_bytes", IF_GIVEN, STORAGE, quota_bytes),
    CYAML_FIELD_UINT("keep_history_ms", IF_GIVEN, STORAGE, keep_history_ms),
    CYAML_FIELD_UINT("keep_history_revisions", IF_GIVEN, STORAGE, keep_history_revisions),
    CYAML_FIELD_UINT("log_segment_bytes", IF_GIVEN, STORAGE, log_segment_bytes),
    CYAML_FIELD_UINT("log_keep_bytes", IF_GIVEN, STORAGE, log_keep_bytes),
    CYAML_FIELD_UINT("log_keep_entries", IF_GIVEN, STORAGE, log_keep_entries),
    FIELD_BOOL(STORAGE, log_buffered),
    CYAML_FIELD_UINT("start_check_bytes", IF_GIVEN, STORAGE, start_check_bytes),
    CYAML_FIELD_UINT("scrub_bytes_per_second", IF_GIVEN, STORAGE, scrub_bytes_per_second),
    CYAML_FIELD_UINT("scrub_interval_ms", IF_GIVEN, STORAGE, scrub_interval_ms),
    CYAML_FIELD_END};

static const cyaml_schema_field_t login_fields[] = {
    FIELD_BOOL(LOGIN, required),
    CYAML_FIELD_UINT("password_length", IF_GIVEN, LOGIN, password_length),
    CYAML_FIELD_UINT("password_classes", IF_GIVEN, LOGIN, password_classes),
    CYAML_FIELD_UINT("attempts_max", IF_GIVEN, LOGIN, attempts_max),
    CYAML_FIELD_UINT("lockout_ms", IF_GIVEN, LOGIN, lockout_ms),
    CYAML_FIELD_UINT("token_idle_ms", IF_GIVEN, LOGIN, token_idle_ms),
    CYAML_FIELD_UINT("token_age_ms", IF_GIVEN, LOGIN, token_age_ms),
    CYAML_FIELD_END};

static const cyaml_schema_value_t prefix_value = {
    CYAML_VALUE_STRING(CYAML_FLAG_POINTER, char *, 0, SR_AUDIT_PREFIX_BYTES_MAX)};

static const cyaml_schema_field_t audit_fields[] = {
    FIELD_BOOL(AUDIT, enabled),
    CYAML_FIELD_SEQUENCE("reads", OPTIONAL, AUDIT, reads, &prefix_value, 0, SR_AUDIT_READS_MAX),
    CYAML_FIELD_UINT("budget_bytes", IF_GIVEN, AUDIT, budget_bytes),
    CYAML_FIELD_UINT("retention_ms", IF_GIVEN, AUDIT, retention_ms), CYAML_FIELD_END};

static const cyaml_schema_field_t snapshot_fields[] = {
    CYAML_FIELD_UINT("bytes_per_second", IF_GIVEN, SNAPSHOT, bytes_per_second), CYAML_FIELD_END};

static const cyaml_strval_t levels[] = {
    {"debug", SR_LOG_DEBUG}, {"info", SR_LOG_INFO}, {"warn", SR_LOG_WARN}, {"error", SR_LOG_ERROR}};
static const cyaml_strval_t formats[] = {{"logfmt", SR_LOG_LOGFMT}, {"json", SR_LOG_JSON}};

static const cyaml_schema_field_t log_fields[] = {
    CYAML_FIELD_ENUM("level", BY_NAME, LOG, level, levels, COUNT(levels)),
    CYAML_FIELD_ENUM("format", BY_NAME, LOG, format, formats, COUNT(formats)), CYAML_FIELD_END};

static const cyaml_strval_t locks[] = {{"none", SR_TARGET_LOCK_NONE},
                                       {"governance", SR_TARGET_LOCK_GOVERNANCE},
                                       {"compliance", SR_TARGET_LOCK_COMPLIANCE}};
static const cyaml_strval_t encryptions[] = {
    {"none", SR_TARGET_SSE_NONE}, {"aes256", SR_TARGET_SSE_AES256}, {"kms", SR_TARGET_SSE_KMS}};

#define TARGET              struct sr_config_target
#define TARGET_TEXT(name)   CYAML_FIELD_STRING_PTR(#name, OPTIONAL, TARGET, name, 1, TEXT_MAX)
#define TARGET_NUMBER(name) CYAML_FIELD_UINT(#name, IF_GIVEN, TARGET, name)
#define OFFSITE_LIST(name, of, max)                                                                \
    CYAML_FIELD_SEQUENCE(#name, OPTIONAL, struct sr_config_backup, name, of, 1, max)

static const cyaml_schema_field_t target_fields[] = {
    CYAML_FIELD_STRING_PTR("name", REQUIRED, TARGET, name, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("url", REQUIRED, TARGET, url, 1, TEXT_MAX),
    TARGET_TEXT(region),
    TARGET_TEXT(endpoint),
    FIELD_BOOL(TARGET, virtual_host),
    TARGET_TEXT(credentials_file),
    TARGET_TEXT(credentials_command),
    TARGET_TEXT(profile),
    TARGET_TEXT(storage_class),
    TARGET_TEXT(acl),
    CYAML_FIELD_ENUM("sse", BY_NAME, TARGET, sse, encryptions, COUNT(encryptions)),
    TARGET_TEXT(sse_kms_key),
    CYAML_FIELD_ENUM("lock", BY_NAME, TARGET, lock, locks, COUNT(locks)),
    TARGET_NUMBER(lock_days),
    TARGET_TEXT(subject_keys_url),
    FIELD_BOOL(TARGET, checksum_sha256),
    TARGET_TEXT(proxy),
    TARGET_TEXT(ca_file),
    TARGET_NUMBER(parts_parallel),
    TARGET_NUMBER(part_bytes),
    TARGET_NUMBER(bytes_per_second),
    TARGET_NUMBER(connect_timeout_ms),
    TARGET_NUMBER(stall_timeout_ms),
    TARGET_NUMBER(attempts),
    CYAML_FIELD_END};

static const cyaml_schema_value_t target_value = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, TARGET, target_fields)};
static const cyaml_schema_value_t text_value = {
    CYAML_VALUE_STRING(CYAML_FLAG_POINTER, char *, 1, TEXT_MAX)};

static const cyaml_schema_field_t erasure_fields[] = {
    CYAML_FIELD_SEQUENCE("subjects", OPTIONAL, ERASURE, subjects, &text_value, 0,
                         SR_SUBJECT_PATTERNS_MAX),
    CYAML_FIELD_UINT("grace_period_ms", IF_GIVEN, ERASURE, grace_period_ms), CYAML_FIELD_END};

static const cyaml_schema_field_t retention_fields[] = {
    CYAML_FIELD_UINT("last", IF_GIVEN, RETENTION, last),
    CYAML_FIELD_UINT("daily", IF_GIVEN, RETENTION, daily),
    CYAML_FIELD_UINT("monthly", IF_GIVEN, RETENTION, monthly),
    CYAML_FIELD_UINT("yearly", IF_GIVEN, RETENTION, yearly),
    CYAML_FIELD_UINT("changes_days", IF_GIVEN, RETENTION, changes_days),
    CYAML_FIELD_END};

static const cyaml_schema_field_t offsite_fields[] = {
    CYAML_FIELD_SEQUENCE("targets", REQUIRED, struct sr_config_backup, targets, &target_value, 1,
                         SR_BACKUP_TARGETS_MAX),
    CYAML_FIELD_SEQUENCE("recovery_keys", REQUIRED, struct sr_config_backup, recovery_keys,
                         &text_value, 1, SR_RECOVERY_KEYS_MAX),
    OFFSITE_LIST(regions_allowed, &text_value, SR_BACKUP_REGIONS_MAX),
    OFFSITE_LIST(times, &text_value, SR_BACKUP_TIMES_MAX),
    CYAML_FIELD_UINT("every_ms", IF_GIVEN, struct sr_config_backup, every_ms),
    CYAML_FIELD_UINT("spread_ms", IF_GIVEN, struct sr_config_backup, spread_ms),
    CYAML_FIELD_UINT("changes_every_ms", IF_GIVEN, struct sr_config_backup, changes_every_ms),
    CYAML_FIELD_UINT("claim_timeout_ms", IF_GIVEN, struct sr_config_backup, claim_timeout_ms),
    FIELD_BOOL(struct sr_config_backup, drill),
    CYAML_FIELD_UINT("drill_every_ms", IF_GIVEN, struct sr_config_backup, drill_every_ms),
    CYAML_FIELD_MAPPING("retention", IF_GIVEN, struct sr_config_backup, retention,
                        retention_fields),
    CYAML_FIELD_END};

static const cyaml_schema_field_t config_fields[] = {
    CYAML_FIELD_STRING_PTR("name", REQUIRED, struct sr_config, name, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("data_dir", REQUIRED, struct sr_config, data_dir, 1, TEXT_MAX),
    CYAML_FIELD_UINT("memory_limit_bytes", IF_GIVEN, struct sr_config, memory_limit_bytes),
    CYAML_FIELD_STRING_PTR("kek_file", OPTIONAL, struct sr_config, kek_file, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("kek_command", OPTIONAL, struct sr_config, kek_command, 1, TEXT_MAX),
    CYAML_FIELD_STRING_PTR("kek_credential", OPTIONAL, struct sr_config, kek_credential, 1,
                           TEXT_MAX),
    CYAML_FIELD_MAPPING("keys", IF_GIVEN, struct sr_config, keys, keys_fields),
    CYAML_FIELD_MAPPING("cluster", CYAML_FLAG_DEFAULT, struct sr_config, cluster, cluster_fields),
    CYAML_FIELD_MAPPING("client", CYAML_FLAG_DEFAULT, struct sr_config, client, client_fields),
    CYAML_FIELD_MAPPING("peer", CYAML_FLAG_DEFAULT, struct sr_config, peer, peer_fields),
    CYAML_FIELD_MAPPING("admin", IF_GIVEN, struct sr_config, admin, admin_fields),
    CYAML_FIELD_MAPPING("storage", IF_GIVEN, struct sr_config, storage, storage_fields),
    CYAML_FIELD_MAPPING("audit", IF_GIVEN, struct sr_config, audit, audit_fields),
    CYAML_FIELD_MAPPING("login", IF_GIVEN, struct sr_config, login, login_fields),
    CYAML_FIELD_MAPPING("image", IF_GIVEN, struct sr_config, image, snapshot_fields),
    CYAML_FIELD_MAPPING_PTR("offsite", OPTIONAL, struct sr_config, offsite, offsite_fields),
    CYAML_FIELD_MAPPING("erasure", IF_GIVEN, struct sr_config, erasure, erasure_fields),
    CYAML_FIELD_MAPPING("log", IF_GIVEN, struct sr_config, log, log_fields),
    CYAML_FIELD_END};

static const cyaml_schema_value_t config_value = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_POINTER, struct sr_config, config_fields)};

static void *allocate(void *arg, void *pointer, size_t size)
{
    (void)arg;
    if (size == 0) {
        sr_free(pointer);
        return NULL;
    }
    return sr_realloc(pointer, size);
}

static cyaml_config_t settings(struct parse_error *parse_error)
{
    return (cyaml_config_t){.log_fn = sr_config_parse_error_log,
                            .log_ctx = parse_error,
                            .log_level = CYAML_LOG_ERROR,
                            .mem_fn = allocate,
                            .flags = CYAML_CFG_NO_ALIAS};
}

int sr_config_schema_load(const struct sr_config_source *source, struct sr_config **ret,
                          struct sr_err *err)
{
    struct parse_error parse_error = {0};
    cyaml_config_t config = settings(&parse_error);
    cyaml_data_t *data = NULL;
    cyaml_err_t code =
        cyaml_load_data(source->text.data, source->text.size, &config, &config_value, &data, NULL);
    if (code != CYAML_OK) {
        return sr_config_parse_error_explain(source, &parse_error, code, err);
    }
    *ret = data;
    return SR_OK;
}

void sr_config_schema_free(struct sr_config *config)
{
    struct parse_error parse_error = {0};
    cyaml_config_t settings_used = settings(&parse_error);
    cyaml_free(&settings_used, &config_value, config, 0);
}

const cyaml_schema_field_t *sr_config_schema_fields(void)
{
    return config_fields;
}
