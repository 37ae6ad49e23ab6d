/* SPDX-License-Identifier: Apache-2.0
 *
 * Prepares the directory of a joining node. init_files.c writes its contents.
 */
#include "cli/cluster/member_files.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/tree.h"
#include "cli/util/newfile.h"
#include "proto/limits.h"

const struct command_option member_files_options[] = {
    OPTION("--host HOST", "the DNS name or IP address of its machine"),
    OPTION("--out DIR", "write DIR/NAME for install.sh; DIR is from `strongroom cluster init`"),
    OPTION("--ca-key FILE", "the private key of the CA (default: DIR/operator/ca.key)"),
    CSR_OPTION,
    CERTIFICATE_NAME_OPTION,
    {0}};

int member_files_open_directory(struct member_files *files, struct command_context *ctx)
{
    files->out = option_text(ctx, "--out", "");
    sr_path_join(files->ca, files->out, "operator/ca.crt");
    if (strlen(files->out) > PATH_MAX / 2 || access(files->ca, R_OK) != 0) {
        return command_usage(ctx, "--out %s: not a directory from `strongroom cluster init`",
                             files->out);
    }
    command_remote(ctx)->settings[SETTING_CA] = files->ca;
    return EXIT_DONE;
}

int member_files_open(struct member_files *files, struct command_context *ctx,
                      Strongroom__V1__MemberAddRequest *request)
{
    const char *host = option_text(ctx, "--host", NULL);
    char text[512];
    *files = (struct member_files){0};
    if (!option_is_set(ctx, "--out") || host == NULL) {
        return command_usage(ctx, "specify both --host and --out");
    }
    files->writes_request = option_is_set(ctx, "--csr");
    if (files->writes_request && option_is_set(ctx, "--ca-key")) {
        return command_usage(ctx, "--csr excludes --ca-key");
    }
    if (name_rules_read(ctx, &files->rules, &ctx->err) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    snprintf(text, sizeof(text), "%s,%s,%s", request->name,
             request->zone[0] != 0 ? request->zone : "inherited", host);
    const char *error = machine_parse(text, &files->machine);
    if (error != NULL) {
        return command_usage(ctx, "invalid name, --zone, or --host: %s", error);
    }
    snprintf(files->peer_address, sizeof(files->peer_address), "%s:2380", files->machine.url_host);
    snprintf(files->client_url, sizeof(files->client_url), "https://%s:2379",
             files->machine.url_host);
    files->client_urls[0] = files->client_url;
    request->peer_address = files->peer_address;
    request->client_urls = files->client_urls;
    request->n_client_urls = 1;
    return member_files_open_directory(files, ctx);
}

static const char *node_path(const struct member_files *files, const char *name, const char *suffix,
                             char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/%s%s", files->out, name, suffix);
    return out;
}

static int check_unused(const struct member_files *files, const Members *members,
                        const Member *replaced, struct sr_err *err)
{
    const char *name = files->machine.name;
    for (size_t i = 0; i < members->n_members; i++) {
        const Member *other = members->members[i];
        if (other != replaced && (strcmp(other->name, name) == 0 ||
                                  strcmp(other->peer_address, files->peer_address) == 0)) {
            return sr_err_set(err, SR_EXISTS,
                              "the member %s has this name or host: use `strongroom member "
                              "replace`",
                              member_name(other));
        }
    }
    char path[PATH_MAX];
    if ((replaced == NULL || strcmp(replaced->name, name) != 0) &&
        access(node_path(files, name, "", path), F_OK) == 0) {
        return sr_err_set(err, SR_EXISTS, "%s: already exists, and is not overwritten", path);
    }
    return SR_OK;
}

int member_files_stage(struct member_files *files, struct command_context *ctx,
                       const Strongroom__V1__MemberAddRequest *request, const Members *members,
                       const Member *replaced)
{
    const char *peers[SR_MEMBERS_MAX + 1] = {NULL};
    struct plan plan = {.out = files->out,
                        .count = 1,
                        .peers = peers,
                        .writes_requests = files->writes_request,
                        .rules = files->rules,
                        .ca_key = option_text(ctx, "--ca-key", NULL)};
    SR_TRY(check_unused(files, members, replaced, &ctx->err));
    snprintf(files->machine.zone, sizeof(files->machine.zone), "%s", request->zone);
    files->machine.is_standby = request->standby;
    plan.nodes[0] = files->machine;
    plan.ipv6 = strchr(files->machine.host, ':') != NULL;
    if (request->region[0] != 0) {
        plan.primary_region = plan.standby_region = request->region;
    }
    for (size_t i = 0, count = 0; i < members->n_members && count < SR_MEMBERS_MAX; i++) {
        if (members->members[i] != replaced && members->members[i]->started) {
            peers[count++] = members->members[i]->peer_address;
        }
    }
    SR_TRY(sr_tree_remove(node_path(files, files->machine.name, ".new", files->staged), &ctx->err));
    return init_write_joining(&plan, &ctx->err) ? SR_OK : SR_REJECTED;
}

static int rename_directory(const char *from, const char *to, struct sr_err *err)
{
    return rename(from, to) == 0 ? sr_file_sync_parent(to, err)
                                 : sr_err_errno(err, SR_IO, errno, "rename %s", from);
}

int member_files_retire(const struct member_files *files, const Member *member, struct sr_err *err)
{
    char from[PATH_MAX];
    char to[PATH_MAX];
    char suffix[32];
    if (!machine_name_is_valid(member->name) ||
        access(node_path(files, member->name, "", from), F_OK) != 0) {
        return SR_OK;
    }
    snprintf(suffix, sizeof(suffix), ".removed-%016" PRIx64, member->id);
    return rename_directory(from, node_path(files, member->name, suffix, to), err);
}

int member_files_commit(struct member_files *files, const char *token, struct sr_err *err)
{
    char path[PATH_MAX];
    node_path(files, files->machine.name, ".new/" JOIN_TOKEN_FILE, path);
    SR_TRY(sr_newfile_write(path, 0400, token, strlen(token), err));
    return rename_directory(files->staged, node_path(files, files->machine.name, "", path), err);
}

json_t *member_files_commands(const struct member_files *files)
{
    json_t *lines = json_array();
    if (files->writes_request) {
        json_array_append_new(lines, json_sprintf("# First have %s/%s/tls/node.csr signed, and "
                                                  "save the certificate as node.crt beside it.",
                                                  files->out, files->machine.name));
    }
    machine_add_commands(&files->machine, files->out, false, lines);
    json_array_append_new(lines, json_sprintf("strongroom member wait %s", files->machine.name));
    return lines;
}

void member_files_close(struct member_files *files)
{
    if (files->staged[0] != 0) {
        (void)sr_tree_remove(files->staged, &(struct sr_err){0});
    }
}
