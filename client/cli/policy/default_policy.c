/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the audit and erasure options, and prints them as YAML.
 */
#include "client/cli/cluster/record_policy.h"

#include <inttypes.h>
#include <jansson.h>

#include "base/duration.h"
#include "client/cli/core/command.h"
#include "client/cli/util/output.h"
#include "proto/limits.h"
#include "proto/subject.h"

const struct command_option policy_options[] = {
    OPTION("--audit-reads PREFIX", "also audit reads of keys with this prefix; repeatable",
           .max_count = POLICY_LIST_MAX),
    OPTION("--subjects PATTERN",
           "give each matching prefix, such as 'person/*/', its own key, which `strongroom erase` "
           "destroys; repeatable",
           .max_count = POLICY_LIST_MAX),
    {0}};

/* Checks each value. The node validates the lists in their entirety. */
static int parse_list(const struct command_context *ctx, const char *name, bool is_subjects,
                      struct policy_list *list)
{
    const char *value = NULL;
    while ((value = option_at(ctx, name, list->count)) != NULL) {
        json_t *text = json_string(value);
        if (text == NULL) {
            return command_usage(ctx, "%s: not UTF-8", name);
        }
        json_decref(text);
        if (is_subjects && !sr_subject_pattern_is_valid(value)) {
            return command_usage(ctx,
                                 "%s: a pattern ends with a slash, and a star must be an entire "
                                 "segment, as in 'person/*/'",
                                 name);
        }
        list->items[list->count++] = value;
    }
    return EXIT_DONE;
}

int record_policy_parse(const struct command_context *ctx, struct record_policy *policy)
{
    policy->audit |= option_is_set(ctx, "--audit-reads");
    int code = parse_list(ctx, "--audit-reads", false, &policy->reads);
    return code == EXIT_DONE ? parse_list(ctx, "--subjects", true, &policy->subjects) : code;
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

static void print_storage(const struct record_policy *policy, FILE *out)
{
    char duration[SR_DURATION_CHARS];
    fputs(policy->history_ms + policy->retention_ms > 0 ? "storage:\n" : "", out);
    if (policy->history_ms > 0) {
        fprintf(out, "  history_retention: %s\n", sr_duration_text(policy->history_ms, duration));
    }
    for (size_t i = 0; policy->retention_ms > 0 && i < policy->subjects.count; i++) {
        json_t *rule = json_pack("{ss ss}", "keys", policy->subjects.items[i], "period",
                                 sr_duration_text(policy->retention_ms, duration));
        fputs(i == 0 ? "  retention:\n    - " : "    - ", out);
        json_dumpf(rule, out, 0);
        fputc('\n', out);
        json_decref(rule);
    }
}

void record_policy_print(const struct record_policy *policy, FILE *out)
{
    fprintf(out, "client:\n  max_request_bytes: %d\n  max_txn_ops: %d\n", SR_REQUEST_BYTES_CEILING,
            SR_TXN_OPS_CEILING);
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
    print_storage(policy, out);
}
