/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries a new policy into the other replicated records. Most settings are read from the policy
 * where they are used, but these have an effect elsewhere (decision 0208):
 *
 * - The audit log notes when its settings change.
 * - A new subject pattern, which selects the keys of persons, gets the revision from which their
 *   values are encrypted.
 * - auth.required enables authentication.
 * - A compression dictionary that the policy names becomes permanent.
 * - A longer lifetime of tokens removes those that have already expired.
 *
 * The first three have their own audit entries, which precede that of the policy. Effects cannot be
 * rolled back, so the checks are a separate step that comes first.
 *
 * A policy command installs its policy after the effects, so they must not use sr_policy_current.
 */
#include "storage/state/policy_change/policy_effects.h"

#include <inttypes.h>
#include <string.h>

#include "proto/command.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/erasure_command.h"
#include "storage/state/policy/retention_edit.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/users/users_state.h"
#include "storage/state/values/dictionaries.h"

/* Offsets in PolicyChange.random. The command brings these bytes, because all members need the
 * same. */
enum { RANDOM_SALT = 0, RANDOM_EPOCH_KEY = 32, RANDOM_LINEAGE = 64, RANDOM_PART_BYTES = 32 };

/* ---- Checks ---- */

/* Whether the patterns of @to can be added without overlapping others or exceeding the limit.
 * Validating the policy is not enough, because a restored cluster can have patterns that its policy
 * lacks. A key that matched two patterns would have two subjects, but is encrypted for only one. */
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

/* Whether @to allows the region of each member that declares one. A policy removes no member, so
 * the data would otherwise stay in a region that it forbids. */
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
        /* Values are encrypted under a pattern that has taken effect, so it cannot be dropped. One
         * that has never taken effect can, so that a conflicting initial policy can be corrected.
         * This error replaces that of an overlap, which editing a pattern can cause too. */
        if (sr_erasure_has_pattern(state, text) &&
            !sr_policy_lists(to->erasure.subjects, to->erasure.subjects_count, text)) {
            error = SR_API_POLICY_DROPS_SUBJECTS;
        }
    }
    SR_SHARED const Strongroom__V1__PolicyState *current =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    /* Patterns that earlier policies have dropped still take space while their history is needed,
     * so a valid policy may not fit. */
    if (!sr_retention_fits(current, to)) {
        return SR_API_TOO_MANY_RETAINED;
    }
    /* Only the dictionaries that @from does not name must exist. An initial or restored policy may
     * name missing ones, which must not block other changes. */
    if (!sr_dictionaries_exist(store, from, to)) {
        return SR_API_DICTIONARY_MISSING;
    }
    return error != SR_API_NONE || allows_members(store, to) ? error
                                                             : SR_API_POLICY_EXCLUDES_MEMBER;
}

/* ---- Effects ---- */

/* The audit state keeps its own copy of the settings, so that a search can detect a period that was
 * not audited. The random bytes become the salt key if there is none, without which a published
 * hash could confirm a guess of the entries. */
static int set_audit(struct sr_store *store, const Strongroom__Command *command,
                     const struct sr_policy *from, const struct sr_policy *to, struct sr_err *err)
{
    _Static_assert(RANDOM_PART_BYTES == SR_AUDIT_SALT_KEY_BYTES, "one part is the salt key");
    Strongroom__V1__AuditPolicy audit = sr_policy_audit(to);
    sr_audit_next_entry(store);
    /* The entry states how long a lagging node can still serve reads under the old settings. That
     * node follows the old policy, so the old limit applies. If the audit settings are the same,
     * this changes nothing, and suppresses the entry. */
    SR_TRY(sr_audit_set_policy(store, &audit, command->policy->random.data + RANDOM_SALT,
                               from->auth.max_staleness_ms, err));
    return sr_audit_after(store, command, SR_API_NONE, err);
}

