/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom member: lists the members of the cluster, and changes them. A table at the end has the
 * subcommands, except for `wait`, which has its own file.
 */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "client/cli/commands.h"
#include "client/cli/newfile.h"
#include "client/cli/options.h"
#include "client/cli/rpc/members.h"
#include "node/cluster/zones.h"
#include "proto/limits.h"

#define TOKEN_BYTES_MAX 2048
#define CLIENT_URLS_MAX 16

static void print_help(void)
{
    puts("usage: strongroom member list [OPTION]...\n"
         "       strongroom member add NAME --zone ZONE --peer-address HOST:PORT\n"
         "                             [--client-url URL]... [--learner] [--token-file FILE]\n"
         "                             [--force] [OPTION]...\n"
         "       strongroom member remove NAME|ID [--force] [OPTION]...\n"
         "       strongroom member update NAME|ID --peer-address HOST:PORT [--force] [OPTION]...\n"
         "       strongroom member promote NAME|ID [--force] [OPTION]...\n"
         "       strongroom member wait NAME|ID [--for SECONDS] [OPTION]...\n"
         "\n"
         "  list     print the members\n"
         "  add      make a place for a node, and print the token with which one node can take\n"
         "           it. The node learns first, and votes once it has caught up\n"
         "  remove   remove a member. Its node stops, and its id never comes back\n"
         "  update   change the address at which the other members reach a member\n"
         "  promote  let a learner vote\n"
         "  wait     wait until a member runs, has its final role, and has caught up\n"
         "\n"
         "If the loss of one zone would be fatal after a change, the change is refused. The\n"
         "message says what would make it safe.\n"
         "\n"
         "  --learner            the node stays a learner until `member promote`\n"
         "  --token-file FILE    write the token to the new FILE with mode 0600, and do not\n"
         "                       print it\n"
         "  --force              make the change all the same; this is logged\n" REMOTE_HELP);
}

struct arguments {
    struct sr_remote remote;
    const char *member;
    const char *zone;
    const char *peer_address;
    char *client_urls[CLIENT_URLS_MAX];
    size_t client_url_count;
    const char *token_file;
    bool learner;
    bool force;
};

static int report_failure(const struct arguments *arguments, const struct sr_err *err)
{
    return sr_remote_fail(&arguments->remote, err);
}

static int usage_error(const struct arguments *arguments, const char *what)
{
    return output_failure(arguments->remote.command, EXIT_USAGE, NULL, "%s", what);
}

/* Warn if the cluster can lose fewer zones once @voter votes. No rule refuses that: it is a step on
 * the way from three voters to five, and in replacing one. */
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
        output_warning("once %s votes, zones survivable falls from %d to %d: add a voter in "
                       "another zone, or remove one in zone %s",
                       member_name(voter), before, after, voter->zone);
    }
}

/* ---- list ---- */

static int list_members(struct arguments *arguments)
{
    struct sr_err err = {0};
    const Members *members = members_fetch(&arguments->remote, &err);
    if (members == NULL) {
        return report_failure(arguments, &err);
    }
    if (output_is_json()) {
        members_print_json(members);
    } else {
        members_print_table(members);
    }
    return EXIT_DONE;
}

/* ---- add ---- */

/* Create the file for the token before the call, and empty. The token is told only once, so it must
 * be certain that it can be written. */
static int check_token_file(const struct arguments *arguments, struct sr_err *err)
{
    static const char nothing[] = "";
    if (arguments->token_file == NULL) {
        return SR_OK;
    }
    return sr_newfile_write(arguments->token_file, 0600, nothing, 0, err);
}

static int save_token(const struct arguments *arguments, const char *token, struct sr_err *err)
{
    if (arguments->token_file == NULL) {
        output_result(NULL, "token  %s\n", token);
        return SR_OK;
    }
    char line[TOKEN_BYTES_MAX];
    int size = snprintf(line, sizeof(line), "%.*s\n", TOKEN_BYTES_MAX - 2, token);
    remove(arguments->token_file);
    int status = sr_newfile_write(arguments->token_file, 0600, line, (size_t)size, err);
    explicit_bzero(line, sizeof(line));
    if (status == SR_OK) {
        output_result(NULL, "token  in %s\n", arguments->token_file);
    }
    return status;
}

