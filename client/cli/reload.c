/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom reload: has each node read its own configuration file again, and tells what came of
 * it.
 */
#include "client/cli/commands.h"
#include "client/cli/everyone.h"

static void print_help(void)
{
    fputs("usage: strongroom reload [--only] [OPTION]...\n"
          "\n"
          "Every node reads its configuration, certificates, revocation lists and recovery keys\n"
          "again while it serves, as at SIGHUP. A node whose files do not pass the check changes\n"
          "nothing. Prints what has changed, and which settings wait for a restart.\n"
          "\n" EVERYONE_HELP "\n"
          "The default timeout is 40, since a node may take 30 s to test a new kek_command.\n",
          stdout);
}

/* Programs get the names in @object. */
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

/* Returns whether the node has taken its file. */
static bool report(const struct visit *visit)
{
    const Strongroom__V1__ReloadResponse *response = (const void *)visit->response;
    const char *error = response == NULL ? visit->err.text : response->rejection;
    bool done = response != NULL && *error == '\0';
    json_t *object = json_pack("{sssssbss*}", "member", visit->name, "endpoint", visit->url,
                               "reloaded", done, "error", done ? NULL : error);
    output_result(NULL, "%s: %s%s\n", visit->name,
                  !done                   ? "NOT RELOADED: "
                  : response->n_changed > 0 ? "reloaded"
                                          : "nothing has changed",
                  error);
    if (done) {
        put_names(object, "changed", "changed", response->changed, response->n_changed);
        put_names(object, "needs_restart", "needs a restart", response->needs_restart,
                  response->n_needs_restart);
    }
    output_result(object, "%s", "");
    return done;
}

int command_reload(int argc, char **argv)
{
    Strongroom__V1__ReloadRequest request = STRONGROOM__V1__RELOAD_REQUEST__INIT;
    struct sr_remote remote = {.command = "strongroom reload"};
    struct everyone everyone = {.remote = &remote,
                                .method = "/strongroom.v1.Node/Reload",
                                .request = &request.base,
                                .response = &strongroom__v1__reload_response__descriptor};
    int code = everyone_open(argc, argv, print_help, &everyone, NULL);
    if (code == EXIT_DONE) {
        sr_remote_allow_key_source(&remote, 1); /* a node tests a new kek_command */
        code = everyone_call(&everyone);
    }
    size_t failed = 0;
    for (size_t i = 0; i < everyone.count; i++) {
        failed += !everyone.visits[i]->is_repeat && !report(everyone.visits[i]);
    }
    if (failed > 0) {
        code = output_failure(
            remote.command, EXIT_FAILED,
            "remove the cause, and reload again; `strongroomd --check` lists all findings",
            "%zu of the nodes did not reload", failed);
    }
    everyone_close(&everyone);
    return code;
}
