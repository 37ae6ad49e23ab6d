/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines every key of the policy, and which changes of it weaken protection (decision 0151).
 * deploy/policy.yaml documents them. No key names a file or a command: nodes would then run what
 * one administrator has sent.
 */
#include <string.h>

#include "base/duration.h"
#include "base/rfc3339.h"
#include "proto/identity.h"
#include "proto/member.h"
#include "proto/subject.h"
#include "storage/encryption/archive_key.h"
#include "storage/policy/patterns.h"
#include "storage/policy/policy.h"
#include "storage/policy/table.h"
#include "storage/policy/web_origin.h"

static const char *check_notation(const char *text)
{
    return strcmp(text, SR_NOTATION_PATTERNS) == 0 ? NULL : "must be " SR_NOTATION_PATTERNS;
}

_Static_assert(SR_SUBJECT_PATTERN_BYTES_MAX == 127, "see the rule");

static const char *time_of_day(const char *text)
{
    return sr_config_time_of_day(text) >= 0 ? NULL : "must be HH:MM, from 00:00 to 23:59";
}

static const char *date(const char *text)
{
    uint64_t ms = 0;
    return strlen(text) == strlen("YYYY-MM-DD") && sr_rfc3339_parse_bound(text, true, &ms)
               ? NULL
               : "must be a date, such as 2028-01-31";
}

static const char *pattern(const char *text)
{
    return sr_subject_pattern_is_valid(text)
               ? NULL
               : "must be like \"person/*/\": up to 127 ASCII characters, with a trailing slash, "
                 "and each star as an entire segment";
}

static const char *key_pattern(const char *text)
{
    return sr_key_pattern_is_valid(text)
               ? NULL
               : "must be a prefix like \"person/*/\": up to 127 ASCII characters, with each star "
                 "as an entire segment before a slash";
}

static const char *binding(const char *text)
{
    return sr_binding_parse(text, &(struct sr_identity_rule){0})
               ? NULL
               : "must be NAME" SR_BINDING_SEPARATOR "HEX, as `strongroom cert binding` prints it";
}

static const char *recovery_key(const char *text)
{
    struct sr_recovery_public key;
    return sr_recovery_public_parse(text, strlen(text), &key, &(struct sr_err){0}) == SR_OK
               ? NULL
               : "must be a public recovery key, or the absolute path of a file with one";
}

/* Without one of the first four, every change weakens. Protection includes availability, so a
 * change also weakens if it can stop all writes, overload the nodes, or never be undone. */
/* clang-format off */
#define LOWER          .weaker = SR_WEAKER_IF_LOWER
#define HIGHER         .weaker = SR_WEAKER_IF_HIGHER
#define UNLESS_REMOVED .weaker = SR_WEAKER_UNLESS_REMOVED
#define NEUTRAL        .weaker = SR_WEAKER_NEVER
#define ZERO_UNLIMITED .is_zero_unlimited = true

/* Each list is in the order of its enum. */
static const char *const lock_modes[] = {"none", "governance", "compliance", NULL};
static const char *const sse_modes[] = {"none", "aes256", "kms", NULL};
static const char *const requirements[] = {"required", "optional", NULL};

#define OWNER struct sr_config_target
static const struct sr_config_key target_keys[] = {
    TEXT("name", name, .check = sr_schema_check_name, REQUIRED),
    TEXT("url", settings.url, REQUIRED),
    TEXT("region", settings.region),
    TEXT("endpoint", settings.endpoint),
    BOOLEAN("virtual_host", settings.virtual_host),
    TEXT("storage_class", settings.storage_class),
    TEXT("acl", settings.acl),
    CHOICE("sse", settings.sse, sse_modes),
    TEXT("sse_kms_key", settings.sse_kms_key),
    CHOICE("object_lock_mode", settings.object_lock_mode, lock_modes),
    NUMBER("object_lock_days", object_lock_days, 1, 36500, 0),
    TEXT("subject_keys_url", subject_keys_url),
    BOOLEAN("checksum_sha256", settings.checksum_sha256),
    BOOLEAN("soft_delete_disabled", settings.soft_delete_disabled, HIGHER),
    TEXT("resource_group", settings.resource_group),
    {0}};
