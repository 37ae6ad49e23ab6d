/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom role`.
 */
#include <string.h>

#include "cli/auth/auth.h"
#include "proto/access_change.h"
#include "proto/key_pattern.h"
#include "proto/strongroom.pb-c.h"

#define ACCESS_COUNT 3
#define RULE(KIND)   STRONGROOM__V1__RULE__KIND__##KIND

/* Builds a permission for the keys that the last argument and the options select. It points into
 * @end. */
static Authpb__Permission permission_from_args(const struct command_context *ctx,
                                               struct sr_buf *end)
{
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    char *key = ctx->args[ctx->arg_count - 1];
    if (ctx->options.flags != 0) {
        sr_append_prefix_end(sr_bytes_of(ctx->options.flags & STRONGROOM_PREFIX ? key : ""), end);
    } else {
        sr_buf_append(end, ctx->options.end.data, ctx->options.end.size);
    }
    /* The lowest key is a single zero byte. */
    permission.key =
        (ProtobufCBinaryData){*key == 0 && end->size > 0 ? 1 : strlen(key), (uint8_t *)key};
    permission.range_end = (ProtobufCBinaryData){end->size, end->data};
    return permission;
}

/* A prefix is a pattern if it looks like one, as in the policy. */
static bool names_pattern(const struct command_context *ctx)
{
    return (ctx->options.flags & STRONGROOM_PREFIX) != 0 && !option_is_set(ctx, "--literal") &&
           sr_pattern_is_meant(ctx->args[ctx->arg_count - 1]);
}

/* A star that is taken literally by mistake would leave a rule that matches nothing. */
static int check_keys(struct command_context *ctx, bool allows_claims)
{
    const char *key = ctx->args[ctx->arg_count - 1];
    if (option_is_set(ctx, "--literal") || !sr_pattern_is_meant(key)) {
        return SR_OK;
    }
    const char *rule =
        names_pattern(ctx) ? sr_pattern_check(key, allows_claims) : "a pattern needs --prefix";
    return rule == NULL
               ? SR_OK
               : sr_err_set(&ctx->err, SR_INVALID,
                            "%s; for keys that have a star or a brace, add --literal", rule);
}

/* Whether the arguments select a single key that ends with a slash, and so looks like a prefix. */
static bool lacks_prefix_option(const struct command_context *ctx)
{
    const char *slash = strrchr(ctx->args[ctx->arg_count - 1], '/');
    return slash != NULL && slash[1] == 0 && ctx->options.flags == 0 &&
           ctx->options.end.size == 0 && !option_is_set(ctx, "--literal");
}

static int change_rule(struct command_context *ctx, Strongroom__V1__Rule__Kind kind, bool revokes)
{
    if (check_keys(ctx, sr_rule_kind_grants(kind)) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    if (sr_rule_kind_restricts(kind) && !revokes && lacks_prefix_option(ctx)) {
        return command_usage(ctx, "add --prefix, or the rule covers no key below this one; for "
                                  "that single key, add --literal");
    }
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    Strongroom__V1__Rule rule = STRONGROOM__V1__RULE__INIT;
    Strongroom__V1__RoleChangeRuleRequest request = STRONGROOM__V1__ROLE_CHANGE_RULE_REQUEST__INIT;
    rule.kind = kind;
    if (names_pattern(ctx)) {
        rule.pattern = ctx->args[ctx->arg_count - 1];
    } else {
        Authpb__Permission range = permission_from_args(ctx, &end);
        rule.key = range.key;
        rule.range_end = range.range_end;
    }
    request.role = ctx->args[0];
    request.rule = &rule;
    request.revoke = revokes;
    return auth_change(ctx, SR_METHOD_AUTH_ROLE_CHANGE_RULE, &request.base,
                       revokes ? "no longer has the rule" : "has the rule");
}

static int require_attribution(struct command_context *ctx)
{
    return change_rule(ctx, RULE(REQUIRE_ATTRIBUTION), option_is_set(ctx, "--remove"));
}

static int require_verified_end_user(struct command_context *ctx)
{
    return change_rule(ctx, RULE(REQUIRE_VERIFIED_END_USER), option_is_set(ctx, "--remove"));
}

static int require_permitted_end_user(struct command_context *ctx)
{
    return change_rule(ctx, RULE(REQUIRE_PERMITTED_END_USER), option_is_set(ctx, "--remove"));
}

/* By Authpb__Permission__Type. */
static const Strongroom__V1__Rule__Kind pattern_kinds[ACCESS_COUNT] = {RULE(READ), RULE(WRITE),
                                                                       RULE(READWRITE)};

static int grant_permission(struct command_context *ctx)
{
    if (strcmp(ctx->args[1], "erase") == 0) {
        return change_rule(ctx, RULE(ERASE), false);
    }
    unsigned access = 0;
    while (access + 1 < ACCESS_COUNT &&
           strcmp(ctx->args[1],
                  sr_permission_access_name(&(Authpb__Permission){.permtype = access})) != 0) {
        access++;
    }
    if (names_pattern(ctx)) {
        return change_rule(ctx, pattern_kinds[access], false);
    }
    if (check_keys(ctx, true) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    Authpb__Permission permission = permission_from_args(ctx, &end);
    Etcdserverpb__AuthRoleGrantPermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    permission.permtype = access;
    request.name = ctx->args[0];
    request.perm = &permission;
    return auth_change(ctx, SR_METHOD_AUTH_ROLE_GRANT_PERMISSION, &request.base,
                       "has the permission");
}

/* Revokes each kind of reading and writing that the role has on the pattern. */
static int revoke_pattern(struct command_context *ctx)
{
    Strongroom__V1__RoleRulesRequest request = STRONGROOM__V1__ROLE_RULES_REQUEST__INIT;
    request.role = ctx->args[0];
    const Strongroom__V1__RoleRulesResponse *response =
        command_call(ctx, SR_METHOD_AUTH_ROLE_RULES, REMOTE_READ, &request.base);
    Strongroom__V1__Rule__Kind kinds[ACCESS_COUNT] = {RULE(READWRITE)};
    size_t count = 0;
    for (size_t i = 0; i < response->n_rules && count < ACCESS_COUNT; i++) {
        const Strongroom__V1__Rule *rule = response->rules[i];
        if (sr_rule_kind_grants(rule->kind) && rule->kind != RULE(ERASE) &&
            strcmp(rule->pattern, ctx->args[1]) == 0) {
            kinds[count++] = rule->kind;
        }
    }
    /* If it has none, the first call gets the usual error. */
    int code = change_rule(ctx, kinds[0], true);
    for (size_t i = 1; i < count && code == EXIT_DONE; i++) {
        code = change_rule(ctx, kinds[i], true);
    }
    return code;
}

static int revoke_permission(struct command_context *ctx)
{
    if (option_is_set(ctx, "--erase")) {
        return change_rule(ctx, RULE(ERASE), true);
    }
    if (names_pattern(ctx)) {
        return revoke_pattern(ctx);
    }
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    Authpb__Permission permission = permission_from_args(ctx, &end);
    Etcdserverpb__AuthRoleRevokePermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    request.role = ctx->args[0];
    request.key = permission.key;
    request.range_end = permission.range_end;
    return auth_change(ctx, SR_METHOD_AUTH_ROLE_REVOKE_PERMISSION, &request.base,
                       "no longer has the permission");
}

static void print_permission(struct output_table *table, struct sr_shown_grant grant)
{
    struct strongroom_bytes key = {(const char *)grant.key.data, grant.key.size};
    struct strongroom_bytes end = {(const char *)grant.end.data, grant.end.size};
    bool has_end = end.size > 0;
    if (output_is_json()) {
        json_t *object = text_to_json(
            json_pack("{ss ss}", "access", grant.access, "range", grant.kind), "key", key);
        output_object(has_end ? text_to_json(object, "end", end) : object);
        return;
    }
    output_table_row(table);
    output_table_add(table, 0, key);
    output_table_set(table, 1, "%s", grant.access);
    output_table_set(table, 2, "%s", has_end ? "up to " : grant.kind);
    if (has_end) {
        output_table_add(table, 2, end);
    }
}

static int get_role(struct command_context *ctx)
{
    static const char *const titles[] = {"KEY", "ACCESS", "RANGE"};
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = ctx->args[0];
    const Etcdserverpb__AuthRoleGetResponse *response =
        command_call(ctx, SR_METHOD_AUTH_ROLE_GET, REMOTE_READ, &request.base);
    struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, 3);
    }
    for (size_t i = 0; i < response->n_perm; i++) {
        print_permission(&table, sr_permission_shown(response->perm[i]));
    }
    Strongroom__V1__RoleRulesRequest role = STRONGROOM__V1__ROLE_RULES_REQUEST__INIT;
    enum sr_grpc_code code = SR_GRPC_OK;
    struct sr_err err = {0};
    role.role = request.role;
    const Strongroom__V1__RoleRulesResponse *rules = (const void *)sr_remote_call(
        &ctx->remote, SR_METHOD_AUTH_ROLE_RULES, REMOTE_READ, &role.base, &code, &err);
    for (size_t i = 0; rules != NULL && i < rules->n_rules; i++) {
        print_permission(&table, sr_rule_shown(rules->rules[i]));
    }
    output_table_close(&table);
    return rules != NULL || code == SR_GRPC_UNIMPLEMENTED /* etcd */ ? EXIT_DONE
                                                                     : sr_remote_fail(&ctx->remote,
                                                                                      &err);
}

static int add_role(struct command_context *ctx)
{
    Etcdserverpb__AuthRoleAddRequest request = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    request.name = ctx->args[0];
    return auth_change(ctx, SR_METHOD_AUTH_ROLE_ADD, &request.base, "added");
}

static int delete_role(struct command_context *ctx)
{
    Etcdserverpb__AuthRoleDeleteRequest request = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    request.role = ctx->args[0];
    return auth_change(ctx, SR_METHOD_AUTH_ROLE_DELETE, &request.base, "deleted");
}

static int list_roles(struct command_context *ctx)
{
    Etcdserverpb__AuthRoleListRequest request = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthRoleListResponse *response =
        command_call(ctx, SR_METHOD_AUTH_ROLE_LIST, REMOTE_READ, &request.base);
    return auth_print_names("roles", response->roles, response->n_roles);
}

static const struct command_option literal_options[] = {
    OPTION("--literal", "take KEY as it is, even if it looks like a pattern or a prefix"), {0}};

const struct command role_commands[] = {
    GROUP("role", "manage roles and their permissions",
          "A role lists the keys that its users may read or write. The role root may access all "
          "keys that are not protected. A change that widens access to protected keys is a pending "
          "action: see `strongroom pending`."),
    COMMAND("role add", "NAME", add_role, "create a role", "", REMOTE_OPTIONS),
    COMMAND("role get", "NAME", get_role, "print the permissions of a role", "", REMOTE_OPTIONS),
    COMMAND("role delete", "NAME", delete_role, "delete a role", "", REMOTE_OPTIONS),
    COMMAND("role grant-permission", "NAME read|write|readwrite|erase KEY", grant_permission,
            "grant a role access to keys",
            "With --prefix, KEY can be a pattern, such as tenant/*/person/ or tenant/{org}/. With "
            "erase, its users may request, cancel, and query the erasure of subjects in the "
            "range.",
            key_range_options, literal_options, REMOTE_OPTIONS),
    COMMAND("role revoke-permission", "NAME KEY", revoke_permission,
            "revoke a permission, specified as it was granted", "",
            OPTIONS(OPTION("--erase", "revoke erase, instead of read and write")),
            key_range_options, literal_options, REMOTE_OPTIONS),
    COMMAND("role require-attribution", "NAME KEY", require_attribution,
            "require a role's calls to name their end user and purpose",
            "Denies the calls of the role's users that access these keys without on-behalf-of and "
            "purpose.",
            OPTIONS(OPTION("--remove", "remove the requirement")), key_range_options,
            literal_options, REMOTE_OPTIONS),
    COMMAND("role require-verified-end-user", "NAME KEY", require_verified_end_user,
            "require a role's calls to prove their end user",
            "Denies the calls with this role that access these keys without a purpose and a valid "
            "identity token of the end user. The policy needs an issuer with end_user_audiences.",
            OPTIONS(OPTION("--remove", "remove the requirement")), key_range_options,
            literal_options, REMOTE_OPTIONS),
    COMMAND("role require-permitted-end-user", "NAME KEY", require_permitted_end_user,
            "limit a role's calls to what their end user may do",
            "As require-verified-end-user, and the roles that the end user's token brings must "
            "permit the call too.",
            OPTIONS(OPTION("--remove", "remove the requirement")), key_range_options,
            literal_options, REMOTE_OPTIONS),
    COMMAND("role list", "", list_roles, "list all roles", "", REMOTE_OPTIONS),
    {0}};
