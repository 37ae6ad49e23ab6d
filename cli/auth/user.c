/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom user`.
 */
#include <string.h>

#include "base/secret.h"
#include "cli/access/witness.h"
#include "cli/auth/auth.h"
#include "cli/util/input.h"
#include "proto/strongroom.pb-c.h"

#define VARIABLE "STRONGROOM_NEW_PASSWORD"

static int prompt_twice(const struct command_context *ctx, char *password, struct sr_err *err)
{
    const char *given = getenv(VARIABLE);
    SR_TRY(input_password(ctx->file, VARIABLE, "New password", password, err));
    if (ctx->file == NULL && (given == NULL || *given == 0)) {
        char *again = sr_secret_alloc(INPUT_PASSWORD_BYTES);
        SR_AUTO_SECRET_FREE(again, INPUT_PASSWORD_BYTES);
        SR_TRY(input_password(NULL, NULL, "Repeat the password", again, err));
        if (strcmp(password, again) != 0) {
            return sr_err_set(err, SR_INVALID, "the passwords do not match");
        }
    }
    return SR_OK;
}

/* Returns secret memory of INPUT_PASSWORD_BYTES, or prints an error and returns NULL. */
static char *read_new_password(const struct command_context *ctx)
{
    struct sr_err err = {0};
    char *password = sr_secret_alloc(INPUT_PASSWORD_BYTES);
    int status = prompt_twice(ctx, password, &err);
    if (status == SR_OK) {
        return password;
    }
    sr_secret_free(password, INPUT_PASSWORD_BYTES);
    output_failure(ctx->command, EXIT_USAGE,
                   "type it at a terminal, or use --new-password-file or " VARIABLE, "%s",
                   err.text);
    return NULL;
}

static int add_user(struct command_context *ctx)
{
    bool no_password = option_is_set(ctx, "--no-password");
    if (no_password && ctx->file != NULL) {
        return command_usage(ctx, "--no-password and --new-password-file are mutually exclusive");
    }
    if (!no_password && strchr(ctx->args[0], ':') != NULL) { /* etcdctl's syntax */
        return command_usage(
            ctx, "NAME:PASSWORD is not accepted, because other users can see command lines");
    }
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    options.no_password = no_password;
    request.name = ctx->args[0];
    request.options = &options;
    request.password = no_password ? sr_secret_alloc(INPUT_PASSWORD_BYTES) : read_new_password(ctx);
    int code = request.password == NULL
                   ? EXIT_USAGE
                   : auth_change(ctx, SR_METHOD_AUTH_USER_ADD, &request.base, "added");
    sr_secret_free(request.password, INPUT_PASSWORD_BYTES);
    return code;
}

static int clear_password(struct command_context *ctx)
{
    Strongroom__V1__UserClearPasswordRequest request =
        STRONGROOM__V1__USER_CLEAR_PASSWORD_REQUEST__INIT;
    request.name = ctx->args[0];
    return auth_change(ctx, SR_METHOD_AUTH_USER_CLEAR_PASSWORD, &request.base, "has no password");
}

static int change_password(struct command_context *ctx)
{
    Etcdserverpb__AuthUserChangePasswordRequest request =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    request.name = ctx->args[0];
    request.password = read_new_password(ctx);
    if (request.password == NULL) {
        return EXIT_USAGE;
    }
    enum auth_outcome outcome =
        auth_call(ctx, SR_METHOD_AUTH_USER_CHANGE_PASSWORD, &request.base, "has the new password");
    /* The change revoked that user's sessions. A login with the old password would count toward a
     * lockout. */
    const char *caller = ctx->remote.settings[SETTING_USER];
    if (outcome == AUTH_DONE && caller != NULL && strcmp(caller, request.name) == 0) {
        sr_remote_set_password(&ctx->remote, request.password);
    }
    sr_secret_free(request.password, INPUT_PASSWORD_BYTES);
    return outcome == AUTH_FAILED ? sr_remote_fail(&ctx->remote, &ctx->err)
                                  : witness_await(&ctx->remote);
}

static int grant_role(struct command_context *ctx)
{
    Etcdserverpb__AuthUserGrantRoleRequest request =
        ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    request.user = ctx->args[0];
    request.role = ctx->args[1];
    return auth_change(ctx, SR_METHOD_AUTH_USER_GRANT_ROLE, &request.base, "has the role");
}

static int revoke_role(struct command_context *ctx)
{
    Etcdserverpb__AuthUserRevokeRoleRequest request =
        ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;
    request.name = ctx->args[0];
    request.role = ctx->args[1];
    return auth_change(ctx, SR_METHOD_AUTH_USER_REVOKE_ROLE, &request.base,
                       "no longer has the role");
}

static int get_user(struct command_context *ctx)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = ctx->args[0];
    const Etcdserverpb__AuthUserGetResponse *response =
        command_call(ctx, SR_METHOD_AUTH_USER_GET, REMOTE_READ, &request.base);
    return auth_print_names("roles", response->roles, response->n_roles);
}

static int delete_user(struct command_context *ctx)
{
    Etcdserverpb__AuthUserDeleteRequest request = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    request.name = ctx->args[0];
    return auth_change(ctx, SR_METHOD_AUTH_USER_DELETE, &request.base, "deleted");
}

static int unlock_user(struct command_context *ctx)
{
    Strongroom__V1__UserUnlockRequest request = STRONGROOM__V1__USER_UNLOCK_REQUEST__INIT;
    request.name = ctx->args[0];
    if (auth_call(ctx, SR_METHOD_AUTH_USER_UNLOCK, &request.base, "can log in") == AUTH_FAILED) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    return EXIT_DONE; /* a lockout has no control row */
}

static int list_users(struct command_context *ctx)
{
    Etcdserverpb__AuthUserListRequest request = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthUserListResponse *response =
        command_call(ctx, SR_METHOD_AUTH_USER_LIST, REMOTE_READ, &request.base);
    return auth_print_names("users", response->users, response->n_users);
}

static const struct command_option password_options[] = {
    OPTION("--new-password-file FILE",
           "read the new password from its first line (default: " VARIABLE ", or a prompt)",
           .key = "--file"),
    {0}};

const struct command user_commands[] = {
    GROUP("user", "manage users, their passwords, and their roles", ""),
    COMMAND("user add", "NAME", add_user, "create a user", "", password_options,
            OPTIONS(OPTION("--no-password",
                           "authenticate only by a certificate with this common name")),
            REMOTE_OPTIONS),
    COMMAND("user passwd", "NAME", change_password, "change the password of a user",
            "If the user can access protected keys, this is a pending action, and the old password "
            "works until then.",
            password_options, REMOTE_OPTIONS),
    COMMAND("user clear-password", "NAME", clear_password, "remove the password of a user",
            "Applies at once, and revokes the user's tokens. The user keeps its roles, and a "
            "certificate with its name still authenticates it.",
            REMOTE_OPTIONS),
    COMMAND("user grant-role", "NAME ROLE", grant_role, "grant a role to a user", "",
            REMOTE_OPTIONS),
    COMMAND("user revoke-role", "NAME ROLE", revoke_role, "revoke a role from a user", "",
            REMOTE_OPTIONS),
    COMMAND("user get", "NAME", get_user, "print the roles of a user", "", REMOTE_OPTIONS),
    COMMAND("user delete", "NAME", delete_user, "delete a user", "", REMOTE_OPTIONS),
    COMMAND("user unlock", "NAME", unlock_user, "lift a lockout after too many failed logins", "",
            REMOTE_OPTIONS),
    COMMAND("user list", "", list_users, "list all users", "", REMOTE_OPTIONS),
    {0}};
