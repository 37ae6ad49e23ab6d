/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the emergency accesses of the last 24 hours in the policy state.
 *
 *    open ──closed by an administrator, or expired by the leader──► closed ──24 hours──► forgotten
 *
 * A closed one still counts toward auth.emergency_access.max_per_day. Otherwise a thief could open
 * and close one subject after another, and read them all before anyone responds to the alert.
 *
 * Expiry is a command, so permissions never depend on a clock, and open watches are checked again.
 * A node that cannot apply it stops serving after auth.max_staleness.
 */
#include "storage/state/policy/emergency.h"

#include <string.h>

#include "base/duration.h"
#include "base/rfc3339.h"
#include "storage/audit/key_list.h"
#include "storage/state/auth/users_state.h"
#include "storage/state/policy/step_internal.h"

bool sr_emergencies_are_valid(const Strongroom__V1__PolicyState *state)
{
    bool is_valid = state->n_emergencies <= SR_EMERGENCIES_MAX;
    for (size_t i = 0; is_valid && i < state->n_emergencies; i++) {
        size_t size = state->emergencies[i]->subject.len;
        is_valid = size > 0 && size <= SR_EMERGENCY_SUBJECT_BYTES_MAX;
    }
    return is_valid;
}

/* A stricter policy also applies to those that are open. */
static bool has_expired(const Strongroom__V1__EmergencyAccess *emergency,
                        const struct sr_policy *policy, uint64_t now_ms)
{
    uint64_t max_ms = policy->auth.emergency_max_duration_ms;
    return emergency->is_open &&
           (now_ms >= emergency->until_ms || max_ms == 0 ||
            now_ms >= emergency->opened_ms + max_ms ||
            (policy->cluster.administrators_count > 0 &&
             !sr_policy_lists_administrator(policy, emergency->administrator)));
}

static bool is_forgotten(const Strongroom__V1__EmergencyAccess *emergency, uint64_t now_ms)
{
    return !emergency->is_open && now_ms >= emergency->opened_ms + SR_DAY_MS;
}

bool sr_emergencies_are_due(const Strongroom__V1__PolicyState *state,
                            const struct sr_policy *policy, uint64_t now_ms)
{
    for (size_t i = 0; i < state->n_emergencies; i++) {
        if (has_expired(state->emergencies[i], policy, now_ms) ||
            is_forgotten(state->emergencies[i], now_ms)) {
            return true;
        }
    }
    return false;
}

/* ---- Opening ---- */

static enum sr_api_error check_request(const struct sr_policy_step *step,
                                       const Strongroom__V1__EmergencyAccessRequest *request)
{
    const struct sr_policy *policy = step->current;
    const Strongroom__Command *command = step->command;
    struct sr_bytes subject = sr_bytes_from(request->subject);
    /* Without the audit log, neither the report nor the person would learn of it. */
    if (policy->auth.emergency_max_duration_ms == 0 || !policy->audit.enabled ||
        !sr_users_auth_enabled(step->store)) {
        return SR_API_EMERGENCY_DISABLED;
    }
    if (command->actor[0] == 0 || command->user == NULL || command->user->password_revision != 0 ||
        subject.size > SR_EMERGENCY_SUBJECT_BYTES_MAX ||
        request->duration_ms > policy->auth.emergency_max_duration_ms) {
        return SR_API_EMERGENCY_INVALID;
    }
    if (request->reason[0] == 0 || strlen(request->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return SR_API_ERASURE_REASON;
    }
    if (subject.size == 0 ||
        sr_subject_patterns_match(step->change->patterns, subject, UINT32_MAX) != subject.size) {
        return SR_API_NOT_A_SUBJECT;
    }
    size_t own = 0;
    for (size_t i = 0; i < step->next.n_emergencies; i++) {
        own += strcmp(step->next.emergencies[i]->administrator, command->actor) == 0;
    }
    return own < policy->auth.emergency_max_per_day && step->next.n_emergencies < SR_EMERGENCIES_MAX
               ? SR_API_NONE
               : SR_API_TOO_MANY_EMERGENCIES;
}

/* Only a user can read, and an administrator need not have one. */
static int ensure_user(struct sr_policy_step *step)
{
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    options.no_password = true;
    add.name = step->command->actor;
    add.options = &options;
    if (sr_access_user(sr_step_access(step), add.name) != NULL) {
        return SR_OK;
    }
    Strongroom__AuthChange change = SR_AUTH_CHANGE(USER_ADD, user_add, &add);
    sr_audit_detail(sr_step_entry(step), "added_user", "1");
    return sr_users_apply(step->store, step->store->apply_context->hash, &change,
                          step->command->wall_ms, &step->error, step->err);
}

static void describe_request(struct sr_policy_step *step, const char *operation,
                             const Strongroom__V1__EmergencyAccessRequest *request)
{
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    sr_audit_detail_text(description, "reason", request->reason);
    if (request->subject.len > 0 && request->subject.len <= SR_EMERGENCY_SUBJECT_BYTES_MAX) {
        sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT,
                                 sr_bytes_from(request->subject));
    }
}