#undef OWNER

#define OWNER struct sr_config_subject_keys
static const struct sr_config_key subject_keys_keys[] = {
    DURATION("lock", lock_ms, 0, 365 * DAY, SR_KEY_LOCK_MS_DEFAULT),
    {0}};
#undef OWNER

#define OWNER struct sr_config_consolidation
static const struct sr_config_key consolidation_keys[] = {
    NUMBER("min_bytes", min_bytes, 1, 64 * TIB, SR_CONSOLIDATION_BYTES_DEFAULT, LOWER),
    DURATION("full_interval", full_interval_ms, 0, 31 * DAY, SR_CONSOLIDATION_MS_DEFAULT, HIGHER),
    {0}};
#undef OWNER

#define OWNER struct sr_config_backup
static const struct sr_config_key backup_keys[] = {
    LIST("targets", targets, OF_STRUCT(sr_config_target, target_keys), 1, SR_BACKUP_TARGETS_MAX, REQUIRED),
    LIST("recovery_keys", recovery_keys, OF(recovery_key), 1, SR_RECOVERY_KEYS_MAX, REQUIRED),
    LIST("allowed_regions", allowed_regions, OF(NULL), 1, SR_BACKUP_REGIONS_MAX, HIGHER, ZERO_UNLIMITED),
    LIST("full_times", full_times, OF(time_of_day), 1, SR_BACKUP_TIMES_MAX, LOWER),
    DURATION("full_interval", full_interval_ms, SECOND, 7 * DAY, 0), /* see policy.c */
    DURATION("jitter", jitter_ms, 0, HOUR, 30 * MINUTE, HIGHER),
    DURATION("incremental_interval", incremental_interval_ms, 200, DAY, 10 * SECOND),
    DURATION("claim_timeout", claim_timeout_ms, SECOND, HOUR, 30 * SECOND),
    BOOLEAN("restore_test.enabled", restore_test_enabled, .fallback = true, LOWER),
    DURATION("restore_test.min_interval", restore_test_min_interval_ms, 0, 7 * DAY, 0, HIGHER),
    NUMBER("retention.last", retention.last, 1, 500, 10, LOWER),
    NUMBER("retention.daily", retention.daily, 0, 400, 14, LOWER),
    NUMBER("retention.monthly", retention.monthly, 0, 400, 12, LOWER),
    NUMBER("retention.yearly", retention.yearly, 0, 100, 10, LOWER),
    NUMBER("retention.incremental_days", retention.incremental_days, 0, 36500, 35, LOWER),
    OPTIONAL("subject_keys", subject_keys, OF_STRUCT(sr_config_subject_keys, subject_keys_keys)),
    OPTIONAL("consolidation", consolidation, OF_STRUCT(sr_config_consolidation, consolidation_keys)),
    {0}};
#undef OWNER

#define OWNER struct sr_dictionary_rule
static const struct sr_config_key dictionary_keys[] = {
    TEXT("keys", keys, .check = key_pattern, REQUIRED, UNLESS_REMOVED),
    TEXT("name", name, .check = sr_schema_check_name, REQUIRED, UNLESS_REMOVED),
    NUMBER("version", version, 1, INT32_MAX, 0, REQUIRED, UNLESS_REMOVED),
    {0}};
#undef OWNER

#define OWNER struct sr_retention_rule
static const struct sr_config_key retention_keys[] = {
    TEXT("keys", keys, .check = key_pattern, REQUIRED), /* a new one can make subjects due */
    DURATION("period", period_ms, SECOND, 200 * SR_YEAR_MS, 0, REQUIRED, LOWER),
    {0}};
#undef OWNER

#define DECLARED_MAX 256 /* users, roles, or prefixes in one list */
#define PREFIXES(key, member) LIST(key, member, OF_TEXT(0, 1024, NULL), 0, DECLARED_MAX)

