/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads a policy from its fields, and checks the rules that involve several keys.
 */
#include "storage/policy/policy.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "proto/access_change.h"
#include "proto/identity.h"
#include "proto/level.h"
#include "proto/subject.h"
#include "storage/policy/declarations.h"
#include "storage/policy/diff.h"
#include "storage/policy/patterns.h"

/* ---- Loading ---- */

static int check_subjects(const struct sr_config_source *source, const struct sr_policy *policy,
                          struct sr_err *err)
{
    char *const *patterns = policy->erasure.subjects;
    char path[SR_CONFIG_PATH_MAX];
    for (unsigned i = 0; i < policy->erasure.subjects_count; i++) {
        for (unsigned k = 0; k < i; k++) {
            if (sr_subject_patterns_overlap(patterns[k], patterns[i])) {
                (void)snprintf(path, sizeof(path), "erasure.subjects[%u]", i);
                return sr_config_reject(
                    source, err, path,
                    "overlaps erasure.subjects[%u]: a record has only one subject", k);
            }
        }
    }
    return SR_OK;
}

/* The holder of a key with two names could confirm their own actions. */
static int check_public_keys(const struct sr_config_source *source, const struct sr_policy *policy,
                             struct sr_err *err)
{
    char *const *bindings = policy->cluster.public_keys;
    char path[SR_CONFIG_PATH_MAX];
    for (unsigned i = 0; i < policy->cluster.public_keys_count; i++) {
        const char *digits =
            bindings[i] + strlen(bindings[i]) - (size_t)2 * SR_KEY_FINGERPRINT_BYTES;
        for (unsigned k = 0; k < i; k++) {
            if (strcasecmp(digits, bindings[k] + strlen(bindings[k]) - strlen(digits)) == 0) {
                (void)snprintf(path, sizeof(path), "cluster.public_keys[%u]", i);
                return sr_config_reject(source, err, path,
                                        "has the same key as cluster.public_keys[%u]", k);
            }
        }
    }
    return SR_OK;
}

static int reject_too_many_fields(const struct sr_config_source *source, struct sr_err *err)
{
    return sr_config_reject(source, err, "policy", "more than %d fields, with its defaults",
                            SR_POLICY_FIELDS_MAX);
}

/* Returns how many fields sr_policy_unpack makes of @request: its settings, and the mappings and
 * lists that enclose them. */
static size_t count_fields(const Strongroom__V1__PolicyApplyRequest *request)
{
    size_t count = request->n_settings;
    for (size_t i = 0; i < request->n_settings; i++) {
        const char *path = request->settings[i]->path;
        const char *previous = i > 0 ? request->settings[i - 1]->path : "";
        for (size_t size = 1; path[size] != 0; size++) {
            count +=
                (path[size] == '.' || path[size] == '[') && strncmp(path, previous, size + 1) != 0;
        }
    }
    return count;
}

/* A policy is stored with its defaults. If that form could not be loaded, the state would be
 * corrupt. */
static int check_size(const struct sr_config_source *source, const struct sr_policy *policy,
                      struct sr_err *err)
{
    SR_AUTO(sr_policy_settings_close) struct sr_policy_settings settings;
    sr_policy_settings_open(&settings, policy);
    if (strongroom__v1__policy_apply_request__get_packed_size(&settings.request) >
        SR_POLICY_BYTES_MAX) {
        return sr_config_reject(source, err, "policy", "larger than %zu bytes",
                                SR_POLICY_BYTES_MAX);
    }
    return count_fields(&settings.request) <= SR_POLICY_FIELDS_MAX
               ? SR_OK
               : reject_too_many_fields(source, err);
}

/* The default is the month of GDPR Article 12(3). It grows with a longer grace period, so that
 * every policy of 0.9.0 stays valid. */
uint64_t sr_policy_erasure_deadline_ms(const struct sr_policy *policy)
{
    uint64_t min_ms = policy->erasure.grace_period_ms + SR_KEY_LOCK_MS_DEFAULT;
    uint64_t default_ms = min_ms > 30 * SR_DAY_MS ? min_ms : 30 * SR_DAY_MS;
    return policy->erasure.deadline_ms != 0 ? policy->erasure.deadline_ms : default_ms;
}

