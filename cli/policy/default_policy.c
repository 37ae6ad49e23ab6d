/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the options that adjust the policy of a new cluster, prints that policy as YAML, and
 * implements `strongroom policy generate`.
 */
#include "cli/policy/default_policy.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/duration.h"
#include "cli/core/command.h"
#include "cli/util/output.h"
#include "proto/access_change.h"
#include "proto/key_pattern.h"
#include "proto/limits.h"
#include "proto/member.h"
#include "proto/subject.h"

#define RETENTION_YEARS_DEFAULT 8
#define AUDIT_YEARS_MIN         6 /* the node's default of audit.retention */

const struct command_option policy_options[] = {
    OPTION("--audit-reads PREFIX", "also audit reads of keys with this prefix; repeatable",
           .max_count = POLICY_LIST_MAX),
    OPTION("--subjects PATTERN",
           "give each matching prefix, such as 'person/*/', its own key, which `strongroom erase` "
           "destroys; repeatable",
           .max_count = POLICY_LIST_MAX),
    OPTION("--user NAME=PREFIX",
           "declare a user that may read and write the keys with this prefix, and that a "
           "certificate with its name authenticates; repeatable"),
    {0}};

const struct command_option retention_options[] = {
    OPTION("--audit-days N",
           "keep audit entries for N days (default: as --retention-years, but at least six years)",
           .min = 1, .max = 36500),
    OPTION("--history-days N", "keep old revisions for N days, up to 365 (default: 30)", .min = 1,
           .max = 365),
    OPTION("--retention-years N",
           "keep every version of the subjects, which are due for erasure N years after their last "
           "write (default: 8); 0 compacts them like other keys",
           .max = 100),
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
        const char *rule = sr_pattern_check_no_claim(value);
        if (rule != NULL) {
            return command_usage(ctx, "%s: %s", name, rule);
        }
        list->items[list->count++] = value;
    }
    return EXIT_DONE;
}

/* Adds the user that @text, NAME=PREFIX, describes. Returns why it is invalid, or NULL. */
static const char *add_user(struct default_policy *policy, const char *text)
{
    struct policy_user user = {0};
    size_t size = strcspn(text, "=");
    memcpy(user.name, text, size < sizeof(user.name) ? size : 0);
    json_t *utf8 = json_string(text);
    bool is_valid = utf8 != NULL && text[size] == '=' && sr_is_name(user.name);
    json_decref(utf8);
    if (!is_valid) {
        return "not NAME=PREFIX, with a NAME of a-z, 0-9 and '-'";
    }
    /* Its role would be a built-in one, or its files would replace others in the same directory. */
    bool is_in_use = sr_role_is_built_in(user.name) ||
                     text_is_one_of("officer|failover|ca|recovery|dev|master", user.name);
    for (size_t i = 0; i < policy->user_count; i++) {
        is_in_use |= strcmp(policy->users[i].name, user.name) == 0;
    }
    if (is_in_use || policy->user_count == POLICY_USERS_MAX) {
        return is_in_use ? "this name is taken" : "more than 16 users";
    }
    user.prefix = text + size + 1;
    policy->users[policy->user_count++] = user;
    return NULL;
}

