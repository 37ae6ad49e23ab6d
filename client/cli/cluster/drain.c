/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom drain and strongroom move-leader: two steps before work on a machine. Both need one
 * certain node: the member that drains, or the leader. So they call it at its own client URLs.
 */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>

#include "client/cli/commands.h"
#include "client/cli/rpc/members.h"

struct arguments {
    struct sr_remote remote;
    const char *member; /* name or id */
    bool force;
};

static const struct option options[] = {{"force", no_argument, NULL, 'f'},
                                        {"help", no_argument, NULL, 'h'},
                                        REMOTE_OPTIONS,
                                        {NULL, 0, NULL, 0}};

/* EXIT_DONE to go on; -1 when help was printed. */
static int parse_options(int argc, char **argv, const char *help, bool may_force,
                         struct arguments *arguments)
{
    int option = 0;
    while ((option = options_read(argc, argv, "h", options)) != -1) {
        int code = sr_remote_option(&arguments->remote, option, optarg);
        if (option == 'h') {
            puts(help);
            return -1;
        }
        if (option == 'f' && !may_force) {
            fprintf(stderr, "strongroom %s: there is no --force\n", argv[0]);
            return EXIT_USAGE;
        }
        arguments->force = arguments->force || option == 'f';
        if (option == '?' || code > EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (argc - optind != 1) {
        fprintf(stderr, "strongroom %s: name one member; --help has more\n", argv[0]);
        return EXIT_USAGE;
    }
    arguments->member = argv[optind];
    return EXIT_DONE;
}

/* ---- drain ---- */

static const char drain_help[] =
    "usage: strongroom drain NAME|ID [--force] [OPTION]...\n"
    "\n"
    "Stops a member gracefully: it transfers its leadership, finishes open calls, sends its\n"
    "clients elsewhere, and exits with 0. This command returns once that has begun. It\n"
    "stays a member: start it again later, or remove it. Refused if the other members could\n"
    "not lose a zone then, although the cluster can now.\n"
    "\n"
    "  --force              drain it all the same; this is logged\n" REMOTE_HELP;

static int drain_member(struct arguments *arguments, struct sr_err *err)
{
    const Members *members = members_fetch(&arguments->remote, err);
    const Member *member =
        members == NULL ? NULL : members_require(members, arguments->member, err);
    if (member == NULL) {
        return EXIT_FAILED;
    }
    Strongroom__V1__DrainRequest request = STRONGROOM__V1__DRAIN_REQUEST__INIT;
    request.member_id = member->id;
    request.force = arguments->force;
    if (member->n_client_urls > 0) {
        sr_remote_redirect(&arguments->remote, member->client_urls, member->n_client_urls);
    }
    if (sr_remote_call(&arguments->remote, "Drain", REMOTE_CHANGE, &request.base,
                       &strongroom__v1__drain_response__descriptor, NULL, err) == NULL) {
        return EXIT_FAILED;
    }
    output_result(member_change_json("draining", member_name(member), member->id),
                  "%s is draining\n", member_name(member));
    return EXIT_DONE;
}

/* ---- move-leader ---- */

static const char move_help[] =
    "usage: strongroom move-leader NAME|ID [OPTION]...\n"
    "\n"
    "Transfers leadership to a voter that is up, and returns once it leads. Writes wait for\n"
    "a moment, but none fails.\n"
    "\n" REMOTE_HELP;

static int move_leader(struct arguments *arguments, struct sr_err *err)
{
    const Members *members = members_fetch(&arguments->remote, err);
    const Member *member =
        members == NULL ? NULL : members_require(members, arguments->member, err);
    if (member == NULL) {
        return EXIT_FAILED;
    }
    const Member *leader = members_by_id(members, members->leader);
    if (leader == NULL) {
        sr_err_set(err, SR_AGAIN, "%s: this node knows no leader", arguments->remote.last_endpoint);
        return EXIT_FAILED;
    }
    if (leader == member) {
        output_result(member_change_json("leads", member_name(member), member->id),
                      "%s leads already\n", member_name(member));
        return EXIT_DONE;
    }
    Etcdserverpb__MoveLeaderRequest request = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    request.targetid = member->id;
    if (leader->n_client_urls > 0) {
        sr_remote_redirect(&arguments->remote, leader->client_urls, leader->n_client_urls);
    }
    if (sr_remote_call(&arguments->remote, "/etcdserverpb.Maintenance/MoveLeader", REMOTE_CHANGE,
                       &request.base, &etcdserverpb__move_leader_response__descriptor, NULL,
                       err) == NULL) {
        return EXIT_FAILED;
    }
    output_result(member_change_json("leads", member_name(member), member->id), "%s leads\n",
                  member_name(member));
    return EXIT_DONE;
}

/* ---- Both ---- */

static int run_command(const char *command, struct arguments *arguments,
                       int (*body)(struct arguments *arguments, struct sr_err *err))
{
    struct sr_err err = {0};
    int code = sr_remote_open(&arguments->remote, command);
    if (code == EXIT_DONE) {
        code = body(arguments, &err);
        if (code != EXIT_DONE) {
            code = sr_remote_fail(&arguments->remote, &err);
        }
    }
    sr_remote_close(&arguments->remote);
    return code;
}

int command_drain(int argc, char **argv)
{
    struct arguments arguments = {0};
    int code = parse_options(argc, argv, drain_help, true, &arguments);
    if (code != EXIT_DONE) {
        return code < 0 ? EXIT_DONE : code;
    }
    return run_command("strongroom drain", &arguments, drain_member);
}

int command_move_leader(int argc, char **argv)
{
    struct arguments arguments = {0};
    int code = parse_options(argc, argv, move_help, false, &arguments);
    if (code != EXIT_DONE) {
        return code < 0 ? EXIT_DONE : code;
    }
    return run_command("strongroom move-leader", &arguments, move_leader);
}