#define OWNER struct sr_declared_user
static const struct sr_config_key user_keys[] = {
    VALUE("name", name, TEXT, .min = 1, .max = SR_ACTOR_BYTES_MAX, REQUIRED),
    LIST("roles", roles, OF_TEXT(1, SR_USER_NAME_BYTES_MAX, NULL), 0, DECLARED_MAX),
    BOOLEAN("password", password),
    {0}};
#undef OWNER

#define OWNER struct sr_declared_role
static const struct sr_config_key role_keys[] = {
    VALUE("name", name, TEXT, .min = 1, .max = SR_USER_NAME_BYTES_MAX, REQUIRED),
    PREFIXES("read", read),
    PREFIXES("write", write),
    PREFIXES("readwrite", readwrite),
    PREFIXES("erase", erase),
    PREFIXES("require_attribution", require_attribution),
    PREFIXES("require_verified_end_user", require_verified_end_user),
    PREFIXES("require_permitted_end_user", require_permitted_end_user),
    {0}};
#undef OWNER

#define OWNER struct sr_declared_access
static const struct sr_config_key access_keys[] = {
    LIST("users", users, OF_STRUCT(sr_declared_user, user_keys), 0, DECLARED_MAX),
    LIST("roles", roles, OF_STRUCT(sr_declared_role, role_keys), 0, DECLARED_MAX),
    BOOLEAN("prune", prune),
    {0}};
#undef OWNER

/* In the order of enum sr_declared_field_type. Ignoring case is a type, because a key of its own
 * would be sent with its default, which 0.9.0 rejects. */
static const char *const field_types[] = {"plain", "time", "ignore_case", NULL};

#define OWNER struct sr_declared_field
static const struct sr_config_key field_keys[] = {
    LIST("paths", paths, OF(NULL), 1, SR_INDEX_PATHS_MAX, REQUIRED),
    CHOICE("type", type, field_types),
    {0}};
#undef OWNER

#define OWNER struct sr_declared_index
static const struct sr_config_key index_keys[] = {
    TEXT("name", name, REQUIRED),
    TEXT("keys", keys, REQUIRED),
    LIST("fields", fields, OF_STRUCT(sr_declared_field, field_keys), 1, SR_INDEX_FIELDS_MAX, REQUIRED),
    BOOLEAN("unique", unique),
    TEXT("unique_within", unique_within),
    BOOLEAN("allow_empty", allow_empty),
    {0}};
#undef OWNER

#define SHORT_TEXT(key, member, ...) VALUE(key, member, TEXT, .min = 1, .max = SR_ISSUER_TEXT_BYTES_MAX, __VA_ARGS__)
#define SHORT_TEXTS OF_TEXT(1, SR_ISSUER_TEXT_BYTES_MAX, NULL)

#define OWNER struct sr_claim_test
static const struct sr_config_key claim_test_keys[] = {
    SHORT_TEXT("claim", claim, REQUIRED),
    SHORT_TEXT("value", value, REQUIRED),
    {0}};
#undef OWNER

/* Rules are compared as statements, so a new key here also needs a place in add_issuer (diff.c). */
#define OWNER struct sr_issuer_rule
static const struct sr_config_key issuer_rule_keys[] = {
    SHORT_TEXT("claim", test.claim, REQUIRED, UNLESS_REMOVED),
    SHORT_TEXT("value", test.value, REQUIRED, UNLESS_REMOVED),
    LIST("roles", roles, OF_TEXT(1, SR_USER_NAME_BYTES_MAX, NULL), 0, SR_ISSUER_RULE_ROLES_MAX, HIGHER),
    BOOLEAN("administrator", administrator, HIGHER),
    BOOLEAN("end_users_only", end_users_only),
    {0}};
#undef OWNER