int sr_emergency_open(struct sr_policy_step *step,
                      const Strongroom__V1__EmergencyAccessRequest *request)
{
    describe_request(step, "policy.open_emergency", request);
    step->error = check_request(step, request);
    if (step->error == SR_API_NONE) {
        SR_TRY(ensure_user(step));
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    Strongroom__V1__EmergencyAccess *emergency = &step->emergency;
    strongroom__v1__emergency_access__init(emergency);
    emergency->subject = request->subject;
    emergency->administrator = step->command->actor;
    emergency->reason = request->reason;
    emergency->opened_ms = step->command->wall_ms;
    emergency->until_ms =
        emergency->opened_ms + (request->duration_ms > 0
                                    ? request->duration_ms
                                    : step->current->auth.emergency_max_duration_ms);
    emergency->is_open = true;
    for (size_t i = 0; i < step->next.n_emergencies; i++) {
        step->emergencies[i] = step->next.emergencies[i];
    }
    step->emergencies[step->next.n_emergencies++] = emergency;
    step->next.emergencies = step->emergencies;
    step->is_changed = true;
    char until[SR_RFC3339_CHARS];
    sr_audit_detail(sr_step_entry(step), "until", "%s",
                    sr_rfc3339_text(emergency->until_ms, until));
    return SR_OK;
}

/* ---- Closing ---- */

static void close_access(struct sr_policy_step *step, Strongroom__V1__EmergencyAccess *emergency)
{
    emergency->is_open = false;
    emergency->until_ms = step->command->wall_ms;
    step->is_changed = true;
    sr_audit_detail_text(sr_step_entry(step), "administrator", emergency->administrator);
}

void sr_emergency_close(struct sr_policy_step *step,
                        const Strongroom__V1__EmergencyAccessRequest *request)
{
    describe_request(step, "policy.close_emergency", request);
    for (size_t i = 0; i < step->next.n_emergencies; i++) {
        Strongroom__V1__EmergencyAccess *emergency = step->next.emergencies[i];
        if (emergency->is_open &&
            sr_bytes_equal(sr_bytes_from(emergency->subject), sr_bytes_from(request->subject))) {
            close_access(step, emergency);
        }
    }
    step->error = step->is_changed ? SR_API_NONE : SR_API_EMERGENCY_NOT_OPEN;
}

/* Closes only one, because an entry goes into the access export of its subject. */
void sr_emergency_expire(struct sr_policy_step *step)
{
    struct sr_audit_description *description = sr_step_name_entry(step, "policy.expire_emergency");
    size_t kept = 0;
    for (size_t i = 0; i < step->next.n_emergencies; i++) {
        Strongroom__V1__EmergencyAccess *emergency = step->next.emergencies[i];
        if (!step->is_changed && has_expired(emergency, step->current, step->command->wall_ms)) {
            close_access(step, emergency);
            sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT,
                                     sr_bytes_from(emergency->subject));
        }
        if (!is_forgotten(emergency, step->command->wall_ms)) {
            step->next.emergencies[kept++] = emergency;
        }
    }
    step->next.n_emergencies = kept;
    step->store->apply_context->audit.skip_entry = !step->is_changed;
}
