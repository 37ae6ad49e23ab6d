/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster reload`, which makes each node reload its configuration file.
 */
#include "cli/core/command.h"
#include "cli/rpc/broadcast.h"

/* Prints @names as text, and adds them to @object as @field. */
static void put_names(json_t *object, const char *field, const char *title, char **names,
                      size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        json_array_append_new(list, json_string(names[i]));
        output_result(NULL, "  %s: %s\n", title, names[i]);
    }
    json_object_set_new(object, field, list);
}

/* Prints the result of one node, and returns whether it accepted its configuration. */
static bool report(const struct node_call *node_call)
{
    const Strongroom__V1__ReloadResponse *response = (const void *)node_call->response;
    const char *error = response == NULL ? node_call->err.text : response->rejection;
    bool done = response != NULL && *error == '\0';
    json_t *object = json_pack("{sssssbss*}", "member", node_call->name, "endpoint", node_call->url,
                               "reloaded", done, "error", done ? NULL : error);
    output_result(NULL, "%s: %s%s\n", node_call->name,
                  !done                     ? "NOT RELOADED: "
                  : response->n_changed > 0 ? "reloaded"
                                            : "no changes",
                  error);
    if (done) {
        put_names(object, "changed", "changed", response->changed, response->n_changed);
        put_names(object, "needs_restart", "needs a restart", response->needs_restart,
                  response->n_needs_restart);
    }
    output_result(object, "%s", "");
    return done;
}

static int reload_nodes(struct command_context *ctx)
{
    Strongroom__V1__ReloadRequest request = STRONGROOM__V1__RELOAD_REQUEST__INIT;
    struct broadcast broadcast = {.remote = command_remote(ctx),
                                  .only_endpoints = option_is_set(ctx, "--endpoints-only"),
                                  .method = SR_METHOD_NODE_RELOAD,
                                  .request = &request.base};
    sr_remote_allow_key_source(&ctx->remote, 1); /* a node tests a new master key command */
    int code = broadcast_call(&broadcast);
    size_t failed = 0;
    const char *hint = NULL;
    for (size_t i = 0; i < broadcast.count; i++) {
        const struct node_call *node_call = broadcast.calls[i];
        if (node_call->is_duplicate || report(node_call)) {
            continue;
        }
        failed++;
        /* Only a node that has responded has found a fault in its files. */
        if (node_call->response != NULL) {
            hint = "fix the cause, and reload again; `strongroomd --check` lists all errors";
        } else if (hint == NULL) {
            hint = node_call->remote.hint;
        }
    }
    if (failed > 0) {
        code = output_failure(ctx->command, EXIT_FAILED, hint, "%zu of the nodes failed to reload",
                              failed);
    }
    broadcast_close(&broadcast);
    return code;
}

const struct command reload_commands[] = {
    COMMAND("cluster reload", "", reload_nodes, "reload the configuration of all nodes",
            "Makes every node reload its configuration, certificates, revocation lists, and "
            "recovery keys, as SIGHUP does. A node whose files are invalid changes nothing. Prints "
            "what changed, and which settings need a restart. The default timeout is 40 seconds, "
            "because testing a new master key command may take 30.",
            OPTIONS(OPTION("--endpoints-only", "call only the endpoints, not all members")),
            REMOTE_OPTIONS),
    {0}};
