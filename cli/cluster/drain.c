/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom member drain` and `strongroom cluster move-leader`. Each must reach one
 * specific node, the draining member or the leader, so it calls that node's own client URLs.
 */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>

#include "cli/core/command.h"
#include "cli/rpc/members.h"

static int drain_member(struct command_context *ctx)
{
    struct sr_err *err = &ctx->err;
    const Members *members = members_fetch(command_remote(ctx), err);
    const Member *member = members == NULL ? NULL : members_require(members, ctx->args[0], err);
    if (member == NULL) {
        return sr_remote_fail(&ctx->remote, err);
    }
    Strongroom__V1__DrainRequest request = STRONGROOM__V1__DRAIN_REQUEST__INIT;
    request.member_id = member->id;
    request.force = option_is_set(ctx, "--force");
    if (member->n_client_urls > 0) {
        sr_remote_redirect(&ctx->remote, member->client_urls, member->n_client_urls);
    }
    command_call(ctx, SR_METHOD_CLUSTER_DRAIN, REMOTE_CHANGE, &request.base);
    output_result(member_change_json("draining", member_name(member), member->id),
                  "%s is draining\n", member_name(member));
    return EXIT_DONE;
}

static int move_leader(struct command_context *ctx)
{
    struct sr_err *err = &ctx->err;
    const Members *members = members_fetch(command_remote(ctx), err);
    const Member *member = members == NULL ? NULL : members_require(members, ctx->args[0], err);
    if (member == NULL) {
        return sr_remote_fail(&ctx->remote, err);
    }
    const Member *leader = members_by_id(members, members->leader);
    if (leader == NULL) {
        sr_err_set(err, SR_AGAIN, "%s: no leader is known", ctx->remote.last_endpoint);
        return sr_remote_fail(&ctx->remote, err);
    }
    if (leader == member) {
        output_result(member_change_json("leader", member_name(member), member->id),
                      "%s is already the leader\n", member_name(member));
        return EXIT_DONE;
    }
    Etcdserverpb__MoveLeaderRequest request = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    request.targetid = member->id;
    if (leader->n_client_urls > 0) {
        sr_remote_redirect(&ctx->remote, leader->client_urls, leader->n_client_urls);
    }
    command_call(ctx, SR_METHOD_MAINTENANCE_MOVE_LEADER, REMOTE_CHANGE, &request.base);
    output_result(member_change_json("leader", member_name(member), member->id),
                  "%s is the leader\n", member_name(member));
    return EXIT_DONE;
}

const struct command drain_commands[] = {
    COMMAND("member drain", "NAME|ID", drain_member, "stop a member gracefully, for maintenance",
            "Stops a member gracefully: it transfers leadership, finishes open calls, redirects "
            "its clients, and exits with 0. This command returns once draining has started. The "
            "node remains a member, so restart or remove it later. The request is rejected if the "
            "cluster could no longer tolerate a zone failure.",
            OPTIONS(OPTION("--force", "drain the member anyway; this is logged")), REMOTE_OPTIONS),
    COMMAND("cluster move-leader", "NAME|ID", move_leader, "transfer leadership to a member",
            "Transfers leadership to a running voter, and returns once it is the leader. Writes "
            "pause briefly, but none fails.",
            REMOTE_OPTIONS),
    {0}};
