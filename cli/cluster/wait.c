/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom member wait`, for use between maintenance steps. It polls the member
 * itself: a response shows that the node is running, and its progress comes from a leader that the
 * node has contacted since it last started.
 */
#include <stdbool.h>
#include <stdio.h>
#include <time.h>

#include "base/clock.h"
#include "cli/core/command.h"
#include "cli/rpc/members.h"
#include "cli/util/progress.h"
#include "cli/util/text.h"

#define DEFAULT_TIMEOUT_S 600
#define PAUSE_MS          200
/* Older progress is ignored. The leader sends it every second. */
#define FRESH_MS 5000
/* After this many transfers, a further one no longer counts as progress, since all may fail. */
#define TRANSFERS_MAX 5

struct wait {
    struct sr_remote *remote;
    struct sr_remote direct; /* calls the member at its own client URLs */
    const char *member;
    int64_t timeout_s;
    bool is_extensible;      /* the timeout is the default, and counts only time without progress */
    bool has_advanced;       /* the last poll found that the member is making progress */
    uint64_t match_index;    /* the highest that was seen */
    uint64_t snapshot_bytes; /* of the last poll */
    unsigned ended_transfers;
    struct sr_err reason; /* why the member is not ready yet */
};

static int not_ready(struct wait *wait, const Member *member, const char *reason)
{
    return sr_err_set(&wait->reason, SR_AGAIN, "%s: %s", member_name(member), reason);
}

static int check_member(struct wait *wait, const Members *members, const Member *member)
{
    if (!members->has_progress || members->progress_age_ms > FRESH_MS) {
        return not_ready(wait, member, "running, but not yet in contact with a leader");
    }
    if (member->role != member->desired_role) {
        return not_ready(wait, member,
                         member->desired_role == STRONGROOM__V1__ROLE__VOTER
                             ? "not a voter yet"
                             : "not in its final role yet");
    }
    if (!member->caught_up) {
        return not_ready(wait, member, "not caught up yet");
    }
    return SR_OK;
}

static int poll_member(struct wait *wait, const Member *known)
{
    sr_arena_reset(&wait->direct.arena);
    sr_remote_redirect(&wait->direct, known->client_urls, known->n_client_urls);
    const Members *members = members_fetch(&wait->direct, &wait->reason);
    if (members == NULL) {
        return SR_AGAIN;
    }
    const Member *member = members_by_id(members, known->id);
    if (member == NULL || members->header == NULL || members->header->member_id != known->id) {
        return sr_err_set(&wait->reason, SR_AGAIN, "%s: a different node responded",
                          wait->direct.last_endpoint);
    }
    return check_member(wait, members, member);
}

/* The leader stops reporting a snapshot once it gives up on that (decision 0440). A member that has
 * caught up follows new entries, which brings it no closer to its role. */
static void note_progress(struct wait *wait, const Member *member)
{
    bool has_more = member->match_index > wait->match_index;
    wait->ended_transfers += member->snapshot_bytes < wait->snapshot_bytes;
    wait->snapshot_bytes = member->snapshot_bytes;
    bool is_copying = member->snapshot_total_bytes > 0 && wait->ended_transfers < TRANSFERS_MAX;
    wait->has_advanced = is_copying || (has_more && !member->caught_up);
    wait->match_index = has_more ? member->match_index : wait->match_index;
}

static int poll_cluster(struct wait *wait)
{
    wait->has_advanced = false;
    sr_arena_reset(&wait->remote->arena);
    const Members *members = members_fetch(wait->remote, &wait->reason);
    const Member *member =
        members == NULL ? NULL : members_require(members, wait->member, &wait->reason);
    if (member == NULL) {
        return SR_AGAIN;
    }
    if (member->n_client_urls == 0) {
        return not_ready(wait, member, "no node has joined as this member yet");
    }
    if (members->has_progress && members->progress_age_ms <= FRESH_MS) {
        note_progress(wait, member);
    }
    return poll_member(wait, member);
}

static int wait_until_ready(struct wait *wait)
{
    const uint64_t timeout_ns = (uint64_t)wait->timeout_s * UINT64_C(1000000000);
    uint64_t deadline_ns = sr_clock_monotonic_ns() + timeout_ns;
    while (poll_cluster(wait) != SR_OK) {
        if (wait->is_extensible && wait->has_advanced) {
            deadline_ns = sr_clock_monotonic_ns() + timeout_ns;
        }
        /* Retrying with a wrong password would lock the user out. */
        if (sr_clock_monotonic_ns() > deadline_ns ||
            wait->remote->code == STRONGROOM_UNAUTHENTICATED) {
            (void)sr_err_prefix(&wait->reason, "stopped waiting");
            return sr_remote_fail(wait->remote, &wait->reason);
        }
        progress_show("%s", wait->reason.text);
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
    return EXIT_DONE;
}

static int run_wait(struct command_context *ctx)
{
    struct wait wait = {.remote = command_remote(ctx),
                        .member = ctx->args[0],
                        .timeout_s = option_number(ctx, "--wait-timeout", DEFAULT_TIMEOUT_S),
                        .is_extensible = !option_is_set(ctx, "--wait-timeout")};
    sr_remote_open_like(&wait.direct, wait.remote);
    int code = wait_until_ready(&wait);
    if (code == EXIT_DONE) {
        output_result(json_pack("{ss ss}", "done", "ready", "name", wait.member), "%s is ready\n",
                      wait.member);
    }
    sr_remote_close(&wait.direct);
    return code;
}

const struct command wait_commands[] = {
    COMMAND("member wait", "NAME|ID", run_wait, "wait until a member is running and caught up",
            "Returns once the member is running, has its final role, and has caught up. Gets the "
            "member's client URLs from the endpoints, and then polls the member itself.",
            OPTIONS(WAIT_TIMEOUT_OPTION("fail after this time (default: 10m without progress)")),
            REMOTE_OPTIONS),
    {0}};
