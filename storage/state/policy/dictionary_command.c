/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns the outcome of a change to the dictionaries into an audit entry and a response.
 */
#include "storage/state/policy/dictionary_command.h"

#include <inttypes.h>
#include <string.h>

#include "base/hex.h"
#include "storage/state/policy/dictionaries.h"
#include "storage/state/policy/step_internal.h"

static void report_dictionary(struct sr_policy_step *step, const char *operation, const char *name,
                              const struct sr_dictionary_outcome *outcome)
{
    char hex[2 * SR_SHA256_BYTES + 1];
    step->error = outcome->error;
    step->is_changed = outcome->is_changed;
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    sr_audit_detail_text(description, "name", name);
    sr_audit_detail(description, "version", "%" PRIu32, outcome->version);
    if (outcome->id != 0) {
        sr_audit_detail(description, "id", "%" PRIu32, outcome->id);
        sr_audit_detail_text(description, "sha256", sr_hex(outcome->sha256, SR_SHA256_BYTES, hex));
    }
}

/* Whether the policy names the missing dictionary @name for protected keys that the caller may not
 * read. A caller who chooses its content and sees sizes could test those records for a text. */
static bool supplies_for_protected_keys(const struct sr_policy_step *step, const char *name)
{
    const struct sr_policy *policy = step->current;
    for (unsigned i = 0; i < policy->storage.dictionaries_count; i++) {
        const struct sr_dictionary_rule *rule = &policy->storage.dictionaries[i];
        if (strcmp(rule->name, name) == 0 && !sr_dictionary_exists(step->store, rule) &&
            sr_access_withholds(sr_step_access(step), step->command->user, rule->keys)) {
            return true;
        }
    }
    return false;
}

int sr_dictionary_request_add(struct sr_policy_step *step,
                              const Strongroom__V1__AddDictionaryRequest *request)
{
    struct sr_dictionary_outcome outcome = {.error = SR_API_PERMISSION_DENIED};
    if (!supplies_for_protected_keys(step, request->name)) {
        SR_TRY(sr_dictionary_add(step->store, request, &outcome, step->err));
    }
    report_dictionary(step, "policy.add_dictionary", request->name, &outcome);
    step->dictionary_version = outcome.version;
    /* An initial or restored policy may name it already. */
    return outcome.is_changed ? sr_dictionaries_retain(step->store, step->current, step->err)
                              : SR_OK;
}

int sr_dictionary_request_remove(struct sr_policy_step *step,
                                 const Strongroom__V1__RemoveDictionaryRequest *request)
{
    struct sr_dictionary_outcome outcome;
    SR_TRY(sr_dictionary_remove(step->store, request, &outcome, step->err));
    report_dictionary(step, "policy.remove_dictionary", request->name, &outcome);
    return SR_OK;
}
