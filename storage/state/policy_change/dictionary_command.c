/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies and audits the commands that add and remove compression dictionaries. A dictionary has
 * the text that small records have in common, and the policy names the keys that use it.
 * storage/state/values/dictionaries.h stores them.
 *
 * A value is unreadable without its dictionary. So one becomes permanent as soon as a policy in
 * effect names it, and only the others can be removed (decision 0172).
 */
#include "storage/state/policy_change/dictionary_command.h"

#include <inttypes.h>
#include <string.h>

#include "base/hex.h"
#include "proto/rejection.h"
#include "storage/state/policy_change/step_internal.h"
#include "storage/state/values/dictionaries.h"

/* The audit entry of a rejected request names its dictionary too. The hash identifies the content
 * without copying it into the log. */
static void report_dictionary(struct sr_policy_step *step, const char *operation, const char *name,
                              const struct sr_dictionary_outcome *outcome)
{
    char hex[2 * SR_SHA256_BYTES + 1];
    step->is_changed = outcome->is_changed;
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    sr_audit_detail_text(description, "name", name);
    sr_audit_detail(description, "version", "%" PRIu32, outcome->version);
    /* There is no ID if the request was denied, if its content states none, or if the dictionary to
     * remove was not found. */
    if (outcome->id != 0) {
        sr_audit_detail(description, "id", "%" PRIu32, outcome->id);
        sr_audit_detail_text(description, "sha256", sr_hex(outcome->sha256, SR_SHA256_BYTES, hex));
    }
}

/* Whether the policy names the missing dictionary @name for protected keys that the caller may not
 * read. A caller who chooses its content and sees sizes could test those records for a text.
 * Normally a change of the policy puts a dictionary to use, and waits for a second administrator.
 * But an initial or restored policy can name a missing one, and adding that would be enough.
 *
 * The rule's version is not compared, because the request gets its version only when it is stored.
 * A rule whose dictionary exists is safe, because an addition never replaces that version. */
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
    struct sr_dictionary_outcome outcome = {0};
    int status = supplies_for_protected_keys(step, request->name)
                     ? sr_reject(step->err, SR_API_PERMISSION_DENIED)
                     : sr_dictionary_add(step->store, request, &outcome, step->err);
    report_dictionary(step, "policy.add_dictionary", request->name, &outcome);
    SR_TRY(status);
    /* Apply assigns the version, and the client needs it to name the dictionary in a policy. */
    step->dictionary_version = outcome.version;
    /* An initial or restored policy may name it already. Values can then use it at once, so it must
     * become permanent in this command. A repeated request has added nothing that could become
     * permanent. */
    return outcome.is_changed ? sr_dictionaries_retain(step->store, step->current, step->err)
                              : SR_OK;
}

int sr_dictionary_request_remove(struct sr_policy_step *step,
                                 const Strongroom__V1__RemoveDictionaryRequest *request)
{
    /* A removal needs no check of protected keys, and no second administrator, because it succeeds
     * only for a dictionary that no value uses. */
    struct sr_dictionary_outcome outcome;
    /* This fills the outcome even if it rejects the request. */
    int status = sr_dictionary_remove(step->store, request, &outcome, step->err);
    report_dictionary(step, "policy.remove_dictionary", request->name, &outcome);
    return status;
}
