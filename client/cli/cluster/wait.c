/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom member wait: waits until a member is ready, between two steps of planned work. It asks
 * that member itself. An answer shows that the node runs. The progress in it comes from a leader
 * that the node has heard since its last start.
 */
#include <stdbool.h>
#include <stdio.h>
#include <time.h>

#include "base/clock.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/rpc/members.h"
#include "client/cli/text.h"

#define DEFAULT_TIMEOUT_S 600
#define TIMEOUT_MAX_S     (7 * 24 * 3600)
#define PAUSE_MS          200
/* Older news does not count. The leader sends the progress each second. */
#define FRESH_MS 5000

struct wait {
    struct sr_remote remote;
    struct sr_remote direct; /* calls the member at its own client URLs */
    const char *member;
    int64_t timeout_s;
    struct sr_err reason; /* why the member is not ready yet */
};

static void print_help(void)
{
    puts("usage: strongroom member wait NAME|ID [--for SECONDS] [OPTION]...\n"
         "\n"
         "Returns once the member runs, votes, and has caught up. A learner need not vote. Asks\n"
         "the endpoints for the member's client URLs, and then the member itself.\n"
         "\n"
         "  --for SECONDS        give up after this time (default 600)\n" REMOTE_HELP);
}

static int not_ready(struct wait *wait, const Member *member, const char *reason)
{
    return sr_err_set(&wait->reason, SR_AGAIN, "%s: %s", member_name(member), reason);
}

static int check_member(struct wait *wait, const Members *members, const Member *member)
{
    if (!members->has_progress || members->progress_age_ms > FRESH_MS) {
        return not_ready(wait, member, "it runs, but has not heard from a leader yet");
    }
    if (member->role != member->desired_role) {
        return not_ready(wait, member, "it is not a voter yet");
    }
    if (!member->caught_up) {
        return not_ready(wait, member, "it has not caught up yet");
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
        return sr_err_set(&wait->reason, SR_AGAIN, "%s: another node answers",
                          wait->direct.last_endpoint);
    }
    return check_member(wait, members, member);
}

static int poll_cluster(struct wait *wait)
{
    sr_arena_reset(&wait->remote.arena);
    const Members *members = members_fetch(&wait->remote, &wait->reason);
    const Member *member =
        members == NULL ? NULL : members_require(members, wait->member, &wait->reason);
    if (member == NULL) {
        return SR_AGAIN;
    }
    if (member->n_client_urls == 0) {
        return not_ready(wait, member, "no node has taken the place yet");
    }
    return poll_member(wait, member);
}

static int wait_until_ready(struct wait *wait)
{
    uint64_t deadline_ns =
        sr_clock_monotonic_ns() + (uint64_t)wait->timeout_s * UINT64_C(1000000000);
    while (poll_cluster(wait) != SR_OK) {
        /* More tries with a wrong password would lock the user out. */
        if (sr_clock_monotonic_ns() > deadline_ns ||
            wait->remote.code == STRONGROOM_UNAUTHENTICATED) {
            (void)sr_err_prefix(&wait->reason, "gave up");
            return sr_remote_fail(&wait->remote, &wait->reason);
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
    return EXIT_DONE;
}

static int parse_options(int argc, char **argv, struct wait *wait)
{
    static const struct option options[] = {{"for", required_argument, NULL, 'f'},
                                            {"help", no_argument, NULL, 'h'},
                                            REMOTE_OPTIONS,
                                            {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        int code = sr_remote_option(&wait->remote, option, optarg);
        if (option == 'f') {
            if (!text_to_seconds(optarg, TIMEOUT_MAX_S, &wait->timeout_s)) {
                fprintf(stderr, "strongroom member wait: --for: %s: not a number of seconds\n",
                        optarg);
                return EXIT_USAGE;
            }
        }
        if (option == '?' || code > EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (argc - optind != 1) {
        fprintf(stderr, "strongroom member wait: name one member; --help has more\n");
        return EXIT_USAGE;
    }
    wait->member = argv[optind];
    return EXIT_DONE;
}

int command_member_wait(int argc, char **argv)
{
    struct wait wait = {.timeout_s = DEFAULT_TIMEOUT_S};
    int code = parse_options(argc, argv, &wait);
    if (code != EXIT_DONE) {
        return code;
    }
    code = sr_remote_open(&wait.remote, "strongroom member wait");
    if (code == EXIT_DONE) {
        sr_remote_open_like(&wait.direct, &wait.remote);
        code = wait_until_ready(&wait);
        if (code == EXIT_DONE) {
            output_result(json_pack("{ss ss}", "done", "ready", "name", wait.member),
                          "%s is ready\n", wait.member);
        }
    }
    sr_remote_close(&wait.direct);
    sr_remote_close(&wait.remote);
    return code;
}
