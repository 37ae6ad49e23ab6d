/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies each part of a policy as a command to its own record. The log itself may not have these
 * commands (sr_policy_admit).
 */
#include "storage/state/policy/policy_effects.h"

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

static int set_audit(struct sr_store *store, Strongroom__Command part, const struct sr_policy *from,
                     const struct sr_policy *to, struct sr_err *err)
{
    Strongroom__V1__AuditPolicy audit = sr_policy_audit(to);
    enum sr_api_error error = SR_API_NONE;
    Strongroom__V1__AuditChange change = SR_AUDIT_CHANGE(REPLACE, replace, &audit);
    change.random =
        (ProtobufCBinaryData){RANDOM_PART_BYTES, part.policy->random.data + RANDOM_SALT};
    change.max_staleness_ms = from->auth.max_staleness_ms;
    part.operation_case = STRONGROOM__COMMAND__OPERATION_AUDIT;
    part.audit = &change;
    sr_audit_before(store);
    SR_TRY(sr_audit_execute(store, &change, &error, err));
    return sr_audit_after(store, &part, error, err);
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

static int set_login_rules(struct sr_store *store, Strongroom__Command part,
                           const struct sr_policy *to, struct sr_err *err)
{
    struct sr_audit_context *audit = &store->apply_context->audit;
    Strongroom__LoginPolicy rules = sr_policy_login_rules(to);
    enum sr_api_error error = SR_API_NONE;
    Strongroom__AuthChange change = SR_AUTH_CHANGE(POLICY, policy, &rules);
    part.operation_case = STRONGROOM__COMMAND__OPERATION_AUTH;
    part.auth = &change;
    sr_audit_before(store);
    /* The policy's own entry has the rules. This one marks the start of authentication. */
    audit->skip_entry = audit->is_authenticated || !rules.required;
    SR_TRY(sr_users_apply(store, store->apply_context->hash, &change, part.wall_ms, &error, err));
    return sr_audit_after(store, &part, error, err);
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
        SR_TRY(set_audit(store, *command, from, to, err));
    }
    SR_TRY(add_patterns(change, *command, to, err));
    SR_TRY(sr_dictionaries_retain(store, to, err));
    SR_TRY(set_login_rules(store, *command, to, err));
    if (!to->audit.enabled) {
        SR_TRY(set_audit(store, *command, from, to, err));
    }
    sr_audit_before(store);
    audit->is_enabled |= was_audited;
    return SR_OK;
}