/* @part is a copy of the command. It becomes an erasure command, and is audited as one. */
static int add_patterns(struct sr_change *change, Strongroom__Command part,
                        const struct sr_policy *to, struct sr_err *err)
{
    struct sr_store *store = change->store;
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    Strongroom__ErasureConfigure configure = STRONGROOM__ERASURE_CONFIGURE__INIT;
    char *patterns[SR_SUBJECT_PATTERNS_MAX];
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
    /* The lineage identifies the subject keys of this cluster, and of all that are restored from
     * it. */
    configure.lineage = sr_get_u64(part.policy->random.data + RANDOM_LINEAGE);
    Strongroom__ErasureChange erasure = SR_ERASURE_CHANGE(CONFIGURE, configure, &configure);
    part.operation_case = STRONGROOM__COMMAND__OPERATION_ERASURE;
    part.erasure = &erasure;
    sr_audit_next_entry(store);
    /* Only an initial policy, or one that a restore or a promotion has brought, can conflict with
     * the state, because those are not checked first. Earlier effects cannot be undone, so the
     * rejection is only audited. Nodes then reject the matching writes. */
    int status = sr_erasure_apply(change, &erasure, part.wall_ms, &(struct sr_reply){0}, err);
    SR_TRY(sr_ignore_rejection(status));
    return sr_audit_after(store, &part, sr_rejection(status, err), err);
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
    struct sr_audit_description *description = &store->apply_context->audit->description;
    sr_audit_next_entry(store);
    sr_buf_append(&description->operation, operation, strlen(operation));
    for (size_t i = 0; i < sizeof(details) / sizeof(details[0]); i++) {
        if (details[i].value != 0) {
            sr_audit_detail(description, details[i].name, "%" PRIu64, details[i].value);
        }
    }
    /* This is rejected if the record of users has no space for root. The earlier effects cannot be
     * undone, so that only goes into this audit entry. */
    int status = sr_users_require_authentication(store, store->apply_context->hash, err);
    SR_TRY(sr_ignore_rejection(status));
    return sr_audit_after(store, command, sr_rejection(status, err), err);
}

/* An expired session stays stored for at least a day, and its token is checked against the current
 * lifetimes. So longer ones would make it valid again. A wrong clock here only costs new logins. */
static int keep_tokens_expired(struct sr_store *store, const struct sr_login_rules *from,
                               const struct sr_login_rules *to, uint64_t wall_ms,
                               struct sr_err *err)
{
    bool had_lifetimes = from->token_max_age_ms > 0; /* not before the first policy */
    bool is_longer = to->token_max_age_ms > from->token_max_age_ms ||
                     to->token_idle_timeout_ms > from->token_idle_timeout_ms;
    if (!had_lifetimes || !is_longer) {
        return SR_OK;
    }
    return sr_users_end_expired_sessions(store, store->apply_context->hash, from, wall_ms, err);
}

int sr_policy_apply_effects(struct sr_change *change, const Strongroom__Command *command,
                            const struct sr_policy *from, const struct sr_policy *to,
                            struct sr_err *err)
{
    struct sr_store *store = change->store;
    /* Auditing starts before the other effects, and ends after them, so that they are recorded if
     * either policy enables it. */
    if (to->audit.enabled) {
        SR_TRY(set_audit(store, command, from, to, err));
    }
    SR_TRY(add_patterns(change, *command, to, err));
    /* Values can use these dictionaries from now on, and would be unreadable if one were
     * removed. */
    SR_TRY(sr_dictionaries_retain(store, to, err));
    SR_TRY(keep_tokens_expired(store, &from->auth, &to->auth, command->wall_ms, err));
    /* There is no opposite effect. Clearing auth.required only permits etcd's call that disables
     * authentication. */
    if (to->auth.required && !sr_users_auth_enabled(store)) {
        SR_TRY(start_authentication(store, command, &to->auth, err));
    }
    if (!to->audit.enabled) {
        SR_TRY(set_audit(store, command, from, to, err));
    }
    /* The command's own entry would otherwise get the details of the last effect, or be suppressed
     * with it. */
    sr_audit_next_entry(store);
    return SR_OK;
}
