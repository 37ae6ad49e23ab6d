/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom access auth`, `access describe`, and the helpers that `user` and `role`
 * share.
 */
#include "cli/auth/auth.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/access/witness.h"
#include "cli/audit/report_print.h"
#include "cli/rpc/report_source.h"
#include "node/report/access_rows.h"

/* Returns the ID of the pending action that the last call has created, or 0. */
static uint64_t pending_id_of(const struct sr_remote *remote)
{
    const char *id = sr_remote_error(remote) == SR_API_ACCESS_PENDING
                         ? strongroom_result_detail(remote->failure, "pending_id")
                         : NULL;
    return id != NULL ? strtoull(id, NULL, 10) : 0;
}

void auth_warn_of_waiting_removal(void)
{
    (void)fflush(stdout); /* the result precedes the warning */
    output_warning("no one has lost access yet; to lock a user out now, run "
                   "`strongroom access identity revoke NAME`");
}

enum auth_outcome auth_call(struct command_context *ctx, enum sr_method_id method,
                            const ProtobufCMessage *request, const char *done)
{
    struct strongroom_bytes name =
        strongroom_text(ctx->arg_count > 0 ? ctx->args[0] : "authentication");
    if (sr_remote_call(command_remote(ctx), method, REMOTE_CHANGE, request, NULL, &ctx->err) !=
        NULL) {
        output_result(text_to_json(json_pack("{ss}", "done", done), "name", name), "%s %s\n",
                      name.data, done);
        return AUTH_DONE;
    }
    uint64_t id = pending_id_of(&ctx->remote);
    if (id == 0) {
        return AUTH_FAILED;
    }
    output_result(
        text_to_json(json_pack("{ss sI}", "done", "pending", "pending_id", (json_int_t)id), "name",
                     name),
        "not in effect yet: it widens access, so it waits until "
        "a second administrator runs `strongroom pending confirm %" PRIu64 "`\n",
        id);
    if (method == SR_METHOD_AUTH_USER_DELETE || method == SR_METHOD_AUTH_USER_REVOKE_ROLE ||
        method == SR_METHOD_AUTH_ROLE_DELETE) {
        auth_warn_of_waiting_removal();
    }
    return AUTH_PENDING;
}

int auth_change(struct command_context *ctx, enum sr_method_id method,
                const ProtobufCMessage *request, const char *done)
{
    return auth_call(ctx, method, request, done) == AUTH_FAILED
               ? sr_remote_fail(&ctx->remote, &ctx->err)
               : witness_await(&ctx->remote);
}

int auth_print_names(const char *field, char *const *names, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) {
        json_array_append_new(array, json_string(names[i]));
        if (!output_is_json()) {
            text_print(strongroom_text(names[i]), false);
            putchar('\n');
        }
    }
    output_result(json_pack("{so}", field, array), "");
    return EXIT_DONE;
}

static int enable_auth(struct command_context *ctx)
{
    Etcdserverpb__AuthEnableRequest request = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    return auth_change(ctx, SR_METHOD_AUTH_ENABLE, &request.base, "enabled");
}

static int disable_auth(struct command_context *ctx)
{
    Etcdserverpb__AuthDisableRequest request = ETCDSERVERPB__AUTH_DISABLE_REQUEST__INIT;
    return auth_change(ctx, SR_METHOD_AUTH_DISABLE, &request.base, "disabled");
}

static int show_status(struct command_context *ctx)
{
    Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    const Etcdserverpb__AuthStatusResponse *response =
        command_call(ctx, SR_METHOD_AUTH_STATUS, REMOTE_READ, &request.base);
    output_result(json_pack("{sb}", "enabled", response->enabled), "authentication is %s\n",
                  response->enabled ? "on" : "off");
    return EXIT_DONE;
}

static int describe_access(struct command_context *ctx)
{
    struct remote_source source = remote_source_of(command_remote(ctx));
    struct access_description description = {0};
    if (access_describe(&source.base, 0, &description, &ctx->err) != SR_OK) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (!description.is_enabled) {
        output_warning("authentication is disabled, so every client may read and write everything");
    }
    if (output_is_json()) {
        output_object(description.tables);
        return EXIT_DONE;
    }
    const char *title = NULL;
    json_t *rows = NULL;
    json_object_foreach (description.tables, title, rows) {
        printf("== %s\n", title);
        report_print_text_rows(stdout, rows);
    }
    json_decref(description.tables);
    return EXIT_DONE;
}

const struct command auth_commands[] = {
    COMMAND("access describe", "", describe_access, "list who may do what",
            "Lists the readers and writers of each protected prefix, the permissions of each user, "
            "and the privileged identities with the methods that they may call. For "
            "administrators, and for users with the role audit.",
            REMOTE_OPTIONS),
    GROUP("access auth", "enable or disable authentication",
          "While authentication is disabled, every certificate from the CA may read and write "
          "everything. While it is enabled, a user may do what its roles permit."),
    COMMAND("access auth enable", "", enable_auth, "enable authentication",
            "Enables authentication. The user root must exist and have the role root.",
            REMOTE_OPTIONS),
    COMMAND("access auth disable", "", disable_auth, "disable authentication", "", REMOTE_OPTIONS),
    COMMAND("access auth status", "", show_status, "print whether authentication is enabled", "",
            REMOTE_OPTIONS),
    {0}};