int default_policy_parse(const struct command_context *ctx, bool audit,
                         struct default_policy *policy)
{
    *policy = (struct default_policy){
        .audit = audit || option_is_set(ctx, "--audit-reads"),
        .has_grace_period = option_is_set(ctx, "--grace-period"),
        .grace_period_ms = (uint64_t)option_number(ctx, "--grace-period", 0) * 1000,
        .audit_retention_ms = (uint64_t)option_number(ctx, "--audit-days", 0) * SR_DAY_MS,
        .history_ms = (uint64_t)option_number(ctx, "--history-days", 0) * SR_DAY_MS};
    if (option_is_set(ctx, "--subjects")) {
        policy->retention_ms =
            (uint64_t)option_number(ctx, "--retention-years", RETENTION_YEARS_DEFAULT) * SR_YEAR_MS;
    } else if (option_is_set(ctx, "--retention-years")) {
        return command_usage(ctx, "--retention-years requires --subjects");
    }
    /* The audit log shows who has read each version, so it is kept for as long as they are. */
    if (policy->audit_retention_ms == 0 && policy->retention_ms > AUDIT_YEARS_MIN * SR_YEAR_MS) {
        policy->audit_retention_ms = policy->retention_ms;
    }
    const char *user = NULL;
    while ((user = option_at(ctx, "--user", policy->user_count)) != NULL) {
        const char *error = add_user(policy, user);
        if (error != NULL) {
            return command_usage(ctx, "--user: %s", error);
        }
    }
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

static void print_erasure(const struct default_policy *policy, FILE *out)
{
    fputs(policy->subjects.count > 0 || policy->has_grace_period ? "erasure:\n" : "", out);
    if (policy->subjects.count > 0) {
        fputs("  subjects: ", out);
        print_list(&policy->subjects, out);
        fputc('\n', out);
    }
    if (policy->has_grace_period) {
        char text[SR_DURATION_CHARS];
        fprintf(out, "  grace_period: %s\n", sr_duration_text(policy->grace_period_ms, text));
    }
}

static void print_storage(const struct default_policy *policy, FILE *out)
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

void default_policy_print_access(const char *takeover_key, const struct policy_list *bindings,
                                 FILE *out)
{
    fputs("cluster:\n  administrators: [root, officer]\n", out);
    for (size_t i = 0; i < bindings->count; i++) {
        fprintf(out, "%s    - %s\n", i == 0 ? "  public_keys:\n" : "", bindings->items[i]);
    }
    if (takeover_key != NULL) {
        fprintf(out, "  takeover_keys:\n    - %s\n", takeover_key);
    }
    fputs("auth:\n"
          "  required: true\n"
          "  password_min_length: 12\n"
          "  password_min_classes: 3\n",
          out);
}

void default_policy_print_records(const struct default_policy *policy, FILE *out)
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
    print_erasure(policy, out);
    print_storage(policy, out);
}

static void print_role(const char *name, const char *prefix, FILE *out)
{
    fprintf(out, "    - name: \"%s\"\n      readwrite: ", name);
    print_list(&(struct policy_list){{prefix}, 1}, out);
    fputc('\n', out);
}

void default_policy_print_users(const struct default_policy *policy, bool root_reads_all, FILE *out)
{
    if (policy->user_count == 0) {
        return;
    }
    fputs("access:\n  users:\n", out);
    fputs(root_reads_all ? "    - {name: root, roles: [root, dev]}\n" : "", out);
    for (size_t i = 0; i < policy->user_count; i++) {
        const char *name = policy->users[i].name;
        fprintf(out, "    - name: \"%s\"\n      roles: [\"%s\"]\n", name, name);
    }
    fputs("  roles:\n", out);
    if (root_reads_all) {
        print_role("dev", "", out);
    }
    for (size_t i = 0; i < policy->user_count; i++) {
        print_role(policy->users[i].name, policy->users[i].prefix, out);
    }
}

static int generate(struct command_context *ctx)
{
    struct default_policy policy;
    if (output_is_json()) {
        return command_usage(ctx, "a policy file is YAML: omit --json");
    }
    if (default_policy_parse(ctx, true, &policy) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    default_policy_print_access(NULL, &(struct policy_list){0}, stdout);
    default_policy_print_records(&policy, stdout);
    default_policy_print_users(&policy, false, stdout);
    return EXIT_DONE;
}

const struct command default_policy_commands[] = {
    COMMAND("policy generate", "", generate, "print the policy for a new cluster",
            "Prints the policy that `strongroom cluster init` writes, without keys and the section "
            "backup, "
            "as a file for cluster.initial_policy. Use it if you set up a cluster in another way. "
            "It needs no cluster.",
            policy_options, retention_options),
    {0}};
