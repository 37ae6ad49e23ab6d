/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom member list`, `add`, `remove`, `update`, and `promote`.
 */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "client/cli/core/command.h"
#include "client/cli/rpc/members.h"
#include "client/cli/util/newfile.h"
#include "node/cluster/zones.h"
#include "proto/limits.h"

#define TOKEN_BYTES_MAX 2048
#define CLIENT_URLS_MAX 16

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
        members_print_json(members);
    } else {
        members_print_table(members);
    }
    return EXIT_DONE;
}

/* ---- add ---- */

/* Creates an empty token file before the call. The token is returned only once, so the file must be
 * known to be writable. */
static int check_token_file(const struct command_context *ctx, struct sr_err *err)
{
    static const char nothing[] = "";
    if (ctx->file == NULL) {
        return SR_OK;
    }
    return sr_newfile_write(ctx->file, 0600, nothing, 0, err);
}

static int save_token(const struct command_context *ctx, const char *token, struct sr_err *err)
{
    if (ctx->file == NULL) {
        output_result(NULL, "token  %s\n", token);
        return SR_OK;
    }
    char line[TOKEN_BYTES_MAX];
    int size = snprintf(line, sizeof(line), "%.*s\n", TOKEN_BYTES_MAX - 2, token);
    remove(ctx->file);
    int status = sr_newfile_write(ctx->file, 0600, line, (size_t)size, err);
    explicit_bzero(line, sizeof(line));
    if (status == SR_OK) {
        output_result(NULL, "token  in %s\n", ctx->file);
    }
    return status;
}

static int add_member(struct command_context *ctx)
{
    struct sr_err err = {0};
    if (option_is_set(ctx, "--standby") &&
        (!option_is_set(ctx, "--region") || option_is_set(ctx, "--learner"))) {
        return command_usage(ctx, "--standby needs --region, and excludes --learner");
    }
    command_remote(ctx);
    if (check_token_file(ctx, &err) != SR_OK) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    Strongroom__V1__MemberAddRequest request = STRONGROOM__V1__MEMBER_ADD_REQUEST__INIT;
    char *client_urls[CLIENT_URLS_MAX + 1];
    request.name = ctx->args[0];
    request.zone = option_at(ctx, "--zone", 0);
    request.region = option_at(ctx, "--region", 0);
    request.peer_address = option_at(ctx, "--peer-address", 0);
    request.client_urls = client_urls;
    while ((client_urls[request.n_client_urls] =
                option_at(ctx, "--client-url", request.n_client_urls)) != NULL) {
        request.n_client_urls++;
    }
    request.learner = option_is_set(ctx, "--learner");
    request.standby = option_is_set(ctx, "--standby");
    request.force = option_is_set(ctx, "--force");
    const Strongroom__V1__MemberAddResponse *response =
        (const Strongroom__V1__MemberAddResponse *)sr_remote_call(
            &ctx->remote, "MemberAdd", REMOTE_CHANGE, &request.base,
            &strongroom__v1__member_add_response__descriptor, NULL, &err);
    if (response != NULL && response->member == NULL) {
        sr_err_set(&err, SR_INVALID, "%s: the response has no member", ctx->remote.last_endpoint);
    }
    if (response == NULL || response->member == NULL) {
        if (ctx->file != NULL) {
            remove(ctx->file);
        }
        return sr_remote_fail(&ctx->remote, &err);
    }
    json_t *added = member_change_json("added", response->member->name, response->member->id);
    if (ctx->file == NULL) {
        json_object_set_new(added, "token", json_string(response->token));
    }
    output_result(added, "added  %s (%" PRIx64 "), zone %s, %s\n", response->member->name,
                  response->member->id, response->member->zone, response->member->peer_address);
    if (save_token(ctx, response->token, &err) != SR_OK) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    if (!request.learner && !request.standby) {
        warn_of_zones(&ctx->remote, response->member);
    }
    return EXIT_DONE;
}

/* ---- remove, update, promote ---- */

static const Member *fetch_member(struct command_context *ctx, struct sr_err *err)
{
    const Members *members = members_fetch(command_remote(ctx), err);
    return members == NULL ? NULL : members_require(members, ctx->args[0], err);
}

static int call_change(struct command_context *ctx, const char *method,
                       const ProtobufCMessage *request, const ProtobufCMessageDescriptor *response,
                       const char *done, const Member *member)
{
    struct sr_err err = {0};
    if (sr_remote_call(&ctx->remote, method, REMOTE_CHANGE, request, response, NULL, &err) ==
        NULL) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    output_result(member_change_json(done, member_name(member), member->id),
                  "%s  %s (%" PRIx64 ")\n", done, member_name(member), member->id);
    return EXIT_DONE;
}

static int remove_member(struct command_context *ctx)
{
    struct sr_err err = {0};
    const Members *members = members_fetch(command_remote(ctx), &err);
    const Member *member = members == NULL ? NULL : members_require(members, ctx->args[0], &err);
    if (member == NULL) {
        return sr_remote_fail(&ctx->remote, &err);
    }
    members_exclude_endpoint(&ctx->remote, members, member);
    return members_remove(&ctx->remote, member, option_is_set(ctx, "--force"), &err) == SR_OK
               ? EXIT_DONE
               : sr_remote_fail(&ctx->remote, &err);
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
    return call_change(ctx, "MemberUpdate", &request.base,
                       &strongroom__v1__member_update_response__descriptor, "updated", member);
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
        call_change(ctx, "MemberPromote", &request.base,
                    &strongroom__v1__member_promote_response__descriptor, "promoted", member);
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
    GROUP("member", "list, add, remove, and drain members",
          "A change is rejected if the cluster could no longer tolerate a zone failure afterward. "
          "The error describes what would make the change safe."),
    COMMAND("member list", "", list_members, "list the members", "", REMOTE_OPTIONS),
    COMMAND(
        "member add", "NAME", add_member, "add a member and print its join token",
        "Adds a member slot, and prints the token with which one node can join as that member. The "
        "node starts as a learner, and becomes a voter once it has caught up.",
        OPTIONS(
            OPTION("--zone ZONE", "the zone of the member", .is_required = true, .max_count = 1),
            OPTION("--client-url URL", "a URL at which clients reach it; repeatable",
                   .max_count = CLIENT_URLS_MAX),
            OPTION("--learner", "keep it a learner until `member promote`"),
            OPTION("--region REGION", "the region of the member", .max_count = 1),
            OPTION("--standby", "make it a standby, which never votes; needs --region"),
            OPTION("--token-file FILE",
                   "write the token to this new file with mode 0600, instead of printing it",
                   .key = "--file")),
        address_options, force_options, REMOTE_OPTIONS),
    COMMAND("member remove", "NAME|ID", remove_member, "remove a member",
            "Removes a member. Its node stops, and its ID is never reused.", force_options,
            REMOTE_OPTIONS),
    COMMAND("member update", "NAME|ID", update_member, "change the peer address of a member", "",
            address_options, force_options, REMOTE_OPTIONS),
    COMMAND("member promote", "NAME|ID", promote_member, "promote a learner to voter", "",
            force_options, REMOTE_OPTIONS),
    {0}};