#define OWNER struct sr_issuer_person
static const struct sr_config_key person_keys[] = {
    SHORT_TEXT("certificate", certificate, REQUIRED),
    LIST("accounts", accounts, OF_TEXT(1, SR_TOKEN_IDENTITY_BYTES_MAX, sr_issuer_check_account), 0, 8),
    {0}};
#undef OWNER

/* The section admits tokens without a certificate, and decides where people type their passwords. */
#define OWNER struct sr_issuer_console
static const struct sr_config_key issuer_console_keys[] = {
    SHORT_TEXT("client_id", client_id, REQUIRED, UNLESS_REMOVED),
    SHORT_TEXT("authorization_url", authorization_url, .check = sr_web_url_check, REQUIRED, UNLESS_REMOVED),
    SHORT_TEXT("token_url", token_url, .check = sr_web_url_check, REQUIRED, UNLESS_REMOVED),
    SHORT_TEXT("scope", scope, UNLESS_REMOVED),
    SHORT_TEXT("resource", resource, UNLESS_REMOVED),
    {0}};
#undef OWNER

#define OWNER struct sr_issuer
static const struct sr_config_key issuer_keys[] = {
    TEXT("name", name, .check = sr_schema_check_name, REQUIRED),
    SHORT_TEXT("issuer", issuer, REQUIRED),
    SHORT_TEXT("audience", audience, REQUIRED),
    LIST("end_user_audiences", end_user_audiences, SHORT_TEXTS, 0, 32, HIGHER),
    LIST("algorithms", algorithms, OF(sr_issuer_check_algorithm), 1, 9, REQUIRED, HIGHER),
    TEXT("discovery_url", discovery_url, .check = sr_issuer_check_url),
    TEXT("keys_url", keys_url, .check = sr_issuer_check_url),
    VALUE("keys", keys, TEXT, .min = 1, .max = SR_KEY_SET_BYTES_MAX),
    VALUE("ca", ca, TEXT, .min = 1, .max = 16 * KIB, .check = sr_issuer_check_ca),
    SHORT_TEXT("account_claim", account_claim),
    SHORT_TEXT("token_type", token_type),
    DURATION("max_token_lifetime", max_token_lifetime_ms, SECOND, 30 * DAY, DAY, HIGHER),
    DURATION("refresh_interval", refresh_interval_ms, SECOND, HOUR, 30 * SECOND),
    DURATION("outage_extension", outage_extension_ms, 0, DAY, 0, HIGHER),
    LIST("required_claims", required_claims, OF_STRUCT(sr_claim_test, claim_test_keys), 0, 8, LOWER),
    LIST("rules", rules, OF_STRUCT(sr_issuer_rule, issuer_rule_keys), 0, SR_ISSUER_RULES_MAX, HIGHER),
    LIST("people", people, OF_STRUCT(sr_issuer_person, person_keys), 0, SR_ADMINISTRATORS_MAX),
    OPTIONAL("console", console, OF_STRUCT(sr_issuer_console, issuer_console_keys), UNLESS_REMOVED),
    {0}};
#undef OWNER

#define OWNER struct sr_policy_repair
static const struct sr_config_key repair_keys[] = {
    NUMBER("max_per_day", max_per_day, 0, SR_REPAIRS_MAX, SR_REPAIRS_PER_DAY_DEFAULT),
    {0}};
#undef OWNER

#define OWNER struct sr_approver
static const struct sr_config_key approver_keys[] = {
    SHORT_TEXT("name", name, REQUIRED),
    LIST("identities", identities, OF_TEXT(1, SR_ACTOR_BYTES_MAX, NULL), 1, SR_APPROVER_IDENTITIES_MAX, REQUIRED, .is_positional = true),
    {0}};
#undef OWNER

#define OWNER struct sr_policy_approval
static const struct sr_config_key approval_keys[] = {
    LIST("approvers", approvers, OF_STRUCT(sr_approver, approver_keys), 0, SR_APPROVERS_MAX),
    NUMBER("unapproved_erasures_per_day", unapproved_erasures_per_day, 0, 100000000, SR_UNAPPROVED_ERASURES_DEFAULT),
    {0}};
