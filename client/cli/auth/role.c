/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom role`.
 */
#include <string.h>

#include "client/cli/auth/auth.h"

#define ACCESS_COUNT 3
static const char *const accesses[ACCESS_COUNT] = {"read", "write",
                                                   "readwrite"}; /* in protobuf order */

/* A single zero byte means that the range is unbounded. */
void auth_prefix_end(struct strongroom_bytes prefix, struct sr_buf *end)
{
    while (prefix.size > 0 && (uint8_t)prefix.data[prefix.size - 1] == 0xff) {
        prefix.size--;
    }
    if (prefix.size == 0) {
        sr_buf_append_u8(end, 0);
        return;
    }
    sr_buf_append(end, prefix.data, prefix.size);
    end->data[end->size - 1]++;
}

/* Builds a permission for the keys that the last argument and the options select. It points into
 * @end. */
static Authpb__Permission permission_from_args(const struct command_context *ctx,
                                               struct sr_buf *end)
{
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    char *key = ctx->args[ctx->arg_count - 1];
    if (ctx->options.flags != 0) {
        auth_prefix_end(strongroom_text(ctx->options.flags & STRONGROOM_PREFIX ? key : ""), end);
    } else {
        sr_buf_append(end, ctx->options.end.data, ctx->options.end.size);
    }
    /* The lowest key is a single zero byte. */
    permission.key =
        (ProtobufCBinaryData){*key == 0 && end->size > 0 ? 1 : strlen(key), (uint8_t *)key};
    permission.range_end = (ProtobufCBinaryData){end->size, end->data};
    return permission;
}

static int grant_permission(struct command_context *ctx)
{
    unsigned access = 0;
    while (access + 1 < ACCESS_COUNT && strcmp(ctx->args[1], accesses[access]) != 0) {
        access++;
    }
    struct sr_buf end = {0};
    Authpb__Permission permission = permission_from_args(ctx, &end);
    Etcdserverpb__AuthRoleGrantPermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    permission.permtype = access;
    request.name = ctx->args[0];
    request.perm = &permission;
    int code =
        auth_change(ctx, AUTH_SERVICE "RoleGrantPermission", &request.base, "has the permission");
    sr_buf_close(&end);
    return code;
}

static int revoke_permission(struct command_context *ctx)
{
    struct sr_buf end = {0};
    Authpb__Permission permission = permission_from_args(ctx, &end);
    Etcdserverpb__AuthRoleRevokePermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    request.role = ctx->args[0];
    request.key = permission.key;
    request.range_end = permission.range_end;
    int code = auth_change(ctx, AUTH_SERVICE "RoleRevokePermission", &request.base,
                           "no longer has the permission");
    sr_buf_close(&end);
    return code;
}

const char *auth_access_name(const Authpb__Permission *permission)
{
    return (unsigned)permission->permtype < ACCESS_COUNT ? accesses[permission->permtype] : "?";
}

const char *auth_kind_of_range(const Authpb__Permission *permission)
{
    struct strongroom_bytes key = {(const char *)permission->key.data, permission->key.len};
    ProtobufCBinaryData end = permission->range_end;
    struct sr_buf after = {0};
    auth_prefix_end(key, &after);
    bool is_prefix = sr_bytes_equal((struct sr_bytes){after.data, after.size},
                                    (struct sr_bytes){end.data, end.len});
    sr_buf_close(&after);
    if (is_prefix || end.len == 0) {
        return is_prefix ? "prefix" : "key";
    }
    return end.len == 1 && end.data[0] == 0 ? "from-key" : "end";
}

static void print_permission(struct output_table *table, const Authpb__Permission *permission)
{
    struct strongroom_bytes key = {(const char *)permission->key.data, permission->key.len};
    struct strongroom_bytes end = {(const char *)permission->range_end.data,
                                   permission->range_end.len};
    const char *access = auth_access_name(permission);
    const char *kind = auth_kind_of_range(permission);
    bool has_end = strcmp(kind, "end") == 0;
    if (output_is_json()) {
        json_t *object =
            text_to_json(json_pack("{ss ss}", "access", access, "range", kind), "key", key);
        output_object(has_end ? text_to_json(object, "end", end) : object);
        return;
    }
    output_table_row(table);
    output_table_add(table, 0, key);
    output_table_set(table, 1, "%s", access);
    output_table_set(table, 2, "%s", has_end ? "up to " : kind);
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
        command_call(ctx, AUTH_SERVICE "RoleGet", REMOTE_READ, &request.base,
                     &etcdserverpb__auth_role_get_response__descriptor);
    struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, 3);
    }
    for (size_t i = 0; i < response->n_perm; i++) {
        print_permission(&table, response->perm[i]);
    }
    output_table_close(&table);
    return EXIT_DONE;
}

static int add_role(struct command_context *ctx)
{
    Etcdserverpb__AuthRoleAddRequest request = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    request.name = ctx->args[0];
    return auth_change(ctx, AUTH_SERVICE "RoleAdd", &request.base, "added");
}

static int delete_role(struct command_context *ctx)
{
    Etcdserverpb__AuthRoleDeleteRequest request = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    request.role = ctx->args[0];
    return auth_change(ctx, AUTH_SERVICE "RoleDelete", &request.base, "deleted");
}

static int list_roles(struct command_context *ctx)
{
    Etcdserverpb__AuthRoleListRequest request = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthRoleListResponse *response =
        command_call(ctx, AUTH_SERVICE "RoleList", REMOTE_READ, &request.base,
                     &etcdserverpb__auth_role_list_response__descriptor);
    return auth_print_names("roles", response->roles, response->n_roles);
}

const struct command role_commands[] = {
    GROUP("role", "manage roles and their permissions",
          "A role lists the keys that its users may read or write. The role root may access all "
          "keys."),
    COMMAND("role add", "NAME", add_role, "create a role", "", REMOTE_OPTIONS),
    COMMAND("role get", "NAME", get_role, "print the permissions of a role", "", REMOTE_OPTIONS),
    COMMAND("role delete", "NAME", delete_role, "delete a role", "", REMOTE_OPTIONS),
    COMMAND("role grant-permission", "NAME read|write|readwrite KEY", grant_permission,
            "grant a role access to keys", "", key_range_options, REMOTE_OPTIONS),
    COMMAND("role revoke-permission", "NAME KEY", revoke_permission,
            "revoke a permission, specified as it was granted", "", key_range_options,
            REMOTE_OPTIONS),
    COMMAND("role list", "", list_roles, "list all roles", "", REMOTE_OPTIONS),
    {0}};