/* An erasure waits for the grace period, and then for the locks of its key. */
static int check_erasure_deadline(const struct sr_config_source *source,
                                  const struct sr_policy *policy, struct sr_err *err)
{
    const struct sr_config_backup *backup = policy->backup;
    uint64_t lock_ms = 0;
    char text[SR_DURATION_CHARS];
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        uint64_t own_ms = sr_config_key_lock_ms(backup, &backup->targets[i]);
        lock_ms = own_ms > lock_ms ? own_ms : lock_ms;
    }
    if (policy->erasure.grace_period_ms + lock_ms <= sr_policy_erasure_deadline_ms(policy)) {
        return SR_OK;
    }
    return sr_config_reject(source, err,
                            policy->erasure.deadline_ms != 0 ? "erasure.deadline"
                                                             : "backup.subject_keys.lock",
                            "erasure.grace_period and backup.subject_keys.lock add up to more than "
                            "erasure.deadline (%s)",
                            sr_duration_text(sr_policy_erasure_deadline_ms(policy), text));
}

static int validate(const struct sr_config_source *source, const struct sr_policy *policy,
                    struct sr_err *err)
{
    if (check_subjects(source, policy, err) ||
        (policy->backup != NULL && sr_config_validate_backup(source, policy->backup, err))) {
        return SR_INVALID;
    }
    if (policy->storage.history_retention_ms > 0 &&
        policy->storage.history_retention_revisions > 0) {
        return sr_config_reject(source, err, "storage.history_retention_revisions",
                                "cannot be combined with storage.history_retention");
    }
    if (policy->audit.read_prefixes_count > 0 && !policy->audit.enabled) {
        return sr_config_reject(source, err, "audit.read_prefixes", "requires audit.enabled: true");
    }
    if (policy->auth.client_certificate_optional && !policy->auth.required) {
        return sr_config_reject(source, err, "auth.client_certificates",
                                "can be optional only with auth.required: true");
    }
    SR_TRY(check_erasure_deadline(source, policy, err));
    SR_TRY(check_public_keys(source, policy, err));
    SR_TRY(sr_issuers_validate(source, policy, err));
    SR_TRY(sr_declarations_validate(source, policy, err));
    return check_size(source, policy, err);
}

int sr_policy_load(const struct sr_config_source *source, struct sr_policy *ret, struct sr_err *err)
{
    *ret = (struct sr_policy){0};
    if (source->field_count > SR_POLICY_FIELDS_MAX) {
        return reject_too_many_fields(source, err);
    }
    if (sr_schema_fill(&sr_policy_schema, source, ret, err) != SR_OK) {
        return SR_INVALID;
    }
    if (ret->storage.history_retention_revisions > 0 &&
        sr_config_source_find(source, "storage.history_retention") == NULL) {
        ret->storage.history_retention_ms = 0;
    }
    struct sr_config_backup *backup = ret->backup;
    if (backup != NULL && backup->full_times_count == 0 && backup->full_interval_ms == 0) {
        backup->full_interval_ms = 86400000 / 5;
    }
    /* The policy states the regions once, but each target checks its bucket against them. */
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        struct sr_target_config *settings = &backup->targets[i].settings;
        settings->allowed_regions = (const char *const *)backup->allowed_regions;
        settings->allowed_regions_count = backup->allowed_regions_count;
    }
    SR_TRY(sr_policy_load_patterns(source, ret, err));
    return validate(source, ret, err);
}

/* Whether @path is a list entry that loading would skip, because @source lacks its predecessor. */
static bool follows_gap(const struct sr_config_source *source, const char *path)
{
    char entry[SR_CONFIG_PATH_MAX];
    const char *bracket = strrchr(path, '[');
    for (unsigned i = 0; bracket != NULL; i++) {
        int size = snprintf(entry, sizeof(entry), "%.*s[%u]", (int)(bracket - path), path, i);
        if ((size_t)size >= sizeof(entry) || sr_config_source_find(source, entry) == NULL) {
            return true;
        }
        if (strncmp(path, entry, (size_t)size) == 0) {
            break;
        }
    }
    return false;
}

