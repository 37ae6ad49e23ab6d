/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom user: users, their passwords and their roles.
 */
#include <string.h>

#include "base/secret.h"
#include "client/cli/auth/auth.h"
#include "client/cli/input.h"
#include "proto/strongroom.pb-c.h"

#define VARIABLE "STRONGROOM_NEW_PASSWORD"

static void print_help(void)
{
    fputs("usage: strongroom user add NAME [--new-password-file FILE | --no-password] [OPTION]...\n"
          "       strongroom user passwd NAME [--new-password-file FILE] [OPTION]...\n"
          "       strongroom user grant-role|revoke-role NAME ROLE [OPTION]...\n"
          "       strongroom user get|delete|unlock NAME [OPTION]...\n"
          "       strongroom user list [OPTION]...\n"
          "\n"
          "A new password comes from a file, or from STRONGROOM_NEW_PASSWORD in the environment,\n"
          "or else it is typed twice at the terminal. It never stands on the command line.\n"
          "\n"
          "  add          make a user\n"
          "  passwd       give it a new password\n"
          "  grant-role   give it a role\n"
          "  revoke-role  take a role from it\n"
          "  get          print its roles\n"
          "  delete       delete it\n"
          "  unlock       let it log in again after too many wrong passwords\n"
          "  list         print the names of all users\n"
          "\n"
          "  --new-password-file FILE\n"
          "                       its first line is the new password\n"
          "  --no-password        the user is whoever has a certificate with this common "
          "name\n" REMOTE_HELP,
          stdout);
}

/* Returns secret memory of INPUT_PASSWORD_BYTES. NULL: it failed, which is told. */
static char *read_new_password(const struct command_context *ctx)
{
    struct sr_err err = {0};
    char *password = sr_secret_alloc(INPUT_PASSWORD_BYTES);
    const char *given = getenv(VARIABLE);
    int status = input_password(ctx->file, VARIABLE, "New password", password, &err);
    if (status == SR_OK && ctx->file == NULL && (given == NULL || *given == 0)) {
        char *again = sr_secret_alloc(INPUT_PASSWORD_BYTES);
        status = input_password(NULL, NULL, "The same again", again, &err);
        if (status == SR_OK && strcmp(password, again) != 0) {
            status = sr_err_set(&err, SR_INVALID, "the two passwords differ");
        }
        sr_secret_free(again, INPUT_PASSWORD_BYTES);
    }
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
    if (ctx->no_password && ctx->file != NULL) {
        return output_failure(ctx->command, EXIT_USAGE, NULL,
                              "--no-password and --new-password-file exclude each other");
    }
    if (!ctx->no_password && strchr(ctx->args[0], ':') != NULL) { /* as etcdctl takes it */
        return output_failure(ctx->command, EXIT_USAGE, NULL,
                              "NAME:PASSWORD is refused: others can see command lines");
    }
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    options.no_password = ctx->no_password;
    request.name = ctx->args[0];
    request.options = &options;
    request.password =
        ctx->no_password ? sr_secret_alloc(INPUT_PASSWORD_BYTES) : read_new_password(ctx);
    int code = request.password == NULL
                   ? EXIT_USAGE
                   : auth_change(ctx, AUTH_SERVICE "UserAdd", &request.base, "is added");
    sr_secret_free(request.password, INPUT_PASSWORD_BYTES);
    return code;
}

static int change_password(struct command_context *ctx)
{
    Etcdserverpb__AuthUserChangePasswordRequest request =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    request.name = ctx->args[0];
    request.password = read_new_password(ctx);
    int code = request.password == NULL ? EXIT_USAGE
                                        : auth_change(ctx, AUTH_SERVICE "UserChangePassword",
                                                      &request.base, "has the new password");
    sr_secret_free(request.password, INPUT_PASSWORD_BYTES);
    return code;
}

static int grant_role(struct command_context *ctx)
{
    Etcdserverpb__AuthUserGrantRoleRequest request =
        ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    request.user = ctx->args[0];
    request.role = ctx->args[1];
    return auth_change(ctx, AUTH_SERVICE "UserGrantRole", &request.base, "has the role");
}

static int revoke_role(struct command_context *ctx)
{
    Etcdserverpb__AuthUserRevokeRoleRequest request =
        ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;
    request.name = ctx->args[0];
    request.role = ctx->args[1];
    return auth_change(ctx, AUTH_SERVICE "UserRevokeRole", &request.base, "no longer has the role");
}

static int get_user(struct command_context *ctx)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = ctx->args[0];
    const Etcdserverpb__AuthUserGetResponse *response =
        command_call(ctx, AUTH_SERVICE "UserGet", REMOTE_READ, &request.base,
                     &etcdserverpb__auth_user_get_response__descriptor);
    return auth_print_names("roles", response->roles, response->n_roles);
}

static int delete_user(struct command_context *ctx)
{
    Etcdserverpb__AuthUserDeleteRequest request = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    request.name = ctx->args[0];
    return auth_change(ctx, AUTH_SERVICE "UserDelete", &request.base, "is deleted");
}

static int unlock_user(struct command_context *ctx)
{
    Strongroom__V1__UserUnlockRequest request = STRONGROOM__V1__USER_UNLOCK_REQUEST__INIT;
    request.name = ctx->args[0];
    return auth_change(ctx, "/strongroom.v1.Auth/UserUnlock", &request.base, "can log in");
}

static int list_users(struct command_context *ctx)
{
    Etcdserverpb__AuthUserListRequest request = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthUserListResponse *response =
        command_call(ctx, AUTH_SERVICE "UserList", REMOTE_READ, &request.base,
                     &etcdserverpb__auth_user_list_response__descriptor);
    return auth_print_names("users", response->users, response->n_users);
}

int command_user(int argc, char **argv)
{
    static const struct action actions[] = {
        {"add", 1, 1, "new-password-file no-password", add_user},
        {"passwd", 1, 1, "new-password-file", change_password},
        {"grant-role", 2, 2, "", grant_role},
        {"revoke-role", 2, 2, "", revoke_role},
        {"get", 1, 1, "", get_user},
        {"delete", 1, 1, "", delete_user},
        {"unlock", 1, 1, "", unlock_user},
        {"list", 0, 0, "", list_users},
        {0}};
    return command_run(argc, argv, print_help, actions);
}
