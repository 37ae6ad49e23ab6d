/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the keys that the leader has fetched. Each key can sign in as any account of its issuer,
 * and an outage extends tokens, so the audit log shows the changes of both.
 */
#include "storage/state/policy_change/issuer_command.h"

#include <inttypes.h>

#include "proto/pending_action.h"
#include "proto/rejection.h"
#include "storage/state/auth/widening.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/issuer_keys.h"
#include "storage/state/policy_change/access_command.h"
#include "storage/state/policy_change/step_internal.h"

/* Adds the detail @name for each key of @keys that @others lacks. */
static void describe_difference(struct sr_audit_description *description, const char *name,
                                const Strongroom__V1__IssuerKeys *keys,
                                const Strongroom__V1__IssuerKeys *others)
{
    for (size_t i = 0; i < keys->n_key_ids; i++) {
        if (!sr_policy_lists(others->key_ids, others->n_key_ids, keys->key_ids[i])) {
            sr_audit_detail_text(description, name, keys->key_ids[i]);
        }
    }
}

/* Returns whether anything has changed that deserves an entry. */
static bool describe_change(struct sr_audit_description *description,
                            const Strongroom__V1__IssuerKeys *old,
                            const Strongroom__V1__IssuerKeys *keys)
{
    sr_audit_detail_text(description, "issuer", keys->name);
    size_t size = description->detail.size;
    describe_difference(description, "added_key", keys, old);
    describe_difference(description, "removed_key", old, keys);
    if (old->outage_since_ms != keys->outage_since_ms) {
        sr_audit_detail(description, "outage", "%s",
                        keys->outage_since_ms != 0 ? "began" : "ended");
    }
    return description->detail.size > size;
}

static void change_nothing(struct sr_policy_step *step)
{
    step->keeps_record = true;
    step->store->apply_context->audit->skip_entry = true;
}

int sr_issuer_set_keys(struct sr_policy_step *step, Strongroom__V1__IssuerKeys *keys)
{
    static const Strongroom__V1__IssuerKeys none = STRONGROOM__V1__ISSUER_KEYS__INIT;
    struct sr_audit_description *description = sr_step_name_entry(step, "policy.set_issuer_keys");
    if (step->command->user != NULL || !sr_issuer_keys_are_valid(keys)) {
        return sr_reject(step->err, SR_API_POLICY_INVALID);
    }
    const struct sr_issuer *changed = sr_issuer_find(step->current, keys->name);
    if (changed == NULL || sr_issuer_key_source(changed) != keys->source) {
        change_nothing(step);
        return SR_OK;
    }
    const Strongroom__V1__IssuerKeys *old = sr_issuer_keys_find(&step->next, changed);
    step->store->apply_context->audit->skip_entry =
        !describe_change(description, old != NULL ? old : &none, keys);
    size_t count = 0;
    for (unsigned i = 0; i < step->current->auth.issuers_count; i++) {
        const struct sr_issuer *issuer = &step->current->auth.issuers[i];
        const Strongroom__V1__IssuerKeys *next =
            issuer == changed ? keys : sr_issuer_keys_find(&step->next, issuer);
        if (next != NULL) {
            step->issuer_keys[count++] = sr_unconst(next);
        }
    }
    step->next.issuer_keys = step->issuer_keys;
    step->next.n_issuer_keys = count;
    return SR_OK;
}

/* Any client can cause this with a forged token, so it must not make the state grow. */
void sr_issuer_request_keys(struct sr_policy_step *step, uint32_t position)
{
    change_nothing(step);
    if (position < SR_ISSUERS_MAX) {
        step->store->apply_context->key_requests[position]++;
    }
}

bool sr_issuers_lift_restriction(struct sr_policy_step *step)
{
    const struct sr_widening_scope scope = {.users = sr_access_auth_state(sr_step_access(step)),
                                            .keys =
                                                sr_access_guarded_keys(step->store, step->command),
                                            .policy = &step->next};
    for (unsigned i = 0; i < step->policy.auth.issuers_count; i++) {
        const struct sr_issuer *to = &step->policy.auth.issuers[i];
        const struct sr_issuer *from = sr_issuer_find(step->current, to->name);
        if (from != NULL && sr_issuer_change_widens(&scope, from, to)) {
            return true;
        }
    }
    return false;
}

static void note_widening(void *widens, const struct sr_policy_difference *difference)
{
    static const char issuers[] = "auth.issuers";
    *(bool *)widens |=
        difference->weakens && strncmp(difference->path, issuers, strlen(issuers)) == 0;
}

bool sr_issuers_widen_access(struct sr_policy_step *step)
{
    bool widens = sr_issuers_lift_restriction(step);
    (void)sr_policy_compare(step->current, &step->policy, note_widening, &widens);
    return widens;
}

/* A pending policy is skipped, because it is the action that is being carried out. */
void sr_issuers_cancel_orphaned_actions(struct sr_policy_step *step)
{
    for (size_t i = step->next.n_pending; i-- > 0;) {
        const Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (action->kind_case != SR_ACTION_KIND(POLICY) && !sr_action_is_decided(action) &&
            sr_identities_lost_issuer(&step->next, action->requester)) {
            sr_audit_detail(sr_step_entry(step), "canceled_action", "%" PRIu64, action->id);
            sr_pending_remove(&step->pending, action);
        }
    }
}