/* Whether @path is a setting of level 2 that loading has skipped. follows_gap misses a gap in an
 * outer list, and must keep accepting what 0.9.0 does. But that version rejects these paths, so
 * @policy must not pass for one of level 1. */
static bool hides_level(const struct sr_policy *policy, const char *path)
{
    return (strstr(path, "auth.issuers") != NULL || strstr(path, "resource_group") != NULL ||
            strstr(path, "require_verified_end_user") != NULL ||
            strstr(path, "require_permitted_end_user") != NULL) &&
           sr_policy_feature_level(policy) < SR_LEVEL_IDENTITY_TOKENS;
}

/* Adds @setting to @source, after the mappings and lists that enclose it. */
static int add_setting(struct sr_config_source *source,
                       const Strongroom__V1__PolicySetting *setting, struct sr_err *err)
{
    char parent[SR_CONFIG_PATH_MAX];
    const char *path = setting->path;
    bool fits = strlen(path) < sizeof(parent);
    for (size_t size = 1; fits && size < strlen(path); size++) {
        if (path[size] == '.' || path[size] == '[') {
            (void)snprintf(parent, sizeof(parent), "%.*s", (int)size, path);
            fits = sr_config_source_find(source, parent) != NULL ||
                   sr_config_source_add(source, parent, 0, NULL, path[size] == '[');
        }
    }
    if (fits && sr_config_source_find(source, path) != NULL) {
        return sr_config_reject(source, err, path, "duplicate field");
    }
    return fits && source->field_count < SR_POLICY_FIELDS_MAX &&
                   sr_config_source_add(source, path, 0, setting->value, false)
               ? SR_OK
               : sr_config_reject(source, err, "policy", "too many fields, or too long a name");
}

int sr_policy_unpack(Strongroom__V1__PolicySetting *const *settings, size_t count,
                     struct sr_policy *ret, struct sr_err *err)
{
    SR_AUTO(sr_config_source_close) struct sr_config_source source = {0};
    *ret = (struct sr_policy){0};
    for (size_t i = 0; i < count; i++) {
        SR_TRY(add_setting(&source, settings[i], err));
    }
    SR_TRY(sr_policy_load(&source, ret, err)); /* first, because it bounds the lists */
    for (size_t i = 0; i < count; i++) {
        if (follows_gap(&source, settings[i]->path) || hides_level(ret, settings[i]->path)) {
            return sr_config_reject(&source, err, settings[i]->path,
                                    "entries must be numbered from 0, without gaps");
        }
    }
    return SR_OK;
}

struct sr_policy sr_policy_defaults(void)
{
    struct sr_policy policy = {0};
    sr_schema_set_defaults(&sr_policy_schema, &policy);
    return policy;
}

void sr_policy_close(struct sr_policy *policy)
{
    sr_schema_free(&sr_policy_schema, policy);
    *policy = (struct sr_policy){0};
}

/* ---- Queries ---- */

struct sr_policy sr_policy_without_declarations(const struct sr_policy *policy)
{
    struct sr_policy stored = *policy;
    stored.access = NULL;
    stored.indexes = NULL;
    stored.indexes_count = 0;
    return stored;
}

unsigned sr_policy_repairs_per_day(const struct sr_policy *policy)
{
    return policy->repair != NULL ? policy->repair->max_per_day : SR_REPAIRS_PER_DAY_DEFAULT;
}

unsigned sr_policy_unapproved_erasures_per_day(const struct sr_policy *policy)
{
    return policy->approval != NULL ? policy->approval->unapproved_erasures_per_day
                                    : SR_UNAPPROVED_ERASURES_DEFAULT;
}

static unsigned max_level(unsigned a, unsigned b)
{
    return a > b ? a : b;
}

