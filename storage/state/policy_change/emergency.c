/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets one administrator read one subject (a person's records) for a limited time, without a grant.
 * A person's care can depend on a record while the application is down, and operators would
 * otherwise give themselves permanent grants (decision 0218). The access does not wait for a second
 * administrator, but is audited, and fires an alert. The policy state keeps those of the last 24
 * hours.
 *
 *    open ──closed by an administrator, or expired by the leader──► closed ──► forgotten
 *
 * A closed one counts toward auth.emergency_access.max_per_day until 24 hours after its opening.
 * Otherwise a thief could open and close one subject after another, and read them all before an
 * operator responds to the alert.
 *
 * Expiry is a command, so permissions never depend on a clock, and open watches are checked again.
 * A node that cannot apply it stops serving after auth.max_staleness.
 */
#include "storage/state/policy_change/emergency.h"

#include <string.h>

#include "base/duration.h"
#include "base/rfc3339.h"
#include "proto/rejection.h"
#include "storage/audit/key_list.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/core/context.h"
#include "storage/state/policy_change/step_internal.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/users/users_state.h"

/* The current policy counts too, so shortening the maximum, disabling the feature (a maximum of 0),
 * or removing the administrator also closes an access that is open. The separate test for 0 holds
 * even if this clock is behind the one that has dated the opening. If the policy lists no
 * administrators, the role root takes their place, so a missing name means nothing. */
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

/* The leader proposes an expiry only while this is true. Forgetting counts too, or old accesses
 * would use up the daily limit forever. */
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
    /* Without the audit log, neither the compliance report nor the person would learn of the
     * access. Without authentication, there is no permission to add. */
    if (policy->auth.emergency_max_duration_ms == 0 || !policy->audit.enabled ||
        !sr_users_auth_enabled(step->store)) {
        return SR_API_EMERGENCY_DISABLED;
    }
    /* A provider could invent a new administrator whenever one has reached the daily limit. */
    if (command->user != NULL && command->user->token != NULL) {
        return SR_API_CERTIFICATE_REQUIRED;
    }
    /* The access belongs to the name in a certificate. A login with a password does not count,
     * because another administrator may have chosen that password. Only such a login has a
     * password_revision. A longer subject would make the next state invalid, which fails the
     * store. */
    if (command->actor[0] == 0 || command->user == NULL || command->user->password_revision != 0 ||
        subject.size > SR_EMERGENCY_SUBJECT_BYTES_MAX ||
        request->duration_ms > policy->auth.emergency_max_duration_ms) {
        return SR_API_EMERGENCY_INVALID;
    }
    /* No second person approves the access, so the reason is its only justification in a later
     * review. It is stored in the policy record, so its size is limited. */
    if (request->reason[0] == 0 || strlen(request->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return SR_API_REASON_INVALID;
    }
    /* The name must be exactly one subject. A shorter prefix would open many persons at once.
     * UINT32_MAX selects the patterns of all key epochs. */
    if (subject.size == 0 ||
        sr_subject_patterns_match(step->change->patterns, subject, UINT32_MAX) != subject.size) {
        return SR_API_NOT_A_SUBJECT;
    }
    /* The list has the accesses of the last day, so counting them enforces the daily limit.
     * SR_EMERGENCIES_MAX bounds those of all administrators together, and so the size of the policy
     * record. */
    size_t own = 0;
    for (size_t i = 0; i < step->next.n_emergencies; i++) {
        own += strcmp(step->next.emergencies[i]->administrator, command->actor) == 0;
    }
    return own < policy->auth.emergency_max_per_day && step->next.n_emergencies < SR_EMERGENCIES_MAX
               ? SR_API_NONE
               : SR_API_TOO_MANY_EMERGENCIES;
}

/* Only a user can read, and an administrator need not have one. The user is installed at once, and
 * cannot be rolled back, so this must follow all checks. */
static int ensure_user(struct sr_policy_step *step)
{
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    /* Without a password, the user can be reached only with the administrator's certificate. */
    options.no_password = true;
    add.name = step->command->actor;
    add.options = &options;
    if (sr_access_user(sr_step_access(step), add.name) != NULL) {
        return SR_OK;
    }
    Strongroom__AuthChange change = SR_AUTH_CHANGE(USER_ADD, user_add, &add);
    sr_audit_detail(sr_step_entry(step), "added_user", "1");
    return sr_users_apply(step->store, step->store->apply_context->hash, &change,
                          step->command->wall_ms, step->err);
}

static void describe_request(struct sr_policy_step *step, const char *operation,
                             const Strongroom__V1__EmergencyAccessRequest *request)
{
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    sr_audit_detail_text(description, "reason", request->reason);
    /* Rejected requests are audited too, so the subject is not validated yet. An empty prefix would
     * make the entry concern every key. */
    if (request->subject.len > 0 && request->subject.len <= SR_EMERGENCY_SUBJECT_BYTES_MAX) {
        sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT,
                                 sr_bytes_from(request->subject));
    }
}

int sr_emergency_open(struct sr_policy_step *step,
                      const Strongroom__V1__EmergencyAccessRequest *request)
{
    describe_request(step, "policy.open_emergency", request);
    SR_TRY(sr_reject(step->err, check_request(step, request)));
    SR_TRY(ensure_user(step));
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
    /* The unpacked list has no space for another access. */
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
    /* The access stays listed, and must show when it has really ended. */
    emergency->until_ms = step->command->wall_ms;
    step->is_changed = true;
    sr_audit_detail_text(sr_step_entry(step), "administrator", emergency->administrator);
}

/* Closes the accesses of all administrators to the subject, so that one who responds to the alert
 * can stop another's. */
int sr_emergency_close(struct sr_policy_step *step,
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
    return step->is_changed ? SR_OK : sr_reject(step->err, SR_API_EMERGENCY_NOT_OPEN);
}

/* Closes at most one access. The audit entry goes into the access export of its subject, so it must
 * not name another person. The leader repeats the command while more are due. */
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
    /* Forgetting a closed access changes no permission, and needs no entry. */
    step->store->apply_context->audit->skip_entry = !step->is_changed;
}
