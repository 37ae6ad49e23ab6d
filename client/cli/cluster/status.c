/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom status`.
 */
#include <stdbool.h>
#include <stdio.h>

#include "client/cli/core/command.h"
#include "client/cli/rpc/members.h"

static int show_status(struct command_context *ctx)
{
    const Members *members = members_fetch(command_remote(ctx), &ctx->err);
    if (members == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (output_is_json()) {
        members_print_json(members);
    } else {
        members_print_summary(members);
        puts("");
        members_print_table(members);
    }
    return EXIT_DONE;
}

const struct command status_commands[] = {
    COMMAND(
        "status", "", show_status, "print the leader, members, alarms, and zone failure tolerance",
        "Prints the leader, how many zones the cluster can lose, its feature level, its alarms, "
        "and the zone, role, and state of each member, as known to the first node that responds.",
        REMOTE_OPTIONS),
    {0}};