static unsigned level_of_declarations(const struct sr_policy *policy)
{
    unsigned level = 1;
    for (unsigned i = 0; i < policy->indexes_count; i++) {
        struct sr_index_fields fields;
        const Strongroom__V1__IndexCreateRequest request =
            sr_declared_index_request(&policy->indexes[i], &fields);
        level = max_level(level, sr_index_feature_level(&request));
    }
    /* Release 0.9.0 accepts this role only if the file declares it, as an ordinary one. */
    const struct sr_declared_access *access = policy->access;
    for (unsigned i = 0; access != NULL && i < access->users_count; i++) {
        const struct sr_declared_user *user = &access->users[i];
        if (sr_policy_lists(user->roles, user->roles_count, SR_ROLE_IMPORT_HISTORY) &&
            sr_declared_role(access, SR_ROLE_IMPORT_HISTORY) == NULL) {
            level = max_level(level, SR_LEVEL_ORIGINS);
        }
    }
    return level;
}

unsigned sr_policy_feature_level(const struct sr_policy *policy)
{
    bool uses_tokens = policy->auth.issuers_count > 0;
    bool uses_patterns = policy->notation != NULL;
    for (unsigned i = 0; policy->access != NULL && i < policy->access->roles_count; i++) {
        uses_tokens |= policy->access->roles[i].require_verified_end_user_count > 0;
        uses_patterns |= policy->access->roles[i].require_permitted_end_user_count > 0;
    }
    unsigned level = uses_tokens ? SR_LEVEL_IDENTITY_TOKENS : 1;
    level = max_level(level, uses_patterns ? SR_LEVEL_PATTERNS : 1);
    level = max_level(level, level_of_declarations(policy));
    level = max_level(level, policy->repair != NULL ? SR_LEVEL_REPAIRS : 1);
    level = max_level(level, policy->approval != NULL ? SR_LEVEL_APPROVALS : 1);
    level = max_level(level, policy->attestations != NULL ? SR_LEVEL_ATTESTATIONS : 1);
    bool sets_key_lock = policy->erasure.deadline_ms != 0 ||
                         (policy->backup != NULL && policy->backup->subject_keys != NULL);
    level = max_level(level, sets_key_lock ? SR_LEVEL_PROTECTED_KEYS : 1);
    bool sets_consolidation = policy->backup != NULL && policy->backup->consolidation != NULL;
    level = max_level(level, sets_consolidation ? SR_LEVEL_CONSOLIDATION : 1);
    for (unsigned i = 0; policy->backup != NULL && i < policy->backup->targets_count; i++) {
        const struct sr_target_config *settings = &policy->backup->targets[i].settings;
        level = max_level(level, sr_target_feature_level(settings->url));
        level = max_level(level, settings->resource_group != NULL ? SR_LEVEL_CLOUD_TARGETS : 1);
    }
    return level;
}

unsigned sr_policy_level_to_propose(const struct sr_policy *policy)
{
    unsigned level = sr_policy_feature_level(policy);
    for (unsigned i = 0; policy->backup != NULL && i < policy->backup->targets_count; i++) {
        const char *keys_url = policy->backup->targets[i].subject_keys_url;
        level = max_level(level, keys_url != NULL ? sr_target_feature_level(keys_url) : 1);
    }
    return level;
}

bool sr_policy_lists(char *const *names, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

bool sr_policy_lists_administrator(const struct sr_policy *policy, const char *name)
{
    return sr_policy_lists(policy->cluster.administrators, policy->cluster.administrators_count,
                           name);
}

bool sr_policy_allows_region(const struct sr_policy *policy, const char *region)
{
    const struct sr_config_backup *backup = policy->backup;
    return backup == NULL || backup->allowed_regions_count == 0 ||
           sr_policy_lists(backup->allowed_regions, backup->allowed_regions_count, region);
}

Strongroom__V1__AuditPolicy sr_policy_audit(const struct sr_policy *policy)
{
    Strongroom__V1__AuditPolicy audit = STRONGROOM__V1__AUDIT_POLICY__INIT;
    audit.enabled = policy->audit.enabled;
    audit.read_prefixes = policy->audit.read_prefixes;
    audit.n_read_prefixes = policy->audit.read_prefixes_count;
    for (unsigned i = 0; policy->notation != NULL && i < policy->audit.read_prefixes_count; i++) {
        audit.has_patterns |= strchr(policy->audit.read_prefixes[i], '*') != NULL;
    }
    audit.retention_ms = policy->audit.retention_ms;
    return audit;
}
