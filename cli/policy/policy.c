/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom policy`: show, diff, and apply. See docs/operations/policy.md.
 */
#include "cli/policy/policy.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/utf8.h"
#include "cli/access/witness.h"
#include "cli/auth/auth.h"
#include "cli/policy/access_changes.h"
#include "proto/pending_action.h"
#include "storage/policy/diff.h"
#include "storage/policy/patterns.h"
#include "storage/state/review/changes.h"

#define POLL_MS  100
#define AWAIT_MS (SR_LAST_BACKUP_TIMEOUT_MS + 5000)

const Strongroom__V1__PolicyGetResponse *policy_fetch(struct sr_remote *remote, bool is_local,
                                                      struct sr_err *err)
{
    Strongroom__V1__PolicyGetRequest request = STRONGROOM__V1__POLICY_GET_REQUEST__INIT;
    request.local = is_local;
    const Strongroom__V1__PolicyGetResponse *response = (const void *)sr_remote_call(
        remote, SR_METHOD_POLICY_GET, REMOTE_READ, &request.base, NULL, err);
    if (response != NULL && response->state == NULL) {
        (void)sr_err_set(err, SR_FORMAT, "the response has no policy");
        return NULL;
    }
    return response;
}

void policy_await_version(struct sr_remote *remote, uint64_t version)
{
    for (unsigned ms = 0; ms < AWAIT_MS; ms += POLL_MS) {
        /* A failure does not undo the change, which may have removed this administrator. */
        const Strongroom__V1__PolicyGetResponse *response =
            policy_fetch(remote, true, &(struct sr_err){0});
        if (response == NULL || response->active_version >= version) {
            return;
        }
        (void)usleep(POLL_MS * 1000);
    }
}

/* ---- Printing ---- */

/* Prints the UTF-8 @text in YAML's double quotes, as ASCII. A JSON string would not do, because
 * YAML rejects the surrogate pairs that it has for characters beyond U+FFFF. */
static void print_quoted(const char *text)
{
    putchar('"');
    for (size_t size = 0; *text != 0; text += size) {
        size = sr_utf8_size(text);
        unsigned code = (unsigned char)text[0] & (size == 1 ? 0x7fu : 0x7fu >> size);
        for (size_t i = 1; i < size; i++) {
            code = code << 6 | ((unsigned char)text[i] & 0x3fu);
        }
        if (code > 0xffff) {
            printf("\\U%08X", code);
        } else if (code < ' ' || code > '~') {
            printf("\\u%04X", code);
        } else {
            printf("%s%c", code == '"' || code == '\\' ? "\\" : "", *text);
        }
    }
    putchar('"');
}

/* Prints @value as a YAML scalar. */
static void print_value(const char *value)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    if (value[0] != 0 && value[0] != '-' && value[strspn(value, plain)] == 0) {
        fputs(value, stdout);
        return;
    }
    json_t *text = sr_review_value(value);
    print_quoted(json_string_value(text));
    json_decref(text);
}

/* Prints the parts of the setting's path that @previous does not have, and then its value. */
static void print_setting(const Strongroom__V1__PolicySetting *setting, const char *previous)
{
    const char *path = setting->path;
    bool is_in_line = false; /* after the dash of a list entry */
    size_t start = 0;
    for (int depth = 0; path[start] != 0; depth++) {
        size_t end = start + 1 + strcspn(path + start + 1, ".[");
        bool is_last = path[end] == 0;
        if (is_last || strncmp(path, previous, end + 1) != 0) {
            size_t name = start + (path[start] == '.');
            printf("%*s", is_in_line ? 0 : 2 * depth, "");
            is_in_line = path[start] == '[';
            if (is_in_line) {
                fputs("- ", stdout);
            } else {
                printf("%.*s:%c", (int)(end - name), path + name, is_last ? ' ' : '\n');
            }
        }
        start = end;
    }
    print_value(setting->value);
    putchar('\n');
}

/* A setting can name an identity, which must not pass for another one in a review. */
static void print_changed_value(const char *value)
{
    for (const char *at = value; *at != 0; at++) {
        if ((uint8_t)*at > 127) {
            json_auto_t *text = sr_review_value(value);
            json_dumpf(text, stdout, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
            return;
        }
    }
    print_value(value);
}

static void print_difference(const json_t *change)
{
    const char *from = json_string_value(json_object_get(change, "from"));
    const char *to = json_string_value(json_object_get(change, "to"));
    printf("%c %s: ",
           from == NULL ? '+'
           : to == NULL ? '-'
                        : '~',
           json_string_value(json_object_get(change, "path")));
    if (from != NULL) {
        print_changed_value(from);
    }
    if (to != NULL) {
        fputs(from != NULL ? " -> " : "", stdout);
        print_changed_value(to);
    }
    puts(json_is_true(json_object_get(change, "weakens")) ? " (weakens protection)" : "");
}

json_t *policy_print_changes(struct sr_remote *remote, const Strongroom__V1__PolicyState *state,
                             const struct sr_policy *to, struct sr_err *err)
{
    const Strongroom__V1__DescribeAccessResponse *access = NULL;
    if (sr_review_needs_users(to) && (access = access_fetch(remote, err)) == NULL) {
        return NULL;
    }
    const struct sr_review_basis basis = {state, access != NULL ? access->state : NULL, SIZE_MAX};
    json_t *changes = json_array();
    if (sr_review_policy(&basis, to, changes, err) != SR_OK) {
        json_decref(changes);
        return NULL;
    }
    for (size_t i = 0; !output_is_json() && i < json_array_size(changes); i++) {
        const json_t *change = json_array_get(changes, i);
        if (json_object_get(change, "change") != NULL) {
            access_print_line(change);
        } else {
            print_difference(change);
        }
    }
    return changes;
}

/* ---- Commands ---- */

static int show(struct command_context *ctx)
{
    const Strongroom__V1__PolicyGetResponse *response =
        policy_fetch(command_remote(ctx), option_is_set(ctx, "--local"), &ctx->err);
    if (response == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    const Strongroom__V1__PolicyState *state = response->state;
    json_t *settings = json_object();
    for (size_t i = 0; i < state->n_settings; i++) {
        json_object_set_new(settings, state->settings[i]->path,
                            sr_review_value(state->settings[i]->value));
    }
    output_result(json_pack("{sI so}", "version", (json_int_t)state->version, "settings", settings),
                  "# version %" PRIu64 "\n", state->version);
    /* The table has the keys of each section together. */
    for (size_t i = 0; !output_is_json() && i < state->n_settings; i++) {
        print_setting(state->settings[i], i > 0 ? state->settings[i - 1]->path : "");
    }
    return EXIT_DONE;
}

static int diff(json_t *changes, uint64_t version)
{
    bool differs = json_array_size(changes) > 0;
    output_result(json_pack("{sI so}", "version", (json_int_t)version, "changes", changes), "%s",
                  differs ? "" : "no changes\n");
    return differs ? EXIT_CONFLICT : EXIT_DONE;
}

/* Returns the ID of the pending policy, or 0. */
static uint64_t pending_policy(const Strongroom__V1__PolicyState *state)
{
    for (size_t i = 0; i < state->n_pending; i++) {
        if (state->pending[i]->kind_case == SR_ACTION_KIND(POLICY)) {
            return state->pending[i]->id;
        }
    }
    return 0;
}

/* Whether one of @changes, as sr_access_change_describe words them, takes something from a user or
 * a role. */
static bool removes_access(const json_t *changes)
{
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const char *text = json_string_value(json_object_get(json_array_get(changes, i), "change"));
        if (text != NULL && (strstr(text, "delete ") == text || strstr(text, "revoke ") == text)) {
            return true;
        }
    }
    return false;
}

static int apply(struct command_context *ctx, const struct sr_policy *policy, json_t *changes,
                 uint64_t earlier_id)
{
    struct sr_policy_settings settings;
    sr_policy_settings_open(&settings, policy);
    const Strongroom__V1__PolicyChangeResponse *response =
        (const void *)sr_remote_call(&ctx->remote, SR_METHOD_POLICY_APPLY, REMOTE_IDEMPOTENT,
                                     &settings.request.base, NULL, &ctx->err);
    sr_policy_settings_close(&settings);
    if (response == NULL) {
        json_decref(changes);
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (earlier_id != 0 && response->pending_id != earlier_id) {
        output_warning("this file has canceled the pending policy %" PRIu64, earlier_id);
    }
    /* The response alone does not show this, because it can be that of a retry. */
    bool had_no_effect = !response->changed && response->pending_id == earlier_id &&
                         (earlier_id != 0 || json_array_size(changes) == 0);
    json_t *result = json_pack("{sI sb so}", "version", (json_int_t)response->version, "changed",
                               response->changed, "changes", changes);
    if (response->pending_id != 0) {
        bool is_removal = removes_access(changes); /* printing the result frees them */
        json_object_set_new(result, "pending_id", json_integer((json_int_t)response->pending_id));
        output_result(result,
                      "not in effect yet: it waits until a second "
                      "administrator runs `strongroom pending confirm %" PRIu64 "`\n",
                      response->pending_id);
        if (is_removal) {
            auth_warn_of_waiting_removal();
        }
        return had_no_effect ? witness_check(&ctx->remote) : witness_await(&ctx->remote);
    }
    policy_await_version(&ctx->remote, response->version);
    output_result(result, "%s: version %" PRIu64 "\n", response->changed ? "applied" : "no changes",
                  response->version);
    witness_warn_of_dropped_targets(&ctx->remote);
    return had_no_effect ? witness_check(&ctx->remote) : witness_await(&ctx->remote);
}

/* A policy only creates indexes, so its allow_empty does not end the notice of one that exists. */
static void warn_of_unused(const Strongroom__V1__PolicyState *state, const struct sr_policy *policy)
{
    for (unsigned i = 0; i < policy->indexes_count; i++) {
        const struct sr_declared_index *declared = &policy->indexes[i];
        for (size_t j = 0; declared->allow_empty && j < state->n_indexes; j++) {
            if (strcmp(state->indexes[j]->name, declared->name) == 0 &&
                !state->indexes[j]->allow_empty) {
                output_warning(
                    "indexes[%u].allow_empty has no effect, because the index %s exists: "
                    "repeat `strongroom index create` with --allow-empty instead",
                    i, declared->name);
            }
        }
    }
}

/* Loading a file cannot check this, because it depends on the policy in @state. */
static int check_claims(const struct sr_policy *policy, const Strongroom__V1__PolicyState *state,
                        struct sr_err *err)
{
    SR_AUTO(sr_policy_close) struct sr_policy current = {0};
    SR_TRY(sr_policy_unpack(state->settings, state->n_settings, &current, err));
    return sr_policy_check_claims(policy, &current, err);
}

static int compare_with(struct command_context *ctx, const struct sr_policy *policy)
{
    const Strongroom__V1__PolicyGetResponse *response =
        policy_fetch(command_remote(ctx), false, &ctx->err);
    if (response != NULL && check_claims(policy, response->state, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_USAGE, "see docs/operations/policy.md", "%s: %s",
                              ctx->args[0], ctx->err.text);
    }
    json_t *changes = response != NULL
                          ? policy_print_changes(&ctx->remote, response->state, policy, &ctx->err)
                          : NULL;
    if (changes == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    warn_of_unused(response->state, policy);
    return strcmp(ctx->definition->name, "policy diff") == 0
               ? diff(changes, response->state->version)
               : apply(ctx, policy, changes, pending_policy(response->state));
}

static int run_with_file(struct command_context *ctx)
{
    struct sr_policy policy;
    int code = sr_config_load_policy(ctx->args[0], &policy, &ctx->err) == SR_OK
                   ? compare_with(ctx, &policy)
                   : output_failure(ctx->command, EXIT_USAGE, "see docs/operations/policy.md", "%s",
                                    ctx->err.text);
    sr_policy_close(&policy);
    return code;
}

const struct command policy_commands[] = {
    GROUP("policy", "show and change the settings of the entire cluster", ""),
    COMMAND("policy show", "", show, "print the policy",
            "Prints the policy in effect, with all defaults, as a file for `strongroom policy "
            "apply`.",
            OPTIONS(OPTION("--local", "print the copy of the first node; needs no quorum")),
            REMOTE_OPTIONS),
    COMMAND(
        "policy diff", "FILE", run_with_file, "compare a file with the policy",
        "Validates FILE, prints how it differs from the policy in effect, and marks the changes "
        "that weaken protection. Exits with 4 if there are differences.",
        REMOTE_OPTIONS),
    COMMAND(
        "policy apply", "FILE", run_with_file, "replace the policy",
        "Replaces the entire policy, and any pending one, with FILE. Keys that FILE omits get "
        "their defaults. Applying the same file again changes nothing. The users, roles, and "
        "indexes that FILE declares are created or updated; others stay, unless access.prune is "
        "set.\n"
        "If any change weakens protection or widens access, all of them wait for "
        "erasure.grace_period or for a "
        "second administrator: see `strongroom pending`.",
        REMOTE_OPTIONS),
    {0}};
