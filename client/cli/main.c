/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom: the command. Its first word selects one of the subcommands in the table
 * below, each of which has its own file.
 */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/secret.h"
#include "client/cli/command.h"
#include "client/cli/options.h"

mode_t callers_umask;

static void print_version_help(void)
{
    fputs("usage: strongroom version [OPTION]...\n"
          "\n"
          "Prints the version of this command.\n"
          "\n" OUTPUT_HELP,
          stdout);
}

static int print_version(struct command_context *ctx)
{
    (void)ctx;
    output_result(json_pack("{ss}", "version", STRONGROOM_VERSION),
                  "strongroom " STRONGROOM_VERSION "\n");
    return EXIT_DONE;
}

static int command_version(int argc, char **argv)
{
    static const struct action actions[] = {{NULL, 0, 0, "", print_version}, {0}};
    return command_run(argc, argv, print_version_help, actions);
}

/* A row here gives a command its line in the help, its man page and its completion. */
const struct command commands[] = {
    {"get", command_get, "print the value of a record"},
    {"put", command_put, "write a record"},
    {"del", command_del, "delete records"},
    {"range", command_range, "list the records whose keys begin with a prefix"},
    {"txn", command_txn, "read and write several records in one step, if conditions hold"},
    {"watch", command_watch, "print changes as they happen"},
    {"lease", command_lease, "let records expire"},
    {"lock", command_lock, "run a command while holding a lock"},
    {"export", command_export, "write records as lines of JSON"},
    {"import", command_import, "read such records, or make a new cluster from an etcd"},
    {"erase", command_erase, "erase a subject for ever, in backups too"},
    {"user", command_user, "manage users, their passwords and their roles"},
    {"role", command_role, "manage roles and their permissions"},
    {"auth", command_auth, "turn authentication on or off"},
    {"audit", command_audit, "search, export and verify the log of who did what"},
    {"profile", command_profile, "keep the settings for each cluster under a name"},
    {"proxy", command_proxy, "connect local clients without TLS to the cluster"},
    {"dev", command_dev, "run a throw-away node, for development and tests"},
    {"init", command_init, "write the configuration, keys and certificates of a new cluster"},
    {"key", command_key, "list and change master keys, data keys and the archive secret"},
    {"keygen", command_keygen, "make a master key for a node"},
    {"pki", command_cert, "make a certificate authority, and certificates for nodes and clients"},
    {"status", command_status,
     "print the leader, the members, and how many zones the cluster can lose"},
    {"member", command_member, "list, add, remove, update or promote members"},
    {"move-leader", command_move_leader, "transfer leadership to a member"},
    {"reload", command_reload, "have all nodes read their configuration again"},
    {"seal", command_seal, "stop all nodes at once, and wipe their keys from memory"},
    {"unseal", command_unseal, "let the sealed node of this machine serve again"},
    {"drain", command_drain, "stop a member gracefully, before work on its machine"},
    {"rebuild", command_rebuild,
     "rebuild a node from the other members, if its disk is lost or damaged"},
    {"recover", command_recover,
     "make a new cluster from the disks of one that has lost its majority"},
    {"restore", command_restore, "make a new cluster from snapshots that were shipped off-site"},
    {"snapshot", command_backup, "list the snapshots that were shipped off-site, or ship one now"},
    {"drill", command_restore_test,
     "test with a recovery key whether the newest snapshot can be restored"},
    {"verify", command_verify, "compare all snapshots that were shipped with their signatures"},
    {"check", command_check, "read and authenticate all data of a stopped node"},
    {"evidence", command_report, "answer an inspector's questions on one page"},
    {"debug", command_debug, "write an archive about a node, for a bug report"},
    {"completion", command_completion, "print the completion script for bash, zsh or fish"},
    {"manual", command_manual, "write the man pages"},
    {"version", command_version, "print the version"},
    {0},
};

const struct command *command_find(const char *name)
{
    for (const struct command *command = commands; command->name != NULL; command++) {
        if (strcmp(name, command->name) == 0) {
            return command;
        }
    }
    return NULL;
}

static void print_help(FILE *out)
{
    fputs("usage: strongroom COMMAND [...]\n\n", out);
    for (const struct command *command = commands; command->name != NULL; command++) {
        fprintf(out, "  %-11s  %s\n", command->name, command->summary);
    }
    fputs("\n"
          "`strongroom COMMAND --help` has more. Colours need a terminal, and no NO_COLOR.\n"
          "\n"
          "A command exits with:\n"
          "  0  it is done\n"
          "  1  it has failed, or was refused\n"
          "  2  the command line, a setting or the input is wrong\n"
          "  3  there is no such record, lease or profile\n"
          "  4  a condition did not hold, or the lock was not free\n"
          "  5  the outcome is unknown: the change may have happened, or may yet\n"
          "  6  the lock or lease is lost\n"
          "  7  it was executed, but its answer is lost, or could not be printed\n",
          out);
}

int command_help(int argc, char **argv)
{
    const struct command *command = argc > 1 ? command_find(argv[1]) : NULL;
    if (command != NULL) {
        return command->run(2, (char *[]){argv[1], (char[]){"--help"}, NULL});
    }
    print_help(stdout);
    return EXIT_DONE;
}

static int reject_command(const char *word)
{
    /* Names that other tools use. */
    static const char *const synonyms[][2] = {
        {"backup", "snapshot"}, {"delete", "del"}, {"rm", "del"},  {"list", "range"},
        {"ls", "range"},        {"set", "put"},    {"cert", "pki"}};
    struct suggestion suggestion = {.word = word};
    for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
        suggestion.word = strcmp(word, synonyms[i][0]) == 0 ? synonyms[i][1] : suggestion.word;
    }
    for (const struct command *command = commands; command->name != NULL; command++) {
        suggestion_add(&suggestion, "strongroom ", command->name);
    }
    const char *hint = suggestion.text[0] != 0 ? suggestion.text : NULL;
    return output_failure("strongroom", EXIT_USAGE,
                          *word == '-' ? "put options after the command" : hint,
                          "unknown command: %s", word);
}

int main(int argc, char **argv)
{
    callers_umask = umask(077);
    /* dev has no secret of worth, and a developer's command would inherit the ban on core dumps. */
    if (argc < 2 || strcmp(argv[1], "dev") != 0) {
        sr_secret_protect_process();
    }
    if (argc < 2) {
        print_help(stderr);
        return EXIT_USAGE;
    }
    if (strcmp(argv[1], "help") == 0 || strcmp(argv[1], "--help") == 0 ||
        strcmp(argv[1], "-h") == 0) {
        return command_help(argc - 1, argv + 1);
    }
    const struct command *command =
        command_find(strcmp(argv[1], "--version") == 0 ? "version" : argv[1]);
    if (command == NULL) {
        return reject_command(argv[1]);
    }
    int code = command->run(argc - 1, argv + 1);
    if (code == EXIT_DONE && (fflush(stdout) != 0 || ferror(stdout))) {
        return output_failure("strongroom", EXIT_NO_RESPONSE,
                              "check that the output has room where it goes",
                              "the answer could not be printed");
    }
    return code;
}