static int add_member(struct arguments *arguments)
{
    struct sr_err err = {0};
    if (arguments->zone == NULL || arguments->peer_address == NULL) {
        return usage_error(arguments, "--zone and --peer-address are required");
    }
    if (check_token_file(arguments, &err) != SR_OK) {
        return report_failure(arguments, &err);
    }
    Strongroom__V1__MemberAddRequest request = STRONGROOM__V1__MEMBER_ADD_REQUEST__INIT;
    char *texts[3] = {sr_strdup(arguments->member), sr_strdup(arguments->zone),
                      sr_strdup(arguments->peer_address)};
    request.name = texts[0];
    request.zone = texts[1];
    request.peer_address = texts[2];
    request.client_urls = arguments->client_urls;
    request.n_client_urls = arguments->client_url_count;
    request.learner = arguments->learner;
    request.force = arguments->force;
    const Strongroom__V1__MemberAddResponse *response =
        (const Strongroom__V1__MemberAddResponse *)sr_remote_call(
            &arguments->remote, "MemberAdd", REMOTE_CHANGE, &request.base,
            &strongroom__v1__member_add_response__descriptor, NULL, &err);
    for (size_t i = 0; i < 3; i++) {
        sr_free(texts[i]);
    }
    if (response != NULL && response->member == NULL) {
        sr_err_set(&err, SR_INVALID, "%s: an answer without the member",
                   arguments->remote.last_endpoint);
    }
    if (response == NULL || response->member == NULL) {
        if (arguments->token_file != NULL) {
            remove(arguments->token_file);
        }
        return report_failure(arguments, &err);
    }
    json_t *added = member_change_json("added", response->member->name, response->member->id);
    if (arguments->token_file == NULL) {
        json_object_set_new(added, "token", json_string(response->token));
    }
    output_result(added, "added  %s (%" PRIx64 "), zone %s, %s\n", response->member->name,
                  response->member->id, response->member->zone, response->member->peer_address);
    if (save_token(arguments, response->token, &err) != SR_OK) {
        return report_failure(arguments, &err);
    }
    if (!arguments->learner) {
        warn_of_zones(&arguments->remote, response->member);
    }
    return EXIT_DONE;
}

/* ---- remove, update, promote: changes of an existing member ---- */

static const Member *fetch_member(struct arguments *arguments, struct sr_err *err)
{
    const Members *members = members_fetch(&arguments->remote, err);
    return members == NULL ? NULL : members_require(members, arguments->member, err);
}

static int call_change(struct arguments *arguments, const char *method,
                       const ProtobufCMessage *request, const ProtobufCMessageDescriptor *response,
                       const char *done, const Member *member)
{
    struct sr_err err = {0};
    if (sr_remote_call(&arguments->remote, method, REMOTE_CHANGE, request, response, NULL, &err) ==
        NULL) {
        return report_failure(arguments, &err);
    }
    output_result(member_change_json(done, member_name(member), member->id),
                  "%s  %s (%" PRIx64 ")\n", done, member_name(member), member->id);
    return EXIT_DONE;
}

static int remove_member(struct arguments *arguments)
{
    struct sr_err err = {0};
    const Members *members = members_fetch(&arguments->remote, &err);
    const Member *member =
        members == NULL ? NULL : members_require(members, arguments->member, &err);
    if (member == NULL) {
        return report_failure(arguments, &err);
    }
    members_exclude_endpoint(&arguments->remote, members, member);
    return members_remove(&arguments->remote, member, arguments->force, &err) == SR_OK
               ? EXIT_DONE
               : report_failure(arguments, &err);
}

static int update_member(struct arguments *arguments)
{
    struct sr_err err = {0};
    if (arguments->peer_address == NULL) {
        return usage_error(arguments, "--peer-address is required");
    }
    const Member *member = fetch_member(arguments, &err);
    if (member == NULL) {
        return report_failure(arguments, &err);
    }
    char *address = sr_strdup(arguments->peer_address);
    Strongroom__V1__MemberUpdateRequest request = STRONGROOM__V1__MEMBER_UPDATE_REQUEST__INIT;
    request.id = member->id;
    request.peer_address = address;
    request.force = arguments->force;
    int code = call_change(arguments, "MemberUpdate", &request.base,
                           &strongroom__v1__member_update_response__descriptor, "updated", member);
    sr_free(address);
    return code;
}

