/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster switchover`, the planned move of the voters to the region of the
 * standbys, which are members that receive the log but do not vote (decision 0118).
 *
 * One call changes the desired role of every member in the replicated membership. The leader then
 * moves the votes one member at a time, and this command only polls until the actual roles match.
 * So an interruption or a timeout of the command does not stop the switchover, and the call can be
 * repeated safely.
 */
#include <string.h>

#include "base/clock.h"
#include "cli/core/command.h"
#include "cli/rpc/members.h"
#include "cli/util/progress.h"

#define DEFAULT_TIMEOUT_S 120
#define PAUSE_MS          100

/* Returns SR_OK if the leader and all voters are in @region, and otherwise SR_AGAIN with the
 * @reason. A forced switchover does not wait for members that are down; they become voters when
 * they have caught up. */
static int check_done(const Members *members, const char *region, bool is_forced,
                      struct sr_err *reason)
{
    const Member *leader = members_by_id(members, members->leader);
    /* Only the leader's report on the members shows which of them are up. */
    if (leader == NULL || !members->has_progress) {
        return sr_err_set(reason, SR_AGAIN, "no leader is known");
    }
    for (size_t i = 0; i < members->n_members; i++) {
        const Member *member = members->members[i];
        bool is_there = strcmp(member->region, region) == 0;
        bool votes = member->role == STRONGROOM__V1__ROLE__VOTER;
        bool should_vote = member->desired_role == STRONGROOM__V1__ROLE__VOTER;
        /* The desired role counts too, because another switchover may have reversed this one. */
        if (!is_there && (votes || should_vote || member == leader)) {
            return sr_err_set(reason, SR_AGAIN, "%s is still a voter", member_name(member));
        }
        if (should_vote && !votes && (member->up || !is_forced)) {
            return sr_err_set(reason, SR_AGAIN, "%s is not a voter yet", member_name(member));
        }
    }
    return SR_OK;
}

/* Returns the members after the switchover, or NULL with ctx->err set. */
static const Members *wait_until_done(struct command_context *ctx, const char *region)
{
    uint64_t timeout_s = (uint64_t)option_number(ctx, "--wait-timeout", DEFAULT_TIMEOUT_S);
    uint64_t deadline_ns = sr_clock_monotonic_ns() + timeout_s * UINT64_C(1000000000);
    for (;;) {
        /* Each response is allocated in the arena, which would otherwise grow with every poll. */
        sr_arena_reset(&ctx->remote.arena);
        const Members *members = members_fetch(&ctx->remote, &ctx->err);
        if (members != NULL &&
            check_done(members, region, option_is_set(ctx, "--force"), &ctx->err) == SR_OK) {
            return members;
        }
        /* Other errors are retried, because the leader changes during a switchover. Retrying with a
         * wrong password would lock the user out. */
        if (sr_clock_monotonic_ns() > deadline_ns ||
            ctx->remote.code == STRONGROOM_UNAUTHENTICATED) {
            return NULL;
        }
        progress_show("%s", ctx->err.text);
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

static int run_switchover(struct command_context *ctx)
{
    Strongroom__V1__SwitchoverRequest request = STRONGROOM__V1__SWITCHOVER_REQUEST__INIT;
    request.region = option_at(ctx, "--region", 0);
    request.force = option_is_set(ctx, "--force");
    /* This exits if the call fails. */
    (void)command_call(ctx, SR_METHOD_CLUSTER_SWITCHOVER, REMOTE_IDEMPOTENT, &request.base);
    const Members *members = wait_until_done(ctx, request.region);
    if (members == NULL) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "the switchover continues; run the command again to wait for it, or "
                              "with the previous region to reverse it",
                              "stopped waiting: %s", ctx->err.text);
    }
    const char *leader = member_name(members_by_id(members, members->leader));
    output_result(
        json_pack("{ss ss ss}", "done", "switchover", "region", request.region, "leader", leader),
        "the voters are in region %s; the leader is %s\n", request.region, leader);
    return EXIT_DONE;
}

const struct command switchover_commands[] = {
    COMMAND("cluster switchover", "", run_switchover,
            "move the voters and the leader to the region of the standbys",
            "Makes the standbys of a region the voters, and the voters standbys, while the cluster "
            "keeps serving. No write is lost. Both regions must be running.\n"
            "Returns when the leader and all voters are in that region. After an interruption, run "
            "it again to wait for the result, or with the previous region to reverse it.",
            OPTIONS(OPTION("--region REGION", "the region that gets the voters",
                           .is_required = true, .max_count = 1),
                    OPTION("--force", "proceed although a standby is down or lags, or the cluster "
                                      "would tolerate fewer zone failures; this is logged"),
                    WAIT_TIMEOUT_OPTION("fail after this time (default: 2m)")),
            REMOTE_OPTIONS),
    {0}};
