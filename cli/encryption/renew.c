/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cert list` and `cert renew`, and generates the script that installs
 * renewed certificates on the nodes (decision 0158).
 */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/rfc3339.h"
#include "cli/core/command.h"
#include "cli/encryption/issued.h"
#include "cli/encryption/issuing.h"
#include "node/config/config.h"
#include "proto/member.h"

#define SCRIPT     "renew.sh"
#define HOST_CHARS "abcdefghijklmnopqrstuvwxyz0123456789-.:"

struct inventory {
    const char *dir;
    struct issued *items;
    size_t count;
};

/* ---- list ---- */

static int64_t days_left(const struct issued *one)
{
    int64_t left_s = one->expires_s - (int64_t)(sr_clock_wall_ms() / 1000);
    return left_s >= 0 ? left_s / 86400 : -((86399 - left_s) / 86400);
}

static const char *state_of(const struct issued *one)
{
    return one->has_valid_predecessor ? "partly revoked"
           : one->is_revoked          ? "revoked"
           : one->is_foreign          ? "other CA"
           : days_left(one) < 0       ? "expired"
           : one->is_due              ? "due"
                                      : "valid";
}

static void print_list(const struct inventory *inventory)
{
    static const char *const titles[] = {"NAME", "KIND", "EXPIRES", "DAYS LEFT", "STATE", "FILE"};
    static const char *const kinds[] = {[SR_CERTIFICATE_CA] = "ca",
                                        [SR_CERTIFICATE_NODE] = "node",
                                        [SR_CERTIFICATE_CLIENT] = "client"};
    SR_AUTO(output_table_close) struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    }
    for (const struct issued *one = inventory->items; one < inventory->items + inventory->count;
         one++) {
        char expires[SR_RFC3339_CHARS];
        sr_rfc3339_text(one->expires_s < 0 ? 0 : (uint64_t)one->expires_s * 1000, expires);
        if (output_is_json()) {
            json_t *object =
                json_pack("{ss ss sI ss}", "kind", kinds[one->kind], "expires", expires,
                          "days_left", (json_int_t)days_left(one), "state", state_of(one));
            text_to_json(object, "name", strongroom_text(one->name));
            output_object(text_to_json(object, "file", strongroom_text(one->path)));
            continue;
        }
        output_table_row(&table);
        output_table_set(&table, 0, "%s", one->name);
        output_table_set(&table, 1, "%s", kinds[one->kind]);
        output_table_set(&table, 2, "%.10s", expires);
        output_table_set(&table, 3, "%" PRId64, days_left(one));
        output_table_set(&table, 4, "%s", state_of(one));
        output_table_add(&table, 5, strongroom_text(one->path));
    }
}

/* ---- The script ---- */

/* A node keeps its old files while the key and the certificate do not match. The checks stop a
 * stale directory from breaking a node: its host may have become another node, or trust another CA.
 */
static const char script_head[] =
    "#!/bin/sh\n"
    "# Installs the certificates in this directory on their nodes. It is safe to repeat.\n"
    "# usage: sh " SCRIPT " [NODE]...\n"
    "cd \"$(dirname \"$0\")\" || exit\n"
    "for name; do\n"
    "    grep -qF \"send $name \" " SCRIPT " || { echo \"$name: unknown node\" >&2; exit 2; }\n"
    "done\n"
    "selected=\" $* \" status=0\n"
    "remote='set -eu; cd /etc/strongroom/tls; umask 077\n"
    "rm -rf new; mkdir new; trap \"rm -rf new\" EXIT; tar -x -o -f - -C new\n"
    "grep -Eq \"^name: *[^a-z0-9-]?${name}[^a-z0-9-]? *(#.*)?\\$\" ../strongroom.yaml ||\n"
    "    { echo \"this machine is not $name\" >&2; exit 1; }\n"
    "if grep -vxqFf ca.crt new/ca.crt; then echo \"$name trusts another CA\" >&2; exit 1; fi\n"
    "for file in node.key node.crt; do\n"
    "    chown --reference=$file new/$file; chmod --reference=$file new/$file; sync new/$file\n"
    "done\n"
    "mv new/node.key new/node.crt .; sync .'\n"
    "send() {\n"
    "    case $selected in '  ' | *\" $1 \"*) ;; *) return ;; esac\n"
    "    # With an unsigned request, the node would lose its key, and fail at its next start.\n"
    "    if strongroom cert check-key \"$1/tls/node.crt\" \"$1/tls/node.key\" >/dev/null &&\n"
    "        tar -c -f - -C \"$1/tls\" node.key node.crt -C ../../operator ca.crt |\n"
    "        ssh \"root@$2\" \"name=$1; $remote\"; then\n"
    "        echo \"$1: installed\"\n"
    "    else\n"
    "        echo \"$1: NOT INSTALLED\" >&2\n"
    "        status=1\n"
    "    fi\n"
    "}\n";

/* With a bare name, `cluster init` lists that, the host, and then the service name. Another CA may
 * use any order, so the host then comes from the node's configuration. False: there is none. */
static bool find_host(const char *dir, const struct issued *one, char ret[ISSUED_NAME_BYTES])
{
    ret[0] = '\0';
    if (one->dns_count > 0 && strcmp(one->dns_names[0], one->member) == 0) {
        snprintf(ret, ISSUED_NAME_BYTES, "%s",
                 one->address_count > 0 ? one->addresses[0]
                 : one->dns_count > 1   ? one->dns_names[1]
                                        : "");
    } else {
        SR_AUTO_PTR(sr_config_free) struct sr_config *config = NULL;
        const char *node = SR_PATH(dir, one->member);
        if (sr_config_load_with_policy(SR_PATH(node, "strongroom.yaml"),
                                       SR_PATH(node, "policy.yaml"), &config,
                                       &(struct sr_err){0}) == SR_OK) {
            (void)sr_split_address(sr_config_self(config)->peer_address, ret);
        }
    }
    return sr_is_name(one->member) && *ret != 0 && ret[strspn(ret, HOST_CHARS)] == 0;
}

/* Writes the script if there are nodes, and prints what remains to be done. */
static int write_script(const struct inventory *inventory, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf script = {0};
    sr_buf_append_text(&script, script_head);
    for (const struct issued *one = inventory->items; one < inventory->items + inventory->count;
         one++) {
        char host[ISSUED_NAME_BYTES];
        if (one->is_on_node && !find_host(inventory->dir, one, host)) {
            output_warning("%s names no host: copy it to its node yourself", one->path);
        } else if (one->is_on_node && !one->is_revoked && !one->is_foreign) {
            char line[3 * ISSUED_NAME_BYTES];
            snprintf(line, sizeof(line), "send %s %s\n", one->member, host);
            sr_buf_append_text(&script, line);
        }
    }
    bool has_nodes = script.size > strlen(script_head);
    sr_buf_append_text(&script, "exit $status\n");
    const char *path = SR_PATH(inventory->dir, SCRIPT);
    if (has_nodes) {
        SR_TRY(sr_file_replace(path, script.data, script.size, err));
    }
    output_result(
        has_nodes ? json_pack("{ss}", "script", path) : NULL,
        "# Give each new client certificate to its holder, whose key stays the same.\n%s%s%s",
        has_nodes ? "# For the nodes, run:\nsh " : "", has_nodes ? path : "",
        has_nodes ? "\n" : "");
    return SR_OK;
}

/* Prints how the new certificates reach the nodes. */
static int conclude(const struct inventory *inventory, struct sr_err *err)
{
    const char *name = NULL;
    const char *namespace = NULL;
    json_t *release = issued_read_release(inventory->dir, &name, &namespace);
    if (release == NULL) {
        return write_script(inventory, err);
    }
    json_decref(release);
    output_result(NULL,
                  "# Give each new client certificate to its holder, whose key stays the same.\n"
                  "# For the pods, run:\n"
                  "strongroom cluster secrets %s | kubectl apply --server-side -f -\n",
                  inventory->dir);
    return SR_OK;
}

/* ---- renew ---- */

static bool has_name(const struct issued *one, const char *name)
{
    return strcmp(one->name, name) == 0 || (one->is_on_node && strcmp(one->member, name) == 0);
}

/* `cluster init` creates the CA for monitoring even with --csr. */
static bool gets_request(const struct command_context *ctx, const struct issued *one)
{
    return option_is_set(ctx, "--csr") &&
           !(one->is_for_monitoring && access(SR_PATH(one->ca_dir, "ca.key"), F_OK) == 0);
}

static int write_request(struct issued *one, struct sr_err *err)
{
    char path[PATH_MAX];
    int status = issued_request(one, path, err);
    if (status == SR_NOT_FOUND) {
        output_warning(
            "skipped %s; the holder of its key runs `strongroom cert create-client --csr`",
            one->path);
        return SR_OK;
    }
    SR_TRY(status);
    one->is_foreign = false; /* the script must include it */
    output_result(json_pack("{ss ss}", "request", path, "certificate", one->path),
                  "have %s signed, and replace %s\n", path, one->path);
    return SR_OK;
}

/* Without names, a revoked certificate stays revoked, and one from elsewhere is not endorsed. */
static bool is_selected(const struct command_context *ctx, const struct issued *one)
{
    for (int i = 0; i < ctx->arg_count; i++) {
        if (has_name(one, ctx->args[i])) {
            return true;
        }
    }
    return ctx->arg_count == 0 && one->kind != SR_CERTIFICATE_CA && !one->is_revoked &&
           !one->is_foreign;
}

static const char *ca_key_for(const struct command_context *ctx, const struct issued *one)
{
    return one->is_for_monitoring ? NULL : option_text(ctx, "--ca-key", NULL);
}

static int check_selection(struct command_context *ctx, const struct inventory *inventory)
{
    for (int k = 0; k < ctx->arg_count; k++) {
        size_t i = 0;
        while (i < inventory->count && !has_name(&inventory->items[i], ctx->args[k])) {
            i++;
        }
        if (i == inventory->count) {
            return sr_err_set(&ctx->err, SR_NOT_FOUND, "%s: no certificate has this name",
                              ctx->args[k]);
        }
    }
    for (size_t i = 0; i < inventory->count; i++) {
        const struct issued *one = &inventory->items[i];
        if (is_selected(ctx, one)) {
            SR_TRY(gets_request(ctx, one) ? issued_check_request(one, &ctx->err)
                                          : issued_check(one, ca_key_for(ctx, one), &ctx->err));
        }
    }
    return SR_OK;
}

static int renew_selection(struct command_context *ctx, struct inventory *inventory)
{
    unsigned days = (unsigned)option_number(ctx, "--days", LEAF_DAYS);
    for (struct issued *one = inventory->items; one < inventory->items + inventory->count; one++) {
        if (is_selected(ctx, one) && gets_request(ctx, one)) {
            SR_TRY(write_request(one, &ctx->err));
        } else if (is_selected(ctx, one)) {
            SR_TRY(issued_renew(one, ca_key_for(ctx, one), days, &ctx->err));
            one->is_revoked = one->is_foreign = false;
            output_result(json_pack("{ss}", "renewed", one->path), "renewed  %s\n", one->path);
        } else if (one->kind == SR_CERTIFICATE_CA && days_left(one) < (int64_t)days) {
            output_warning("%s expires in %" PRId64 " days, and its certificates with it; see "
                           "docs/operations/change-ca.md",
                           one->path, days_left(one));
        } else if (one->kind != SR_CERTIFICATE_CA && ctx->arg_count == 0) {
            output_warning("skipped %s (%s); %s", one->path, state_of(one),
                           one->is_revoked && one->kind == SR_CERTIFICATE_CLIENT
                               ? "its holder needs a new key"
                               : "name it to renew it");
        }
    }
    return conclude(inventory, &ctx->err);
}

static int list_or_renew(struct command_context *ctx, bool renews, struct inventory *inventory,
                         const char **hint)
{
    SR_TRY(issued_find(inventory->dir, &inventory->items, &inventory->count, &ctx->err));
    if (!renews) {
        print_list(inventory);
    } else {
        *hint = "nothing was renewed; check the names and --ca-key";
        SR_TRY(check_selection(ctx, inventory));
        *hint = "fix the cause, and run the command again";
        SR_TRY(renew_selection(ctx, inventory));
    }
    return SR_OK;
}

static int run_on_inventory(struct command_context *ctx, bool renews)
{
    struct inventory inventory = {.dir = option_text(ctx, "--dir", "")};
    const char *hint = "specify the directory of `strongroom cluster init`, or of a CA";
    int status = list_or_renew(ctx, renews, &inventory, &hint);
    sr_free(inventory.items);
    return status == SR_OK ? EXIT_DONE
                           : output_failure(ctx->command, EXIT_FAILED, hint, "%s", ctx->err.text);
}

static int run_list(struct command_context *ctx)
{
    return run_on_inventory(ctx, false);
}

static int run_renew(struct command_context *ctx)
{
    if (option_is_set(ctx, "--csr") && option_is_set(ctx, "--ca-key")) {
        return command_usage(ctx, "--csr excludes --ca-key");
    }
    return run_on_inventory(ctx, true);
}

static const struct command_option dir_options[] = {
    OPTION("--dir DIR", "the directory of `strongroom cluster init`, or of a CA",
           .is_required = true),
    {0}};

const struct command renew_commands[] = {
    COMMAND("cert list", "", run_list, "list the certificates in a directory, with their expiry",
            "It reads only files, so it does not show what `strongroom access identity revoke` has "
            "revoked. A "
            "certificate is partly revoked if one from before its renewal is still valid.",
            dir_options),
    COMMAND("cert renew", "[NAME]...", run_renew, "reissue certificates before they expire",
            "Replaces the named certificates, or all but those that are revoked or "
            "from another CA. Each keeps its names. A node gets a new key, and a client keeps its "
            "own, which need not be in DIR. The old certificate stays valid, and is kept "
            "as FILE.1, FILE.2, and so on. Writes DIR/" SCRIPT ", which installs the certificates "
            "of the nodes through SSH. Needs no running cluster. With --csr, nodes keep their keys "
            "too, and you replace each certificate before you run the script.",
            dir_options,
            OPTIONS(OPTION("--days N", "validity (default: 825)", .min = 1, .max = 36500),
                    OPTION("--ca-key FILE", "the private key of the CA, if it is kept elsewhere"),
                    CSR_OPTION)),
    {0}};
