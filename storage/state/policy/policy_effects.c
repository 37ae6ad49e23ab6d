/* SPDX-License-Identifier: Apache-2.0
 *
 * Most settings are read from the policy where they are used. Three have an effect on another
 * record (decision 0208): the audit log notes when its settings change, a new subject pattern gets
 * a revision, and auth.required enables authentication. Each effect has its own audit entry, which
 * precedes that of the policy.
 *
 * A command installs its policy after the effects, so they must not use sr_policy_current.
 */
#include "storage/state/policy/policy_effects.h"

#include <inttypes.h>
#include <string.h>

#include "proto/command.h"
#include "proto/subject.h"
#include "storage/state/apply_internal.h"
#include "storage/state/auth/users_state.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/policy/dictionaries.h"
#include "storage/state/policy/retention_edit.h"

/* Offsets in PolicyChange.random. */
enum { RANDOM_SALT = 0, RANDOM_EPOCH_KEY = 32, RANDOM_LINEAGE = 64, RANDOM_PART_BYTES = 32 };

/* ---- Checks ---- */

/* A restored cluster can have patterns that are newer than its policy. */
static bool patterns_fit(const Strongroom__ErasureState *state, const struct sr_policy *to)
{
    size_t count = state->n_patterns;
    for (unsigned i = 0; i < to->erasure.subjects_count; i++) {
        const char *text = to->erasure.subjects[i];
        bool is_new = !sr_erasure_has_pattern(state, text);
        for (size_t k = 0; is_new && k < state->n_patterns; k++) {
            if (sr_subject_patterns_overlap(state->patterns[k]->text, text)) {
                return false;
            }
        }
        count += is_new;
    }
    return count <= SR_SUBJECT_PATTERNS_MAX;
}

static bool allows_members(struct sr_store *store, const struct sr_policy *to)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    bool allows = true;
    for (size_t i = 0; i < membership->n_members; i++) {
        const char *region = membership->members[i]->region;
        allows = allows && (region[0] == 0 || sr_policy_allows_region(to, region));
    }
    return allows;
}

enum sr_api_error sr_policy_check_effects(struct sr_store *store, const struct sr_policy *from,
                                          const struct sr_policy *to)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    enum sr_api_error error = patterns_fit(state, to) ? SR_API_NONE : SR_API_SUBJECT_PATTERN;
    for (unsigned i = 0; i < from->erasure.subjects_count; i++) {
        const char *text = from->erasure.subjects[i];
        if (sr_erasure_has_pattern(state, text) &&
            !sr_policy_lists(to->erasure.subjects, to->erasure.subjects_count, text)) {
            error = SR_API_POLICY_DROPS_SUBJECTS;
        }
    }
    SR_SHARED const Strongroom__V1__PolicyState *current =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    if (!sr_retention_fits(current, to)) {
        return SR_API_POLICY_INVALID;
    }
    if (!sr_dictionaries_exist(store, from, to)) {
        return SR_API_DICTIONARY_MISSING;
    }
    return error != SR_API_NONE || allows_members(store, to) ? error
                                                             : SR_API_POLICY_EXCLUDES_MEMBER;
}

/* ---- Effects ---- */

static int set_audit(struct sr_store *store, const Strongroom__Command *command,
                     const struct sr_policy *from, const struct sr_policy *to, struct sr_err *err)
{
    _Static_assert(RANDOM_PART_BYTES == SR_AUDIT_SALT_KEY_BYTES, "one part is the salt key");
    Strongroom__V1__AuditPolicy audit = sr_policy_audit(to);
    sr_audit_before(store);
    SR_TRY(sr_audit_set_policy(store, &audit, command->policy->random.data + RANDOM_SALT,
                               from->auth.max_staleness_ms, err));
    return sr_audit_after(store, command, SR_API_NONE, err);
}

static int add_patterns(struct sr_change *change, Strongroom__Command part,
                        const struct sr_policy *to, struct sr_err *err)
{
    struct sr_store *store = change->store;
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    Strongroom__ErasureConfigure configure = STRONGROOM__ERASURE_CONFIGURE__INIT;
    char *patterns[SR_SUBJECT_PATTERNS_MAX];
    enum sr_api_error error = SR_API_NONE;
    for (unsigned i = 0; i < to->erasure.subjects_count; i++) {
        if (!sr_erasure_has_pattern(state, to->erasure.subjects[i])) {
            patterns[configure.n_patterns++] = to->erasure.subjects[i];
        }
    }
    if (configure.n_patterns == 0) {
        return SR_OK;
    }
    configure.patterns = patterns;
    configure.random =
        (ProtobufCBinaryData){RANDOM_PART_BYTES, part.policy->random.data + RANDOM_EPOCH_KEY};
    configure.lineage = sr_get_u64(part.policy->random.data + RANDOM_LINEAGE);
    Strongroom__ErasureChange erasure = SR_ERASURE_CHANGE(CONFIGURE, configure, &configure);
    part.operation_case = STRONGROOM__COMMAND__OPERATION_ERASURE;
    part.erasure = &erasure;
    sr_audit_before(store);
    /* Only an initial policy can conflict with the state. Nodes then reject the matching writes. */
    SR_TRY(sr_erasure_apply(change, &erasure, part.wall_ms, &(struct sr_reply){0}, &error, err));
    return sr_audit_after(store, &part, error, err);
}

/* The audit entry marks the start of authentication, and states the rules that it starts with.
 * Later changes of the rules are in the policy's own entries. */
static int start_authentication(struct sr_store *store, const Strongroom__Command *command,
                                const struct sr_login_rules *rules, struct sr_err *err)
{
    static const char operation[] = "auth.policy";
    const struct {
        const char *name;
        uint64_t value;
    } details[] = {{"password_min_length", rules->password_min_length},
                   {"password_min_classes", rules->password_min_classes},
                   {"max_login_attempts", rules->max_login_attempts},
                   {"lockout_duration_ms", rules->lockout_duration_ms},
                   {"token_idle_timeout_ms", rules->token_idle_timeout_ms},
                   {"token_max_age_ms", rules->token_max_age_ms},
                   {"required", rules->required}};
    struct sr_audit_description *description = &store->apply_context->audit.description;
    enum sr_api_error error = SR_API_NONE;
    sr_audit_before(store);
    sr_buf_append(&description->operation, operation, strlen(operation));
    for (size_t i = 0; i < sizeof(details) / sizeof(details[0]); i++) {
        if (details[i].value != 0) {
            sr_audit_detail(description, details[i].name, "%" PRIu64, details[i].value);
        }
    }
    SR_TRY(sr_users_require_authentication(store, store->apply_context->hash, &error, err));
    return sr_audit_after(store, command, error, err);
}

int sr_policy_apply_effects(struct sr_change *change, const Strongroom__Command *command,
                            const struct sr_policy *from, const struct sr_policy *to,
                            struct sr_err *err)
{
    struct sr_store *store = change->store;
    struct sr_audit_context *audit = &store->apply_context->audit;
    bool was_audited = audit->is_enabled;
    /* Auditing starts before the other parts, and ends after them. */
    if (to->audit.enabled) {
        SR_TRY(set_audit(store, command, from, to, err));
    }
    SR_TRY(add_patterns(change, *command, to, err));
    SR_TRY(sr_dictionaries_retain(store, to, err));
    if (to->auth.required && !sr_users_auth_enabled(store)) {
        SR_TRY(start_authentication(store, command, &to->auth, err));
    }
    if (!to->audit.enabled) {
        SR_TRY(set_audit(store, command, from, to, err));
    }
    sr_audit_before(store);
    audit->is_enabled |= was_audited;
    return SR_OK;
}
