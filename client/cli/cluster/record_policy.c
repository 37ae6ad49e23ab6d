/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the options for audit and subjects, and prints them as YAML.
 */
#include "client/cli/cluster/record_policy.h"

#include <inttypes.h>
#include <jansson.h>

#include "base/duration.h"
#include "client/cli/commands.h"
#include "client/cli/output.h"
#include "proto/subject.h"

/* Returns why @value is rejected, or NULL. The node checks the lists as a whole. */
static const char *check_value(const struct policy_list *list, int option, const char *value)
{
    json_t *text = json_string(value);
    bool is_text = text != NULL;
    json_decref(text);
    if (!is_text) {
        return "not UTF-8";
    }
    if (option == OPTION_SUBJECTS && !sr_subject_pattern_is_valid(value)) {
        return "a pattern ends with a slash, and a star is a whole segment, as in 'person/*/'";
    }
    return list->count == POLICY_LIST_MAX ? "given too often" : NULL;
}

int record_policy_add(struct record_policy *policy, const char *command, int option,
                      const char *value)
{
    bool is_subject = option == OPTION_SUBJECTS;
    struct policy_list *list = is_subject ? &policy->subjects : &policy->reads;
    const char *error = check_value(list, option, value);
    if (error != NULL) {
        return output_failure(command, EXIT_USAGE, NULL, "%s: %s",
                              is_subject ? "--subjects" : "--audit-reads", error);
    }
    list->items[list->count++] = value;
    policy->audit |= !is_subject;
    return EXIT_DONE;
}

/* A JSON array is also a YAML sequence. */
static void print_list(const struct policy_list *list, FILE *out)
{
    json_t *array = json_array();
    for (size_t i = 0; i < list->count; i++) {
        json_array_append_new(array, json_string(list->items[i]));
    }
    json_dumpf(array, out, 0);
    json_decref(array);
}

void record_policy_print(const struct record_policy *policy, FILE *out)
{
    fprintf(out, "audit:\n  enabled: %s\n  read_prefixes: ", policy->audit ? "true" : "false");
    print_list(&policy->reads, out);
    fputs(" # prefixes of the keys whose reads are recorded\n", out);
    if (policy->audit_retention_ms > 0) {
        char text[SR_DURATION_CHARS];
        fprintf(out, "  retention: %s\n", sr_duration_text(policy->audit_retention_ms, text));
    }
    if (policy->subjects.count > 0) {
        fputs("erasure:\n  subjects: ", out);
        print_list(&policy->subjects, out);
        fputc('\n', out);
    }
}