static int promote_member(struct arguments *arguments)
{
    struct sr_err err = {0};
    const Member *member = fetch_member(arguments, &err);
    if (member == NULL) {
        return report_failure(arguments, &err);
    }
    Strongroom__V1__MemberPromoteRequest request = STRONGROOM__V1__MEMBER_PROMOTE_REQUEST__INIT;
    request.id = member->id;
    request.force = arguments->force;
    int code =
        call_change(arguments, "MemberPromote", &request.base,
                    &strongroom__v1__member_promote_response__descriptor, "promoted", member);
    if (code == EXIT_DONE) {
        warn_of_zones(&arguments->remote, member);
    }
    return code;
}

/* ---- The command ---- */

static const struct subcommand {
    const char *name;
    const char *full_name;
    const char *options; /* which options it takes, besides those that all take */
    bool takes_member;
    int (*run)(struct arguments *arguments);
} subcommands[] = {
    {"list", "strongroom member list", "", false, list_members},
    {"add", "strongroom member add", "zpultf", true, add_member},
    {"remove", "strongroom member remove", "f", true, remove_member},
    {"update", "strongroom member update", "pf", true, update_member},
    {"promote", "strongroom member promote", "f", true, promote_member},
};

/* EXIT_USAGE when the value is wrong, which is told on standard error. */
static int parse_option(struct arguments *arguments, int option, char *value)
{
    switch (option) {
    case 'z':
        arguments->zone = value;
        return EXIT_DONE;
    case 'p':
        arguments->peer_address = value;
        return EXIT_DONE;
    case 'u':
        if (arguments->client_url_count == CLIENT_URLS_MAX) {
            return usage_error(arguments, "too many --client-url");
        }
        arguments->client_urls[arguments->client_url_count++] = value;
        return EXIT_DONE;
    case 't':
        arguments->token_file = value;
        return EXIT_DONE;
    case 'l':
        arguments->learner = true;
        return EXIT_DONE;
    case 'f':
        arguments->force = true;
        return EXIT_DONE;
    default:
        return EXIT_USAGE; /* getopt has told what is wrong */
    }
}

static int parse_options(int argc, char **argv, const struct subcommand *subcommand,
                         struct arguments *arguments)
{
    static const struct option options[] = {{"zone", required_argument, NULL, 'z'},
                                            {"peer-address", required_argument, NULL, 'p'},
                                            {"client-url", required_argument, NULL, 'u'},
                                            {"token-file", required_argument, NULL, 't'},
                                            {"learner", no_argument, NULL, 'l'},
                                            {"force", no_argument, NULL, 'f'},
                                            {"help", no_argument, NULL, 'h'},
                                            REMOTE_OPTIONS,
                                            {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        int code = sr_remote_option(&arguments->remote, option, optarg);
        if (code == -1 && option != '?' && strchr(subcommand->options, option) == NULL) {
            return usage_error(arguments, "it does not take this option");
        }
        if (code == -1) {
            code = parse_option(arguments, option, optarg);
        }
        if (code != EXIT_DONE) {
            return code;
        }
    }
    if (argc - optind != (subcommand->takes_member ? 1 : 0)) {
        return usage_error(arguments,
                           subcommand->takes_member ? "name one member" : "it takes no arguments");
    }
    arguments->member = subcommand->takes_member ? argv[optind] : NULL;
    return EXIT_DONE;
}

static int run_subcommand(int argc, char **argv, const struct subcommand *subcommand)
{
    struct arguments arguments = {.remote = {.command = subcommand->full_name}};
    int code = parse_options(argc, argv, subcommand, &arguments);
    if (code != EXIT_DONE) {
        return code;
    }
    code = sr_remote_open(&arguments.remote, subcommand->full_name);
    if (code == EXIT_DONE) {
        code = subcommand->run(&arguments);
    }
    sr_remote_close(&arguments.remote);
    return code;
}

int command_member(int argc, char **argv)
{
    const char *word = argc > 1 ? argv[1] : "";
    for (size_t i = 0; i < sizeof(subcommands) / sizeof(subcommands[0]); i++) {
        if (strcmp(word, subcommands[i].name) == 0) {
            return run_subcommand(argc - 1, argv + 1, &subcommands[i]);
        }
    }
    if (strcmp(word, "wait") == 0) {
        return command_member_wait(argc - 1, argv + 1);
    }
    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0) {
        print_help();
        return EXIT_DONE;
    }
    fprintf(stderr,
            "strongroom member: say list, add, remove, update, promote or wait; --help has more\n");
    return EXIT_USAGE;
}