#undef OWNER

#define OWNER struct sr_attestation
static const struct sr_config_key attestation_keys[] = {
    VALUE("statement", statement, TEXT, .min = 1, .max = KIB, REQUIRED),
    TEXT("until", until, .check = date, REQUIRED),
    {0}};
#undef OWNER

#define OWNER struct sr_policy_attestations
static const struct sr_config_key attestations_keys[] = {
    OPTIONAL("master_keys", of[SR_ATTESTED_MASTER_KEYS], OF_STRUCT(sr_attestation, attestation_keys)),
    OPTIONAL("provider_accounts", of[SR_ATTESTED_PROVIDER_ACCOUNTS], OF_STRUCT(sr_attestation, attestation_keys)),
    OPTIONAL("client_network", of[SR_ATTESTED_CLIENT_NETWORK], OF_STRUCT(sr_attestation, attestation_keys)),
    OPTIONAL("backup_region", of[SR_ATTESTED_BACKUP_REGION], OF_STRUCT(sr_attestation, attestation_keys)),
    {0}};
#undef OWNER

#define OWNER struct sr_policy
static const struct sr_config_key policy_keys[] = {
    LIST("cluster.administrators", cluster.administrators, OF(NULL), 1, SR_ADMINISTRATORS_MAX),
    LIST("cluster.public_keys", cluster.public_keys, OF(binding), 0, SR_BOUND_KEYS_MAX),
    LIST("cluster.sealers", cluster.sealers, OF(NULL), 1, SR_ADMINISTRATORS_MAX),
    LIST("cluster.takeover_keys", cluster.takeover_keys, OF(recovery_key), 1, SR_RECOVERY_KEYS_MAX),
    LIST("cluster.preferred_zones", cluster.preferred_zones, OF(sr_schema_check_name), 1, SR_MEMBERS_MAX, NEUTRAL),
    NUMBER("cluster.zone_failure_tolerance", cluster.zone_failure_tolerance, 0, 4, 1, LOWER),
    DURATION("cluster.consistency_check_interval", cluster.consistency_check_interval_ms, SECOND, DAY, MINUTE),
    OPTIONAL("repair", repair, OF_STRUCT(sr_policy_repair, repair_keys)),

    DURATION("encryption.master_key.max_age", encryption.master_key_max_age_ms, 0, 36500 * DAY, 365 * DAY, HIGHER, ZERO_UNLIMITED),
    DURATION("encryption.data_key.max_age", encryption.data_key_max_age_ms, 0, 36500 * DAY, 365 * DAY),
    NUMBER("encryption.data_key.max_uses", encryption.data_key_max_uses, 0, UINT64_C(1) << 50, UINT64_C(1) << 32),
    DURATION("encryption.data_key.erasure_delay", encryption.data_key_erasure_delay_ms, 0, 36500 * DAY, 20 * DAY),
    DURATION("encryption.backup_secret.max_age", encryption.backup_secret_max_age_ms, 0, 36500 * DAY, 0),
    NUMBER("encryption.backup_secret.max_uses", encryption.backup_secret_max_uses, 0, UINT64_C(1) << 50, 100000000),

    NUMBER("client.max_request_bytes", client.max_request_bytes, 64 * KIB, SR_REQUEST_BYTES_CEILING, SR_REQUEST_BYTES_MAX, LOWER),
    NUMBER("client.max_txn_ops", client.max_txn_ops, SR_TXN_OPS_MAX, SR_TXN_OPS_CEILING, SR_TXN_OPS_MAX, LOWER),
    NUMBER("client.share_percent", client.share_percent, 0, 99, 75),

    NUMBER("storage.quota_bytes", storage.quota_bytes, 0, 64 * TIB, 0, LOWER, ZERO_UNLIMITED),
    DURATION("storage.history_retention", storage.history_retention_ms, 0, 366 * DAY, 30 * DAY, LOWER, ZERO_UNLIMITED),
    NUMBER("storage.history_retention_revisions", storage.history_retention_revisions, 0, UINT64_C(1000000000000), 0, LOWER, ZERO_UNLIMITED),
    LIST("storage.retention", storage.retention, OF_STRUCT(sr_retention_rule, retention_keys), 0, SR_RETENTION_RULES_MAX, LOWER),
    LIST("storage.dictionaries", storage.dictionaries, OF_STRUCT(sr_dictionary_rule, dictionary_keys), 0, SR_DICTIONARY_RULES_MAX, UNLESS_REMOVED),

    BOOLEAN("audit.enabled", audit.enabled, LOWER),
    LIST("audit.read_prefixes", audit.read_prefixes, OF_TEXT(0, SR_AUDIT_PREFIX_BYTES_MAX, NULL), 0, SR_AUDIT_READS_MAX, LOWER),
    DURATION("audit.retention", audit.retention_ms, SECOND, 36525 * DAY, 2192 * DAY, LOWER),
    NUMBER("audit.budget_bytes", audit.budget_bytes, 0, 64 * TIB, 0, LOWER, ZERO_UNLIMITED),
    NUMBER("audit.max_subjects_per_hour", audit.max_subjects_per_hour, 0, 300000, 1000, HIGHER, ZERO_UNLIMITED),

    BOOLEAN("auth.required", auth.required, LOWER),
    CHOICE("auth.client_certificates", auth.client_certificate_optional, requirements, HIGHER),
    NUMBER("auth.password_min_length", auth.password_min_length, 0, 128, 0, LOWER),
    NUMBER("auth.password_min_classes", auth.password_min_classes, 0, 4, 0, LOWER),
    NUMBER("auth.max_login_attempts", auth.max_login_attempts, 0, 1000, 10),
    DURATION("auth.lockout_duration", auth.lockout_duration_ms, SECOND, DAY, 15 * MINUTE),
    DURATION("auth.token_idle_timeout", auth.token_idle_timeout_ms, SECOND, 365 * DAY, 15 * MINUTE),
    DURATION("auth.max_staleness", auth.max_staleness_ms, SECOND, 365 * DAY, 15 * SECOND),
    DURATION("auth.token_max_age", auth.token_max_age_ms, SECOND, 365 * DAY, DAY),
    DURATION("auth.emergency_access.max_duration", auth.emergency_max_duration_ms, 0, DAY, 4 * HOUR, HIGHER),
    NUMBER("auth.emergency_access.max_per_day", auth.emergency_max_per_day, 1, SR_EMERGENCIES_MAX, 3, HIGHER),
    LIST("auth.issuers", auth.issuers, OF_STRUCT(sr_issuer, issuer_keys), 0, SR_ISSUERS_MAX, HIGHER),

    LIST("erasure.subjects", erasure.subjects, OF(pattern), 0, SR_SUBJECT_PATTERNS_MAX),
    DURATION("erasure.grace_period", erasure.grace_period_ms, 0, 365 * DAY, 7 * DAY),
    DURATION("erasure.deadline", erasure.deadline_ms, SECOND, 730 * DAY, 0), /* see policy.c */
    OPTIONAL("approval", approval, OF_STRUCT(sr_policy_approval, approval_keys)),
    OPTIONAL("attestations", attestations, OF_STRUCT(sr_policy_attestations, attestations_keys)),
    TEXT("notation", notation, .check = check_notation),

    OPTIONAL("backup", backup, OF_STRUCT(sr_config_backup, backup_keys)),

    /* Declarations are compared with the users and indexes, and not with another policy. */
    OPTIONAL("access", access, OF_STRUCT(sr_declared_access, access_keys)),
    LIST("indexes", indexes, OF_STRUCT(sr_declared_index, index_keys), 0, SR_INDEXES_MAX),
    {0}};
/* clang-format on */

const struct sr_config_key sr_policy_schema = {
    .type = SR_CONFIG_STRUCT, .size = sizeof(struct sr_policy), .keys = policy_keys};
