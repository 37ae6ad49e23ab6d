/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom status: prints the leader, the alarms, how many zones the cluster can lose, and how
 * far each member is.
 */
#include <stdbool.h>
#include <stdio.h>

#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/rpc/members.h"

static void print_help(void)
{
    puts("usage: strongroom status [OPTION]...\n"
         "\n"
         "Prints the leader, how many zones the cluster can lose, its feature level, its alarms,\n"
         "and the zone, role and state of each member. All of it is what the first node that\n"
         "answers knows.\n"
         "\n" REMOTE_HELP);
}

int command_status(int argc, char **argv)
{
    static const struct option options[] = {
        {"help", no_argument, NULL, 'h'}, REMOTE_OPTIONS, {NULL, 0, NULL, 0}};
    struct sr_remote remote = {0};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        int code = sr_remote_option(&remote, option, optarg);
        if (option == '?' || code > EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (optind < argc) {
        fprintf(stderr, "strongroom status: unexpected argument: %s\n", argv[optind]);
        return EXIT_USAGE;
    }
    int code = sr_remote_open(&remote, "strongroom status");
    if (code == EXIT_DONE) {
        struct sr_err err = {0};
        const Members *members = members_fetch(&remote, &err);
        if (members == NULL) {
            code = sr_remote_fail(&remote, &err);
        } else if (output_is_json()) {
            members_print_json(members);
        } else {
            members_print_summary(members);
            puts("");
            members_print_table(members);
        }
    }
    sr_remote_close(&remote);
    return code;
}
