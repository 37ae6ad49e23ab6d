/* SPDX-License-Identifier: Apache-2.0
 *
 * Visits the settings that name sets of keys. An entry that is not the pattern that it seems to be
 * would match nothing, and its rule would then protect nothing. So each such entry is an error.
 */
#include "storage/policy/patterns.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "proto/key_pattern.h"

/* The first entry that is meant as a pattern, and the first that is invalid. */
struct survey {
    char pattern_path[SR_CONFIG_PATH_MAX]; /* empty: there is none */
    char invalid_path[SR_CONFIG_PATH_MAX];
    const char *violated_rule; /* NULL: all are valid */
};

static void survey_list(struct survey *survey, const char *path, char *const *entries,
                        unsigned count, bool allows_claims)
{
    for (unsigned i = 0; i < count; i++) {
        if (!sr_pattern_is_meant(entries[i])) {
            continue;
        }
        if (survey->pattern_path[0] == 0) {
            (void)snprintf(survey->pattern_path, SR_CONFIG_PATH_MAX, "%.200s[%u]", path, i);
        }
        if (survey->violated_rule == NULL) {
            survey->violated_rule = sr_pattern_check(entries[i], allows_claims);
            (void)snprintf(survey->invalid_path, SR_CONFIG_PATH_MAX, "%.200s[%u]", path, i);
        }
    }
}

/* A restriction cannot have a claim, because a token without that claim would escape it. */
static void survey_role(struct survey *survey, const struct sr_declared_role *role, unsigned number)
{
    const struct {
        const char *name;
        char *const *entries;
        unsigned count;
        bool is_grant;
    } lists[] = {
        {"read", role->read, role->read_count, true},
        {"write", role->write, role->write_count, true},
        {"readwrite", role->readwrite, role->readwrite_count, true},
        {"erase", role->erase, role->erase_count, true},
        {"require_attribution", role->require_attribution, role->require_attribution_count, false},
        {"require_verified_end_user", role->require_verified_end_user,
         role->require_verified_end_user_count, false},
        {"require_permitted_end_user", role->require_permitted_end_user,
         role->require_permitted_end_user_count, false}};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        char path[SR_CONFIG_PATH_MAX];
        (void)snprintf(path, sizeof(path), "access.roles[%u].%s", number, lists[i].name);
        survey_list(survey, path, lists[i].entries, lists[i].count, lists[i].is_grant);
    }
}

/* Covers the lists that were plain prefixes in release 0.9.0. */
static struct survey survey_of(const struct sr_policy *policy)
{
    struct survey survey = {0};
    survey_list(&survey, "audit.read_prefixes", policy->audit.read_prefixes,
                policy->audit.read_prefixes_count, false);
    for (unsigned i = 0; policy->access != NULL && i < policy->access->roles_count; i++) {
        survey_role(&survey, &policy->access->roles[i], i);
    }
    return survey;
}

static int reject_claim(const char *pattern, const char *list, unsigned number, struct sr_err *err)
{
    const char *rule = sr_pattern_check_no_claim(pattern);
    return rule != NULL ? sr_err_set(err, SR_INVALID, "%s[%u]: %s", list, number, rule) : SR_OK;
}

static bool retains(const struct sr_policy *policy, const char *keys)
{
    for (unsigned i = 0; i < policy->storage.retention_count; i++) {
        if (strcmp(policy->storage.retention[i].keys, keys) == 0) {
            return true;
        }
    }
    return false;
}

/* These settings have always been patterns, in which braces are ordinary characters. Dropping a
 * dictionary's entry or an index's declaration loses nothing, so they need no exception. */
int sr_policy_check_claims(const struct sr_policy *policy, const struct sr_policy *current,
                           struct sr_err *err)
{
    for (unsigned i = 0; i < policy->erasure.subjects_count; i++) {
        const char *pattern = policy->erasure.subjects[i];
        if (!sr_policy_lists(current->erasure.subjects, current->erasure.subjects_count, pattern)) {
            SR_TRY(reject_claim(pattern, "erasure.subjects", i, err));
        }
    }
    for (unsigned i = 0; i < policy->storage.retention_count; i++) {
        if (!retains(current, policy->storage.retention[i].keys)) {
            SR_TRY(reject_claim(policy->storage.retention[i].keys, "storage.retention", i, err));
        }
    }
    for (unsigned i = 0; i < policy->storage.dictionaries_count; i++) {
        SR_TRY(reject_claim(policy->storage.dictionaries[i].keys, "storage.dictionaries", i, err));
    }
    for (unsigned i = 0; i < policy->indexes_count; i++) {
        SR_TRY(reject_claim(policy->indexes[i].keys, "indexes", i, err));
    }
    return SR_OK;
}

int sr_policy_load_patterns(const struct sr_config_source *source, struct sr_policy *policy,
                            struct sr_err *err)
{
    const struct survey survey = survey_of(policy);
    if (source->file != NULL && !source->is_literal && survey.pattern_path[0] != 0 &&
        policy->notation == NULL) {
        policy->notation = sr_strdup(SR_NOTATION_PATTERNS);
    }
    return policy->notation != NULL && survey.violated_rule != NULL
               ? sr_config_reject(source, err, survey.invalid_path, "%s", survey.violated_rule)
               : SR_OK;
}

int sr_policy_check_notation(const struct sr_policy *policy, struct sr_err *err)
{
    const struct survey survey = survey_of(policy);
    return policy->notation == NULL && survey.pattern_path[0] != 0
               ? sr_err_set(err, SR_INVALID,
                            "%s: a pattern needs the setting `notation: patterns`, which "
                            "`strongroom policy apply` adds from release 0.10.0 on",
                            survey.pattern_path)
               : SR_OK;
}
