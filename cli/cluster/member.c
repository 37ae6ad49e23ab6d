/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom member list`, `add`, `replace`, `remove`, `update`, and `promote`.
 */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "cli/cluster/member_files.h"
#include "cli/core/command.h"
#include "cli/rpc/join_file.h"
#include "cli/rpc/members.h"
#include "cli/util/newfile.h"
#include "node/cluster/zones.h"
#include "proto/limits.h"
#include "proto/status_json.h"

#define TOKEN_BYTES_MAX 2048
#define CLIENT_URLS_MAX 16
#define ADDED_HINT      "the member was added: fix the cause, and run `strongroom member replace` on it"
#define REMOVED_HINT    "the old member is removed: continue with `strongroom member add`"

/* Warns if the cluster tolerates fewer zone failures once @voter votes. That is allowed, because it
 * is an intermediate step in growing from three voters to five, and in replacing a voter. */
static void warn_of_zones(struct sr_remote *remote, const Member *voter)
{
    struct sr_err err = {0};
    const Members *members = members_fetch(remote, &err);
    struct sr_zone_member voters[SR_MEMBERS_MAX + 1] = {{.zone = voter->zone, .voter = true}};
    size_t count = 1;
    for (size_t i = 0; members != NULL && i < members->n_members && i < SR_MEMBERS_MAX; i++) {
        const Member *other = members->members[i];
        if (other->id != voter->id && other->desired_role == STRONGROOM__V1__ROLE__VOTER) {
            voters[count++] = (struct sr_zone_member){.zone = other->zone, .voter = true};
        }
    }
    int before = sr_zones_survivable_at_best(voters + 1, count - 1);
    int after = sr_zones_survivable_at_best(voters, count);
    if (after < before) {
        output_warning("once %s votes, zones survivable falls from %d to %d: add a voter "
                       "in another zone, or remove one in zone %s",
                       member_name(voter), before, after, voter->zone);
    }
}

/* ---- list ---- */

static int list_members(struct command_context *ctx)
{
    struct sr_err err = {0};
    const Members *members = members_fetch(command_remote(ctx), &err);
    if (members == NULL) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    if (output_is_json()) {
        output_object(sr_member_status_json(members, SR_AUDIENCE_CLIENT));
    } else {
        members_print_table(members, NULL, NULL);
    }
    return EXIT_DONE;
}

/* ---- add ---- */

/* Creates an empty token file before the call. The token is returned only once, so the file must be
 * known to be writable. */
static int check_token_file(const char *path, struct sr_err *err)
{
    static const char nothing[] = "";
    return path == NULL ? SR_OK : sr_newfile_write(path, 0600, nothing, 0, err);
}

static int save_token(const char *path, const char *token, struct sr_err *err)
{
    if (path == NULL) {
        output_result(NULL, "token  %s\n", token);
        return SR_OK;
    }
    char line[TOKEN_BYTES_MAX];
    int size = snprintf(line, sizeof(line), "%.*s\n", TOKEN_BYTES_MAX - 2, token);
    remove(path);
    int status = sr_newfile_write(path, 0600, line, (size_t)size, err);
    sr_secret_wipe(line, sizeof(line));
    SR_TRY(status);
    output_result(NULL, "token  in %s\n", path);
    return SR_OK;
}

typedef Strongroom__V1__MemberAddRequest AddRequest;
typedef Strongroom__V1__MemberAddResponse AddResponse;

static AddRequest add_request_of(const struct command_context *ctx, char *name)
{
    AddRequest request = STRONGROOM__V1__MEMBER_ADD_REQUEST__INIT;
    request.name = name;
    request.zone = option_is_set(ctx, "--zone") ? option_at(ctx, "--zone", 0) : request.zone;
    request.force = option_is_set(ctx, "--force");
    return request;
}

/* Returns NULL, and sets ctx->err, on failure. */
static const AddResponse *call_add(struct command_context *ctx, const AddRequest *request)
{
    const AddResponse *response = (const AddResponse *)sr_remote_call(
        &ctx->remote, SR_METHOD_CLUSTER_MEMBER_ADD, REMOTE_CHANGE, &request->base, NULL, &ctx->err);
    if (response != NULL && response->member == NULL) {
        sr_err_set(&ctx->err, SR_INVALID, "%s: the response has no member",
                   ctx->remote.last_endpoint);
        return NULL;
    }
    return response;
}

/* Takes ownership of @value, which may be NULL, and adds it to the JSON result as @field. */
static void print_added(const Member *member, const char *field, json_t *value)
{
    json_t *added = member_change_json("added", member->name, member->id);
    json_object_set_new(added, field, value);
    output_result(added, "added    %s (%016" PRIx64 "), zone %s, %s\n", member->name, member->id,
                  member->zone, member->peer_address);
}

static int add_with_token(struct command_context *ctx, const AddRequest *request)
{
    if (check_token_file(ctx->file, &ctx->err) != SR_OK) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    const AddResponse *response = call_add(ctx, request);
    if (response == NULL) {
        if (ctx->file != NULL) {
            remove(ctx->file);
        }
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    print_added(response->member, "token", ctx->file == NULL ? json_string(response->token) : NULL);
    if (save_token(ctx->file, response->token, &ctx->err) != SR_OK) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (!request->learner && !request->standby) {
        warn_of_zones(&ctx->remote, response->member);
    }
    return EXIT_DONE;
}

/* Removes @replaced of @members, unless it is NULL, and adds the member of @request. */
static int add_with_join_file(struct command_context *ctx, const AddRequest *request,
                              const Members *members, const Member *replaced)
{
    struct sr_remote *remote = &ctx->remote;
    const char *path = option_at(ctx, "--join-file", 0);
    SR_AUTO(join_file_close) struct join_file file = {0};
    if (members == NULL || check_token_file(path, &ctx->err) != SR_OK) {
        return sr_remote_fail(remote, &ctx->err);
    }
    remove(path);
    if (replaced != NULL) {
        members_exclude_endpoint(remote, members, replaced);
        if (members_remove(remote, replaced, request->force, &ctx->err) != SR_OK) {
            return sr_remote_fail(remote, &ctx->err);
        }
    }
    const AddResponse *response = call_add(ctx, request);
    if (response == NULL) {
        remote->hint = replaced != NULL ? REMOVED_HINT : remote->hint;
        return sr_remote_fail(remote, &ctx->err);
    }
    if (join_file_make(members, response, &file, &ctx->err) != SR_OK ||
        join_file_write(&file, path, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, ADDED_HINT, "%s", ctx->err.text);
    }
    print_added(response->member, "join_file", json_string(path));
    output_result(NULL, "copy %s to the node, for `strongroom node rebuild --join-file`\n", path);
    return EXIT_DONE;
}

static int add_at_address(struct command_context *ctx, AddRequest request)
{
    char *client_urls[CLIENT_URLS_MAX + 1];
    request.peer_address = option_at(ctx, "--peer-address", 0);
    request.client_urls = client_urls;
    while ((client_urls[request.n_client_urls] =
                option_at(ctx, "--client-url", request.n_client_urls)) != NULL) {
        request.n_client_urls++;
    }
    struct sr_remote *remote = command_remote(ctx);
    return option_is_set(ctx, "--join-file")
               ? add_with_join_file(ctx, &request, members_fetch(remote, &ctx->err), NULL)
               : add_with_token(ctx, &request);
}

/* Writes the directory first, so that a missing key or a full disk leaves the cluster unchanged. */
static int add_with_files(struct command_context *ctx, struct member_files *files,
                          const AddRequest *request, const Members *members, const Member *replaced)
{
    struct sr_remote *remote = &ctx->remote;
    if (member_files_stage(files, ctx, request, members, replaced) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "nothing was changed; fix the cause, and try again", "%s",
                              ctx->err.text);
    }
    if (replaced != NULL) {
        members_exclude_endpoint(remote, members, replaced);
        if (members_remove(remote, replaced, request->force, &ctx->err) != SR_OK) {
            return sr_remote_fail(remote, &ctx->err);
        }
    }
    const AddResponse *response =
        replaced == NULL || member_files_retire(files, replaced, &ctx->err) == SR_OK
            ? call_add(ctx, request)
            : NULL;
    if (response == NULL) {
        remote->hint = replaced != NULL ? REMOVED_HINT : remote->hint;
        return sr_remote_fail(remote, &ctx->err);
    }
    if (member_files_commit(files, response->token, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, ADDED_HINT, "%s", ctx->err.text);
    }
    json_t *lines = member_files_commands(files);
    print_added(response->member, "commands", json_incref(lines));
    output_result(NULL, "# Run these commands.\n");
    for (size_t i = 0; i < json_array_size(lines); i++) {
        output_result(NULL, "%s\n", json_string_value(json_array_get(lines, i)));
    }
    json_decref(lines);
    if (!request->learner && !request->standby && replaced == NULL) {
        warn_of_zones(remote, response->member);
    }
    return EXIT_DONE;
}

static int add_machine(struct command_context *ctx, AddRequest request)
{
    struct member_files files;
    if (member_files_open(&files, ctx, &request) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    const Members *members = members_fetch(&ctx->remote, &ctx->err);
    if (members == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    for (size_t i = 0; i < members->n_members && request.region[0] == 0; i++) {
        if (members->members[i]->desired_role == STRONGROOM__V1__ROLE__VOTER) {
            request.region = members->members[i]->region;
        }
    }
    int code = add_with_files(ctx, &files, &request, members, NULL);
    member_files_close(&files);
    return code;
}

static int add_member(struct command_context *ctx)
{
    AddRequest request = add_request_of(ctx, ctx->args[0]);
    request.learner = option_is_set(ctx, "--learner");
    request.standby = option_is_set(ctx, "--standby");
    if (option_is_set(ctx, "--region")) {
        request.region = option_at(ctx, "--region", 0);
    }
    if (request.standby && (!option_is_set(ctx, "--region") || request.learner)) {
        return command_usage(ctx, "--standby needs --region, and excludes --learner");
    }
    bool has_files = option_given_of(ctx, member_files_options) != NULL;
    bool has_address = option_is_set(ctx, "--peer-address");
    if (option_is_set(ctx, "--join-file") && (!has_address || ctx->file != NULL)) {
        return command_usage(ctx, "--join-file needs --peer-address, and excludes --token-file");
    }
    if (has_files ? has_address || option_is_set(ctx, "--client-url") || ctx->file != NULL
                  : !has_address) {
        return command_usage(ctx, "either --host and --out, or --peer-address is required");
    }
    return has_files ? add_machine(ctx, request) : add_at_address(ctx, request);
}

/* ---- replace ---- */

/* Gives @request the place of @old in the cluster. Returns an exit code. */
static int inherit(struct command_context *ctx, const Member *old, AddRequest *request)
{
    if (old->up && !request->force) {
        return output_failure(
            ctx->command, EXIT_FAILED,
            "add the new node with `strongroom member add`, and then remove this one",
            "%s is running", member_name(old));
    }
    request->zone = request->zone[0] != 0 ? request->zone : old->zone;
    request->region = old->region;
    request->learner = old->desired_role == STRONGROOM__V1__ROLE__LEARNER;
    request->standby = old->desired_role == STRONGROOM__V1__ROLE__STANDBY;
    return EXIT_DONE;
}

/* The machine keeps its certificate and its configuration, and `node rebuild` takes the join file.
 */
static int replace_in_place(struct command_context *ctx)
{
    if (ctx->arg_count > 1 || option_given_of(ctx, member_files_options) != NULL ||
        option_is_set(ctx, "--zone")) {
        return command_usage(ctx, "--join-file excludes NAME, --host, --out, --ca-key, --csr, "
                                  "--certificate-name, and --zone");
    }
    AddRequest request = add_request_of(ctx, ctx->args[0]);
    const Members *members = members_fetch(command_remote(ctx), &ctx->err);
    if (!request.force) {
        members = members_await_down(&ctx->remote, members, ctx->args[0], &ctx->err);
    }
    const Member *old = members == NULL ? NULL : members_require(members, ctx->args[0], &ctx->err);
    if (old == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (inherit(ctx, old, &request) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    request.name = old->name;
    request.peer_address = old->peer_address;
    request.client_urls = old->client_urls;
    request.n_client_urls = old->n_client_urls;
    return add_with_join_file(ctx, &request, members, old);
}

static int replace_member(struct command_context *ctx)
{
    if (option_is_set(ctx, "--join-file")) {
        return replace_in_place(ctx);
    }
    AddRequest request = add_request_of(ctx, ctx->args[ctx->arg_count - 1]);
    struct member_files files;
    if (member_files_open(&files, ctx, &request) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    const Members *members = members_fetch(&ctx->remote, &ctx->err);
    const Member *old = members == NULL ? NULL : members_require(members, ctx->args[0], &ctx->err);
    if (old == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (ctx->arg_count == 1 && strcmp(old->name, request.name) != 0) {
        return command_usage(ctx, "OLD is an ID: also specify NAME");
    }
    if (inherit(ctx, old, &request) != EXIT_DONE) {
        return EXIT_FAILED;
    }
    int code = add_with_files(ctx, &files, &request, members, old);
    member_files_close(&files);
    return code;
}

/* ---- remove, update, promote ---- */

static const Member *fetch_member(struct command_context *ctx, struct sr_err *err)
{
    const Members *members = members_fetch(command_remote(ctx), err);
    return members == NULL ? NULL : members_require(members, ctx->args[0], err);
}

static int call_change(struct command_context *ctx, enum sr_method_id method,
                       const ProtobufCMessage *request, const char *done, const Member *member)
{
    struct sr_err err = {0};
    if (sr_remote_call(&ctx->remote, method, REMOTE_CHANGE, request, NULL, &err) == NULL) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    output_result(member_change_json(done, member_name(member), member->id),
                  "%s  %s (%016" PRIx64 ")\n", done, member_name(member), member->id);
    return EXIT_DONE;
}

static int remove_member(struct command_context *ctx)
{
    struct sr_err err = {0};
    struct member_files files = {0};
    if (option_is_set(ctx, "--out") && member_files_open_directory(&files, ctx) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    const Members *members = members_fetch(command_remote(ctx), &err);
    const Member *member = members == NULL ? NULL : members_require(members, ctx->args[0], &err);
    if (member == NULL) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    members_exclude_endpoint(&ctx->remote, members, member);
    if (members_remove(&ctx->remote, member, option_is_set(ctx, "--force"), &err) != SR_OK) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    if (files.out == NULL) {
        output_result(NULL, "# If it has a directory from `cluster init` or `member add`, delete "
                            "it, or `cert renew` reissues its certificate.\n");
    } else if (member_files_retire(&files, member, &err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "the member was removed: delete its directory", "%s", err.text);
    }
    return EXIT_DONE;
}

static int update_member(struct command_context *ctx)
{
    struct sr_err err = {0};
    const Member *member = fetch_member(ctx, &err);
    if (member == NULL) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    Strongroom__V1__MemberUpdateRequest request = STRONGROOM__V1__MEMBER_UPDATE_REQUEST__INIT;
    request.id = member->id;
    request.peer_address = option_at(ctx, "--peer-address", 0);
    request.force = option_is_set(ctx, "--force");
    return call_change(ctx, SR_METHOD_CLUSTER_MEMBER_UPDATE, &request.base, "updated", member);
}

static int promote_member(struct command_context *ctx)
{
    struct sr_err err = {0};
    const Member *member = fetch_member(ctx, &err);
    if (member == NULL) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    Strongroom__V1__MemberPromoteRequest request = STRONGROOM__V1__MEMBER_PROMOTE_REQUEST__INIT;
    request.id = member->id;
    request.force = option_is_set(ctx, "--force");
    int code =
        call_change(ctx, SR_METHOD_CLUSTER_MEMBER_PROMOTE, &request.base, "promoted", member);
    if (code == EXIT_DONE) {
        warn_of_zones(&ctx->remote, member);
    }
    return code;
}

static const struct command_option force_options[] = {
    OPTION("--force", "skip the zone failure check; this is logged"), {0}};
static const struct command_option address_options[] = {
    OPTION("--peer-address HOST:PORT", "the address at which the other members reach it",
           .is_required = true, .max_count = 1),
    {0}};

const struct command member_commands[] = {
    GROUP("member", "list, add, replace, remove, and drain members",
          "A change is rejected if the cluster could no longer tolerate a zone failure afterward. "
          "The error describes what would make the change safe."),
    COMMAND("member list", "", list_members, "list the members", "", REMOTE_OPTIONS),
    COMMAND(
        "member add", "NAME", add_member, "add a member, and write the files of its node",
        "Adds a member. With --host and --out, writes the directory that install.sh needs, and "
        "prints the commands that start the node. With --peer-address, only prints the token with "
        "which a node that you configure can join. The node starts as a learner, and becomes a "
        "voter once it has caught up.\n"
        "    strongroom member add n4 --zone a --host n4.example --out records",
        OPTIONS(
            OPTION("--zone ZONE", "the zone of the member", .is_required = true, .max_count = 1),
            OPTION("--peer-address HOST:PORT", "the address at which the other members reach it",
                   .max_count = 1),
            OPTION("--client-url URL", "a URL at which clients reach it; repeatable",
                   .max_count = CLIENT_URLS_MAX),
            OPTION("--learner", "keep it a learner until `member promote`"),
            OPTION("--region REGION", "the region of the member", .max_count = 1),
            OPTION("--standby", "make it a standby, which never votes; needs --region"),
            OPTION("--token-file FILE",
                   "write the token to this new file with mode 0600, instead of printing it",
                   .key = "--file"),
            OPTION("--join-file FILE", "write this new file for `strongroom node rebuild` instead",
                   .max_count = 1),
            OPTION("--identity-token-file FILE",
                   "authenticate with this identity token (STRONGROOM_TOKEN_FILE)",
                   .key = "--token-file")),
        member_files_options, force_options, REMOTE_OPTIONS),
    COMMAND(
        "member replace", "OLD [NAME]", replace_member, "replace a dead member with a new node",
        "Removes the member OLD, and adds one with its zone, region, and role, as `member add` "
        "does with --host and --out. Without NAME, the new member has the same name. With "
        "--join-file, it also has the same addresses, for `strongroom node rebuild`.",
        member_files_options,
        OPTIONS(
            OPTION("--join-file FILE", "keep the machine, and write this new file for it",
                   .max_count = 1),
            OPTION("--zone ZONE", "another zone for the new member", .max_count = 1),
            OPTION("--force",
                   "also if OLD is running, and without the zone failure check; this is logged")),
        REMOTE_OPTIONS),
    COMMAND(
        "member remove", "NAME|ID", remove_member, "remove a member",
        "Removes a member. Its node stops, and its ID is never reused.",
        OPTIONS(OPTION("--out DIR", "rename DIR/NAME, so that `cert renew` skips it; DIR is from "
                                    "`strongroom cluster init`")),
        force_options, REMOTE_OPTIONS),
    COMMAND("member update", "NAME|ID", update_member, "change the peer address of a member", "",
            address_options, force_options, REMOTE_OPTIONS),
    COMMAND("member promote", "NAME|ID", promote_member, "promote a learner to voter", "",
            force_options, REMOTE_OPTIONS),
    {0}};
